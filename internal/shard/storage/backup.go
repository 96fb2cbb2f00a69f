package storage

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// A base backup is incremental. The receiver divides what it already has into parts and sends their
// checksums. The sender compares them with the same key ranges of its own store, and sends only the parts
// that differ. A node with an outdated store therefore catches up cheaply.

// Part describes a key range of a base backup by its size and checksum. The range begins where the previous
// part ends, or at the first key, and ends before End. An empty End means no end.
type Part struct {
	End   []byte
	Bytes uint64 // of keys and values
	Sum   [sha256.Size]byte
}

// partBytes is the size at which a part ends. It is small, so that a changed pair causes few unchanged ones
// to be sent.
var partBytes = threshold.Of[uint64]("storage.partBytes", 128<<10, 256, 8<<10)

// Taker receives a base backup. It must not retain its arguments.
type Taker interface {
	// Part begins the next part, which ends before end. If same is set, the receiver already has its pairs.
	// Otherwise calls of Put follow, and replace what the receiver has in that range.
	Part(end []byte, same bool) error
	Put(key, value []byte) error
}

// partSum accumulates the size and checksum of a part.
type partSum struct {
	bytes uint64
	sum   hash.Hash
	buf   []byte
}

func newPartSum() *partSum { return &partSum{sum: sha256.New()} }

func (p *partSum) add(it *valueIter) error {
	value, err := it.inOrder()
	if err != nil {
		return err
	}
	key := it.Key()
	p.bytes += uint64(len(key) + len(value))
	p.buf = binary.AppendUvarint(p.buf[:0], uint64(len(key)))
	p.buf = binary.AppendUvarint(append(p.buf, key...), uint64(len(value)))
	p.sum.Write(p.buf)
	p.sum.Write(value)
	return nil
}

// part returns the accumulated part, which ends before end, and resets the sum for the next.
func (p *partSum) part(end []byte) Part {
	part := Part{End: slices.Clone(end), Bytes: p.bytes, Sum: [sha256.Size]byte(p.sum.Sum(nil))}
	p.bytes = 0
	p.sum.Reset()
	return part
}

// Export sends a base backup of one consistent state of the store. It calls begin with that state's position,
// and then passes the physical pairs to the Taker in key order, except for parts that the receiver already
// has. has returns the receiver's parts in order; the last has no End. A nil has means that the receiver is
// empty.
func (s *Store) Export(begin func(Position) error, has func() (Part, error), to Taker) (err error) {
	state, err := s.Freeze()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, state.Close()) }()
	if err := begin(state.at); err != nil {
		return err
	}
	return s.exportFrom(state.sn, nil, has, to)
}

// ExportCheckpoint is Export for the checkpoint in opts.Dir, from the physical key start on. Several calls may read
// one checkpoint at a time.
func ExportCheckpoint(opts Options, start []byte, begin func(Position) error, has func() (Part, error), to Taker) (err error) {
	opts.FS, opts.readOnly, opts.CacheBytes, opts.memTableBytes = unlockedFS{cmp.Or(opts.FS, vfs.Default)}, true, exportCacheBytes, exportCacheBytes
	s, _, err := openPebble(opts)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	s.valueFiles.windowBudget = exportWindowBytes
	var at Position
	value, found, err := s.read(keyApplied)
	if found {
		at, _, err = decodeApplied(value)
	}
	if err != nil {
		return err
	}
	if err := begin(at); err != nil {
		return err
	}
	return s.exportFrom(s.db, start, has, to)
}

const (
	exportCacheBytes  = 4 << 20  // small, because an export reads each block at most twice in a row
	exportWindowBytes = 32 << 20 // for the value files of the greatest depth
)

// unlockedFS is a file system whose locks exclude nobody.
type unlockedFS struct{ vfs.FS }

func (unlockedFS) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

func (s *Store) exportFrom(state pebble.Reader, start []byte, has func() (Part, error), to Taker) (err error) {
	pairs, err := s.watch.open(state, nil)
	if err != nil {
		return err
	}
	it := &valueIter{watchedIter: pairs, scan: valueScan{files: s.valueFiles}}
	defer func() { err = errors.Join(err, it.Close()) }()
	if has == nil {
		has = func() (Part, error) { return Part{}, nil }
	}
	for from := start; ; {
		part, err := has()
		if err != nil {
			return err
		}
		if len(part.End) == 0 {
			part.End = nil // which is how Pebble knows that there is no bound
		} else if compare(part.End, from) <= 0 {
			return fmt.Errorf("%w: parts of a copy are out of order", ErrCorrupt)
		}
		it.SetBounds(from, part.End)
		if err := exportPart(it, part, to); err != nil || part.End == nil {
			return err
		}
		from = part.End
	}
}

// exportPart compares the pairs within the iterator's bounds with has, the receiver's size and checksum of that
// range. It reports the result to the Taker, and sends the pairs only if they differ.
func exportPart(it *valueIter, has Part, to Taker) error {
	sum := newPartSum()
	for ok := it.First(); ok && sum.bytes <= has.Bytes; ok = it.Next() {
		if err := sum.add(it); err != nil {
			return err
		}
	}
	if err := it.Error(); err != nil {
		return err
	}
	here := sum.part(has.End)
	same := here.Bytes == has.Bytes && here.Sum == has.Sum
	if err := to.Part(has.End, same); err != nil || same {
		return err
	}
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.inOrder()
		if err != nil {
			return err
		}
		if err := to.Put(it.Key(), value); err != nil {
			return err
		}
	}
	return it.Error()
}

// SizeUpTo estimates the bytes on disk below the physical key end, or of the whole store if end is empty.
func (s *Store) SizeUpTo(end []byte) (uint64, error) {
	if err := s.acquire(); err != nil {
		return 0, err
	}
	defer s.release()
	if len(end) == 0 {
		end = endOf(spaceDerived, nil)
	}
	return s.db.EstimateDiskUsage(prefixOf(0, nil), end)
}

// Import builds a durable store in opts.Dir, which must not exist, from the output of Export on another node.
// It starts from a checkpoint of from, unless that is nil. take runs the transfer: it lists the existing
// parts by calling has, and may write to the Taker concurrently. If take fails, Import returns its error and
// the directory is not a valid store.
func Import(opts Options, from *Store, take func(has func(give func(Part) error) error, to Taker) error) (err error) {
	if from != nil {
		if err := from.Checkpoint(opts.Dir); err != nil {
			return err
		}
	}
	return ResumeImport(opts, nil, func([]byte) error { return nil }, take)
}

// ResumeImport is Import into whatever opts.Dir holds, for the physical keys from start on. It repeatedly passes
// reached a key below which the import is durable, and from which a later call may start.
func ResumeImport(opts Options, start []byte, reached func(next []byte) error,
	take func(has func(give func(Part) error) error, to Taker) error,
) (err error) {
	s, _, err := openPebble(opts)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	t := &importer{store: s, batch: s.db.NewBatch(), from: start, next: slices.Clone(start), reached: reached}
	t.total = s.db.Metrics().DiskSpaceUsage()
	defer func() { err = errors.Join(err, t.batch.Close()) }()
	err = take(func(give func(Part) error) error { return s.parts(start, give) }, t)
	if saveErr := errors.Join(t.commit(), s.Flush()); saveErr != nil || err == nil {
		return errors.Join(err, saveErr)
	}
	return errors.Join(err, reached(t.next))
}

// parts divides the keys from start on into parts and calls give with each. It returns ErrCorrupt for unreadable data.
func (s *Store) parts(start []byte, give func(Part) error) (err error) {
	it, err := s.newIter(&pebble.IterOptions{LowerBound: start})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.closeIter(it)) }()
	pairs := &valueIter{watchedIter: it.watchedIter, scan: valueScan{files: s.valueFiles}}
	defer pairs.scan.close()
	sum, last := newPartSum(), []byte(nil)
	for ok := it.First(); ok; ok = it.Next() {
		prefix := it.Key()[:split(it.Key())]
		if sum.bytes >= partBytes && !bytes.Equal(prefix, last) {
			if err := give(sum.part(prefix)); err != nil {
				return err
			}
		}
		last = append(last[:0], prefix...)
		if err := sum.add(pairs); err != nil {
			return fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
	}
	if err := it.Error(); err != nil {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return give(sum.part(nil))
}

// importBytes is the size of the batches in which Import writes.
var importBytes = threshold.Of("storage.importBytes", 1<<20, 256, 16<<10)

// importer is the Taker that writes a base backup into a store.
type importer struct {
	store *Store
	batch *pebble.Batch
	from  []byte // where the next part begins; nil: at the first pair

	next           []byte // all keys below it are in the store or the batch
	reached        func(next []byte) error
	total, unsaved uint64          // about the bytes so far, and those since the last flush began
	flushing       <-chan struct{} // of that flush; nil before the first
	flushedTo      []byte          // next when it began
}

// importFlushes bounds the work that a crash undoes: an import flushes whenever it has grown by this fraction.
const importFlushes = 32

// advance counts imported bytes. When a flush is due, it reports the end of the previous one and starts the next.
func (t *importer) advance(bytes uint64) (err error) {
	t.total += bytes
	if t.unsaved += bytes; t.unsaved < max(uint64(importBytes), t.total/importFlushes) {
		return nil
	}
	if t.flushing != nil {
		if err := t.store.awaitFlush(t.flushing); err != nil {
			return err
		}
		if err := t.reached(t.flushedTo); err != nil {
			return err
		}
	}
	if err := t.commit(); err != nil {
		return err
	}
	t.unsaved, t.flushedTo = 0, slices.Clone(t.next)
	t.flushing, err = t.store.db.AsyncFlush()
	return err
}

func (t *importer) Part(end []byte, same bool) error {
	from := t.from
	t.from, t.next = slices.Clone(end), append(t.next[:0], from...)
	if same {
		return t.advance(partBytes)
	}
	if len(end) == 0 {
		end = nil
	}
	return t.clear(from, end)
}

// clear deletes the physical keys in [from, end). The deletion spans only the first to the last existing key,
// so that an import into an empty store leaves no range tombstone over everything.
func (t *importer) clear(from, end []byte) (err error) {
	it, err := t.store.newIter(&pebble.IterOptions{LowerBound: from, UpperBound: end})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, t.store.closeIter(it)) }()
	if !it.First() {
		return it.Error()
	}
	first := slices.Clone(it.Key())
	if !it.Last() {
		return it.Error()
	}
	if compare(first, it.Key()) < 0 {
		if err := t.batch.DeleteRange(first, it.Key(), nil); err != nil {
			return err
		}
	}
	return t.batch.Delete(it.Key(), nil)
}

func (t *importer) Put(key, value []byte) error {
	if len(key) < 2 {
		return fmt.Errorf("%w: a copied key of %d bytes", ErrCorrupt, len(key))
	}
	if err := t.batch.Set(key, value, nil); err != nil {
		return err
	}
	t.next = append(t.next[:0], key[:split(key)]...)
	if err := t.advance(uint64(len(key) + len(value))); err != nil || t.batch.Len() < importBytes {
		return err
	}
	return t.commit()
}

func (t *importer) commit() error {
	if err := t.store.commit(t.batch); err != nil {
		return err
	}
	t.batch.Reset()
	return nil
}
