// Package rowid hands out the numbers that must be unique in a whole cluster: the hidden keys of tables without
// a primary key, and transaction IDs.
//
// Each process reserves blocks of numbers from one counter in the control store, by compare-and-set. Blocks
// never overlap, so uniqueness depends on no rate, clock or count of starts. All numbers lie in [2^59, 2^60):
// above those that standalone servers and releases up to 0.5.0 derive from their clocks, and below the four
// bits that hold a region's number.
//
// A reservation also raises the counter to a floor that grows with the time of day, faster than a cluster uses
// numbers. That matters only if the control store is lost or put back from a snapshot: the counter then
// continues above the blocks that the store has forgotten.
package rowid

import (
	"context"
	"time"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/types"
)

const (
	counterKey = "row-ids"

	first = 1 << 59
	limit = 1 << 60

	// The floor grows by 2^floorBits in a millisecond. It stops at floorMillisMax, in the year 2074, so that a
	// clock far in the future leaves a quarter of the numbers.
	floorBits      = 17
	floorMillisMax = 3 << (57 - floorBits)

	// A block has reserveFactor times the numbers that the process used of the one before. At a steady rate it
	// thus lasts an hour without the control store.
	reserveFactor = 64
	blockMax      = 1 << 32

	// renewAfter is the age at which a block in use is replaced, so that the numbers of all processes mostly grow.
	renewAfter = time.Minute
	// patience is how long Next waits for a block.
	patience = 10 * time.Second
)

var blockMin = threshold.Of[int64]("rowid.blockMin", 1<<24, 1<<16, 1<<18)

// Allocator hands out numbers from the current block of one process. It is safe for concurrent use.
//
// Goroutines: Run reserves the blocks. It replaces one that is half used or old, so Next seldom waits.
type Allocator struct {
	counter consensus.Doc[int64] // the first number that is in no block
	wall    func() int64
	wanted  chan struct{} // asks Run for a new block

	mu struct {
		syncutil.Mutex
		block
		failure  error         // of the last reservation
		replaced chan struct{} // closed when the next block arrives
	}
}

// block is the numbers from start up to end, of which those from next on are unused.
type block struct {
	start, next, end int64
	reserved         time.Time
}

func (b block) due() bool {
	return b.next-b.start >= b.end-b.next || time.Since(b.reserved) >= renewAfter
}

// New returns an allocator that has no block until Run is called. wall is the time in milliseconds since 1970.
func New(store consensus.Store, wall func() int64) *Allocator {
	a := &Allocator{counter: consensus.At[int64](store, counterKey), wall: wall, wanted: make(chan struct{}, 1)}
	a.mu.replaced = make(chan struct{})
	return a
}

// Next returns a number that no process of the cluster has returned, and that is greater than this allocator's
// earlier ones. It fails with 57P03 if the block is used up and the control store does not answer.
func (a *Allocator) Next(ctx context.Context) (int64, error) {
	var timeout <-chan time.Time
	for {
		id, replaced := a.take()
		if replaced == nil {
			return id, nil
		}
		if timeout == nil {
			timeout = time.After(patience)
		}
		select {
		case <-replaced:
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		case <-timeout:
			return 0, a.errNoBlock()
		}
	}
}

// take returns the block's next number or, if there is none, a channel that announces the next block.
func (a *Allocator) take() (id int64, replaced <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.mu.due() {
		select {
		case a.wanted <- struct{}{}:
		default:
		}
	}
	if a.mu.next == a.mu.end {
		return 0, a.mu.replaced
	}
	a.mu.next++
	return a.mu.next - 1, nil
}

func (a *Allocator) errNoBlock() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if types.CodeOf(a.mu.failure) == "54000" {
		return a.mu.failure
	}
	e := types.Errorf("57P03", "cannot reserve row IDs, because the control store does not answer").
		WithHint("Check the observers with helios status.")
	e.Cause = a.mu.failure
	return e
}

// Run reserves a block at once, and another whenever one is due, until ctx ends.
func (a *Allocator) Run(ctx context.Context) {
	for backoff := retry.NewBackoff(50*time.Millisecond, time.Second); ; {
		if err := a.renew(ctx); err != nil {
			if retry.Sleep(ctx, backoff.Next()) != nil {
				return
			}
			continue
		}
		backoff.Reset()
		select {
		case <-a.wanted:
		case <-ctx.Done():
			return
		}
	}
}

// renew replaces the block if it is due. A reservation with an unknown outcome only leaves a gap.
func (a *Allocator) renew(ctx context.Context) error {
	a.mu.Lock()
	old := a.mu.block
	a.mu.Unlock()
	if !old.due() {
		return nil
	}
	size := min(max(reserveFactor*(old.next-old.start), blockMin), blockMax)
	ctx, cancel := context.WithTimeout(ctx, patience/2)
	defer cancel()
	end, err := a.counter.Update(ctx, func(free *int64) error {
		floor := first + min(max(a.wall(), 0), floorMillisMax)<<floorBits
		if *free = max(*free, floor, old.end) + size; *free > limit {
			return types.Errorf("54000", "the cluster has used up its row IDs").WithHint("Restore a backup into a new cluster.")
		}
		return nil
	})
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.mu.failure = err; err == nil {
		close(a.mu.replaced)
		a.mu.block, a.mu.replaced = block{start: end - size, next: end - size, end: end, reserved: time.Now()}, make(chan struct{})
	}
	return err
}
