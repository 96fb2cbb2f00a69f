package router

import (
	"sync"
	"sync/atomic"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/resource/memlimit"
)

// readAhead is one stream's part of the memory for rows that shards have sent and no statement has taken yet. The streams
// of a process that have large batches divide that share equally, so their batches shrink as more of them run.
type readAhead struct{ counted bool }

var (
	largeStreams   atomic.Int64
	readAheadShare = sync.OnceValue(func() int64 { return memlimit.Divide(1).ReadAhead })
	// streamBytesLeast is the size up to which a batch may grow however many streams there are.
	streamBytesLeast = threshold.Of("router.streamBytesLeast", 32<<10, 256, 1<<10)
)

// isFull reports whether a batch of so many bytes must take no more rows.
func (a *readAhead) isFull(bytes int) bool {
	if bytes < streamBytesLeast {
		return false
	}
	if !a.counted {
		a.counted = true
		largeStreams.Add(1)
	}
	batches := int64(streamAhead + 2) // one is being filled, and the reader has one
	return bytes >= streamBytes || int64(bytes)*batches*largeStreams.Load() >= readAheadShare()
}

// end follows the stream's last batch.
func (a *readAhead) end() {
	if a.counted {
		largeStreams.Add(-1)
	}
}
