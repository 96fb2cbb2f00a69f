package remote

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/internal/net/mux"
	"github.com/heliosdb/helios/types"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"golang.org/x/sync/semaphore"
)

// pingAfter is how long a connection may have been idle before it must prove that it is
// alive: a node that restarted leaves dead connections behind.
const pingAfter = time.Second

// peekAfter is how long it may have been idle before it is looked at whether the node has
// hung up. A statement that is sent after that is lost, and nobody knows whether it ran.
const peekAfter = 2 * time.Millisecond

// Pool keeps connections to one node and database. All methods may be called at any time.
type Pool struct {
	client *Client
	key    poolKey
	slots  *semaphore.Weighted // one per connection in use; waiters are served in order
	more   *semaphore.Weighted // as many again, for those who hold a connection already
	kept   *semaphore.Weighted // keptTimes as many, for those who keep one for long
	ctx    context.Context     // ends with the pool
	cancel context.CancelFunc

	overflow overflow
	// users counts the callers of GetKept, and the others, that have a connection or are getting one. So a burst is a
	// crowd before its logins have ended.
	users struct{ kept, others atomic.Int64 }

	mu struct {
		sync.Mutex
		closed   bool
		idle     []*Conn // newest last
		open     int
		trimming bool      // a timer is set to close surplus idle connections
		crowd    int       // so many Gets more prefer shared connections
		silent   time.Time // when the node last left somebody without an answer; zero since it gave one
	}
	closing sync.WaitGroup // connections being closed
}

// PoolStatus counts a pool's connections.
type PoolStatus struct {
	Addr, Database string
	Open, Idle     int
}

func newPool(c *Client, key poolKey) *Pool {
	most := int64(c.opts.ConnsMax)
	p := &Pool{
		client: c, key: key,
		slots: semaphore.NewWeighted(most), more: semaphore.NewWeighted(most), kept: semaphore.NewWeighted(keptTimes * most),
	}
	p.overflow.after = c.opts.OverflowAfter
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// Get gives an idle connection or opens one. With all in use it waits its turn until ctx
// ends. Errors: 08001 (cannot connect), 08004 or the node's own refusal, 57014 (ctx ended);
// nothing was sent (see NotSent). The connection goes back by Conn.Release.
func (p *Pool) Get(ctx context.Context) (*Conn, error) {
	if err := p.refuseClosed(); err != nil {
		return nil, err
	}
	return p.getInTurn(ctx, p.slots)
}

// getInTurn gets a connection that is counted by slots, waiting for one until ctx ends.
func (p *Pool) getInTurn(ctx context.Context, slots *semaphore.Weighted) (*Conn, error) {
	if slots.TryAcquire(1) {
		return p.getWith(ctx, slots)
	}
	began, done := time.Now(), p.overflow.waiting()
	err := slots.Acquire(ctx, 1)
	if done(); err != nil {
		return nil, notSent(ended(ctx))
	}
	if p.silentSince(began) { // who was served before has tried in vain
		slots.Release(1)
		return nil, errSilent(p.key.addr)
	}
	return p.getWith(ctx, slots)
}

// moreWait is how long GetMore and GetKept wait when all connections are in use.
const moreWait = 5 * time.Second

// GetMore is Get for a caller that holds a connection of this or another pool, or that must
// not wait for those who do. With all connections in use it may take one of as many again;
// and when these are in use, too, it gives up after a while with 53300: two who hold what
// the other waits for would wait for ever.
func (p *Pool) GetMore(ctx context.Context) (*Conn, error) {
	if err := p.refuseClosed(); err != nil {
		return nil, err
	}
	if p.slots.TryAcquire(1) {
		return p.getWith(ctx, p.slots)
	}
	return p.getSoon(ctx, p.more)
}

// keptTimes is how many connections GetKept gives at a time, as a multiple of what Get gives.
const keptTimes = 4

// GetKept is Get for a caller that keeps the connection while it waits for others, such as a
// session that waits for an advisory lock or a turn. These connections are counted apart, so that the
// others always get on; with all in use it gives up after a while with 53300, as GetMore does.
func (p *Pool) GetKept(ctx context.Context) (*Conn, error) {
	if err := p.refuseClosed(); err != nil {
		return nil, err
	}
	return p.getSoon(ctx, p.kept)
}

// getSoon gets a connection that is counted by slots, or gives up after moreWait. A pool that
// overflows need not give up: no slot stays taken for long.
func (p *Pool) getSoon(ctx context.Context, slots *semaphore.Weighted) (*Conn, error) {
	if p.overflow.after > 0 {
		return p.getInTurn(ctx, slots)
	}
	wait, cancel := context.WithTimeout(ctx, moreWait)
	defer cancel()
	began := time.Now()
	if err := slots.Acquire(wait, 1); err != nil {
		if ctx.Err() != nil {
			return nil, notSent(ended(ctx))
		}
		if p.silentSince(began) {
			return nil, errSilent(p.key.addr)
		}
		return nil, notSent(errNoMore(p.key.addr))
	}
	return p.getWith(ctx, slots)
}

func errNoMore(addr string) *types.Error {
	e := types.Errorf("53300", "all connections to %s are in use by other sessions", addr).
		WithHint("Run the transaction again, or raise the router's limit pool_size.")
	e.Cause = errPoolFull
	return e
}

// errPoolFull marks the error of GetMore: unlike a node's own 53300 it has waited already.
var errPoolFull = errors.New("the pool is full")

// getWith gets a connection for a slot that was taken.
func (p *Pool) getWith(ctx context.Context, slots *semaphore.Weighted) (*Conn, error) {
	users := &p.users.others
	if slots == p.kept {
		users = &p.users.kept
	}
	users.Add(1)
	conn, err := p.get(ctx, slots == p.kept)
	if err != nil {
		users.Add(-1)
		slots.Release(1)
		return nil, err
	}
	conn.users = users
	conn.claim.begin(slots)
	return conn, nil
}

// endUse stops counting the caller that has had a connection, if one has.
func (c *Conn) endUse() {
	if c.users != nil {
		c.users.Add(-1)
		c.users = nil
	}
}

// get runs with a slot taken. kept says that it is one of GetKept.
func (p *Pool) get(ctx context.Context, kept bool) (*Conn, error) {
	for {
		if err := p.refuseClosed(); err != nil {
			return nil, err
		}
		conn, shared := p.takeIdle(kept)
		if conn == nil {
			return p.open(ctx, shared)
		}
		answers, silent := p.try(ctx, conn)
		if answers {
			return conn, nil
		}
		p.discard(conn)
		if ctx.Err() != nil {
			return nil, notSent(ended(ctx))
		}
		p.dropIdle() // its neighbours are as old
		if silent {
			return nil, p.leftWaiting()
		}
	}
}

// try tells whether a connection that was idle is still of use, or else whether its node is
// there and does not answer: a new one would wait as long.
func (p *Pool) try(ctx context.Context, conn *Conn) (answers, silent bool) {
	switch idle := time.Since(conn.idleSince); {
	case conn.route != nil && conn.route.Outdated():
		return false, false
	case idle < peekAfter:
		return true, false
	case idle < pingAfter:
		return !hungUp(conn.pg.Conn()), false
	}
	ctx, cancel := context.WithTimeout(ctx, p.client.opts.DialTimeout)
	defer cancel()
	if conn.Ping(ctx) != nil {
		return false, ctx.Err() != nil
	}
	p.answered()
	return true, false
}

// leftWaiting notes that the node does not answer.
func (p *Pool) leftWaiting() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.silent = time.Now()
	return errSilent(p.key.addr)
}

func (p *Pool) answered() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.silent = time.Time{}
}

// silentSince tells whether the node has left somebody without an answer after a moment, and
// given none since.
func (p *Pool) silentSince(began time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.silent.After(began)
}

func errSilent(addr string) *types.Error {
	return notSent(types.Errorf("08001", "cannot connect to %s: it does not answer", addr))
}

func (p *Pool) refuseClosed() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closed {
		return notSent(types.Errorf("57P03", "the connection pool of %s is closed", p.key.addr))
	}
	return nil
}

// With crowdFrom other users, shared connections are preferred for the next crowdFor Gets. Fewer have
// nothing to share, and would wake two goroutines more for each message.
const crowdFrom, crowdFor = 5, 64

// takeIdle gives the newest idle connection of the kind that is preferred, nil if there is none.
// The connections of GetKept are a crowd of their own, so that the messages of others do not wait to travel with theirs.
func (p *Pool) takeIdle(kept bool) (conn *Conn, shared bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	mayShare, keepers := p.client.opts.DialShared != nil, int(p.users.kept.Load())
	p.mu.crowd = max(p.mu.crowd-1, 0)
	if kept {
		shared = mayShare && keepers > crowdFrom
	} else {
		if mayShare && p.users.others.Load() > crowdFrom {
			p.mu.crowd = crowdFor
		}
		shared = p.mu.crowd > 0
	}
	i := len(p.mu.idle) - 1
	for i >= 0 && p.mu.idle[i].shared != shared {
		i--
	}
	if i < 0 && shared && p.mu.open-keepers >= p.client.opts.ConnsMax { // few ask for the other kind at once, so theirs may exceed the limit
		i = len(p.mu.idle) - 1
	}
	if i >= 0 {
		conn = p.mu.idle[i]
		p.mu.idle = slices.Delete(p.mu.idle, i, i+1)
	}
	return conn, shared
}

// open dials and logs in.
func (p *Pool) open(ctx context.Context, shared bool) (*Conn, error) {
	conn := &Conn{pool: p, shared: shared, statements: newStatementCache(p.client.opts.StatementsMax)}
	var dialled atomic.Bool
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		// The pool's end also ends the dials of cancel requests.
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(p.ctx, cancel)()
		if !dialled.Swap(true) && shared { // cancel requests do not queue behind what they are to end
			return resetOnClose(p.client.opts.DialShared(ctx, p.key.addr))
		}
		return resetOnClose(p.client.opts.Dial(ctx, p.key.addr))
	}
	config, err := p.client.configFor(p.key, dial)
	if err != nil {
		return nil, notSent(types.Errorf("08001", "cannot connect to %s: %w", p.key.addr, err))
	}
	var from io.Reader
	build := config.BuildFrontend
	config.BuildFrontend = func(r io.Reader, w io.Writer) *pgproto3.Frontend {
		from = r
		return build(r, w)
	}
	pg, err := pgconn.ConnectConfig(ctx, config)
	if err == nil {
		err = conn.login(pg, from)
	}
	if err != nil {
		if pgconn.Timeout(err) && ctx.Err() == nil {
			return nil, p.leftWaiting()
		}
		return nil, notSent(connectError(ctx, p.key.addr, err))
	}
	conn.route = routeOf(pg.Conn())
	p.overflow.add(&conn.claim)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.open, p.mu.silent = p.mu.open+1, time.Time{}
	return conn, nil
}

// put takes a connection back.
func (p *Pool) put(conn *Conn) {
	defer p.overflow.free(conn.claim.end())
	conn.endUse()
	if conn.Broken() {
		p.discard(conn)
		p.dropIdle()
		return
	}
	if conn.busy || conn.dismissed || conn.status != 'I' {
		// The caller left it amid a result or a transaction: nobody else may find that. Or the
		// node has said that it is of no use any more.
		p.discard(conn)
		return
	}
	if mux.WindowsScarce() && conn.hasGrownWindow() { // an idle connection cannot give that back
		p.discard(conn)
		return
	}
	conn.idleSince = time.Now()
	conn.Notices()
	p.mu.Lock()
	closed := p.mu.closed
	var old []*Conn
	if !closed {
		p.mu.idle = append(p.mu.idle, conn)
		old = p.takeExpired()
	}
	p.mu.Unlock()
	for _, c := range old {
		p.discard(c)
	}
	if closed {
		p.discard(conn)
	}
}

// takeExpired removes the idle connections that are due to be closed; mu is held. A pool that
// overflows keeps those above ConnsMax for surplusIdle, so that a burst does not log in again and again.
func (p *Pool) takeExpired() (old []*Conn) {
	o := &p.client.opts
	for len(p.mu.idle) > 1 {
		idle, surplus := time.Since(p.mu.idle[0].idleSince), len(p.mu.idle) > o.ConnsMax
		if idle <= o.IdleMax && (!surplus || o.OverflowAfter > 0 && idle < surplusIdle) {
			break
		}
		old, p.mu.idle = append(old, p.mu.idle[0]), p.mu.idle[1:]
	}
	if len(p.mu.idle) > o.ConnsMax && !p.mu.trimming {
		p.mu.trimming = true
		time.AfterFunc(surplusIdle, p.trim)
	}
	return old
}

// trim closes surplus connections of a pool that nobody uses any more.
func (p *Pool) trim() {
	p.mu.Lock()
	p.mu.trimming = false
	old := p.takeExpired()
	if len(old) > 0 { // so the pool is not closed yet, and wait will wait for this
		p.closing.Add(1)
		defer p.closing.Done()
	}
	p.mu.Unlock()
	for _, c := range old {
		p.discard(c)
	}
}

// dropIdle closes all idle connections.
func (p *Pool) dropIdle() {
	p.mu.Lock()
	idle := p.mu.idle
	p.mu.idle = nil
	p.mu.Unlock()
	for _, c := range idle {
		p.discard(c)
	}
}

// discard closes a connection in the background; wait waits for it.
func (p *Pool) discard(conn *Conn) {
	conn.endUse()
	p.mu.Lock()
	p.mu.open--
	p.mu.Unlock()
	p.overflow.remove(&conn.claim)
	p.client.logins.remove(conn)
	p.closing.Go(func() { conn.close(p.ctx) })
}

// shut refuses further Gets and closes what is idle.
func (p *Pool) shut() {
	p.mu.Lock()
	p.mu.closed = true
	p.mu.Unlock()
	p.dropIdle()
}

// wait returns when every connection is closed.
func (p *Pool) wait() {
	all := int64(p.client.opts.ConnsMax)
	p.overflow.stop()
	p.slots.Acquire(context.Background(), all)
	p.slots.Release(all)
	p.kept.Acquire(context.Background(), keptTimes*all)
	p.kept.Release(keptTimes * all)
	p.overflow.inUse.Wait()
	p.cancel()
	p.closing.Wait()
}

// Status counts the connections.
func (p *Pool) Status() PoolStatus {
	p.mu.Lock()
	defer p.mu.Unlock()
	return PoolStatus{p.key.addr, p.key.database, p.mu.open, len(p.mu.idle)}
}

func (c *Conn) hasGrownWindow() bool {
	stream, ok := innermost(c.pg.Conn()).(*mux.Stream)
	return ok && stream.Grown()
}
