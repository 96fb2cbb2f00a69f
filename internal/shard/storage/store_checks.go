package storage

import (
	"bytes"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
)

// The functions here verify the store's shortcuts against Pebble itself. They run only under
// threshold.Checks, with the apply lock held, and panic at a violation.

// checkSpans verifies that each span has exactly as many keys as it stands for, and only intents.
func (s *Store) checkSpans(spans []intentSpan) {
	for _, span := range spans {
		intents := 0
		complete := s.eachPhysical(span.lo, span.hi, func(key, _ []byte) {
			if intents++; !isIntentKey(key) {
				panic(fmt.Sprintf("storage: a span of intents covers the key %x", key))
			}
		})
		if complete && intents != span.to-span.from {
			panic(fmt.Sprintf("storage: a span of %d intents covers %d", span.to-span.from, intents))
		}
	}
}

// checkIntents verifies, after a PREPARE or RESOLVE record, that the pending list agrees with the stored
// intents of the batch's keys, and that none of them belongs to a transaction that is not on the list.
func (s *Store) checkIntents(b *Batch) {
	list := *s.pending.Load()
	for op := range b.Ops() {
		if op.Kind != opIntent && !op.writesKey() {
			continue
		}
		var stored []byte
		at := appendIntent(prefixOf(spaceData, op.Key))
		end := appendTime(prefixOf(spaceData, op.Key), hlc.Max)
		if !s.eachPhysical(at, end, func(_, value []byte) { stored = bytes.Clone(value) }) {
			continue
		}
		if listed, known := list.find(op.Key); known && !bytes.Equal(listed, stored) {
			panic(fmt.Sprintf("storage: key %x has the intent %x, and the pending list says %x", op.Key, stored, listed))
		}
		if stored == nil {
			continue
		}
		_, value := cutStub(stored)
		if _, gid, err := decodeIntentRawGID(op.Key, value); err != nil || list.named(string(gid)) == nil {
			panic(fmt.Sprintf("storage: key %x keeps an intent of %q, which is not prepared (%v)", op.Key, gid, err))
		}
	}
}

// eachPhysical calls f with the physical keys from lo to before hi. It returns false if the store cannot be read,
// as with a damaged file, so that the keys prove nothing.
func (s *Store) eachPhysical(lo, hi []byte, f func(key, value []byte)) (complete bool) {
	it, err := s.newIter(&pebble.IterOptions{LowerBound: lo, UpperBound: hi})
	if err != nil {
		return false
	}
	defer s.closeIter(it) //nolint:errcheck // the store's own reads report it
	for ok := it.First(); ok; ok = it.Next() {
		f(it.Key(), it.Value())
	}
	return it.Error() == nil
}
