package detour

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc"

	"github.com/heliosdb/helios/internal/base/retry"
)

// Options connects a Dialer to its process.
type Options struct {
	// Direct opens a TCP connection.
	Direct func(ctx context.Context, addr string) (net.Conn, error)
	// Credentials are what calls to other members show.
	Credentials []grpc.DialOption
	Log         *slog.Logger
}

// DefaultSilence is the silence of a Dialer until SetSilence is called.
const DefaultSilence = 2 * time.Second

// Dialer opens connections to the other members of a cluster, by a detour where the direct link is cut. It is safe
// for concurrent use.
//
// Goroutines: one looks at all links four times in a silence. A link that is suspect or on a detour has one more,
// which starts one for each probe. Close waits for these. A carried connection has two, which end with it.
type Dialer struct {
	o        Options
	ctx      context.Context
	cancel   context.CancelFunc
	threads  sync.WaitGroup
	members  atomic.Pointer[directory]
	silence  atomic.Int64
	searched atomic.Int64  // when this process last searched, or heard of another's search, as time.Time.UnixNano
	paced    chan struct{} // signalled when silence has changed
	rerouted chan struct{}

	mu       sync.Mutex // guards all links, too
	links    map[string]*link
	surveyed time.Time
}

// NewDialer returns a running Dialer that knows no members yet.
func NewDialer(o Options) *Dialer {
	d := &Dialer{o: o, links: map[string]*link{}, paced: make(chan struct{}, 1), rerouted: make(chan struct{}, 1)}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	d.members.Store(newDirectory(Member{}, nil))
	d.silence.Store(int64(DefaultSilence))
	d.threads.Go(d.watch)
	return d
}

// Close stops watching the links. Connections stay open, and Dial goes on using the last routes.
func (d *Dialer) Close() {
	d.cancel()
	d.threads.Wait()
}

// SetMembers replaces the list of the cluster's processes. It may include self.
func (d *Dialer) SetMembers(self Member, all []Member) { d.members.Store(newDirectory(self, all)) }

// SetSilence sets how long a link may be silent before the dialer looks for a detour.
func (d *Dialer) SetSilence(silence time.Duration) {
	if d.silence.Swap(int64(silence)) != int64(silence) {
		signal(d.paced)
	}
}

// step is the unit of all times here: a quarter of the silence.
func (d *Dialer) step() time.Duration { return time.Duration(d.silence.Load()) / 4 }

// wary reports whether some member has recently looked for a detour. Links are often cut together, and one commit may
// need several in turn, so the dialer then suspects a link sooner.
func (d *Dialer) wary() bool { return time.Since(time.Unix(0, d.searched.Load())) < 16*d.step() }

func (d *Dialer) beWary() { d.searched.Store(time.Now().UnixNano()) }

// Rerouted is signalled when a link has got another route, or works again after it was down. It is for one
// receiver, who should then not wait out a backoff.
func (d *Dialer) Rerouted() <-chan struct{} { return d.rerouted }

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Dial connects to addr by the link's current route. If that changes meanwhile, it starts again.
func (d *Dialer) Dial(ctx context.Context, addr string) (net.Conn, error) {
	for {
		l, w, epoch := d.beginDial(addr)
		attempt, cancel := context.WithCancel(ctx)
		stop := context.AfterFunc(epoch, cancel)
		raw, tail, err := d.open(attempt, w.route, addr)
		stop()
		cancel()
		c, again := d.endDial(l, epoch, raw, tail, err)
		switch {
		case c != nil:
			return c, nil
		case err == nil:
			raw.Close()
		case !again || ctx.Err() != nil:
			return nil, err
		}
	}
}

func (d *Dialer) beginDial(addr string) (*link, *way, context.Context) {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := d.linkTo(addr)
	l.dials++
	l.wanted = time.Now()
	return l, l.way, l.epoch
}

// linkTo returns the link to an address, which it makes if there is none. d.mu is held.
func (d *Dialer) linkTo(addr string) *link {
	if d.links[addr] == nil {
		d.links[addr] = newLink(addr)
	}
	return d.links[addr]
}

// endDial records the result of a dial, and returns its connection. again reports that the route has changed.
func (d *Dialer) endDial(l *link, epoch context.Context, raw net.Conn, tail string, err error) (c *conn, again bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	l.dials--
	switch {
	case epoch.Err() != nil:
		return nil, true
	case err != nil:
		l.failed = l.failed || !refused(err) || time.Now().After(l.searchAfter)
		return nil, false
	}
	l.stalled, l.failed, l.searchPause = 0, false, 0
	c = &conn{Conn: raw, dialer: d, link: l, way: l.way, tail: tail}
	l.way.conns[c] = struct{}{}
	return c, false
}

// refused reports whether a machine has answered that nothing listens at an address. A firewall may say so, too.
func refused(err error) bool { return errors.Is(err, syscall.ECONNREFUSED) }

// open connects to addr by a route. tail is the address from which the peer sees the connection come.
func (d *Dialer) open(ctx context.Context, r route, addr string) (c net.Conn, tail string, err error) {
	if len(r) == 0 {
		if c, err = d.o.Direct(ctx, addr); err != nil {
			return nil, "", err
		}
		return c, c.LocalAddr().String(), nil
	}
	s, err := d.call(ctx, r[0], request{Path: slices.Concat(r[1:], []string{addr})}, nil)
	if err != nil {
		return nil, "", err
	}
	return newCarried(s, addr), s.tail, nil
}

// watch looks at all links once in each step, until the dialer is closed.
func (d *Dialer) watch() {
	timer := time.NewTimer(d.step())
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
			d.look()
		case <-d.paced:
		case <-d.ctx.Done():
			return
		}
		timer.Reset(retry.UntilTick(d.step()))
	}
}

// surveyEvery is the least time between two surveys. One may set off those of other members, so it must far exceed
// the duration of a search.
const surveyEvery = 30 * time.Second

// look starts an inquiry for each link that has become suspect, and forgets those that nobody uses. A wary dialer
// surveys its links to all nodes, so that their detours are ready when a commit needs them.
func (d *Dialer) look() {
	members, now, wary := d.members.Load(), time.Now(), d.wary()
	d.mu.Lock()
	defer d.mu.Unlock()
	if wary && now.Sub(d.surveyed) > surveyEvery {
		d.surveyed = now
		for _, m := range members.others {
			if m.Shard != 0 && m.SQL != "" {
				d.linkTo(m.SQL).failed = true
			}
		}
	}
	for addr, l := range d.links {
		l.observe(now)
		_, member := members.byAddr[addr]
		switch {
		case l.examined:
		case (l.suspect() || wary && l.doubtful()) && member:
			l.examined = true
			d.threads.Go((&inquiry{Dialer: d, link: l}).run)
		case l.unused(now):
			delete(d.links, addr)
		}
		for _, w := range l.old {
			if w.suspect() && !w.examined {
				w.examined = true
				d.threads.Go(func() { (&inquiry{Dialer: d, link: l}).checkOld(w) })
			}
		}
	}
}

// proven returns the carriers of the routes in use.
func (d *Dialer) proven() (doors []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, l := range d.links {
		doors = append(doors, l.way.route...)
	}
	return doors
}
