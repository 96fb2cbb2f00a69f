package serial

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/types"
)

// Conflict returns the error of a transaction that has no place in the serial order.
func Conflict(reason string) *types.Error {
	return types.Errorf("40001", "could not serialize access due to read/write dependencies among transactions").
		WithDetail("%s", reason).WithHint("The transaction might succeed if retried.")
}

// Guard is a transaction's entry in the list of committers. From validation until its outcome is
// applied, it keeps the later entries from writing its reads, and from overlooking its writes.
type Guard struct {
	ID            uint64 // of the transaction in the lock table
	Reads, Writes Spans

	// Snapshot and Name rank transactions in the same way on all shards: the older one may wait.
	Snapshot hlc.Timestamp
	Name     string
	// Decides reports that the transaction's next record on this shard is its commit point.
	Decides bool
	// Alone reports that the transaction has no guard on another shard.
	Alone bool
	// Patience bounds its waits for transactions that other shards or clients decide.
	Patience time.Duration

	left chan struct{}
}

func (g *Guard) conflicts(other *Guard) bool {
	return g.Reads.Intersects(other.Writes) || g.Writes.Intersects(other.Reads)
}

// mayWaitFor is the wait-die rule, which keeps two transactions from waiting for each other on two shards.
func (g *Guard) mayWaitFor(other *Guard) bool {
	return g.Alone || g.Snapshot < other.Snapshot || g.Snapshot == other.Snapshot && g.Name <= other.Name
}

// Outcomes reports whether the transaction with a guard's ID is known to be decided, and returns its
// commit timestamp, or 0 after an abort. The shard must then issue only greater timestamps.
type Outcomes func(ctx context.Context, id uint64) (commit hlc.Timestamp, decided bool)

// Guards is the list of committers of one shard's primary. The zero value is empty. It is safe for
// concurrent use.
type Guards struct {
	count atomic.Int32 // lets other transactions leave without the mutex
	mu    struct {
		syncutil.Mutex
		list []*Guard // in order of entry
	}
}

// Enter adds a guard, and returns when no earlier one conflicts with it. The caller then checks the
// store for versions above its snapshot. Even after an error the guard stays until Leave; it is in
// the list while it waits, so that later transactions cannot starve it.
func (l *Guards) Enter(ctx context.Context, g *Guard, outcomes Outcomes) error {
	deadline := time.Now().Add(g.Patience)
	for _, other := range l.add(g) {
		if g.conflicts(other) {
			if err := g.await(ctx, other, outcomes, deadline); err != nil {
				return err
			}
		}
	}
	return nil
}

// Restore adds the guard of a transaction that an earlier primary has prepared.
func (l *Guards) Restore(g *Guard) { l.add(g) }

// add returns the guards ahead of g.
func (l *Guards) add(g *Guard) []*Guard {
	g.left = make(chan struct{})
	l.mu.Lock()
	defer l.mu.Unlock()
	ahead := slices.Clone(l.mu.list)
	l.mu.list = append(l.mu.list, g)
	l.count.Add(1)
	return ahead
}

// await returns when g may commit after a conflicting guard.
func (g *Guard) await(ctx context.Context, other *Guard, outcomes Outcomes, deadline time.Time) error {
	var expired <-chan time.Time
	if !other.Decides { // else it needs only this shard's log
		switch commit, decided := outcomes(ctx, other.ID); {
		case commit > g.Snapshot && g.Reads.Intersects(other.Writes):
			return Conflict("Another transaction has changed rows that this one read.")
		case decided, other.hasLeft():
			return nil
		case !g.mayWaitFor(other):
			return errUndecided()
		}
		expired = time.After(time.Until(deadline))
	}
	select {
	case <-other.left:
		return nil
	case <-expired:
		return errUndecided()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func errUndecided() error {
	return Conflict("A prepared or committing transaction reads rows that this one changes, or changes rows that it read.")
}

func (g *Guard) hasLeft() bool {
	select {
	case <-g.left:
		return true
	default:
		return false
	}
}

// Leave removes the guards of a transaction, whose outcome is applied to the store.
func (l *Guards) Leave(id uint64) {
	if l.count.Load() > 0 {
		l.remove(func(g *Guard) bool { return g.ID == id })
	}
}

// Clear removes all guards, when the node's locks are reset.
func (l *Guards) Clear() { l.remove(func(*Guard) bool { return true }) }

func (l *Guards) remove(which func(*Guard) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.list = slices.DeleteFunc(l.mu.list, func(g *Guard) bool {
		if !which(g) {
			return false
		}
		close(g.left)
		return true
	})
	l.count.Store(int32(len(l.mu.list)))
}
