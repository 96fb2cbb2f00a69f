package storage

import (
	"strings"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/threshold"
)

// readAheadFS is a file system that reads ahead in each value file that is being read in order. A scan alternates
// among hundreds of them, and Pebble reads ahead in only five. The kernel does not either, since Pebble declares
// its reads random.
type readAheadFS struct{ vfs.FS }

var (
	// aheadBytesMax is the most that is requested at once. The page cache holds about as much for each file of a scan.
	aheadBytesMax = threshold.Of[int64]("storage.aheadBytesMax", 128<<10, 4<<10, 32<<10)
	// aheadGapBytes is how much a read may skip or repeat and still continue a run. It skips garbage and cached
	// blocks, and repeats a block that the cache has dropped between two of its values.
	aheadGapBytes = threshold.Of[int64]("storage.aheadGapBytes", 16<<10, 1<<10, 4<<10)
)

const (
	aheadAfter  = 2 // reads that must have continued a run; searches do so only by chance
	aheadGrowth = 4 // a request is this many times the run so far
)

func (f readAheadFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	file, err := f.FS.Open(name, opts...)
	if err != nil || !strings.HasSuffix(name, valueFileExt) {
		return file, err
	}
	return &readAheadFile{File: file}, nil
}

// readAheadFile follows one run of reads. Concurrent readers may confuse it, which costs only time.
type readAheadFile struct {
	vfs.File
	start, end atomic.Int64 // of the run
	continued  atomic.Int64 // how many reads have continued it
	requested  atomic.Int64 // the end of what has been read ahead
}

func (f *readAheadFile) ReadAt(b []byte, offset int64) (int, error) {
	end := offset + int64(len(b))
	if gap := offset - f.end.Swap(end); gap < -aheadGapBytes || gap > aheadGapBytes {
		f.start.Store(offset)
		f.continued.Store(0)
		f.requested.Store(0)
	} else if f.continued.Add(1) >= aheadAfter {
		size, from := min(aheadGrowth*(end-f.start.Load()), aheadBytesMax), max(offset, f.requested.Load())
		if from < end+size/2 { // early, so that the disk works while the reader does
			f.requested.Store(from + size)
			_ = f.Prefetch(from, size) // only a hint
		}
	}
	return f.File.ReadAt(b, offset)
}
