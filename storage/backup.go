package storage

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/internal/threshold"
)

// A copy of a store goes part by part. Who takes it says what it has, as sums of parts that it
// has cut; who gives it compares them with the same stretches of its own and sends only those
// that differ. So a store that was here before makes a new copy cheap.

// Part is a stretch of a store's pairs: from where the part before it ends, or from the first,
// to before End. An empty End means to the last.
type Part struct {
	End   []byte
	Bytes uint64 // of keys and values
	Sum   [sha256.Size]byte
}

// partBytes is where a part ends: small, so that few unchanged pairs go with a changed one.
var partBytes = threshold.Of[uint64]("storage.partBytes", 128<<10, 256, 8<<10)

// Taker takes a copy. It keeps nothing that it is given.
type Taker interface {
	// Part begins the next part. With same, the taker has all its pairs; otherwise they
	// follow, and replace what it has there.
	Part(end []byte, same bool) error
	Put(key, value []byte) error
}

// partSum adds up a part.
type partSum struct {
	bytes uint64
	sum   hash.Hash
	buf   []byte
}

func newPartSum() *partSum { return &partSum{sum: sha256.New()} }

func (p *partSum) add(it *pebble.Iterator) error {
	value, err := it.ValueAndErr()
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

// part returns the part that ends before end, and begins the next.
func (p *partSum) part(end []byte) Part {
	part := Part{End: slices.Clone(end), Bytes: p.bytes, Sum: [sha256.Size]byte(p.sum.Sum(nil))}
	p.bytes = 0
	p.sum.Reset()
	return part
}

// Export calls begin with the position of one consistent state of the store and then gives
// to all pairs in it, in key order, as they are kept. has returns the parts that the taker has,
// one after the other; the last has no End. Without has the taker has nothing.
func (s *Store) Export(begin func(Position) error, has func() (Part, error), to Taker) (err error) {
	state, err := s.Freeze()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, state.Close()) }()
	if err := begin(state.at); err != nil {
		return err
	}
	it, err := state.sn.NewIter(nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	if has == nil {
		has = func() (Part, error) { return Part{}, nil }
	}
	for from := []byte(nil); ; {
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

// exportPart gives what lies within an iterator's bounds, if it is not what the taker has.
func exportPart(it *pebble.Iterator, has Part, to Taker) error {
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
		value, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		if err := to.Put(it.Key(), value); err != nil {
			return err
		}
	}
	return it.Error()
}

// SizeUpTo estimates the bytes on disk of the parts up to one that ends before end, of all if
// that is empty.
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

// Import makes a store in opts.Dir, which must not exist, of what Export gives elsewhere, and
// makes it durable. It begins as a checkpoint of from, unless that is nil. take gets the parts
// that are there by has, which may run beside what goes to the Taker; its error, such as a
// copy that broke off, is returned, and what was made is no store.
func Import(opts Options, from *Store, take func(has func(give func(Part) error) error, to Taker) error) (err error) {
	if from != nil {
		if err := from.Checkpoint(opts.Dir); err != nil {
			return err
		}
		opts.tolerateCorruption = true // parts tells
	}
	s, err := Open(opts)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	t := &importer{store: s, batch: s.db.NewBatch()}
	defer func() { err = errors.Join(err, t.batch.Close()) }()
	if err := take(s.parts, t); err != nil {
		return err
	}
	if err := t.commit(); err != nil {
		return err
	}
	return s.Flush()
}

// parts gives all parts of the store. What cannot be read is an ErrCorrupt.
func (s *Store) parts(give func(Part) error) (err error) {
	it, err := s.newIter(nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.closeIter(it)) }()
	sum, last := newPartSum(), []byte(nil)
	for ok := it.First(); ok; ok = it.Next() {
		prefix := it.Key()[:split(it.Key())]
		if sum.bytes >= partBytes && !bytes.Equal(prefix, last) {
			if err := give(sum.part(prefix)); err != nil {
				return err
			}
		}
		last = append(last[:0], prefix...)
		if err := sum.add(it.Iterator); err != nil {
			return fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
	}
	if err := it.Error(); err != nil {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return give(sum.part(nil))
}

// importBytes is how much of a copy is written at once.
var importBytes = threshold.Of("storage.importBytes", 1<<20, 256, 16<<10)

// importer writes a copy into a store.
type importer struct {
	store *Store
	batch *pebble.Batch
	from  []byte // where the next part begins; nil: at the first pair
}

func (t *importer) Part(end []byte, same bool) error {
	from := t.from
	t.from = slices.Clone(end)
	if same {
		return nil
	}
	if len(end) == 0 {
		end = nil
	}
	return t.clear(from, end)
}

// clear removes what the store has from one key to before another: from its first pair to its
// last and no more, so that a copy into an empty store leaves no tombstone over all of it.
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
	if err := t.batch.Set(key, value, nil); err != nil || t.batch.Len() < importBytes {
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
