// Package readahead bounds the memory of rows that have been read, from a shard or from the store, and that no client has
// taken yet. A reader keeps its batches for as long as its client stalls, so it may take only a part of what the others
// leave of the share. Batches thus shrink as more readers run or stall.
package readahead

import (
	"sync"
	"sync/atomic"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/resource/memlimit"
)

var (
	held  atomic.Int64 // by all parts
	share = sync.OnceValue(func() int64 { return memlimit.Divide(1).ReadAhead })
	// leastBytes is the size up to which a batch may grow however many readers there are. Smaller ones are not counted.
	leastBytes = threshold.Of("readahead.leastBytes", 32<<10, 256, 1<<10)
)

// freePart divides what the others leave into the most that a reader takes.
const freePart = 4

// Part is one reader's part of the share. The zero value has nothing. In its methods, most is the size of batch that the
// reader prefers, and batches is how many it may hold at once.
type Part struct{ bytes int64 }

// BatchBytes returns the size at which the reader's batch is full now.
func (p *Part) BatchBytes(most, batches int) int {
	free := share() - held.Load() + p.bytes
	return min(most, max(leastBytes, int(free/freePart/int64(batches))))
}

// Note records the size of the reader's latest batch.
func (p *Part) Note(bytes, batches int) {
	if bytes >= leastBytes {
		p.set(int64(bytes) * int64(batches))
	}
}

// IsFull reports whether a batch that is being filled must take no more rows, and notes its size.
func (p *Part) IsFull(bytes, most, batches int) bool {
	if bytes < min(most, leastBytes) {
		return false
	}
	full := bytes >= p.BatchBytes(most, batches)
	if full || int64(bytes-leastBytes)*int64(batches) >= p.bytes { // in steps, since all readers share the counter
		p.Note(bytes, batches)
	}
	return full
}

// End follows the reader's last batch. It may be repeated.
func (p *Part) End() { p.set(0) }

func (p *Part) set(bytes int64) {
	if bytes != p.bytes {
		held.Add(bytes - p.bytes)
		p.bytes = bytes
	}
}
