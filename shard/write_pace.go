package shard

import (
	"context"

	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/internal/throttle"
)

// pace throttles a large transaction: it is called for each batch of keys, and pauses if small commits
// compete with it. Nothing is paced where the machine's load is unknown.
func pace(ctx context.Context, t *Tx, keys int) {
	if busy := t.e.opts.Busy; busy != nil {
		t.pacer.Step(ctx, keys, throttle.Contention{Commits: t.e.pipeline.SmallCommits() - t.smallCommits, Busy: busy()})
	} else {
		throttle.NoteBulk()
	}
}

// paceWrites is called before each write, and paces a large transaction for the keys since the last call.
func paceWrites(ctx context.Context, t *Tx) {
	keys := t.tx.Writes()
	if keys > wholeKeys {
		pace(ctx, t, max(keys-t.pacedKeys, 0))
	}
	t.pacedKeys = keys
}

// readsPerKey is the number of rows that can be read in about the time it takes to write one key.
const readsPerKey = 4

// bulkScanRows is the number of rows from which a scan counts as bulk work for throttling.
var bulkScanRows = threshold.Of[uint]("shard.bulkScanRows", 16<<10, 16, 256)

// checkScan is called for each row that a scan reads, with the count so far. Once per batch it reports a long
// scan as bulk work, and returns an error if the statement was cancelled.
func checkScan(ctx context.Context, rows uint) error {
	if rows%uint(batchRows) != 1 {
		return nil
	}
	if rows > bulkScanRows {
		throttle.NoteBulk()
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return nil
}
