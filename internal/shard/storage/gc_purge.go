package storage

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// Purge removes all versions of the keys from lo to before hi with one range deletion, and reports whether it wrote
// that deletion. It skips a range that has no keys and takes little disk space. A range without keys can still take
// much space, for garbage that an idle store would never compact. Like Collect, Purge needs no log record, so the caller
// must know that no snapshot at or above the horizon, and no overlay, reads these keys.
func (s *Store) Purge(lo, hi []byte) (found bool, err error) {
	s.apply.Lock()
	defer s.apply.Unlock()
	it, err := s.newIter(&pebble.IterOptions{LowerBound: prefixOf(spaceData, lo), UpperBound: endOf(spaceData, hi)})
	if err != nil {
		return false, err
	}
	b := s.db.NewBatch()
	defer func() { err = errors.Join(err, b.Close(), s.closeIter(it)) }()
	if size, err := s.Size(lo, hi); err != nil || size < reclaimBytesMin && !it.First() {
		return false, cmp.Or(err, it.Error())
	}
	if err := b.DeleteRange(prefixOf(spaceData, lo), endOf(spaceData, hi), nil); err != nil {
		return false, err
	}
	if s.outOfLine.overlaps(lo, hi) {
		if err := b.DeleteRange(prefixOf(spaceValues, lo), endOf(spaceValues, hi), nil); err != nil {
			return false, err
		}
	}
	s.pending.Store(s.pending.Load().uncopied())
	s.garbage.notePurge(lo, hi)
	return true, s.commit(b)
}

// Reclaim frees the disk space of a range that was purged and flushed. Pebble deletes the files that the
// range deletion covers whole, but an idle store would never compact those that hold other keys too.
func (s *Store) Reclaim(ctx context.Context, lo, hi []byte) error {
	if err := s.acquireCurrent(); err != nil {
		return err
	}
	defer s.release()
	for _, space := range []byte{spaceData, spaceValues} {
		from, to := prefixOf(space, lo), endOf(space, hi)
		bytes, err := s.db.EstimateDiskUsage(from, to)
		if err == nil && bytes >= reclaimBytesMin {
			err = s.compact(ctx, from, to, false)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// reclaimBytesMin is the least space that is worth rewriting the files around it.
var reclaimBytesMin = threshold.Of[uint64]("storage.reclaimBytesMin", 256<<10, 1<<10, 16<<10)

// Keys returns the keys from lo to before hi that have a committed version.
func (f *Frozen) Keys(lo, hi []byte) (keys [][]byte, err error) {
	it, err := f.newIter(&pebble.IterOptions{LowerBound: prefixOf(spaceData, lo), UpperBound: endOf(spaceData, hi)})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for ok := it.First(); ok; {
		n := split(it.Key())
		if _, version := suffixTime(it.Key()[n:]); !version {
			ok = it.Next()
			continue
		}
		keys = append(keys, slices.Clone(userKey(it.Key()[:n])))
		ok = it.NextPrefix()
	}
	return keys, it.Error()
}
