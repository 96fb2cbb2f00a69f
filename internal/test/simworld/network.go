// Package simworld provides a network and disks in memory, for a node.World inside a
// testing/synctest bubble. A goroutine that waits on a real socket keeps a bubble's clock from
// advancing; one that waits on these does not.
package simworld

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
)

// Network connects processes by streams that take time. What was written before a
// machine lost its power still arrives; bytes sent into a partition wait for its end, as
// TCP would send them again.
type Network struct {
	delay   func() time.Duration
	awaited atomic.Pointer[awaitedText] // nil: no fault waits for a message

	mu struct {
		sync.Mutex
		listeners map[string]*listener
		cut       map[[2]string]bool // machines that do not hear each other
		changed   chan struct{}      // closed and replaced at every change of cut
		port      int
	}
}

// Steady is a delay that is the same for every message.
func Steady() time.Duration { return 250 * time.Microsecond }

// Erratic returns a delay that is mostly short, and at times long. It owns rng from then on.
func Erratic(rng *rand.Rand) func() time.Duration {
	var mu sync.Mutex
	return func() time.Duration {
		mu.Lock()
		defer mu.Unlock()
		d := 20*time.Microsecond + time.Duration(rng.Int64N(int64(300*time.Microsecond)))
		if rng.IntN(50) == 0 {
			d += time.Duration(rng.Int64N(int64(20 * time.Millisecond)))
		}
		return d
	}
}

// NewNetwork returns a network that asks delay how long each message takes.
func NewNetwork(delay func() time.Duration) *Network {
	n := &Network{delay: delay}
	n.mu.listeners = map[string]*listener{}
	n.mu.cut = map[[2]string]bool{}
	n.mu.changed = make(chan struct{})
	n.mu.port = 40000
	return n
}

// Partition cuts or heals the way between two machines, in both directions.
func (n *Network) Partition(a, b string, cut bool) {
	n.Silence(a, b, cut)
	n.Silence(b, a, cut)
}

// Silence cuts or heals the way from one machine to another.
func (n *Network) Silence(from, to string, cut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.cut[[2]string{from, to}] = cut
	n.announce()
}

func (n *Network) announce() {
	close(n.mu.changed)
	n.mu.changed = make(chan struct{})
}

func (n *Network) isCut(a, b string) (cut bool, changed <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.cut[[2]string{a, b}], n.mu.changed
}

// awaitedText is a part of a message that a fault waits for.
type awaitedText struct {
	text []byte
	sent chan struct{} // unbuffered
}

// Await reports whether a process sends a text within a time. One caller may wait at a time.
func (n *Network) Await(text string, limit time.Duration) bool {
	a := &awaitedText{text: []byte(text), sent: make(chan struct{})}
	n.awaited.Store(a)
	defer n.awaited.Store(nil)
	select {
	case <-a.sent:
		return true
	case <-time.After(limit):
		return false
	}
}

// Host is one life of a machine on the network: from power on to power off.
type Host struct {
	net  *Network
	name string
	mu   struct {
		sync.Mutex
		dead      bool
		conns     map[*conn]struct{}
		listeners []*listener
	}
}

// Host connects a new life of the named machine.
func (n *Network) Host(name string) *Host {
	h := &Host{net: n, name: name}
	h.mu.conns = map[*conn]struct{}{}
	return h
}

// Off takes a machine from the network at once: nothing it writes from now on arrives.
// Its peers learn of it after a while: their connections break.
func (h *Host) Off(after time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.mu.dead {
		return
	}
	h.mu.dead = true
	for c := range h.mu.conns {
		c.in.end(errReset, 0)
		c.out.end(errReset, after)
	}
	for _, l := range h.mu.listeners {
		l.shut()
	}
}

func (h *Host) add(c *conn) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.mu.dead {
		return false
	}
	h.mu.conns[c] = struct{}{}
	return true
}

func (h *Host) remove(c *conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.mu.conns, c)
}

var (
	errReset   = fmt.Errorf("simulated: %w", syscall.ECONNRESET)
	errRefused = fmt.Errorf("simulated: %w", syscall.ECONNREFUSED)
)

// Listen is World.Listen. Port 0 selects a port that nobody has had.
func (h *Host) Listen(addr string) (net.Listener, error) {
	tcp, err := net.ResolveTCPAddr("tcp", addr)
	if err != nil {
		return nil, err
	}
	l := &listener{host: h, addr: tcp, queue: make(chan *conn, 64), closed: make(chan struct{})}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.mu.dead {
		return nil, net.ErrClosed
	}
	h.mu.listeners = append(h.mu.listeners, l)
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if tcp.Port == 0 {
		h.net.mu.port++
		tcp.Port = h.net.mu.port
	}
	h.net.mu.listeners[tcp.String()] = l
	return l, nil
}

// Dial is World.Dial. Like TCP's handshake, it needs both directions.
func (h *Host) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if err := retry.Sleep(ctx, h.net.delay()); err != nil {
		return nil, err
	}
	for {
		h.net.mu.Lock()
		l := h.net.mu.listeners[addr]
		h.net.mu.Unlock()
		if l == nil {
			return nil, errRefused
		}
		cut, changed := h.net.isCut(h.name, l.host.name)
		if cutBack, _ := h.net.isCut(l.host.name, h.name); !cut && !cutBack {
			return h.connect(ctx, l)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// connect waits while the listener's backlog is full.
func (h *Host) connect(ctx context.Context, l *listener) (net.Conn, error) {
	h.net.mu.Lock()
	h.net.mu.port++
	local := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: h.net.mu.port}
	h.net.mu.Unlock()
	there, back := newFlow(h.net, h.name, l.host.name), newFlow(h.net, l.host.name, h.name)
	mine := &conn{host: h, in: back, out: there, local: local, remote: l.addr}
	theirs := &conn{host: l.host, in: there, out: back, local: l.addr, remote: local}
	if !h.add(mine) {
		return nil, errReset
	}
	if !l.host.add(theirs) {
		h.remove(mine)
		return nil, errRefused
	}
	select {
	case l.queue <- theirs:
		return mine, nil
	case <-l.closed:
	case <-ctx.Done():
	}
	h.remove(mine)
	l.host.remove(theirs)
	return nil, cmp.Or(ctx.Err(), errRefused)
}

type listener struct {
	host   *Host
	addr   *net.TCPAddr
	queue  chan *conn
	once   sync.Once
	closed chan struct{}
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.queue:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.shut()
	return nil
}

func (l *listener) shut() {
	l.once.Do(func() {
		close(l.closed)
		l.host.net.mu.Lock()
		defer l.host.net.mu.Unlock()
		if name := l.addr.String(); l.host.net.mu.listeners[name] == l {
			delete(l.host.net.mu.listeners, name)
		}
	})
}

func (l *listener) Addr() net.Addr { return l.addr }

// conn is one end of a connection.
type conn struct {
	host          *Host
	in, out       *flow
	local, remote *net.TCPAddr
}

func (c *conn) Read(b []byte) (int, error) { return c.in.read(b) }
func (c *conn) LocalAddr() net.Addr        { return c.local }
func (c *conn) RemoteAddr() net.Addr       { return c.remote }

// Write fails no earlier than Read would, as with TCP; until then it discards what a lost peer cannot take.
// gRPC relies on that: after a failed write it retries calls without a pause until its reader fails, which
// would stop the bubble's clock.
func (c *conn) Write(b []byte) (int, error) {
	if !c.out.write(b) && c.in.endArrived() {
		return 0, errReset
	}
	if a := c.host.net.awaited.Load(); a != nil && bytes.Contains(b, a.text) {
		select {
		case a.sent <- struct{}{}:
		default:
		}
	}
	return len(b), nil
}

// Ended reports whether a connection of a Network has been closed, and the news has reached this end.
func Ended(c net.Conn) bool { return c.(*conn).in.endArrived() }

func (c *conn) Close() error {
	c.in.abandon()
	c.out.end(nil, 0)
	c.host.remove(c)
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.setDeadline(t)
	return nil
}

// SetWriteDeadline has no effect: a write never waits.
func (c *conn) SetWriteDeadline(time.Time) error { return nil }
