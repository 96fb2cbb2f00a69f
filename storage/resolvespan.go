package storage

import (
	"bytes"
	"errors"
)

// spanBytesMin is about the least size of intents that are worth a range tombstone.
const spanBytesMin = 1 << 20

// resolveSpan resolves the intents that kept lists if they are large together and adjacent, as a bulk
// load leaves them, and removes them with one range tombstone. Reads then skip their blocks, and
// Pebble drops whole files of them unread; under point tombstones both would read every row twice.
// b must be empty, and stays so unless done.
func (s *Store) resolveSpan(b *writer, eff Effect, kept *Batch) (done bool, err error) {
	if kept.Count() <= fewIntents {
		return false, nil
	}
	it, err := s.newIter(nil)
	if err != nil {
		return false, err
	}
	defer func() {
		if err = errors.Join(err, s.closeIter(it)); !done {
			b.Reset()
		}
	}()
	lo, hi, ok := spanOf(it, kept)
	if !ok {
		return false, it.Error()
	}
	if err := b.DeleteRange(lo, hi, nil); err != nil { // first, or it would cover the new versions
		return false, err
	}
	var key []byte
	it.SeekGE(lo)
	for op := range kept.Ops() {
		if op.Kind != opIntent {
			continue
		}
		if key = appendIntent(appendPrefix(key[:0], spaceData, op.Key)); !it.Valid() || !bytes.Equal(it.Key(), key) {
			return false, it.Error()
		}
		value, err := it.Iterator.ValueAndErr()
		if err == nil {
			err = commitIntent(b, eff, op.Key, value)
		}
		if err != nil {
			return false, err
		}
		it.Next()
	}
	return !it.Valid() || compare(it.Key(), hi) >= 0, it.Error()
}

// spanOf returns the range from the first intent of kept to behind the last, unless they are small.
// If another intent follows, the range extends to it: the tombstones of a transaction's parts must
// abut to cover whole files.
func spanOf(it *cursor, kept *Batch) (lo, hi []byte, ok bool) {
	var last []byte
	count := 0
	for op := range kept.Ops() {
		if op.Kind == opIntent {
			if count++; count == 1 {
				lo = prefixOf(spaceData, op.Key)
			}
			last = op.Key
		}
	}
	hi = prefixOf(spaceData, last)
	if count == 0 || !it.SeekPrefixGE(hi) {
		return nil, nil, false
	}
	if value := it.LazyValue(); count*(len(hi)+value.Len()) < spanBytesMin {
		return nil, nil, false
	}
	if hi = comparer.ImmediateSuccessor(nil, hi); it.SeekGE(hi) {
		next := it.Key()
		if _, isVersion := suffixTime(next[split(next):]); !isVersion {
			hi = bytes.Clone(next[:split(next)])
		}
	}
	return lo, hi, it.Error() == nil && compare(lo, hi) < 0
}
