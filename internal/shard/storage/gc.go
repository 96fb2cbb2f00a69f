package storage

import (
	"context"
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/resource/throttle"
)

// gcBatchBytes is the batch size at which garbage collection commits its deletions.
var gcBatchBytes = threshold.Of("storage.gcBatchBytes", 256<<10, 64, 4<<10)

func (s *Store) commitGC(ctx context.Context, b *pebble.Batch) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	size := b.Len()
	if size >= bulkBatchBytes {
		throttle.NoteBulk()
	}
	if err := s.commit(b); err != nil {
		return err
	}
	s.apply.Lock()
	defer s.apply.Unlock()
	return s.apply.ramp.wrote(s.db, size)
}

// raiseHorizon raises the garbage horizon to ts, and stores it before any version is deleted. Pebble
// preserves that order across a crash. The lock keeps a lower value from overwriting a higher one.
func (s *Store) raiseHorizon(ts hlc.Timestamp) error {
	s.apply.Lock()
	defer s.apply.Unlock()
	if ts <= s.Horizon() {
		return nil
	}
	if err := s.acquireCurrent(); err != nil {
		return err
	}
	defer s.release()
	if err := s.db.Set(keyHorizon, binary.LittleEndian.AppendUint64(nil, uint64(ts)), pebble.NoSync); err != nil {
		return err
	}
	s.horizon.Store(uint64(ts))
	return nil
}

// sweep finds the versions to remove while its caller iterates over physical keys in order. A tombstone at or below
// the horizon is removed only after the versions that it hides, in the same batch or a later batch, so that an
// older version never reappears.
type sweep struct {
	store     *Store
	b         *pebble.Batch // gets the deletions of out-of-line values; the caller adds those of their stubs
	prefix    []byte
	kept      bool   // the newest version at or below the horizon was passed
	tombstone []byte // its physical key, if it is a tombstone
	sawNewest bool   // the newest version was passed
	live      func(key []byte, bytes int)
	freed     int // about the bytes of the hidden versions so far

	overlays *overlays
	newer    hlc.Timestamp // of the version passed last

	references   []reference   // of the key's patches that are kept
	intentAnchor hlc.Timestamp // of the key's intent, if that is a patch
	overwritten  [][]byte      // physical keys of patches whose anchors are due to become remnants
}

// next examines the iterator's current entry, and returns the physical keys that can now be removed.
func (w *sweep) next(it *cursor, horizon hlc.Timestamp) (garbage [][]byte, err error) {
	k := it.Key()
	n := split(k)
	if string(k[:n]) != string(w.prefix) {
		if tombstone := w.finish(); tombstone != nil {
			garbage = append(garbage, tombstone)
		}
		w.prefix, w.kept, w.sawNewest = append(w.prefix[:0], k[:n]...), false, false
		w.references, w.intentAnchor = w.references[:0], 0
	}
	ts, isVersion := suffixTime(k[n:])
	if !isVersion {
		return garbage, w.noteIntent(it)
	}
	until := w.newer
	if w.newer = ts; w.kept {
		if w.overlays.retains(userKey(w.prefix), ts, until) {
			w.tombstone = nil // it must go on hiding this version
			return garbage, w.noteReference(it, ts)
		}
		s, value, err := it.stub()
		if err != nil {
			return nil, err
		}
		if w.keepsAnchor(ts, s, value) {
			w.tombstone = nil
			return garbage, nil
		}
		if w.freed += entryBytes + len(value); s.ref != 0 {
			w.freed += int(s.length) - len(value)
		}
		return append(garbage, k), deleteValue(w.b, userKey(w.prefix), s)
	}
	newest := !w.sawNewest
	w.sawNewest, w.kept = true, ts <= horizon
	if err := w.noteReference(it, ts); err != nil || !w.kept && (!newest || w.live == nil) {
		return garbage, err
	}
	s, value, err := it.stub()
	if err != nil {
		return nil, err
	}
	v, err := decodeVersion(nil, ts, value)
	if err != nil {
		return nil, err
	}
	removable := v.Tombstone && s.ref == 0 || w.store.expires != nil && w.store.expires(userKey(w.prefix)) // a remnant is no such tombstone
	if _, hidesBase := w.overlays.of(userKey(w.prefix)); w.kept && removable && !hidesBase {
		w.tombstone = append([]byte{}, k...)
	}
	if newest && !v.Tombstone && w.live != nil {
		key := userKey(w.prefix)
		w.live(key, len(key)+max(len(v.Value), int(s.length)))
	}
	return garbage, nil
}

// finish ends the current key, and returns the physical key of its removable tombstone, or nil.
func (w *sweep) finish() []byte {
	tombstone := w.tombstone
	w.tombstone = nil
	return tombstone
}
