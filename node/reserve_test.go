package node

import (
	"errors"
	"net"
	"net/netip"
	"runtime"
	"syscall"
	"testing"
)

// reservePort binds the address of a stopped node without listening, until the test ends. Otherwise
// the kernel may assign it to a node of a parallel test, which rejects this cluster's secret. On
// Linux a listener that names the address still gets it; elsewhere reservePort does nothing.
func reservePort(t *testing.T, addr string) {
	t.Helper()
	at, err := netip.ParseAddrPort(addr)
	if err != nil || !at.Addr().Is4() || runtime.GOOS != "linux" || simulated != nil {
		return
	}
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err == nil {
		t.Cleanup(func() { _ = syscall.Close(fd) })
		err = errors.Join(
			syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1),
			syscall.Bind(fd, &syscall.SockaddrInet4{Port: int(at.Port()), Addr: at.Addr().As4()}),
		)
	}
	if err != nil {
		t.Logf("could not reserve %s: %v", addr, err)
	}
}

func TestReservedPortIsNotAssigned(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("ports are reserved only on Linux")
	}
	listenOnce := func(addr string) string {
		l, err := net.Listen("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		return l.Addr().String()
	}
	reserved := map[string]bool{}
	for range 400 { // enough for a collision among ports that are not reserved
		addr := listenOnce("127.0.0.2:0") // other tests use 127.0.0.1
		if reserved[addr] {
			t.Fatalf("%s was assigned again", addr)
		}
		reservePort(t, addr)
		reserved[listenOnce(addr)] = true
	}
}
