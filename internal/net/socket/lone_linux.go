//go:build (amd64 || arm64) && !race

package socket

import (
	"io"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// A client that is the only one, and asks again as soon as it is answered, is waited for on its
// goroutine's own thread, in a read that blocks. Left to the poller, the process would be idle between
// any two requests: the runtime's monitor then goes to sleep, and the next sync of a file wakes it to
// look every 20 µs. That is a quarter of what a small commit costs.
//
// The socket is taken from the poller meanwhile, whose thread each request would wake for nothing. It
// is given back when another connection is heard of, when the client pauses, and for all that only the
// poller can do: deadlines, a write that has to wait, Close.

const (
	// A request is brisk if it comes within briskMax of the last answer. It earns a point, a slow one
	// costs slowPoints; with loneFrom points a connection is lone.
	briskMax   = time.Millisecond
	slowPoints = 8
	loneFrom   = 32
	pointsMax  = 2 * loneFrom

	// patience is how long a read blocks; the kernel rounds it up to its tick.
	patience = 2 * time.Millisecond
	// yieldEvery is shorter than the 10 ms after which the monitor takes a goroutine's processor.
	yieldEvery = 8 * time.Millisecond
)

// served is a connection that was accepted.
type served struct {
	stream
	pace     pace        // the reader's
	answered atomic.Bool // something was written since the last read ended

	// Taken after in and out, and held during calls on bare.
	mu struct {
		sync.Mutex
		inner inner // nil while the poller does not have the socket
		raw   syscall.RawConn
		bare  int // its descriptor then

		readLimited, writeLimited bool // there is a deadline
	}
}

// inner is a socket that the poller has: a *net.TCPConn or an *os.File.
type inner interface {
	io.Closer
	SetReadDeadline(time.Time) error
	SetWriteDeadline(time.Time) error
}

func serve(c net.Conn) net.Conn {
	raw, ok := rawOf(c)
	if !ok {
		return c
	}
	s := &served{}
	s.begin(c)
	s.mu.inner, s.mu.raw = c, raw
	return s
}

func (c *served) LocalAddr() net.Addr  { return c.local }
func (c *served) RemoteAddr() net.Addr { return c.remote }

func (c *served) Read(b []byte) (int, error) {
	return c.read(b, func() (err error) {
		if !c.lone() || !c.await() {
			err = c.polled().Read(c.in.try)
		}
		c.pace.came(c.in.n == len(b))
		c.answered.Store(false)
		return err
	})
}

func (c *served) Write(b []byte) (int, error) {
	return c.write(b, func() error {
		c.answered.Store(true)
		if c.sendBare() {
			return nil
		}
		return c.polled().Write(c.out.try)
	})
}

// pace is what the reader of a connection knows of its rounds.
type pace struct {
	points         int
	began, yielded time.Duration // since start
	awaited        bool          // the read under way is for a new request
	full           bool          // the last read has filled its buffer
}

var start = time.Now()

// came ends a read.
func (p *pace) came(full bool) {
	switch {
	case !p.awaited:
	case time.Since(start)-p.began < briskMax:
		p.points = min(p.points+1, pointsMax)
	default:
		p.points = max(p.points-slowPoints, 0)
	}
	p.awaited, p.full = false, full
}

// lone tells whether the next request is to be waited for on this thread.
func (c *served) lone() bool {
	p := &c.pace
	switch answered := c.answered.Load(); {
	case c.company, heard.Load() != &c.stream, !answered && !p.full:
		p.points = 0
		return false
	case !answered: // the rest of a request
		return p.points >= loneFrom
	}
	p.began, p.awaited = time.Since(start), true
	return p.points >= loneFrom
}

// await reads in a call that blocks; false leaves the read to the poller.
func (c *served) await() bool {
	if p := &c.pace; p.began-p.yielded > yieldEvery {
		metLone.Store(true)
		// With a single processor nobody else would get a turn.
		if p.yielded = p.began; runtime.GOMAXPROCS(0) == 1 || !c.withdraw() {
			return false
		}
		runtime.Gosched() // also has another thread watch the poller, if this one did
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.inner != nil {
		return false
	}
	b := c.in.bytes
	n, _, errno := syscall.Syscall6(syscall.SYS_RECVFROM, uintptr(c.mu.bare), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), 0, 0, 0)
	switch errno {
	case syscall.EAGAIN, syscall.EINTR:
		return false
	case 0:
		c.in.n = int(n)
	}
	c.in.errno = errno
	return true
}

// withdraw takes the socket from the poller, and tells whether that is rid of it. The runtime lets go
// of what is closed, so a duplicate takes its place.
func (c *served) withdraw() bool {
	if !c.out.TryLock() {
		return false
	}
	defer c.out.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.inner == nil || c.mu.readLimited || c.mu.writeLimited {
		return c.mu.inner == nil
	}
	bare, err := -1, error(nil)
	if c.mu.raw.Control(func(fd uintptr) { bare, err = blockingTwin(fd) }) != nil || err != nil {
		return false
	}
	c.mu.inner.Close() //nolint:errcheck // the socket stays open
	c.mu.inner, c.mu.raw, c.mu.bare = nil, nil, bare
	return true
}

// blockingTwin duplicates a socket, and has its reads block for a while.
func blockingTwin(fd uintptr) (int, error) {
	limit := syscall.NsecToTimeval(int64(patience))
	if err := syscall.SetsockoptTimeval(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVTIMEO, &limit); err != nil {
		return -1, err
	}
	twin, _, errno := syscall.Syscall(syscall.SYS_FCNTL, fd, syscall.F_DUPFD_CLOEXEC, 0)
	if errno != 0 {
		return -1, errno
	}
	syscall.SetNonblock(int(twin), false) //nolint:errcheck // else a read gives up at once
	return int(twin), nil
}

// sendBare writes what a socket that the poller does not have takes at once; false leaves the rest to
// the poller.
func (c *served) sendBare() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.inner == nil && c.out.send(uintptr(c.mu.bare))
}

// restore gives the socket back to the poller, if it was taken; mu is held. As a file it needs no
// further descriptor, of which there may be none.
func (c *served) restore() {
	if c.mu.inner != nil {
		return
	}
	syscall.SetNonblock(c.mu.bare, true) //nolint:errcheck // the descriptor is open
	file := os.NewFile(uintptr(c.mu.bare), "tcp")
	c.mu.inner = file
	c.mu.raw, _ = file.SyscallConn() // fails for nil alone
}

// polled is the socket as the poller has it.
func (c *served) polled() syscall.RawConn {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.restore()
	return c.mu.raw
}

func (c *served) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.restore()
	return c.worded("close", c.mu.inner.Close())
}

func (c *served) SetDeadline(t time.Time) error {
	if err := c.SetReadDeadline(t); err != nil {
		return err
	}
	return c.SetWriteDeadline(t)
}

func (c *served) SetReadDeadline(t time.Time) error {
	return c.limit(&c.mu.readLimited, inner.SetReadDeadline, t)
}

func (c *served) SetWriteDeadline(t time.Time) error {
	return c.limit(&c.mu.writeLimited, inner.SetWriteDeadline, t)
}

// limit sets a deadline, and notes whether there is one.
func (c *served) limit(limited *bool, set func(inner, time.Time) error, t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.restore()
	*limited = !t.IsZero()
	return c.worded("set", set(c.mu.inner, t))
}
