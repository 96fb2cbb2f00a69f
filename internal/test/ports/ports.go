// Package ports keeps loopback ports for a test while nothing listens on them.
//
// The kernel may assign a port without a socket to any other test, for a listener or for a connection. So a
// reservation is a socket that is bound and does not listen. On Linux a server that names the address still gets
// it, if it sets SO_REUSEADDR as Go and PostgreSQL do. Other systems reserve nothing.
package ports

import (
	"errors"
	"net"
	"net/netip"
	"runtime"
	"syscall"
	"testing"
)

// Free returns a loopback address that is reserved until the test ends, for a server that has yet to start.
func Free(t testing.TB) netip.AddrPort {
	t.Helper()
	if runtime.GOOS != "linux" {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		return netip.MustParseAddrPort(l.Addr().String())
	}
	at, err := bind(t, netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		t.Fatal(err)
	}
	return at
}

// Reserve keeps the IPv4 address of a server that has just stopped, until the test ends. It only logs a failure.
func Reserve(t testing.TB, addr string) {
	t.Helper()
	at, err := netip.ParseAddrPort(addr)
	if err != nil || !at.Addr().Is4() || runtime.GOOS != "linux" {
		return
	}
	if _, err := bind(t, at); err != nil {
		t.Logf("could not reserve %s: %v", addr, err)
	}
}

// bind holds a socket at an address until the test ends, and returns the address with its assigned port.
func bind(t testing.TB, at netip.AddrPort) (netip.AddrPort, error) {
	syscall.ForkLock.RLock() // a child that starts meanwhile must not inherit the socket
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fd)
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return at, err
	}
	t.Cleanup(func() { _ = syscall.Close(fd) })
	if err := errors.Join(
		syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1),
		syscall.Bind(fd, &syscall.SockaddrInet4{Port: int(at.Port()), Addr: at.Addr().As4()}),
	); err != nil {
		return at, err
	}
	name, err := syscall.Getsockname(fd)
	if err != nil {
		return at, err
	}
	return netip.AddrPortFrom(at.Addr(), uint16(name.(*syscall.SockaddrInet4).Port)), nil
}
