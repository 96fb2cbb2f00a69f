package shard

import (
	"context"
	"time"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/resource/throttle"
)

// keyTime is the processor time that a large transaction is charged for a key. The charge follows the keys, not
// the clock, because a shard's batch also waits for the pauses of other shards.
const keyTime = 1500 * time.Nanosecond

// pace is called for each batch of a large transaction, with its bytes of disk. That counts as background work
// once a small one has committed beside it; a lone loader is the only client. Nothing is paced where the machine's
// load is unknown. The end of ctx ends the pause.
func pace(ctx context.Context, t *Tx, keys int, bytes int64) {
	if throttle.NoteBulk(); t.e.opts.Busy != nil && sharesLog(t) {
		worker := t.e.opts.Scheduler.Worker("large transactions", throttle.Bulk)
		_ = worker.Pace(ctx, throttle.Cost{Time: time.Duration(keys) * keyTime, Bytes: bytes})
	}
}

// paceWrites is called before each write, and paces a large transaction for its writes since the last call. Their bytes
// count here if they go to the files of a spill, and again when they are logged.
func paceWrites(ctx context.Context, t *Tx) {
	before := t.paced
	t.paced = writeTotals{t.tx.Writes(), t.tx.Bytes()}
	switch keys := max(t.paced.keys-before.keys, 0); {
	case t.tx.Spilled() && isLarge(t): // a small one may spill because of others
		pace(ctx, t, keys, max(t.paced.bytes-before.bytes, 0))
	case t.paced.keys > wholeKeys:
		pace(ctx, t, keys, 0)
	}
}

// writeTotals is how much a transaction has written.
type writeTotals struct {
	keys  int
	bytes int64
}

// isLarge reports whether a transaction is one that the scheduler may pace. It does not read the writes of one that is
// over, because after a cancelled commit the applier clears them at any time.
func isLarge(t *Tx) bool {
	return t.paced.keys > wholeKeys || t.paced.bytes > wholeBytes || !t.over && t.tx.Bytes() > wholeBytes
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
