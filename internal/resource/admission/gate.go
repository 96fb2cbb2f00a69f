// Package admission bounds the memory that clients' messages, and the syntax trees and plans made of them, take
// in one process. It also shares saturated processors among tenants: see [Turns].
//
// A large message first arrives in a [Buffer], which is a file unless memory is free, so a client that stalls while
// it sends holds nothing that others need. Its connection then charges the estimated [Cost] to its [Ticket], and
// waits in a queue while the [Gate] is full. Small messages, and so logins, commits and heartbeats, bypass all this.
//
// # Deadlocks
//
// A statement keeps its memory while it waits for a lock, or for another process. Whoever it waits for may be in the
// queue, and no process sees the whole cycle. The gate therefore has a reserve above its limit. When the queue stands
// still, the waiter with the oldest transaction overdraws, unless an older one is doing so. That one may need a younger
// one's lock, so without progress the others that may hold locks follow, one by one. Once the reserve is used up, they
// fail with 40P01, which releases their locks. Waiters without locks cannot be part of a cycle, and wait on.
//
// A statement that stands still, as one does that waits for a lock, leaves the limit to the others and counts against the
// reserve. They leave half of the reserve for the cycles above, unless the other statements together fit the limit.
package admission

import (
	"context"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/types"
)

// Options are the limits of a Gate, in bytes.
type Options struct {
	Running int64 // of the statements that run; a larger one runs alone
	Ceiling int64 // the same with the reserve; a larger statement is refused
	Buffers int64 // of messages that are arriving or waiting; the others are in files
	Kept    int64 // of idle prepared statements

	Temporary int64 // of temporary tables; 0 for no limit
	Catalog   int64 // of the catalog, before other shares give way to it; 0 for no limit

	// Create makes an empty file that is gone when it is closed. If it is nil, buffers stay in memory.
	Create func() (File, error)
}

// File is written from its beginning to its end.
type File interface {
	io.Writer
	io.ReaderAt
	io.Closer
}

const (
	// stallAfter is how long a queue stands still before a waiter overdraws, and how long a client is silent before
	// its memory counts only against the ceiling.
	stallAfter = time.Second
	// evictAfter is how long a silent client may keep a waiter out.
	evictAfter = 5 * time.Second
	// deadlockAfter is how long a waiter that may hold locks waits while no holder makes progress.
	deadlockAfter = 20 * time.Second
	// standAfter is how long a statement neither gets memory nor exchanges data with its client before it counts as standing still.
	standAfter = 4 * time.Second
	// rescueAfter is how long such a waiter waits before it overdraws out of turn.
	rescueAfter = 15 * time.Second
	// A request of up to Running/quickOne bytes skips the queue, while all such take up to Running/quickAll.
	quickOne, quickAll = 32, 4
)

// Gate divides the memory for statements among the connections of a process. It is safe for concurrent use.
type Gate struct {
	o Options

	buffered, kept atomic.Int64
	temporary      atomic.Int64
	quick          atomic.Int64 // held by requests that have skipped the queue
	progress       atomic.Int64 // when a holder last finished, or exchanged data with its client; in Unix nanoseconds

	mu struct {
		sync.Mutex
		holders []*Ticket
		queue   []*Ticket
		moved   time.Time // when memory within the limit was last granted or returned
	}
}

// NewGate returns a gate with nothing charged.
func NewGate(o Options) *Gate { return &Gate{o: o} }

// Limits returns the gate's options.
func (g *Gate) Limits() Options { return g.o }

// Usage returns the bytes of running statements, buffers and idle prepared statements together, and the length of the queue.
func (g *Gate) Usage() (bytes int64, waiting int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.held(time.Now()).all + g.quick.Load() + g.buffered.Load() + g.kept.Load(), len(g.mu.queue)
}

// Fits returns 53200 if a statement of that cost can never run.
func (g *Gate) Fits(cost int64) error {
	if cost <= g.o.Ceiling {
		return nil
	}
	return types.Errorf("53200", "out of memory").
		WithDetail("The statement needs about %d MB, and this process has %d MB for one statement.", cost>>20, g.o.Ceiling>>20).
		WithHint("Break it into smaller statements, use COPY, or raise --memory.")
}

// Ticket is the memory that one connection has been granted. One goroutine at a time may call its methods.
type Ticket struct {
	gate  *Gate
	evict func()

	quick       int64        // the part that has skipped the queue
	holds       bool         // held is more than kept
	claim       *Claim       // of the same connection, or nil
	silentSince atomic.Int64 // in Unix nanoseconds; 0 unless the connection waits for its client
	advanced    atomic.Int64 // in Unix nanoseconds: when it last got memory, or exchanged data with its client
	waits       atomic.Int32 // a Wait

	turns atomic.Pointer[Turns] // nil unless the connection has a turn
	seat  seat                  // guarded by the lock of the Turns

	// The gate's lock guards the rest.
	held      int64
	kept      int64 // the part of held that outlasts statements; only the ticket's goroutine changes it
	overdraws bool
	evicted   bool
	age       time.Time // Grow's since

	wanted  int64
	queued  time.Time
	granted chan struct{}
	bypass  bypass
}

// bypass is what a waiter without locks has learned of the statements that stand still and keep it out.
type bypass struct {
	after time.Duration // how long one must stand still before it counts as blocked
	bytes int64         // of the blocked ones, at the last look
}

// NewTicket returns an empty ticket. The gate calls evict, which must not block, to end a connection whose silent
// client keeps others waiting.
func (g *Gate) NewTicket(evict func()) *Ticket { return &Ticket{gate: g, evict: evict} }

// Grow adds bytes to the ticket, and waits for them until ctx ends. since is when the caller began to hold locks for
// which others may wait, or zero if it has none. Grow returns 53200 if the sum can never fit, and 40P01 for a deadlock.
func (t *Ticket) Grow(ctx context.Context, bytes int64, since time.Time) error {
	g := t.gate
	if t.kept == 0 && bytes <= g.o.Running/quickOne && take(&g.quick, bytes, g.o.Running/quickAll) {
		t.quick += bytes
		return nil
	}
	g.mu.Lock()
	if err := g.Fits(t.held + bytes); err != nil {
		g.mu.Unlock()
		return err
	}
	now := time.Now()
	if t.wanted, t.queued, t.granted = bytes, now, make(chan struct{}); t.held == t.kept || t.age.IsZero() {
		t.age = since
	}
	if t.age.IsZero() && t.held > 0 { // others may wait for the memory that it has
		t.age = now
	}
	t.bypass = bypass{after: patience(standAfter)}
	g.mu.queue = append(g.mu.queue, t)
	g.dispatch(now)
	queued := t.wanted > 0
	g.mu.Unlock()
	if queued {
		if err := t.wait(ctx); err != nil {
			return err
		}
	}
	t.holds = true
	return nil
}

// take adds bytes to a counter, unless that would exceed a limit.
func take(counter *atomic.Int64, bytes, limit int64) bool {
	if counter.Add(bytes) > limit {
		counter.Add(-bytes)
		return false
	}
	return true
}

func (t *Ticket) wait(ctx context.Context) error {
	defer t.noteWait(ForMemory)()
	tick := time.NewTicker(stallAfter / 4)
	defer tick.Stop()
	for {
		select {
		case <-t.granted:
			return nil
		case <-ctx.Done():
		case <-tick.C:
		}
		if done, err := t.review(ctx); done {
			return err
		}
	}
}

// review applies the rules that depend on time, and takes the ticket out of the queue if it must give up.
func (t *Ticket) review(ctx context.Context) (done bool, err error) {
	g, now := t.gate, time.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case t.wanted == 0:
		return true, nil
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case !t.age.IsZero() && t.stuckFor(now) >= deadlockAfter:
		err = errDeadlock()
		g.progress.Store(now.UnixNano()) // one victim may be enough
	}
	if err != nil {
		g.dequeue(t)
	}
	g.dispatch(now)
	return t.wanted == 0, err
}

// Shrink returns bytes that Grow has granted, while the statement goes on.
func (t *Ticket) Shrink(bytes int64) {
	g, quick := t.gate, min(bytes, t.quick)
	g.quick.Add(-quick)
	if t.quick -= quick; bytes == quick {
		return
	}
	now := time.Now()
	g.progress.Store(now.UnixNano())
	g.mu.Lock()
	defer g.mu.Unlock()
	if t.held -= min(bytes-quick, t.held-t.kept); t.held == t.kept {
		t.holds, t.overdraws = false, false
	}
	if t.held == 0 {
		g.mu.holders = slices.DeleteFunc(g.mu.holders, func(h *Ticket) bool { return h == t })
	}
	g.dispatch(now)
}

// Release returns all that the ticket holds.
func (t *Ticket) Release() { t.ReleaseBut(0) }

// ReleaseBut returns all but the bytes that outlast the statements so far, which Grow should have granted. They count
// against the ceiling alone, and the gate ends a silent connection whose bytes keep others out.
func (t *Ticket) ReleaseBut(kept int64) {
	g := t.gate
	if t.quick > 0 {
		g.quick.Add(-t.quick)
		t.quick = 0
	}
	if !t.holds && kept == t.kept {
		return
	}
	now := time.Now()
	if t.holds {
		g.progress.Store(now.UnixNano())
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if t.holds && !t.overdraws {
		g.mu.moved = now
	}
	t.holds, t.held, t.kept, t.overdraws = false, kept, kept, false
	if g.mu.holders = slices.DeleteFunc(g.mu.holders, func(h *Ticket) bool { return h == t }); kept > 0 {
		g.mu.holders = append(g.mu.holders, t)
	}
	g.dispatch(now)
}

// AwaitClient notes that the connection begins to wait for its client, and Resume that the wait has ended.
// t may be nil.
func (t *Ticket) AwaitClient() {
	if t == nil {
		return
	}
	t.EndTurn()
	if t.waits.Store(int32(ForClient)); t.holds || t.kept > 0 || t.claim.holdsAny() {
		t.silentSince.Store(time.Now().UnixNano())
	}
}

// Resume ends AwaitClient.
func (t *Ticket) Resume() {
	if t == nil {
		return
	}
	if t.waits.Store(int32(Running)); t.silentSince.Load() == 0 {
		return
	}
	if t.silentSince.Store(0); t.holds {
		now := time.Now().UnixNano()
		t.advanced.Store(now)
		t.gate.progress.Store(now)
	}
}

func (t *Ticket) silentFor(now time.Time) time.Duration {
	if since := t.silentSince.Load(); since != 0 {
		return now.Sub(time.Unix(0, since))
	}
	return 0
}

// stuckFor returns how long a queued ticket has waited without any holder's progress. It needs the gate's lock.
func (t *Ticket) stuckFor(now time.Time) time.Duration {
	return min(now.Sub(t.queued), now.Sub(time.Unix(0, t.gate.progress.Load())))
}

// precedes orders tickets by the age of their locks. One without locks comes last.
func (t *Ticket) precedes(other *Ticket) bool {
	return !t.age.IsZero() && (other.age.IsZero() || t.age.Before(other.age))
}

// The remaining methods need the gate's lock.

// charges are the bytes of some holders. Each is a part of the one before.
type charges struct {
	all        int64
	statements int64 // of statements whose clients are not silent
	active     int64 // of those that do not stand still
}

func (c charges) plus(other charges) charges {
	return charges{c.all + other.all, c.statements + other.statements, c.active + other.active}
}

func (t *Ticket) charges(now time.Time) charges {
	c := charges{all: t.held}
	if t.silentFor(now) < stallAfter {
		c.statements = t.held - t.kept
	}
	if now.Sub(time.Unix(0, t.advanced.Load())) < patience(standAfter) {
		c.active = c.statements
	}
	return c
}

// patience returns how long to wait now before more memory is granted.
func patience(usual time.Duration) time.Duration {
	if strained.Load() {
		return usual * strainedPart
	}
	return usual
}

// held returns what all holders have.
func (g *Gate) held(now time.Time) (sum charges) {
	for _, h := range g.mu.holders {
		sum = sum.plus(h.charges(now))
	}
	return sum
}

// common returns the limit with the lower half of the reserve. The rest is for those that others may wait for.
func (g *Gate) common() int64 { return (g.o.Running + g.o.Ceiling) / 2 }

// fitsBeside reports whether a statement of a size may run beside the bytes of others without an overdraft.
func (g *Gate) fitsBeside(size, others int64) bool {
	return others <= g.o.Running || others+size <= g.common()
}

// dispatch grants what fits in the order of arrival, and then considers an overdraft and an eviction. A ticket that
// holds memory need not wait for earlier ones, which may be waiting for that memory. Nobody waits behind a ticket without
// locks that blocked statements keep out.
func (g *Gate) dispatch(now time.Time) {
	if len(g.mu.queue) == 0 {
		return
	}
	held := g.held(now)
	first := true
	for _, t := range slices.Clone(g.mu.queue) {
		own := t.charges(now)
		size, others, active := own.statements+t.wanted, held.statements-own.statements, held.active-own.active
		withinLimit := active == 0 || active+size <= UnderStrain(g.o.Running)
		switch {
		case (first || t.held > 0) && withinLimit && g.fitsBeside(size, others) && held.all+t.wanted <= g.o.Ceiling:
			g.mu.moved = now
			g.grant(t, now)
			held = g.held(now)
		case first && (!t.age.IsZero() || !g.isBlockedOut(t, size, now)):
			first = false
		}
	}
	if t := g.overdrawer(now, held.all); t != nil {
		if t.overdraws = true; t.stuckFor(now) >= rescueAfter {
			g.progress.Store(now.UnixNano()) // one may be enough
		}
		g.grant(t, now)
	} else if len(g.mu.queue) > 0 {
		g.evictFor(g.mu.queue[0], now, held.all)
	}
}

// isBlockedOut reports whether a waiter's statement of a size cannot run even when all but the blocked ones have ended.
// A long statement looks like a blocked one, and a stream of those would pass the waiter for ever. So whenever one that
// seemed blocked goes on, the others must stand still for twice as long.
func (g *Gate) isBlockedOut(t *Ticket, size int64, now time.Time) bool {
	blocked := g.standing(t.bypass.after, now)
	if blocked < t.bypass.bytes {
		t.bypass.after *= 2
		blocked = g.standing(t.bypass.after, now)
	}
	t.bypass.bytes = blocked
	return !g.fitsBeside(size, blocked) || blocked+size > g.o.Ceiling
}

// standing returns the bytes of the statements that have stood still for some time.
func (g *Gate) standing(atLeast time.Duration, now time.Time) (bytes int64) {
	for _, h := range g.mu.holders {
		if now.Sub(time.Unix(0, h.advanced.Load())) >= atLeast {
			bytes += h.charges(now).statements
		}
	}
	return bytes
}

// overdrawer returns the waiter that may take from the reserve now, or nil.
func (g *Gate) overdrawer(now time.Time, all int64) (chosen *Ticket) {
	var oldest *Ticket // of those that overdraw
	for _, h := range g.mu.holders {
		if h.overdraws && h.silentFor(now) < stallAfter && (oldest == nil || h.precedes(oldest)) {
			oldest = h
		}
	}
	for _, t := range g.mu.queue {
		limit := g.o.Ceiling
		if t.age.IsZero() {
			limit = g.common()
		}
		stalled := min(now.Sub(g.mu.moved), now.Sub(t.queued)) >= patience(stallAfter)
		free := oldest == nil || oldest == t
		inTurn := free && (stalled || t.held > t.kept) || stalled && t.precedes(oldest)
		due := inTurn || !t.age.IsZero() && t.stuckFor(now) >= rescueAfter
		if due && all+t.wanted <= limit && (chosen == nil || t.precedes(chosen)) {
			chosen = t
		}
	}
	return chosen
}

// evictFor ends the silent holder with the most memory, if the ceiling has long kept a waiter out. It spares an idle
// holder of portals as long as the waiter would fit beside all portals.
func (g *Gate) evictFor(t *Ticket, now time.Time, all int64) {
	if now.Sub(t.queued) < evictAfter {
		return
	}
	lasting := t.held - t.kept + t.wanted
	for _, h := range g.mu.holders {
		if !h.evicted {
			lasting += h.kept
		}
	}
	var victim *Ticket
	for _, h := range g.mu.holders {
		inTheWay := h.held > h.kept || lasting > g.o.Ceiling
		if h.evicted {
			all -= h.held
		} else if inTheWay && h.silentFor(now) >= evictAfter && (victim == nil || h.held > victim.held) {
			victim = h
		}
	}
	if victim != nil && all+t.wanted > g.o.Ceiling {
		victim.evicted = true
		victim.evict()
	}
}

func (g *Gate) grant(t *Ticket, now time.Time) {
	t.advanced.Store(now.UnixNano())
	if t.held == 0 {
		g.mu.holders = append(g.mu.holders, t)
	}
	t.held += t.wanted
	g.dequeue(t)
	close(t.granted)
}

func (g *Gate) dequeue(t *Ticket) {
	t.wanted = 0
	g.mu.queue = slices.DeleteFunc(g.mu.queue, func(w *Ticket) bool { return w == t })
}
