package storage

import (
	"math"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/internal/syncutil"
	"github.com/heliosdb/helios/internal/threshold"
)

var (
	// blockBytes is the size of index blocks, and of all blocks in a store without out-of-line values. Scans are
	// cheapest with large ones.
	blockBytes = threshold.Of("storage.blockBytes", 32<<10, 1<<10, 8<<10)
	// smallBlockBytes is the size of the other blocks in a store with such values, of which a search reads single ones.
	// Pebble has one size for tables and value files.
	smallBlockBytes = threshold.Of("storage.smallBlockBytes", 7<<10, 512, 4<<10)
)

// blockFillMin is the percentage of its size from which a block ends rather than exceed that size.
const blockFillMin = 50

// blockSizer makes Pebble write small blocks once the store has out-of-line values. Pebble's block size is fixed when it
// opens, but it rounds that size to the nearest size class of the allocator, and keeps the caller's list of those. So the
// size is the small one, and the list first has only the large one near it, and later none.
type blockSizer struct {
	outOfLine *atomic.Bool // the store has such values

	mu struct {
		syncutil.Mutex
		classes []int // running jobs read it without the lock
		running int   // flushes, compactions and rewrites of value files
	}
}

// configure sets the options for block sizes. Pebble ignores the classes if the nearest is the first or the last.
func (z *blockSizer) configure(o *pebble.Options) {
	z.mu.classes = []int{math.MinInt32, blockBytes, blockBytes + 1}
	o.AllocatorSizeClasses = z.mu.classes
	for i := range o.Levels {
		l := &o.Levels[i]
		l.BlockSize, l.BlockSizeThreshold, l.IndexBlockSize = smallBlockBytes, blockFillMin, blockBytes
	}
}

// jobBegins must be called before each job that writes files. It changes the classes only while no job reads them.
func (z *blockSizer) jobBegins() {
	z.mu.Lock()
	defer z.mu.Unlock()
	if z.mu.running++; z.mu.running == 1 && z.outOfLine.Load() {
		clear(z.mu.classes)
	}
}

func (z *blockSizer) jobEnds() {
	z.mu.Lock()
	defer z.mu.Unlock()
	z.mu.running--
}
