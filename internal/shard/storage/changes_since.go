package storage

import (
	"errors"
	"iter"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
)

// WrittenSince reports whether a key in one of the half-open ranges has a version or tombstone
// above ts, which must not be below the garbage horizon. It ignores intents, and reads only the
// blocks that have such versions.
func (s *Store) WrittenSince(ts hlc.Timestamp, ranges iter.Seq2[[]byte, []byte]) (written bool, err error) {
	it, err := s.newIter(&pebble.IterOptions{PointKeyFilters: committedAbove(ts)})
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, s.closeIter(it)) }()
	if ts < s.Horizon() {
		return false, ErrTooOld
	}
	for lo, hi := range ranges {
		it.SetBounds(prefixOf(spaceData, lo), endOf(spaceData, hi))
		for valid := it.First(); valid; {
			switch at, isVersion := suffixTime(it.Key()[split(it.Key()):]); {
			case !isVersion:
				valid = it.Next()
			case at > ts:
				return true, nil
			default: // the key's other versions are older
				valid = it.NextPrefix()
			}
		}
		if err := it.Error(); err != nil {
			return false, err
		}
	}
	return false, nil
}
