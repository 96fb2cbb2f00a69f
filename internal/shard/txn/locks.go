package txn

import (
	"context"
	"slices"
	"sort"
	"time"

	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/monitor/stmttrace"
	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/internal/shard/serial"
	"github.com/heliosdb/helios/types"
)

// Mode is the strength of a row lock, weakest first, with PostgreSQL's conflicts
// (documentation, table "Conflicting Row-Level Locks"). OfTable gives the modes of table locks.
type Mode uint8

// Modes of row locks. An UPDATE that leaves a row's keys alone takes NoKeyUpdate, which
// does not keep out those whose foreign keys point to the row: they take KeyShare.
const (
	KeyShare Mode = iota
	Share
	NoKeyUpdate
	Update
)

// Wait says what to do when a lock is not free.
type Wait uint8

// Ways to wait.
const (
	Block  Wait = iota
	NoWait      // 55P03 at once
	Skip        // ErrSkipped at once
	// Pass goes with each of them: who asks for a lock that its holders let it have does not stand
	// behind those that wait for them to end. So rows are locked: the holder may be waiting for who asks.
	Pass Wait = 1 << 7
)

// ErrSkipped is returned for Skip when the lock is not free.
var ErrSkipped = types.Errorf("55P03", "row is locked")

// ID names a transaction in the lock table; a prepared one keeps its ID.
type ID uint64

// Locks is the lock table of one shard's primary: rows, and advisory locks under keys
// of their own. Locks are granted first come, first served, but for Pass.
type Locks struct {
	// OnWait, if set before the first use, is called when a transaction begins to wait. It must not block.
	OnWait func()
	// Overflow, if set before the first use, bounds the memory of each transaction's locks.
	Overflow Overflow

	deadlockAfter time.Duration
	budget        *Budget
	writeScratch  *scratchPool
	lockScratch   *scratchPool
	guards        serial.Guards
	mu            struct {
		syncutil.Mutex
		locks     map[string]*lock
		runs      []*run         // keys locked many at once, see AcquireRun
		overflows []*overflow    // of the transactions with many locks
		held      map[ID][]grip  // in order of first acquisition
		waiting   map[ID]*waiter // what a transaction waits for
		closed    error          // set by Reset: every waiter and caller gets it
		waits     uint64         // numbers them
		bytes     int64          // of locks and runs, about
		share     share          // of the budget
		owner     map[ID]ID      // of transactions and the locks of their session: Join
	}
}

// grip is what a transaction has taken at once: a key, or those of a run from a place on, or more
// strength for a key that it had.
type grip struct {
	key      string
	run      *run
	from     int
	stronger bool
	was      modeSet // before it became stronger
	after    int     // the number of the next lock in the transaction's overflow then
}

type waiter struct {
	id    ID
	key   string
	mode  Mode
	n     uint64 // no other wait has the same
	since time.Time
	ready chan error // buffered: nil when granted
}

// lockBytes is about what a lock takes in memory, beside its key.
const lockBytes = 150

// NewLocks makes an empty table. A waiter looks for a deadlock after deadlockAfter. What the
// table takes in memory counts in the budget, which may be nil.
func NewLocks(deadlockAfter time.Duration, b *Budget) *Locks {
	l := &Locks{deadlockAfter: deadlockAfter, budget: b, writeScratch: newScratchPool(b), lockScratch: newScratchPool(b)}
	l.mu.share.budget = b
	l.mu.locks = map[string]*lock{}
	l.mu.held = map[ID][]grip{}
	l.mu.waiting = map[ID]*waiter{}
	l.mu.owner = map[ID]ID{}
	return l
}

// Acquire locks key for id, or strengthens a lock it holds. It returns ErrSkipped,
// 55P03 (NoWait, or timeout passed; 0 means none), 40P01 when waiting would never end,
// or the context's cause.
func (l *Locks) Acquire(ctx context.Context, id ID, key string, mode Mode, wait Wait, timeout time.Duration) error {
	return l.acquire(ctx, request{id: id, key: key, mode: mode, wait: wait}, timeout)
}

// request asks for a lock.
type request struct {
	id     ID
	key    string
	mode   Mode
	wait   Wait
	forNew bool // the lock only guards a write of the key, which implies it
}

func (l *Locks) acquire(ctx context.Context, r request, timeout time.Duration) error {
	l.mu.Lock()
	w, err := l.grantOrEnqueue(r)
	l.mu.Unlock()
	if w == nil {
		return err
	}
	return l.await(ctx, w, timeout)
}

// grantOrEnqueue grants or refuses a request, or returns its waiter. mu is held.
func (l *Locks) grantOrEnqueue(r request) (*waiter, error) {
	own := l.overflowFor(r.id, r.key, r.mode)
	switch {
	case l.mu.closed != nil:
		return nil, l.mu.closed
	case own == nil:
	case own.unusable != nil:
		return nil, own.unusable
	case !r.forNew:
		own.logged = own.logged.with(r.key)
	}
	lk := l.lock(r.key)
	if lk == nil {
		var err error
		if lk, err = l.keepOrAdd(own, r); lk == nil {
			return nil, err
		}
		if len(lk.holders) > 0 {
			defer l.forgetUnused(r.key, lk)
		}
	}
	held := lk.of(r.id).all()
	pass := held != 0 || r.wait&Pass != 0
	switch wait := r.wait &^ Pass; {
	case held.covers(r.mode):
	case l.free(lk, r.id, r.mode) && (pass || !lk.contended()):
		l.grant(lk, r.key, r.id, r.mode)
	case wait == Block:
		return l.enqueue(lk, r.id, r.key, r.mode), nil
	case wait == Skip:
		return nil, ErrSkipped
	default:
		return nil, types.Errorf("55P03", "could not obtain lock on row")
	}
	return nil, nil
}

// await waits for the grant; it looks for a cycle once, after deadlockAfter.
func (l *Locks) await(ctx context.Context, w *waiter, timeout time.Duration) error {
	defer stmttrace.From(ctx).WaitedForLock(time.Now())
	admission.EndTurn(ctx)
	if l.OnWait != nil {
		l.OnWait()
	}
	check := time.NewTimer(l.deadlockAfter)
	defer check.Stop()
	var expired <-chan time.Time
	if timeout > 0 {
		t := time.NewTimer(timeout)
		defer t.Stop()
		expired = t.C
	}
	for {
		select {
		case err := <-w.ready:
			return err
		case <-check.C:
			if l.breakCycle(w) {
				return types.Errorf("40P01", "deadlock detected")
			}
		case <-expired:
			if l.abandon(w) {
				return types.Errorf("55P03", "canceling statement due to lock timeout")
			}
			expired = nil
		case <-ctx.Done():
			if l.abandon(w) {
				return context.Cause(ctx)
			}
			return <-w.ready
		}
	}
}

// free tells whether nobody but id and its like hold a lock that keeps mode out.
func (l *Locks) free(lk *lock, id ID, mode Mode) bool {
	for i := range lk.holders {
		if l.bars(lk, i, id, mode) {
			return false
		}
	}
	return true
}

func (l *Locks) grant(lk *lock, key string, id ID, mode Mode) {
	have, holds := lk.modes(id)
	if !have.covers(mode) {
		l.mu.held[id] = append(l.mu.held[id], grip{key: key, stronger: holds, was: have, after: l.overflowOf(id).next()})
		lk.set(id, have.with(mode))
	}
}

// lock finds a key's lock, nil for none; a key of a run gets one of its own. mu is held.
func (l *Locks) lock(key string) *lock {
	if lk := l.mu.locks[key]; lk != nil {
		return lk
	}
	for _, r := range l.mu.runs {
		if r.has(key) {
			lk := l.add(key)
			lk.set(r.id, 1<<Update)
			r.apart = append(r.apart, key)
			return lk
		}
	}
	return nil
}

// peek is lock for callers that change nothing, and also finds a key in an overflow. An overflow that cannot be
// read counts as holding the key. mu is held.
func (l *Locks) peek(key string) *lock {
	if lk := l.lock(key); lk != nil {
		return lk
	}
	holders, _ := l.findOverflowed(key, nil)
	if holders == nil {
		return nil
	}
	lk := new(lock)
	for _, h := range holders {
		lk.holder(h.in.id).overflowed = h.modes
	}
	return lk
}

func (l *Locks) add(key string) *lock {
	lk := new(lock)
	lk.holders = lk.room[:0]
	l.mu.locks[key] = lk
	l.grow(lockBytes + int64(len(key)))
	return lk
}

// grow counts memory that the table takes, or gives back.
func (l *Locks) grow(bytes int64) {
	l.mu.bytes += bytes
	l.mu.share.set(l.mu.bytes)
}

// abandon takes w out of its queue; false means that it was answered meanwhile.
func (l *Locks) abandon(w *waiter) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.dequeue(w)
}

// breakCycle abandons w if it is part of a deadlock. It does both under one hold of the mutex, so
// that the other waiters find no cycle and only one is aborted.
func (l *Locks) breakCycle(w *waiter) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.inCycle(w.id) && l.dequeue(w)
}

// dequeue is abandon with mu held.
func (l *Locks) dequeue(w *waiter) bool {
	lk := l.mu.locks[w.key]
	if lk == nil || l.mu.waiting[w.id] != w {
		return false
	}
	for i, q := range lk.queue {
		if q == w {
			lk.queue = append(lk.queue[:i], lk.queue[i+1:]...)
			break
		}
	}
	delete(l.mu.waiting, w.id)
	l.wake(w.key, lk)
	return true
}

// wake grants from the head of the queue while it can, and drops an unused lock. Who settles
// a key waits for its holders alone.
func (l *Locks) wake(key string, lk *lock) {
	var rest []*waiter
	barred := false
	for _, w := range lk.queue {
		if barred && w.mode != settled || !l.free(lk, w.id, w.mode) {
			barred = barred || w.mode != settled
			rest = append(rest, w)
			continue
		}
		if w.mode != settled {
			l.grant(lk, key, w.id, w.mode)
		}
		delete(l.mu.waiting, w.id)
		w.ready <- nil
	}
	lk.queue = rest
	l.forgetUnused(key, lk)
}

func (l *Locks) forgetUnused(key string, lk *lock) {
	if !lk.unused() {
		return
	}
	for _, h := range lk.holders {
		delete(l.overflowOf(h.id).listed, key)
	}
	delete(l.mu.locks, key)
	l.grow(-lockBytes - int64(len(key)))
}

// Mark is a point in a transaction's row of locks, for ReleaseSince.
func (l *Locks) Mark(id ID) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.mu.held[id]) + l.overflowOf(id).next()
}

// gripsBefore returns how many of a transaction's grips precede a mark. The rest of the mark is a number in its
// overflow.
func gripsBefore(held []grip, mark int) int {
	return sort.Search(len(held), func(i int) bool { return i+held[i].after >= mark })
}

// ReleaseSince gives back the locks, and the strength of locks, taken after mark, as ROLLBACK TO
// does.
func (l *Locks) ReleaseSince(id ID, mark int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	held := l.mu.held[id]
	kept := gripsBefore(held, mark)
	for _, g := range slices.Backward(held[kept:]) {
		switch {
		case g.run != nil:
			l.cut(g.run, g.from)
		case !g.stronger:
			l.release(id, g.key)
		case mark > 0: // else it is given back as a whole
			l.weaken(id, g.key, g.was)
		}
	}
	if mark == 0 {
		delete(l.mu.held, id)
		delete(l.mu.owner, id)
	} else if kept < len(held) {
		l.mu.held[id] = held[:kept:kept]
	}
	if o := l.overflowOf(id); o != nil && mark == 0 {
		l.endOverflow(o)
	} else if o != nil {
		l.cutOverflow(o, mark-kept)
	}
}

// releaseLast gives back the lock of key if it is what id has taken last, and after a mark.
func (l *Locks) releaseLast(id ID, key string, mark int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	held, o := l.mu.held[id], l.overflowOf(id)
	switch last, next := len(held)-1, o.next(); {
	case last+next < mark:
	case last >= 0 && held[last].after == next:
		if held[last] == (grip{key: key, after: next}) {
			l.mu.held[id] = held[:last]
			l.release(id, key)
		}
	case next > o.first && string(o.log.key(next-o.first-1)) == key:
		l.cutOverflow(o, next-1)
	}
}

func (l *Locks) release(id ID, key string) {
	lk := l.mu.locks[key]
	lk.drop(id)
	l.wake(key, lk)
}

// Release gives back all locks of id.
func (l *Locks) Release(id ID) {
	l.guards.Leave(uint64(id))
	l.ReleaseSince(id, 0)
}

// ReleaseKey gives back one lock, as pg_advisory_unlock does; false if id did not hold it.
func (l *Locks) ReleaseKey(id ID, key string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	lk := l.mu.locks[key]
	if lk == nil {
		return false
	}
	if _, holds := lk.modes(id); !holds {
		return false
	}
	held, first := l.mu.held[id], 0
	for i, g := range slices.Backward(held) { // the lock is usually a recent one
		if first = i; g.run == nil && g.key == key && !g.stronger {
			break
		}
	}
	l.mu.held[id] = held[:first+len(slices.DeleteFunc(held[first:], func(g grip) bool { return g.run == nil && g.key == key }))]
	l.release(id, key)
	return true
}

// ReleaseWhere gives back those locks of id whose keys match, except runs.
func (l *Locks) ReleaseWhere(id ID, match func(key string) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if held := l.mu.held[id]; held != nil {
		l.mu.held[id] = slices.DeleteFunc(held, func(g grip) bool {
			if g.run != nil || !match(g.key) {
				return false
			}
			if !g.stronger {
				l.release(id, g.key)
			}
			return true
		})
	}
}

// HeldByOther tells whether another transaction holds a lock on key that keeps mode out.
func (l *Locks) HeldByOther(id ID, key string, mode Mode) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	lk := l.peek(key)
	return lk != nil && !l.free(lk, id, mode)
}

// SharedByOthers tells whether other transactions hold a lock on key, none above Share.
func (l *Locks) SharedByOthers(id ID, key []byte) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	lk := l.peek(string(key))
	return lk != nil && !l.free(lk, id, Update) && l.free(lk, id, Share)
}

// Holders lists the transactions that hold a lock on key.
func (l *Locks) Holders(key string) []ID {
	l.mu.Lock()
	defer l.mu.Unlock()
	lk := l.peek(key)
	if lk == nil {
		return nil
	}
	var out []ID
	for _, h := range lk.holders {
		out = append(out, h.id)
	}
	return out
}

// Waiting counts the transactions that wait for a lock.
func (l *Locks) Waiting() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.mu.waiting)
}

// Edge says that one transaction waits for another. Number is that of the wait: the same
// two may wait again, for something else.
type Edge struct {
	Waiter, Holder ID
	Number         uint64
}

// Edges lists who waits for whom.
func (l *Locks) Edges() []Edge {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []Edge
	for id, w := range l.mu.waiting {
		for _, holder := range l.blockers(w) {
			out = append(out, Edge{id, holder, w.n})
		}
	}
	return out
}

// Reset forgets every lock and answers every waiter with err: the node is no longer
// primary. With err nil the table is open again and empty.
func (l *Locks) Reset(err error) {
	l.guards.Clear()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.closed = err
	for _, lk := range l.mu.locks {
		for _, w := range lk.queue {
			w.ready <- err
		}
	}
	clear(l.mu.locks)
	for _, o := range l.mu.overflows {
		if o.files != nil {
			o.files.files.close(l.Overflow.Discard)
		}
	}
	l.mu.runs, l.mu.overflows = nil, nil
	clear(l.mu.held)
	clear(l.mu.waiting)
	clear(l.mu.owner)
	l.grow(-l.mu.bytes)
}

// inCycle follows "waits for" edges from id and tells whether they lead back to it. mu is held.
func (l *Locks) inCycle(id ID) bool {
	seen := map[ID]bool{}
	var reaches func(from ID) bool
	reaches = func(from ID) bool {
		if seen[from] {
			return false
		}
		seen[from] = true
		for waiting, w := range l.mu.waiting {
			if !l.same(waiting, from) {
				continue
			}
			for _, next := range l.blockers(w) {
				if l.same(next, id) || reaches(next) {
					return true
				}
			}
		}
		return false
	}
	return reaches(id)
}

// blockers lists whom w waits for: holders that keep it out, and conflicting waiters ahead.
func (l *Locks) blockers(w *waiter) []ID {
	var out []ID
	lk := l.mu.locks[w.key]
	for i, h := range lk.holders {
		if l.bars(lk, i, w.id, w.mode) {
			out = append(out, h.id)
		}
	}
	for _, q := range lk.queue {
		if q == w || w.mode == settled {
			break
		}
		if q.mode == settled {
			continue
		}
		if !l.same(q.id, w.id) && conflicts[w.mode]&(1<<q.mode) != 0 {
			out = append(out, q.id)
		}
	}
	return out
}
