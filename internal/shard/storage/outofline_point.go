package storage

import (
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// A search reads a block of a value file for each row. If those files far exceed the block cache, such a block is seldom
// needed again, and displaces a block of references that serves a hundred rows. A lookup then reads it past the cache, by
// an index that stays with the open file. Like a scan, it leaves a value to Pebble whenever anything is unusual.

// bypassBytes is the size of the open value files, for each MiB of the block cache, from which lookups bypass that.
var bypassBytes = threshold.Of[int64]("storage.bypassBytes", 4<<20, 1, 1<<10)

// pointBuffer holds the block that a lookup has read last.
type pointBuffer struct{ stored, block []byte }

var pointBuffers = sync.Pool{New: func() any { return new(pointBuffer) }}

// scattered returns the value at the iterator, for a lookup of rows that are far apart. It is valid until the next call or move.
func (v *valueIter) scattered(files *valueFiles) ([]byte, error) {
	if files.openBytes.Load() < files.bypassFrom {
		return v.ValueAndErr()
	}
	if v.point == nil {
		v.point = pointBuffers.Get().(*pointBuffer)
	}
	if value := v.point.read(files, v.LazyValue()); value != nil {
		return value, nil
	}
	return v.ValueAndErr()
}

// read returns a value that is in a value file, or nil if Pebble is to read it.
func (b *pointBuffer) read(files *valueFiles, lazy pebble.LazyValue) []byte {
	number, inFile := valueFileOf(lazy)
	if !inFile {
		return nil
	}
	f := files.acquire(number)
	if f == nil {
		return nil
	}
	defer f.Close() //nolint:errcheck // it was only read
	index, h := f.keptIndex(), blob.DecodeHandleSuffix(lazy.ValueOrHandle)
	if index == nil || int(h.BlockID) >= index.blocks {
		return nil
	}
	from, to := int64(index.bounds.At(int(h.BlockID))), int64(index.bounds.At(int(h.BlockID)+1))
	if to-from > windowBytes {
		return nil
	}
	b.stored = slices.Grow(b.stored[:0], int(to-from))[:to-from]
	if _, err := f.ReadAt(b.stored, from); err != nil {
		return nil
	}
	if b.block = appendBlock(b.block[:0], b.stored); len(b.block) == 0 {
		return nil
	}
	columns := colblk.DecodeBlock(b.block, 0)
	if values := columns.RawBytes(0); int(h.ValueID) < values.Slices() && len(values.At(int(h.ValueID))) == lazy.Len() {
		return values.At(int(h.ValueID))
	}
	return nil
}

// keptIndex returns the index of a file that the caller has acquired. It returns nil if that cannot be read, or if the
// indexes of the store's files have used up their memory, which is half of that of the windows.
func (f *readAheadFile) keptIndex() *valueIndex {
	if index := f.index.Load(); index != nil || f.files.indexBytes.Load() >= f.files.windowBudget/2 {
		return index
	}
	index := readValueIndex(f.File)
	if index != nil && f.index.CompareAndSwap(nil, index) {
		f.files.indexBytes.Add(int64(len(index.bytes)))
	}
	return index
}
