package detour

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"time"
)

// route lists the doors of the carriers in order. The direct route is empty.
type route []string

// link is the state of the connections to one address. Dialer.mu guards it.
type link struct {
	addr   string
	way    *way            // of new connections
	old    []*way          // earlier ones that still have connections
	epoch  context.Context // ends when the dials in progress should start again
	redial context.CancelFunc

	dials   int       // in progress
	stalled int       // steps for which dials have been in progress, and none has succeeded
	failed  bool      // a dial has failed since the last probe, or a survey wants one
	wanted  time.Time // when somebody last dialled or waited

	examined bool      // an inquiry is running
	since    time.Time // when the direct route was found silent; zero while it works
	down     time.Time // when the current route was found silent; zero while it works

	// A refused dial mostly means a stopped process, so it causes a search only after a growing pause.
	searchAfter time.Time
	searchPause time.Duration

	orphans []orphan
}

// orphan is a closed connection whose end may not have reached the peer.
type orphan struct {
	tail   string
	closed time.Time
}

const (
	// orphansMax and orphanAge bound the orphans of a link. The age applies only while the link is not suspect.
	orphansMax, orphanAge = 4096, 30 * time.Second
	// wantedFor is how long a link is watched after its last use. It exceeds a standby's longest backoff.
	wantedFor = 90 * time.Second
)

func newLink(addr string) *link {
	l := &link{addr: addr, way: newWay(nil)}
	l.epoch, l.redial = context.WithCancel(context.Background())
	return l
}

// restartDials has the dials in progress start again. TCP repeats an unanswered one only after a growing pause.
func (l *link) restartDials() {
	l.redial()
	l.epoch, l.redial = context.WithCancel(context.Background())
	l.stalled, l.failed = 0, false
}

// observe accounts for one step.
func (l *link) observe(now time.Time) {
	last := l.way.observed
	if waits := l.way.observe(now); waits || l.dials > 0 {
		l.wanted = now
	}
	if l.stalled++; l.dials == 0 {
		l.stalled = 0
	}
	l.old = slices.DeleteFunc(l.old, func(w *way) bool {
		w.observe(now)
		return len(w.conns) == 0
	})
	if !l.examined || l.down.IsZero() && !l.suspect() {
		l.orphans = slices.DeleteFunc(l.orphans, func(o orphan) bool {
			return l.way.heard.Equal(now) && o.closed.Before(last) || now.Sub(o.closed) > orphanAge
		})
	}
}

func (l *link) suspect() bool { return l.way.suspect() || l.stalled >= 2 || l.failed }

// doubtful is suspect after one step instead of two.
func (l *link) doubtful() bool { return l.way.quiet >= quietAsked || l.stalled > 0 }

func (l *link) unused(now time.Time) bool {
	return len(l.way.conns) == 0 && len(l.old) == 0 && now.Sub(l.wanted) > wantedFor
}

// way is a route with the connections that use it.
type way struct {
	route    route
	conns    map[*conn]struct{}
	outdated atomic.Bool // new connections take another way

	observed, heard time.Time // the last step, and the last one in which data arrived
	quiet           int       // see quietMax
	examined        bool      // of an old way: it is being probed
}

func newWay(r route) *way { return &way{route: r, conns: map[*conn]struct{}{}} }

// A way is suspect after two steps without an answer to something that was sent. If its connections merely listen,
// as idle ones of gRPC do, it is after eight.
const quietMax, quietAsked, quietListening = 8, 4, 1

func (w *way) suspect() bool { return w.quiet >= quietMax }

// observe accounts for one step, and reports whether somebody waits for data.
func (w *way) observe(now time.Time) (waits bool) {
	w.observed = now
	more := 0
	for c := range w.conns {
		if c.heard.Swap(false) {
			c.heardAt, w.heard = now, now
		}
		if c.asked.Load() {
			more = quietAsked
		} else if c.reading.Load() {
			more = max(more, quietListening)
		}
	}
	if w.quiet += more; more == 0 || w.heard.Equal(now) {
		w.quiet = 0
	}
	return more > 0
}

// calm notes that a probe has been answered.
func (w *way) calm() {
	w.quiet = 0
	for c := range w.conns {
		c.asked.Store(false)
	}
}

// heardSince reports whether data has arrived on any connection after a time.
func (w *way) heardSince(t time.Time) bool {
	return w.heard.After(t) || len(w.matching(func(c *conn) bool { return c.heard.Load() })) > 0
}

func (w *way) matching(match func(*conn) bool) (conns []*conn) {
	for c := range w.conns {
		if match(c) {
			conns = append(conns, c)
		}
	}
	return conns
}

func every(*conn) bool { return true }

// conn is a connection that tells its link whether it is answered. That costs a few atomic stores.
type conn struct {
	net.Conn
	dialer *Dialer
	link   *link
	way    *way
	tail   string

	reading atomic.Bool
	asked   atomic.Bool // it has written since it last received
	heard   atomic.Bool // it has received in this step
	closed  atomic.Bool
	heardAt time.Time // guarded by Dialer.mu
}

func (c *conn) Read(b []byte) (int, error) {
	c.reading.Store(true)
	n, err := c.Conn.Read(b)
	c.reading.Store(false)
	if n > 0 {
		c.asked.Store(false)
		c.heard.Store(true)
	}
	return n, err
}

func (c *conn) Write(b []byte) (int, error) {
	c.asked.Store(true)
	return c.Conn.Write(b)
}

func (c *conn) Close() error {
	if !c.closed.Swap(true) {
		c.dialer.mu.Lock()
		delete(c.way.conns, c)
		if l := c.link; len(l.orphans) < orphansMax {
			l.orphans = append(l.orphans, orphan{c.tail, time.Now()})
		}
		c.dialer.mu.Unlock()
	}
	return c.Conn.Close()
}

// NetConn returns the connection inside.
func (c *conn) NetConn() net.Conn { return c.Conn }

// Detoured reports whether another member carries the connection.
func (c *conn) Detoured() bool { return len(c.way.route) > 0 }

// Outdated reports whether a pool should close the connection instead of using it again.
func (c *conn) Outdated() bool { return c.way.outdated.Load() || c.closed.Load() }

// resetOnClose makes a TCP connection end in a reset, so that the kernel drops what it has not delivered. A request
// that was given up must not arrive when a link returns.
func resetOnClose(c net.Conn) {
	for {
		switch inner := c.(type) {
		case *net.TCPConn:
			inner.SetLinger(0) //nolint:errcheck // only a connection that has ended refuses
			return
		case interface{ NetConn() net.Conn }:
			c = inner.NetConn()
		default:
			return
		}
	}
}
