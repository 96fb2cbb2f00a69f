package shard

import (
	"github.com/heliosdb/helios/internal/base/threshold"
)

// One record holds up the log and the applier until all of it is stored. A large transaction is
// therefore logged in parts, between which the commits of others pass. See docs/internals/storage.md.

var (
	// partBytes bounds the size of a part. The store reuses the buffer of such a batch; from 8 MiB on, Pebble
	// would flush each by itself and keep it on the heap long afterwards.
	partBytes = threshold.Of("shard.partBytes", 3<<20, 4<<10, 64<<10)

	// While others commit on the shard, a record holds at most about this many keys and bytes.
	sharedPartKeys  = threshold.Of("shard.sharedPartKeys", 2048, 8, 128)
	sharedPartBytes = threshold.Of[int64]("shard.sharedPartBytes", 256<<10, 1<<10, 16<<10)
	// A transaction within both of these limits is logged as one record, unless it has spilled to files: parts
	// would cost more in syncs than they save in work.
	wholeKeys  = 2 * sharedPartKeys
	wholeBytes = threshold.Of[int64]("shard.wholeBytes", 2<<20, 4<<10, 64<<10)
	// sharedPartsMax bounds the number of parts by making those of a very large transaction larger, because
	// each statement on the shard examines all prepared parts.
	sharedPartsMax = threshold.Of[int64]("shard.sharedPartsMax", 512, 2, 16)
)

// writeLoad describes a transaction that is about to be logged.
type writeLoad struct {
	keys     int
	bytes    int64
	spilled  bool // its writes, or the locks that it must log, did not fit in memory
	prepares bool // as one record it would write intents
	shared   bool // others have committed on the shard since it began
}

// partSize returns the bytes of each part, or 0 if one record is to hold the transaction.
func (w writeLoad) partSize() int {
	switch large := w.keys > wholeKeys || w.bytes > wholeBytes; {
	case w.shared && (w.spilled || large):
		return int(min(max(sharedRecordBytes(w.keys, w.bytes), w.bytes/sharedPartsMax), int64(partBytes)))
	case w.spilled, w.prepares && large:
		return partBytes
	}
	return 0
}

// sharedRecordBytes returns the size of a record that concurrent small commits can afford to wait for, given
// the number and total bytes of a sample of its keys.
func sharedRecordBytes(keys int, bytes int64) int64 {
	return min(sharedPartBytes, max(1, bytes/int64(max(keys, 1)))*int64(sharedPartKeys))
}

// sharesLog reports whether small transactions have committed on the shard since t began.
func sharesLog(t *Tx) bool { return t.e.pipeline.SmallCommits() != t.smallCommits }

// choosePartSize sets t.partSize, and reports whether t is logged in parts.
func choosePartSize(t *Tx, prepares bool) bool {
	spilled := t.tx.Spilled() || prepares && t.tx.Overflowed()
	load := writeLoad{keys: t.tx.Writes(), bytes: t.tx.Bytes(), spilled: spilled, prepares: prepares, shared: sharesLog(t)}
	if spilled && t.tx.Overflowed() { // locks without a write fill parts too
		const loggedLockBytes = 32
		locks := max(0, t.tx.LockMark()-load.keys)
		load.keys, load.bytes = load.keys+locks, load.bytes+int64(locks)*loggedLockBytes
	}
	t.partSize = min(load.partSize(), int(t.e.opts.TxSpillBytes))
	return t.partSize > 0
}
