//go:build (amd64 || arm64) && !race

package socket

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// stream reads and writes a socket without telling the runtime. The calls never block: waiting is
// still the work of its poller. Told of a call, the runtime wakes its monitor thread, which then looks
// every 20 µs whether the call has got stuck; in a process that sleeps between requests that takes a
// tenth of its processor time.
type stream struct {
	local, remote net.Addr
	in, out       transfer
	company       bool // another one was heard between its last two reads; guarded by in
}

// dialled is a connection that was made from here.
type dialled struct {
	net.Conn
	stream
	raw syscall.RawConn
}

// transfer is a Read or a Write under way. It lies here, with its function made once, so that
// neither allocates.
type transfer struct {
	sync.Mutex
	try   func(fd uintptr) (done bool)
	bytes []byte
	n     int
	errno syscall.Errno
}

// callMax bounds what one call copies: the scheduler cannot take its processor away meanwhile.
const callMax = 256 << 10

func wrap(c net.Conn) net.Conn {
	raw, ok := rawOf(c)
	if !ok {
		return c
	}
	d := &dialled{Conn: c, raw: raw}
	d.begin(c)
	return d
}

func rawOf(c net.Conn) (syscall.RawConn, bool) {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return nil, false
	}
	raw, err := tcp.SyscallConn()
	return raw, err == nil
}

// NetConn gives the connection inside.
func (c *dialled) NetConn() net.Conn { return c.Conn }

// SyscallConn gives its socket.
func (c *dialled) SyscallConn() (syscall.RawConn, error) { return c.raw, nil }

func (c *dialled) Read(b []byte) (int, error) {
	return c.read(b, func() error { return c.raw.Read(c.in.try) })
}

func (c *dialled) Write(b []byte) (int, error) {
	return c.write(b, func() error { return c.raw.Write(c.out.try) })
}

func (s *stream) begin(c net.Conn) {
	s.local, s.remote = c.LocalAddr(), c.RemoteAddr()
	s.in.try, s.out.try = s.in.receive, s.out.send
}

// heard is the stream that something came on last.
var heard atomic.Pointer[stream]

// read has the transfer into b done.
func (s *stream) read(b []byte, do func() error) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	s.in.Lock()
	defer s.in.Unlock()
	s.in.bytes, s.in.n, s.in.errno = b, 0, 0
	n, err := s.end("read", &s.in, do())
	if n == 0 && err == nil {
		err = io.EOF
	}
	if s.company = heard.Load() != s; s.company {
		heard.Store(s)
	}
	rouseMonitor()
	return n, err
}

// roused holds for as long as the runtime's monitor is known to look again soon.
var roused atomic.Bool

// rouseMonitor sees to it that what a message sets off is preempted if it takes long. The monitor
// of an idle process sleeps until the next timer that it knows of, or until it is told of a call:
// so here is a timer, and a call by which it learns of it.
func rouseMonitor() {
	if !roused.Load() && roused.CompareAndSwap(false, true) {
		time.AfterFunc(50*time.Millisecond, func() { roused.Store(false) })
		syscall.Syscall(syscall.SYS_GETPID, 0, 0, 0) //nolint:errcheck // it cannot fail
	}
}

// write has the transfer of b done.
func (s *stream) write(b []byte, do func() error) (int, error) {
	s.out.Lock()
	defer s.out.Unlock()
	s.out.bytes, s.out.n, s.out.errno = b, 0, 0
	return s.end("write", &s.out, do())
}

// end lets go of the caller's bytes.
func (s *stream) end(op string, t *transfer, err error) (int, error) {
	if t.bytes = nil; err == nil && t.errno != 0 {
		err = os.NewSyscallError(op, t.errno)
	}
	return t.n, s.worded(op, err)
}

// worded gives an error as package net does.
func (s *stream) worded(op string, err error) error {
	switch e := err.(type) { //nolint:errorlint // as it was made
	case nil:
		return nil
	case *net.OpError:
		err = e.Err
	case *os.SyscallError:
	default: // of a file, which has a word of its own for being closed
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			err = net.ErrClosed
		}
	}
	return &net.OpError{Op: op, Net: "tcp", Source: s.local, Addr: s.remote, Err: err}
}

func (t *transfer) receive(fd uintptr) bool {
	return t.call(syscall.SYS_RECVFROM, fd, 0)
}

func (t *transfer) send(fd uintptr) bool {
	for t.n < len(t.bytes) && t.errno == 0 {
		if !t.call(syscall.SYS_SENDTO, fd, syscall.MSG_NOSIGNAL|syscall.MSG_DONTWAIT) {
			return false
		}
	}
	return true
}

// call moves bytes from n on; false says that the socket is not ready.
func (t *transfer) call(trap, fd, flags uintptr) bool {
	for {
		n, _, errno := syscall.RawSyscall6(trap, fd, uintptr(unsafe.Pointer(&t.bytes[t.n])), uintptr(min(len(t.bytes)-t.n, callMax)), flags, 0, 0)
		switch errno {
		case syscall.EINTR:
		case syscall.EAGAIN:
			return false
		case 0:
			t.n += int(n)
			return true
		default:
			t.errno = errno
			return true
		}
	}
}
