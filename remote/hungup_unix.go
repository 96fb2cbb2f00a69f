//go:build unix

package remote

import (
	"net"
	"syscall"
)

// hungUp tells whether the other end of an idle connection has closed it: there is something
// to read where nothing was asked for. It costs a system call and waits for nothing.
func hungUp(c net.Conn) bool {
	_, err := peek(c)
	return err != syscall.EAGAIN && err != syscall.EINTR //nolint:errorlint // as the kernel gave it
}

// Unread tells whether something has come on a connection that nobody has read yet.
func Unread(c net.Conn) bool {
	n, _ := peek(c)
	return n > 0
}

// peek looks for a byte to read, and gives the kernel's answer: EAGAIN if there is none, which is
// also said of a connection without a socket.
func peek(c net.Conn) (n int, err error) {
	c = innermost(c)
	if s, ok := c.(interface{ Peek() (n int, ended bool) }); ok { // a mux.Stream, or a detour
		if n, ended := s.Peek(); n > 0 || ended {
			return n, nil
		}
	}
	raw, ok := c.(syscall.Conn)
	if !ok {
		return 0, syscall.EAGAIN
	}
	rc, err := raw.SyscallConn()
	if err != nil {
		return 0, syscall.EAGAIN
	}
	closed := rc.Control(func(fd uintptr) { // Read would wait for who reads already
		var b [1]byte
		n, _, err = syscall.Recvfrom(int(fd), b[:], syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
	})
	if closed != nil {
		return 0, closed
	}
	return n, err
}
