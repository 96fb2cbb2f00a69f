package vecstore

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// A load that outruns maintenance makes ever longer lists, which every search has to scan. So beyond backlogFree rows,
// each written vector waits a little, as Pebble's writers do for compactions.
var backlogFree = threshold.Of[int64]("vecstore.backlogFree", 100_000, 1000, 10_000)

const (
	// rowDelayMax is reached at twice backlogFree. It exceeds what maintenance needs for a row, and bounds the harm if that
	// does not advance.
	rowDelayMax = time.Millisecond
	// delayMin is the least that a writer waits at once, since timers are coarser than one row's delay.
	delayMin = 2 * time.Millisecond
)

// backlog is the rows that the maintenance of an index has yet to move. It is safe for concurrent use.
type backlog struct {
	rows atomic.Int64 // 0 on a standby
	owed atomic.Int64 // the delay of rows that have not waited, in nanoseconds
}

// delay returns how long the writer of one more row must wait.
func (b *backlog) delay() time.Duration {
	excess := min(b.rows.Load()-backlogFree, backlogFree)
	if excess <= 0 || b.owed.Add(int64(rowDelayMax)*excess/backlogFree) < int64(delayMin) {
		return 0
	}
	return time.Duration(b.owed.Swap(0))
}

// admit holds back the writer of a row while the backlog is large.
func (b *backlog) admit(ctx context.Context) error {
	if d := b.delay(); d > 0 && retry.Sleep(ctx, d) != nil {
		return context.Cause(ctx)
	}
	return nil
}

// Backlog returns the rows that the maintenance of all indexes has yet to move.
func (v *Indexes) Backlog() (rows int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, o := range v.mu.open {
		rows += o.backlog.rows.Load()
	}
	return rows
}
