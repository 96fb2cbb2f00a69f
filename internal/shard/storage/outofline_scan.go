package storage

import (
	"bytes"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// A scan alternates among value files, and reads each of them in order. Pebble would make a system call, an allocation and
// a cache entry for every small block. A scan therefore reads the files itself, each through a window of several blocks.
// It leaves a value to Pebble whenever anything is unusual, so only Pebble reports errors and damage.

var (
	// seeksBeforeSteps is how many values a scan seeks at the start of a range, which may have no more. It seeks four times
	// as many after its steps have not reached one.
	seeksBeforeSteps = threshold.Of("storage.seeksBeforeSteps", 4, 1, 2)
	// windowAfter is how many values of a file Pebble reads for a scan, before a window is worth reading the file's index.
	windowAfter = threshold.Of("storage.windowAfter", 8, 1, 2)
	// windowBytes is the most that a window holds. Pebble reads the blocks that are larger.
	windowBytes = threshold.Of[int64]("storage.windowBytes", 32<<10, 4<<10, 16<<10)
	// windowIdle is after how many values of other files a scan may drop a window.
	windowIdle = threshold.Of("storage.windowIdle", 8192, 8, 64)
)

// windowCacheShare is the size of the block cache over the memory that all windows of a store may take.
const windowCacheShare = 2

// valueScan is the state of a valueIter whose cursor moves forward through whole ranges.
type valueScan struct {
	files   *valueFiles // nil for any other cursor
	seeks   int         // before it tries steps again
	stepped bool        // the iterator is on a value, and can step from there

	windows map[uint64]*valueWindow // by the number of the file
	read    int                     // values, since idle windows were dropped
}

// find moves the iterator to v.key, and reports whether that exists. near is set if it has followed the last one closely.
func (v *valueIter) find() (found, near bool) {
	n := &v.scan
	if n.stepped {
		for range nearSteps {
			if !v.Next() {
				break
			} else if bytes.Equal(v.Key(), v.key) {
				return true, true
			}
		}
		n.seeks = 4 * seeksBeforeSteps
	}
	if n.stepped = n.files != nil && n.seeks == 0; n.stepped {
		found = v.SeekGE(v.key)
	} else {
		found, n.seeks = v.SeekPrefixGE(v.key), max(n.seeks-1, 0)
	}
	return found && bytes.Equal(v.Key(), v.key), false
}

// restart is called when the cursor jumps. Steps would walk over all deleted values in between.
func (n *valueScan) restart() { n.stepped, n.seeks = false, max(n.seeks, seeksBeforeSteps) }

// inOrder returns the value at the iterator, for a scan that reads most values. It is valid until the next call or move.
func (v *valueIter) inOrder() ([]byte, error) {
	if value := v.scan.value(v.LazyValue()); value != nil {
		return value, nil
	}
	return v.ValueAndErr()
}

// value returns a value that is in a value file, or nil if Pebble is to read it.
func (n *valueScan) value(lazy pebble.LazyValue) []byte {
	number, inFile := valueFileOf(lazy)
	if !inFile {
		return nil
	}
	if n.read++; n.read == windowIdle {
		n.dropIdle()
	}
	w := n.windows[number]
	if w == nil {
		if w = (&valueWindow{files: n.files, number: number}); n.windows == nil {
			n.windows = map[uint64]*valueWindow{}
		}
		n.windows[number] = w
	}
	w.idle = false
	if w.asked++; w.index == nil && (w.asked%windowAfter != 0 || !w.open()) {
		return nil
	}
	if value := w.value(blob.DecodeHandleSuffix(lazy.ValueOrHandle)); len(value) == lazy.Len() {
		return value
	}
	return nil
}

// dropIdle drops the windows that have not been used since its last call.
func (n *valueScan) dropIdle() {
	for number, w := range n.windows {
		if w.idle {
			w.close()
			delete(n.windows, number)
		}
		w.idle = true
	}
	n.read = 0
}

func (n *valueScan) close() {
	for _, w := range n.windows {
		w.close()
	}
	n.windows = nil
}

// valueWindow reads one value file for a scan. A reference names the file that was first written with its value. If
// Pebble has replaced that by one without garbage, it is not open, and the window serves nothing.
type valueWindow struct {
	files  *valueFiles
	number uint64
	asked  int
	idle   bool

	index *valueIndex // nil until the window is open

	from   int64
	held   []byte // the file's bytes from that offset on
	block  []byte // the last one used, uncompressed and aligned as Pebble's decoders require; empty for none
	id     blob.BlockID
	values colblk.RawBytes // in block
}

// open reads the file's index, and reports whether the window can be used.
func (w *valueWindow) open() bool {
	f := w.files.acquire(w.number)
	if f == nil {
		return false
	}
	defer f.Close() //nolint:errcheck // it was only read
	if w.files.windowBytes.Load() >= w.files.windowBudget {
		return false
	}
	if w.index = readValueIndex(f.File); w.index != nil {
		w.files.windowBytes.Add(w.size())
	}
	return w.index != nil
}

func (w *valueWindow) size() int64 { return int64(len(w.index.bytes)+smallBlockBytes) + windowBytes }

func (w *valueWindow) close() {
	if w.index != nil {
		w.files.windowBytes.Add(-w.size())
	}
}

func (w *valueWindow) value(h blob.HandleSuffix) []byte {
	if len(w.block) == 0 || w.id != h.BlockID {
		if w.id, w.block = h.BlockID, appendBlock(w.block[:0], w.stored(int(h.BlockID))); len(w.block) == 0 {
			return nil
		}
		columns := colblk.DecodeBlock(w.block, 0)
		w.values = columns.RawBytes(0)
	}
	if int(h.ValueID) >= w.values.Slices() {
		return nil
	}
	return w.values.At(int(h.ValueID))
}

// stored returns a block with its trailer, or nil. The window doubles as long as the scan reads on where it ends.
func (w *valueWindow) stored(id int) []byte {
	if id >= w.index.blocks {
		return nil
	}
	from, to, end := int64(w.index.bounds.At(id)), int64(w.index.bounds.At(id+1)), w.from+int64(len(w.held))
	if w.from <= from && to <= end {
		return w.held[from-w.from : to-w.from]
	}
	f := w.files.acquire(w.number)
	if f == nil {
		return nil
	}
	defer f.Close() //nolint:errcheck // it was only read
	if to-from > windowBytes {
		return nil
	}
	last := id + 1
	if size := min(2*int64(len(w.held))+to-from, windowBytes); end <= from && from <= end+aheadGapBytes {
		for last < w.index.blocks && int64(w.index.bounds.At(last+1))-from <= size {
			last++
		}
	}
	size := int(int64(w.index.bounds.At(last)) - from)
	w.from, w.held = from, slices.Grow(w.held[:0], size)[:size]
	if _, err := f.ReadAt(w.held, from); err != nil {
		w.held = w.held[:0]
		return nil
	}
	return w.held[:to-from]
}
