package ports

import (
	"net"
	"runtime"
	"testing"
)

func TestReservedPortIsNotAssigned(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("ports are reserved only on Linux")
	}
	reserved := map[string]bool{}
	for range 400 { // enough for a collision among ports that are not reserved
		addr := listenOnce(t, "127.0.0.2:0") // other tests use 127.0.0.1
		if reserved[addr] {
			t.Fatalf("%s was assigned again", addr)
		}
		Reserve(t, addr)
		reserved[listenOnce(t, addr)] = true
	}
}

// TestFreePortStaysFree draws ports beside listeners that let the kernel choose. None may get a drawn one, and a
// server that names it must.
func TestFreePortStaysFree(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("ports are reserved only on Linux")
	}
	drawn := map[string]bool{}
	for range 400 { // enough for a collision among ports that are not reserved
		addr := Free(t).String()
		if drawn[addr] {
			t.Fatalf("%s was drawn again", addr)
		}
		drawn[addr] = true
		if other := listenOnce(t, "127.0.0.1:0"); drawn[other] {
			t.Fatalf("%s was assigned to another listener", other)
		}
		listenOnce(t, addr)
	}
}

// listenOnce listens at addr for a moment, and returns the address with its assigned port.
func listenOnce(t *testing.T, addr string) string {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}
