package admission

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// TurnOptions connect Turns to the processors of its process.
type TurnOptions struct {
	// Slots returns how many statements can compute at once while the processors are saturated, and otherwise 0.
	// Every statement calls it, so it must be cheap.
	Slots func() int
	// GiveWay is called by a busy tenant's statement at the start of its turn, so that the requests of others can reach the
	// queue. waited says that the statement has been in the queue. It may be nil.
	GiveWay func(waited bool)
}

const (
	// reviewEvery is how often a queue is checked for turns that have run out, and for the end of the saturation.
	reviewEvery = 5 * time.Millisecond
	// sharedFor is how long a process counts as shared after two tenants have used it.
	sharedFor = 10 * time.Minute
)

// Turns shares the saturated processors of a process among tenants, by the rules of a rota. Without it they go to
// connections, so a tenant gets more by opening more. It is safe for concurrent use, and a nil Turns is never saturated.
type Turns struct {
	o TurnOptions

	latest      atomic.Uint64 // the Tenant that was noted last
	sharedUntil atomic.Int64  // in Unix nanoseconds

	mu struct {
		sync.Mutex
		rota
		started   Tenant // of the last statement that got a turn
		reviewing bool   // a timer is set
	}
}

// NewTurns returns Turns for which nobody waits.
func NewTurns(o TurnOptions) *Turns { return &Turns{o: o} }

// Saturated reports whether the processors are saturated. While they are not, statements need no turns.
func (q *Turns) Saturated() bool { return q != nil && q.o.Slots() > 0 }

// Shared reports whether several tenants have been noted lately. A lone tenant needs no turns.
func (q *Turns) Shared(now time.Time) bool { return now.UnixNano() < q.sharedUntil.Load() }

// Statements returns how many statements have a turn, have outrun one, or wait for one.
func (q *Turns) Statements() (n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, p := range q.mu.parties {
		n += len(p.queue) + p.seated + p.overdue
	}
	return n
}

// Note records that a tenant uses the process. A sample of the statements is enough.
func (q *Turns) Note(tenant Tenant, now time.Time) {
	if q != nil && Tenant(q.latest.Load()) != tenant && q.latest.Swap(uint64(tenant)) != 0 {
		q.sharedUntil.Store(now.Add(sharedFor).UnixNano())
	}
}

// TakeTurn waits until a statement of a tenant may run, or ctx ends. It returns how long it has waited in the queue.
// The turn lasts until EndTurn, or until the connection waits for its client or for memory. The caller must hold
// nothing for which others may wait. A nil ticket, and one that has a turn, return at once.
func (t *Ticket) TakeTurn(ctx context.Context, q *Turns, tenant Tenant) (time.Duration, error) {
	if t == nil || t.turns.Load() != nil {
		return 0, nil
	}
	now := time.Now()
	q.mu.Lock()
	busy := q.mu.started == tenant || q.mu.parties[tenant] != nil
	q.mu.arrive(&t.seat, tenant)
	q.dispatchLocked(now)
	var woken chan struct{}
	if t.seat.state == queued {
		woken = make(chan struct{})
		t.seat.woken = woken
	}
	q.mu.Unlock()
	var waited time.Duration
	if woken != nil {
		if err := t.awaitTurn(ctx, woken); err != nil {
			q.leave(&t.seat)
			return time.Since(now), err
		}
		waited = time.Since(now)
	}
	if t.turns.Store(q); busy && q.o.GiveWay != nil {
		q.o.GiveWay(woken != nil)
	}
	return waited, nil
}

func (t *Ticket) awaitTurn(ctx context.Context, woken <-chan struct{}) error {
	defer t.noteWait(ForTurn)()
	select {
	case <-woken:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// EndTurn gives up the connection's turn, if it has one. Any goroutine may call it, and t may be nil.
func (t *Ticket) EndTurn() {
	if t == nil {
		return
	}
	if q := t.turns.Load(); q != nil {
		q.mu.Lock()
		defer q.mu.Unlock()
		if t.turns.CompareAndSwap(q, nil) {
			q.mu.leave(&t.seat)
			q.dispatchLocked(time.Now())
		}
	}
}

func (q *Turns) leave(s *seat) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.leave(s)
	q.dispatchLocked(time.Now())
}

// dispatchLocked starts the statements that may run, and keeps a review pending while others wait.
func (q *Turns) dispatchLocked(now time.Time) {
	q.mu.slots = q.o.Slots()
	q.mu.expire(now)
	for s := q.mu.next(now); s != nil; s = q.mu.next(now) {
		if q.mu.started = s.party.tenant; s.woken != nil {
			close(s.woken)
			s.woken = nil
		}
	}
	if len(q.mu.waiting) > 0 && !q.mu.reviewing {
		q.mu.reviewing = true
		time.AfterFunc(reviewEvery, q.review)
	}
}

func (q *Turns) review() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.reviewing = false
	q.dispatchLocked(time.Now())
}

type ticketKey struct{}

// NewContext returns a context for the statements of a ticket's connection. t may be nil.
func NewContext(ctx context.Context, t *Ticket) context.Context {
	return context.WithValue(ctx, ticketKey{}, t)
}

// EndTurn gives up the turn of the statement that runs under ctx. Code calls it before it waits for a lock or another process.
func EndTurn(ctx context.Context) {
	t, _ := ctx.Value(ticketKey{}).(*Ticket)
	t.EndTurn()
}
