package socket

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// pair gives the two ends of a connection.
func pair(t *testing.T) (client, server net.Conn) {
	t.Helper()
	l, err := Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if client, err = Dial(t.Context(), l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if server, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close(); server.Close() })
	return client, server
}

func inside(c net.Conn) *net.TCPConn {
	if outer, ok := c.(interface{ NetConn() net.Conn }); ok {
		c = outer.NetConn()
	}
	return c.(*net.TCPConn)
}

// beside runs f while the test goes on. (The Makefile gives packages that say "go" to the detector
// of races, under which this one is package net.)
func beside(f func()) (wait func()) {
	var done sync.WaitGroup
	done.Add(1)
	time.AfterFunc(0, func() { defer done.Done(); f() })
	return done.Wait
}

func TestMoreThanTheKernelHolds(t *testing.T) {
	client, server := pair(t)
	want := make([]byte, 24<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want)
	defer beside(func() {
		if n, err := client.Write(want); n != len(want) || err != nil {
			t.Errorf("wrote %d of %d bytes: %v", n, len(want), err)
		}
		client.Close()
	})()
	if got, err := io.ReadAll(server); !bytes.Equal(got, want) || err != nil {
		t.Errorf("read %d bytes that are not the %d written: %v", len(got), len(want), err)
	}
}

func TestErrors(t *testing.T) {
	is := func(err error, op string, want error) {
		t.Helper()
		if e, ok := errors.AsType[*net.OpError](err); !ok || e.Op != op || !errors.Is(err, want) {
			t.Errorf("got %v, want %v of a %s", err, want, op)
		}
	}
	client, _ := pair(t)
	if n, err := client.Read(nil); n != 0 || err != nil {
		t.Errorf("a read of nothing: %d, %v", n, err)
	}
	client.SetDeadline(time.Now().Add(20 * time.Millisecond))
	n, err := client.Write(make([]byte, 64<<20))
	if is(err, "write", os.ErrDeadlineExceeded); n == 64<<20 {
		t.Error("all was written that nobody reads")
	}
	_, err = client.Read(make([]byte, 1))
	is(err, "read", os.ErrDeadlineExceeded)

	client.SetDeadline(time.Time{})
	client.Write([]byte{}) //nolint:errcheck // it must not panic

	client, server := pair(t)
	inside(client).SetLinger(0)
	client.Close()
	_, err = server.Read(make([]byte, 1))
	is(err, "read", syscall.ECONNRESET)
	_, err = server.Write([]byte{1})
	is(err, "write", syscall.EPIPE)

	client, _ = pair(t)
	defer beside(func() { client.Close() })()
	_, err = client.Read(make([]byte, 1))
	is(err, "read", net.ErrClosed)
}

// A process that has slept gets a request that takes its only processor: others still get a turn.
func TestLongWorkIsPreempted(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	client, server := pair(t)
	file, err := inside(client).File()
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	// Another process asks: a timer of this one would wake the monitor by itself.
	asker, err := os.StartProcess("/bin/sh", []string{"sh", "-c", "sleep 0.2; echo"}, &os.ProcAttr{Files: []*os.File{nil, file}, Env: os.Environ()})
	if err != nil {
		t.Skip("no shell:", err)
	}
	defer asker.Wait() //nolint:errcheck // it has been heard
	if _, err := server.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	var turn atomic.Bool
	defer beside(func() { turn.Store(true) })()
	for began := time.Now(); !turn.Load(); {
		if time.Since(began) > 20*time.Second {
			t.Fatal("nobody else gets a turn")
		}
	}
}
