package storage

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"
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
