package storage

import (
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// readAheadFS is a file system that reads ahead in each value file that is being read in order. A scan alternates
// among hundreds of them, and Pebble reads ahead in only five. The kernel does not either, since Pebble declares
// its reads random.
type readAheadFS struct {
	vfs.FS
	files *valueFiles
}

// valueFiles lists the value files that Pebble has open, so that the windows of scans need no descriptors of their own.
type valueFiles struct {
	windowBudget int64
	windowBytes  atomic.Int64

	bypassFrom int64        // the openBytes from which lookups bypass the block cache
	openBytes  atomic.Int64 // the size of the files in mu.open
	indexBytes atomic.Int64 // of their readAheadFile.index

	mu struct {
		syncutil.RWMutex
		open map[uint64]*readAheadFile // by number
	}
}

func newValueFiles(cacheBytes int64) *valueFiles {
	v := &valueFiles{windowBudget: cacheBytes / windowCacheShare, bypassFrom: (cacheBytes >> 20) * bypassBytes}
	v.mu.open = map[uint64]*readAheadFile{}
	return v
}

// acquire returns a file, which the caller must close, or nil if it is not open.
func (v *valueFiles) acquire(number uint64) *readAheadFile {
	v.mu.RLock()
	defer v.mu.RUnlock()
	f := v.mu.open[number]
	if f != nil {
		f.users.Add(1)
	}
	return f
}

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
	opened := &readAheadFile{File: file, files: f.files}
	opened.users.Store(1)
	opened.number, _ = strconv.ParseUint(strings.TrimSuffix(f.PathBase(name), valueFileExt), 10, 64) // no file has the number 0
	if info, err := file.Stat(); err == nil {                                                        // the size is only a hint
		opened.size = info.Size()
	}
	f.files.mu.Lock()
	defer f.files.mu.Unlock()
	if f.files.mu.open[opened.number] == nil { // Pebble opens a file again for a long run of reads
		f.files.mu.open[opened.number] = opened
		f.files.openBytes.Add(opened.size)
	}
	return opened, nil
}

// readAheadFile follows one run of reads. Concurrent readers may confuse it, which costs only time.
type readAheadFile struct {
	vfs.File
	files  *valueFiles
	number uint64
	size   int64
	users  atomic.Int32               // Pebble, and the windows and lookups that are reading
	index  atomic.Pointer[valueIndex] // see keptIndex

	start, end atomic.Int64 // of the run
	continued  atomic.Int64 // how many reads have continued it
	requested  atomic.Int64 // the end of what has been read ahead
}

// Close closes the file once its last user has called it.
func (f *readAheadFile) Close() error {
	f.files.mu.Lock()
	last := f.users.Add(-1) == 0
	if last && f.files.mu.open[f.number] == f {
		delete(f.files.mu.open, f.number)
		f.files.openBytes.Add(-f.size)
		if index := f.index.Load(); index != nil {
			f.files.indexBytes.Add(-int64(len(index.bytes)))
		}
	}
	f.files.mu.Unlock()
	if !last {
		return nil
	}
	return f.File.Close()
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
