package storage

import (
	"context"
	"errors"
	"os"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/integrity"
)

// storeFiles is the integrity.Source of a store: its manifest, tables and value files. It reads them past Pebble's
// cache, and holds no reference to the store meanwhile.
type storeFiles struct {
	store  *Store
	reader sstable.ReaderOptions
}

// manifestName stands for the current manifest, whatever its number.
const manifestName = "MANIFEST"

func (f storeFiles) Files() ([]integrity.File, error) {
	s := f.store
	names, err := s.fs.List(s.dir)
	files := []integrity.File{{Name: manifestName}}
	for _, name := range names {
		if !strings.HasSuffix(name, tableExt) && !strings.HasSuffix(name, valueFileExt) {
			continue
		}
		if info, err := s.fs.Stat(s.fs.PathJoin(s.dir, name)); err == nil { // else a compaction has deleted it
			files = append(files, integrity.File{Name: name, Bytes: info.Size()})
		}
	}
	return files, err
}

func (f storeFiles) Check(name string, pace func(bytes int) error) error {
	s := f.store
	path := s.fs.PathJoin(s.dir, name)
	if err := f.read(path, pace); !isUnreadable(err) {
		return err
	}
	// Only a file that was complete before it was read proves damage, so a suspect is read again.
	if s.acquire() != nil {
		return nil //nolint:nilerr // the store was replaced
	}
	defer s.release()
	if name != manifestName && s.watch.usesOf(name) == usedByNone && !f.hasValueFooter(path) {
		return nil
	}
	return f.verify(path)
}

// verify reads a complete file without pauses, and reports its damage.
func (f storeFiles) verify(path string) error {
	s, err := f.store, f.read(path, func(int) error { return nil })
	if e, ok := errors.AsType[*integrity.Error](err); ok {
		return s.watch.report(e)
	} else if isUnreadable(err) {
		return s.watch.report(s.watch.describe(path, err))
	}
	return err
}

func isUnreadable(err error) bool {
	return integrity.IsDamage(err) || pebble.IsCorruptionError(err) || errors.Is(err, syscall.EIO)
}

// hasValueFooter reports whether a file ends like a complete value file, apart from at most one bit.
func (f storeFiles) hasValueFooter(path string) bool {
	file, err := f.store.fs.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	err = verifyValueFooter(file, path)
	e, damaged := errors.AsType[*integrity.Error](err)
	return err == nil || damaged && e.Flip != nil
}

// read verifies all checksums of a file. It passes one that has been deleted.
func (f storeFiles) read(path string, pace func(bytes int) error) (err error) {
	defer func() {
		if errors.Is(err, os.ErrNotExist) {
			err = nil
		}
	}()
	fs := f.store.fs
	if fs.PathBase(path) == manifestName {
		found, err := pebble.Peek(f.store.dir, fs)
		if err != nil || !found.Exists {
			return err
		}
		return verifyManifest(fs, found.ManifestFilename)
	}
	file, err := fs.Open(path, vfs.SequentialReadsOption)
	if err != nil {
		return err
	}
	defer file.Close()
	readable, err := sstable.NewSimpleReadable(pacedFile{file, pace})
	if err != nil {
		return err
	}
	if strings.HasSuffix(path, valueFileExt) {
		if err := verifyValueFooter(file, path); err != nil {
			return err
		}
		return readValueFile(readable)
	}
	table, err := sstable.NewReader(context.Background(), readable, f.reader)
	if err != nil {
		return err
	}
	defer table.Close()
	return table.ValidateBlockChecksums()
}

// readValueFile reads every block of a value file.
func readValueFile(file objstorage.Readable) error {
	ctx := context.Background()
	r, err := blob.NewFileReader(ctx, file, blob.FileReaderOptions{})
	if err != nil {
		return err
	}
	defer r.Close()
	index, err := r.ReadIndexBlock(ctx, block.NoReadEnv, nil)
	if err != nil {
		return err
	}
	defer index.Release()
	blocks, bounds := decodeValueIndex(index.BlockData())
	for i := range blocks {
		handle := block.Handle{Offset: bounds.At(i), Length: bounds.At(i+1) - bounds.At(i) - blockTrailerBytes}
		values, err := r.ReadValueBlock(ctx, block.NoReadEnv, nil, handle)
		if err != nil {
			return err
		}
		values.Release()
	}
	return nil
}

// pacedFile calls pace before each read. It leaves closing to the file's owner.
type pacedFile struct {
	vfs.File
	pace func(bytes int) error
}

func (pacedFile) Close() error { return nil }

func (f pacedFile) ReadAt(b []byte, offset int64) (int, error) {
	if err := f.pace(len(b)); err != nil {
		return 0, err
	}
	return f.File.ReadAt(b, offset)
}
