//go:build (amd64 || arm64) && !race

package socket

import (
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// conn is a TCP connection whose reads and writes the runtime is not told of. They never block:
// waiting is still the work of its poller. Told of a call, the runtime wakes its monitor thread,
// which then looks every 20 µs whether the call has got stuck; in a process that sleeps between
// requests that takes a tenth of its processor time.
type conn struct {
	*net.TCPConn
	raw     syscall.RawConn
	in, out transfer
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
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	w := &conn{TCPConn: tcp, raw: raw}
	w.in.try, w.out.try = w.in.receive, w.out.send
	return w
}

// NetConn gives the connection inside.
func (c *conn) NetConn() net.Conn { return c.TCPConn }

func (c *conn) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return c.TCPConn.Read(b)
	}
	c.in.Lock()
	defer c.in.Unlock()
	c.in.bytes, c.in.n, c.in.errno = b, 0, 0
	n, err := c.end("read", &c.in, c.raw.Read(c.in.try))
	if n == 0 && err == nil {
		err = io.EOF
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

func (c *conn) Write(b []byte) (int, error) {
	c.out.Lock()
	defer c.out.Unlock()
	c.out.bytes, c.out.n, c.out.errno = b, 0, 0
	return c.end("write", &c.out, c.raw.Write(c.out.try))
}

// end lets go of the caller's bytes, and words an error as package net does.
func (c *conn) end(op string, t *transfer, err error) (int, error) {
	t.bytes = nil
	if raw, ok := err.(*net.OpError); ok { //nolint:errorlint // as package net gave it
		raw.Op = op
	} else if t.errno != 0 {
		err = &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: os.NewSyscallError(op, t.errno)}
	}
	return t.n, err
}

func (t *transfer) receive(fd uintptr) bool {
	return t.call(syscall.SYS_RECVFROM, fd, 0)
}

func (t *transfer) send(fd uintptr) bool {
	for t.n < len(t.bytes) && t.errno == 0 {
		if !t.call(syscall.SYS_SENDTO, fd, syscall.MSG_NOSIGNAL) {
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
