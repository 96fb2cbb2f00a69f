package storage

import (
	"math"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
)

var (
	// blockBytes is the size of index blocks, and of the blocks of most tables. Scans are cheapest with large ones.
	blockBytes = threshold.Of("storage.blockBytes", 32<<10, 1<<10, 8<<10)
	// smallBlockBytes is the size of the blocks of which a search reads one for each row: those of value files, and of the
	// tables that refer to them.
	smallBlockBytes = threshold.Of("storage.smallBlockBytes", 7<<10, 512, 4<<10)
)

// blockFillMin is the percentage of its size from which a block ends rather than exceed that size.
const blockFillMin = 50

// blockSizer gives tables larger blocks than value files, although Pebble has one size for both.
//
// That size is the small one. When Pebble begins a file, it rounds the size to the nearest size class of the allocator,
// unless that is the first or the last, and it reads the classes from the caller's slice. The sizer moves the first class
// away while Pebble begins a table, so that the second is nearest. That lasts from the event TableCreated until the
// table's writer creates its collectors of block properties, and nothing between the two can fail or wait.
//
// A job that begins to write value files within those microseconds gets large blocks too, which costs only reads.
type blockSizer struct {
	ofValues sync.Map // the IDs of the running compactions of out-of-line values

	mu struct {
		syncutil.Mutex       // held while a table begins
		classes        []int // Pebble also reads them without the lock
	}
}

// configure sets the options for block sizes. o must have one collector of block properties.
func (z *blockSizer) configure(o *pebble.Options) {
	z.mu.classes = []int{smallBlockBytes, blockBytes, blockBytes + 1}
	o.AllocatorSizeClasses = z.mu.classes
	for i := range o.Levels {
		l := &o.Levels[i]
		l.BlockSize, l.BlockSizeThreshold, l.IndexBlockSize = smallBlockBytes, blockFillMin, blockBytes
	}
	collector := o.BlockPropertyCollectors[0]
	o.BlockPropertyCollectors[0] = func() pebble.BlockPropertyCollector {
		z.setFirstClass(smallBlockBytes)
		z.mu.Unlock()
		return collector()
	}
}

// tableBegins must be the last step of the event TableCreated of a flush or compaction.
func (z *blockSizer) tableBegins(job int) {
	z.mu.Lock()
	if _, small := z.ofValues.Load(job); !small {
		z.setFirstClass(math.MinInt32)
	}
}

// setFirstClass writes the one word that changes. Either value is valid for a reader without the lock.
//
//go:norace
func (z *blockSizer) setFirstClass(bytes int) { z.mu.classes[0] = bytes }

func (z *blockSizer) compactionBegins(c pebble.CompactionInfo) {
	if compactsOnlyValues(c) {
		z.ofValues.Store(c.JobID, nil)
	}
}

func (z *blockSizer) compactionEnds(c pebble.CompactionInfo) { z.ofValues.Delete(c.JobID) }

func compactsOnlyValues(c pebble.CompactionInfo) bool {
	for _, level := range c.Input {
		for _, t := range level.Tables {
			if compare(t.Smallest.UserKey, prefixOf(spaceValues, nil)) < 0 || compare(t.Largest.UserKey, endOf(spaceValues, nil)) > 0 {
				return false
			}
		}
	}
	return true
}
