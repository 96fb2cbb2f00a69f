package storage

import (
	"bytes"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
)

// Skim finds where the store has data below hi, with one seek for each call of next. It calls next with the first
// key from lo on that has a version, a tombstone or an intent, and continues from the greater key that next returns,
// until that is nil. It sees neither staged batches nor what overlays inherit. A key is valid until next returns.
func (s *Store) Skim(lo, hi []byte, next func(key []byte) []byte) (err error) {
	it, err := s.newIter(&pebble.IterOptions{LowerBound: prefixOf(spaceData, lo), UpperBound: endOf(spaceData, hi)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.closeIter(it)) }()
	var target []byte
	for lo != nil {
		if target = appendPrefix(target[:0], spaceData, lo); !it.SeekGE(target) {
			break
		}
		lo = next(userKey(it.Key()[:split(it.Key())]))
	}
	return it.Error()
}

// ChangesAmong is Changes for a set of keys below hi that has too many ranges to list. first returns the least key of the
// set at or after a given one, or nil; its result is valid until the next call. The scan seeks only when it meets a change
// outside the set.
func (s *Store) ChangesAmong(lo, hi []byte, first func(key []byte) []byte, since, at hlc.Timestamp) (d Digest, err error) {
	it := s.Versions(Export{Lo: lo, Hi: hi, Above: since})
	defer func() { err = errors.Join(err, it.Close()) }()
	var buf []byte
	for it.Next() {
		v := it.Version()
		switch next := first(v.Key); {
		case next == nil:
			return d, nil
		case !bytes.Equal(next, v.Key):
			it.setRange(next, hi)
		case v.Time <= at:
			buf = d.version(v, buf)
		}
	}
	return d, nil
}
