package storage

import (
	"bufio"
	"errors"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// bufferedFS is a file system that buffers the writes to Pebble's tables and value files, because Pebble would otherwise make
// two system calls for each block. Buffering is safe because Pebble only appends to a table, and reads the table
// only after closing it.
type bufferedFS struct{ vfs.FS }

var tableWriteBytes = threshold.Of("storage.tableWriteBytes", 256<<10, 1<<10, 16<<10)

var tableBuffers = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, tableWriteBytes) }}

func (f bufferedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := f.FS.Create(name, category)
	if err != nil || !strings.HasSuffix(name, tableExt) && !strings.HasSuffix(name, valueFileExt) {
		return file, err
	}
	return newBufferedFile(file), nil
}

// bufferedFile is a file that is written once, from its start. Each sync covers what is buffered, and after a
// failed write all syncs fail.
type bufferedFile struct {
	vfs.File
	buf *bufio.Writer // nil once the file is closed
}

func newBufferedFile(file vfs.File) *bufferedFile {
	buf := tableBuffers.Get().(*bufio.Writer)
	buf.Reset(file)
	return &bufferedFile{file, buf}
}

func (f *bufferedFile) Write(p []byte) (int, error) { return f.buf.Write(p) }
func (f *bufferedFile) Sync() error                 { return errors.Join(f.buf.Flush(), f.File.Sync()) }

func (f *bufferedFile) SyncData() error { return errors.Join(f.buf.Flush(), f.File.SyncData()) }

func (f *bufferedFile) SyncTo(length int64) (fullSync bool, err error) {
	if err := f.buf.Flush(); err != nil {
		return false, err
	}
	return f.File.SyncTo(length)
}

func (f *bufferedFile) Close() (err error) {
	if buf := f.buf; buf != nil {
		f.buf, err = nil, buf.Flush()
		buf.Reset(nil)
		tableBuffers.Put(buf)
	}
	return errors.Join(err, f.File.Close())
}
