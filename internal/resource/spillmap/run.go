package spillmap

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"io"
	"math"
	"runtime"
	"sort"
	"sync"

	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/types"
)

// Files makes and closes the files of one owner's maps. Clones share runs, so a file is closed when the garbage
// collector finds that no map has its run, or by Close. One goroutine uses it at a time.
type Files struct {
	Gate *admission.Gate

	open *openFiles // nil before the first
}

// openFiles is what the cleanups of runs refer to. It is allocated apart from the Files, because a cleanup that reached
// their owner would keep its maps, and so its own run, in memory for ever.
type openFiles struct {
	mu struct {
		sync.Mutex
		all map[*file]bool
	}
}

type file struct{ admission.File }

func (fs *Files) create() (*file, error) {
	made, err := fs.Gate.CreateFile()
	if err != nil {
		return nil, err
	}
	if fs.open == nil {
		fs.open = new(openFiles)
		fs.open.mu.all = map[*file]bool{}
	}
	f := &file{made}
	fs.open.mu.Lock()
	defer fs.open.mu.Unlock()
	fs.open.mu.all[f] = true
	return f, nil
}

func (o *openFiles) close(f *file) {
	o.mu.Lock()
	open := o.mu.all[f]
	delete(o.mu.all, f)
	o.mu.Unlock()
	if open {
		_ = f.Close() // its content is no longer needed
	}
}

// Close closes all files. The maps that have spilled to them must not be used again, but new ones may.
func (fs *Files) Close() {
	o := fs.open
	if fs.open = nil; o == nil {
		return
	}
	o.mu.Lock()
	open := o.mu.all
	o.mu.all = nil
	o.mu.Unlock()
	for f := range open {
		_ = f.Close() // its content is no longer needed
	}
}

// run is a file of entries in key order, which only this process reads. An entry is its key and its value, each after
// its length. The value is the stamp and the row, or empty if the entry hides its key.
type run struct {
	file   *file
	blocks []block // at least one
	last   string  // the greatest key
	codec  types.TempRows
	weight int64 // the memory that its entries took
	shared bool  // a clone may have it
}

// block is the unit in which a run is read.
type block struct {
	first    string
	at, size int64
}

// blockBytes returns the size of a block. It grows with the file and with the key that stays in memory for the block,
// so that the list of blocks is small beside the file.
func blockBytes(at int64, key string) int {
	return max(4<<10, 64*len(key), int(2*math.Sqrt(float64(at))))
}

// get returns the entry of a key, which may be one that hides it.
func (r *run) get(key string) (e Entry, found bool, err error) {
	if key < r.blocks[0].first || key > r.last {
		return e, false, nil
	}
	buffer := lookupBuffers.Get().(*[]byte)
	c := cursor{run: r, reused: *buffer}
	if err = c.seek(key); err == nil && c.valid && string(c.key) == key {
		c.value = bytes.Clone(c.value)
		e, err = c.entry()
		found = true
	}
	*buffer = c.reused
	lookupBuffers.Put(buffer)
	return e, found, err
}

var lookupBuffers = sync.Pool{New: func() any { return &[]byte{0} }}

// cursor reads a run. Unless it has a buffer to reuse, its keys and rows stay valid when it moves on.
type cursor struct {
	run    *run
	reused []byte

	block      int    // the next to load
	rest       []byte // of the loaded block
	key, value []byte
	valid      bool
}

// seek moves to the first entry at or after a key.
func (c *cursor) seek(key string) error {
	blocks := c.run.blocks
	c.block = max(0, sort.Search(len(blocks), func(i int) bool { return blocks[i].first > key })-1)
	err := c.next()
	for err == nil && c.valid && string(c.key) < key {
		err = c.next()
	}
	return err
}

func (c *cursor) next() error {
	if c.valid = false; len(c.rest) == 0 {
		if c.block == len(c.run.blocks) {
			return nil
		}
		if err := c.load(); err != nil {
			return err
		}
	}
	for _, field := range [...]*[]byte{&c.key, &c.value} {
		size, n := binary.Uvarint(c.rest)
		if n <= 0 || size > uint64(len(c.rest)-n) {
			return types.Errorf("XX001", "a temporary file is damaged")
		}
		*field, c.rest = c.rest[n:n+int(size)], c.rest[n+int(size):]
	}
	c.valid = true
	return nil
}

func (c *cursor) load() error {
	b := c.run.blocks[c.block]
	if c.block++; int64(cap(c.reused)) >= b.size {
		c.rest = c.reused[:b.size]
	} else if c.rest = make([]byte, b.size); c.reused != nil {
		c.reused = c.rest
	}
	n, err := c.run.file.ReadAt(c.rest, b.at)
	runtime.KeepAlive(c.run) // whose cleanup closes the file
	if n == len(c.rest) {
		return nil
	}
	return admission.FileError(cmp.Or(err, io.ErrUnexpectedEOF))
}

func (c *cursor) entry() (e Entry, err error) {
	if len(c.value) > 0 {
		stamp, n := binary.Uvarint(c.value)
		e.Stamp = stamp
		e.Row, _, err = c.run.codec.Read(c.value[max(n, 0):])
	}
	return e, err
}

// runWriter writes entries in key order.
type runWriter struct {
	files        *Files
	run          *run
	block, value []byte
	written      int64
	err          error
}

func newRunWriter(files *Files) (*runWriter, error) {
	f, err := files.create()
	return &runWriter{files: files, run: &run{file: f}}, err
}

// add appends an entry, and reports whether the writer is still without an error.
func (w *runWriter) add(key string, e Entry, weight int64) bool {
	r := w.run
	if w.value = w.value[:0]; e.Row != nil {
		w.value = r.codec.Append(binary.AppendUvarint(w.value, e.Stamp), e.Row)
	}
	if len(w.block) > 0 && len(w.block)+len(w.value) > blockBytes(w.written, key) {
		w.flush()
	}
	if len(w.block) == 0 {
		r.blocks = append(r.blocks, block{first: key, at: w.written})
	}
	w.block = append(binary.AppendUvarint(w.block, uint64(len(key))), key...)
	w.block = append(binary.AppendUvarint(w.block, uint64(len(w.value))), w.value...)
	r.last, r.weight = key, r.weight+weight
	return w.err == nil
}

func (w *runWriter) flush() {
	_, err := w.run.file.Write(w.block)
	w.run.blocks[len(w.run.blocks)-1].size = int64(len(w.block))
	w.written, w.block, w.err = w.written+int64(len(w.block)), w.block[:0], cmp.Or(w.err, admission.FileError(err))
}

// finish returns the run, or nil if it has no entries. failure is an error of reading the entries.
func (w *runWriter) finish(failure error) (*run, error) {
	if len(w.block) > 0 {
		w.flush()
	}
	if err := cmp.Or(failure, w.err); err != nil || w.written == 0 {
		w.files.open.close(w.run.file)
		return nil, err
	}
	runtime.AddCleanup(w.run, w.files.open.close, w.run.file)
	return w.run, nil
}
