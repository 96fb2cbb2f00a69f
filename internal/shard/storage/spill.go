package storage

import (
	"errors"
	"iter"
	"log/slog"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// Draft is one uncommitted change of a key by an open transaction. Number is its position among the
// transaction's changes, from 0.
type Draft struct {
	Key, Value []byte
	Number     int
	Deleted    bool
	Written    hlc.Timestamp // write time of a moved row, 0 otherwise
}

// Scratch is a temporary store for the changes of one open transaction that do not fit in memory. Its files
// are removed when it is closed. Change numbers take the place of commit timestamps. One goroutine writes;
// many may read.
type Scratch struct {
	store  *Store // its values are references into values
	values *valueLog
	memory int64
}

const (
	scratchMemTable = 8 << 20
	// ScratchBytes is about what a Scratch takes in memory.
	ScratchBytes = 3 * scratchMemTable

	smallScratchMemTable = 1 << 20
	// SmallScratchBytes is about the memory that a Scratch from OpenSmallScratch takes.
	SmallScratchBytes = 3 * smallScratchMemTable
)

var scratchBatch = threshold.Of("storage.scratchBatch", 1<<20, 1<<10, 32<<10)

// OpenScratch makes an empty scratch in a directory that does not exist.
func OpenScratch(fs vfs.FS, dir string, logger *slog.Logger) (*Scratch, error) {
	return openScratch(fs, dir, logger, scratchMemTable)
}

// OpenSmallScratch is OpenScratch with less memory, which makes reads slower.
func OpenSmallScratch(fs vfs.FS, dir string, logger *slog.Logger) (*Scratch, error) {
	return openScratch(fs, dir, logger, smallScratchMemTable)
}

func openScratch(fs vfs.FS, dir string, logger *slog.Logger, memTable int) (*Scratch, error) {
	s, err := Open(Options{FS: scratchFS{fs}, Dir: dir, CacheBytes: int64(memTable), Logger: logger, memTableBytes: memTable})
	if err != nil {
		return nil, errors.Join(err, fs.RemoveAll(dir))
	}
	file, err := fs.Create(fs.PathJoin(dir, "values"), vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, errors.Join(err, s.Close(), fs.RemoveAll(dir))
	}
	return &Scratch{store: s, values: &valueLog{file: file}, memory: 3 * int64(memTable)}, nil
}

// Memory returns about how many bytes of memory the scratch takes.
func (s *Scratch) Memory() int64 { return s.memory }

// Write adds changes, and copies their bytes. Each run that ascends by key, and descends by number within a
// key, becomes one sorted table, so changes should come in that order.
func (s *Scratch) Write(drafts iter.Seq[Draft]) (err error) {
	if err := s.store.acquire(); err != nil {
		return err
	}
	defer s.store.release()
	var table *sstable.Writer
	defer func() {
		if table != nil { // after an error
			_ = table.Close()
		}
	}()
	var key, last, value []byte
	for d := range drafts {
		key = appendTime(appendPrefix(key[:0], spaceData, d.Key), numbered(d.Number))
		if table != nil && compare(last, key) >= 0 {
			if table, err = nil, s.ingest(table); err != nil {
				return err
			}
		}
		if table == nil {
			if table, err = s.store.createTable(blockBytes); err != nil {
				return err
			}
		}
		if value = appendVersionHead(value[:0], d.Deleted, d.Written); !d.Deleted {
			value = s.values.add(value, d.Value)
		}
		if err = table.Set(key, value); err == nil && len(s.values.pending) >= scratchBatch {
			err = s.values.flush()
		}
		if key, last = last, key; err != nil {
			return err
		}
	}
	if table != nil {
		table, err = nil, s.ingest(table)
	}
	return err
}

// ingest finishes a sorted table and adds it to the scratch's store. It first flushes the value log, to which the
// table's entries refer.
func (s *Scratch) ingest(table *sstable.Writer) error {
	if err := errors.Join(table.Close(), s.values.flush()); err != nil {
		return err
	}
	return s.store.ingestTable()
}

// numbered maps a change's number to the timestamp under which it is stored, which is never 0.
func numbered(n int) hlc.Timestamp { return hlc.Timestamp(n + 1) }

// Find returns the last change of a key among the changes for whose numbers the function sees returns true. The
// result's Key is the argument, and the caller may retain its Value.
func (s *Scratch) Find(key []byte, sees func(number int) bool) (d Draft, ok bool, err error) {
	it, err := s.store.newIter(pointRead)
	if err != nil {
		return Draft{}, false, err
	}
	defer func() { err = errors.Join(err, s.store.closeIter(it)) }()
	prefix := prefixOf(spaceData, key)
	for valid := it.SeekPrefixGE(prefix); valid; valid = it.Next() {
		if d, ok, err = s.draftAt(it, len(prefix), sees, []byte{}); ok || err != nil {
			d.Key = key
			return d, ok, err
		}
	}
	return Draft{}, false, it.Error()
}

// draftAt decodes the change at the iterator's position, if sees accepts its number. The value is in buf if
// it fits.
func (s *Scratch) draftAt(it *cursor, prefix int, sees func(int) bool, buf []byte) (Draft, bool, error) {
	ts, _ := suffixTime(it.Key()[prefix:])
	n := int(ts) - 1
	if !sees(n) {
		return Draft{}, false, nil
	}
	value, err := it.ValueAndErr()
	if err != nil {
		return Draft{}, false, err
	}
	d := Draft{Number: n, Value: buf[:0]}
	if d.Deleted, d.Written, value, err = decodeHead(value); err == nil && !d.Deleted {
		d.Value, err = s.values.resolve(buf, value)
	}
	return d, err == nil, err
}

// Close closes the scratch and removes its files, once the last reader has finished.
func (s *Scratch) Close() {
	fs, dir, logger := s.store.fs, s.store.dir, s.store.logger
	s.store.Retire(func(error) {
		if err := errors.Join(s.values.file.Close(), fs.RemoveAll(dir)); err != nil { // the next start tries again
			logger.Warn("remove the files of a transaction", "err", err)
		}
	})
}

// Drafts iterates over the last visible change of each key of a Scratch. It is for one goroutine.
type Drafts struct {
	scratch *Scratch
	it      *cursor
	reverse bool
	sees    func(int) bool
	begun   bool
	valid   bool
	draft   Draft
	err     error

	prefix, value []byte // backing of draft
}

// Scan returns an iterator over the keys from lo to before hi; an empty hi means no end. For each key it yields the
// last change for whose number the function sees returns true. It must be closed.
func (s *Scratch) Scan(lo, hi []byte, reverse bool, sees func(number int) bool) *Drafts {
	d := &Drafts{scratch: s, reverse: reverse, sees: sees}
	d.it, d.err = s.store.newIter(&pebble.IterOptions{LowerBound: prefixOf(spaceData, lo), UpperBound: endOf(spaceData, hi)})
	return d
}

// Next moves to the next key, and reports whether there is one.
func (d *Drafts) Next() bool {
	if d.err != nil {
		return false
	}
	if !d.begun {
		d.begun = true
		if d.reverse {
			d.valid = d.it.Last()
		} else {
			d.valid = d.it.First()
		}
	}
	for d.valid && d.err == nil {
		if d.readKey() {
			return true
		}
	}
	if d.err == nil {
		d.err = d.it.Error()
	}
	return false
}

// readKey reads the last visible change of the current key into d.draft, and moves past the key. The newest
// change comes first in a forward scan, and last in a reverse one.
func (d *Drafts) readKey() (found bool) {
	k := d.it.Key()
	d.prefix = append(d.prefix[:0], k[:split(k)]...)
	for d.valid && samePrefix(d.it.Key(), d.prefix) {
		next, ok, err := d.scratch.draftAt(d.it, len(d.prefix), d.sees, d.value)
		if err != nil {
			d.err = err
			return false
		}
		if ok {
			next.Key, d.value = userKey(d.prefix), next.Value
			d.draft, found = next, true
		}
		switch {
		case d.reverse:
			d.valid = d.it.Prev()
		case found:
			d.valid = d.it.NextPrefix()
		default:
			d.valid = d.it.Next()
		}
	}
	return found
}

// Draft returns the current change. Its bytes are valid until the next call of Next or Close.
func (d *Drafts) Draft() Draft { return d.draft }

// Err returns the error that ended the iteration, if any.
func (d *Drafts) Err() error { return d.err }

// Close releases the iterator, and returns Err joined with any error of closing.
func (d *Drafts) Close() error {
	if d.it == nil {
		return d.err
	}
	err := d.scratch.store.closeIter(d.it)
	d.it = nil
	return errors.Join(d.err, err)
}
