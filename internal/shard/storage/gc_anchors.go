package storage

import (
	"bytes"
	"errors"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// Garbage collection keeps an anchor while a patch refers to it. If the anchor has data that a patch has overwritten,
// it is replaced by its remnant once no reader sees it: an out-of-line tombstone, whose value has the anchor's large
// parts in their places, and zeros between them.

// reference is the use of an anchor by a patch that a sweep keeps.
type reference struct {
	anchor, by hlc.Timestamp
	overwrites bool
}

// noteReference records the anchor of the version at the iterator, which the sweep keeps.
func (w *sweep) noteReference(it *cursor, ts hlc.Timestamp) error {
	if !w.store.outOfLine.patched.Load() {
		return nil
	}
	stored, err := it.watchedIter.ValueAndErr()
	p, _ := cutPatch(stored)
	if n := len(w.references); p != nil && (n == 0 || w.references[n-1].anchor != p.anchor()) { // the newest has the flags of all
		w.references = append(w.references, reference{p.anchor(), ts, p.overwrites()})
	}
	return err
}

// noteIntent records the anchor of the intent at the iterator. Later versions may have been written beneath the intent
// of an abandoned transaction, and its resolution may come after the iterator was opened.
func (w *sweep) noteIntent(it *cursor) error {
	if !w.store.outOfLine.patched.Load() {
		return nil
	}
	stored, err := it.watchedIter.ValueAndErr()
	if p, _ := cutPatch(stored); p != nil {
		w.intentAnchor = p.anchor()
	}
	return err
}

// keepsAnchor reports whether the hidden version at ts, which has the stub s, stays as an anchor.
func (w *sweep) keepsAnchor(ts hlc.Timestamp, s stub, value []byte) bool {
	remnant := len(value) > 0 && value[0]&flagTombstone != 0
	if !w.store.outOfLine.patched.Load() || s.anchor != 0 || s.ref == 0 && len(value) < OutOfLineBytesMin {
		return false
	}
	at := slices.IndexFunc(w.references, func(r reference) bool { return r.anchor == ts })
	if at >= 0 && !seeded("collection keeps an anchor") {
		if r := w.references[at]; r.overwrites && !remnant {
			w.overwritten = append(w.overwritten, appendTime(bytes.Clone(w.prefix), r.by))
		}
		return true
	}
	return ts == w.intentAnchor
}

// remnantsPerLock is the number of anchors rewritten under one hold of the apply lock, which stops the applier.
var remnantsPerLock = threshold.Of("storage.remnantsPerLock", 16, 1, 4)

// leaveRemnants replaces the anchors of some patches, given as physical keys, by their remnants. No reader may see
// those anchors. It reads and writes under the apply lock, so that it revives nothing in a range that was deleted.
func (s *Store) leaveRemnants(patches [][]byte) error {
	for some := range slices.Chunk(patches, remnantsPerLock) {
		if err := s.leaveSomeRemnants(some); err != nil {
			return err
		}
	}
	return nil
}

func (s *Store) leaveSomeRemnants(patches [][]byte) (err error) {
	s.apply.Lock()
	defer s.apply.Unlock()
	it, err := s.newIter(pointRead)
	if err != nil {
		return err
	}
	w := writer{Batch: s.db.NewBatch(), store: s}
	defer func() { err = errors.Join(err, w.Close(), s.closeIter(it)) }()
	for _, k := range patches {
		if err := w.leaveRemnant(it, k); err != nil {
			return err
		}
	}
	size := w.Len()
	if err := s.commit(w.Batch); err != nil {
		return err
	}
	return s.apply.ramp.wrote(s.db, size)
}

// leaveRemnant adds the remnant of the anchor of the patch at a physical key, unless either is gone.
func (w *writer) leaveRemnant(it *cursor, k []byte) error {
	if !it.SeekPrefixGE(k) || !bytes.Equal(it.Key(), k) {
		return it.Error()
	}
	stored, err := it.watchedIter.ValueAndErr()
	p, _ := cutPatch(bytes.Clone(stored))
	if p == nil {
		return err
	}
	key := userKey(k[:split(k)])
	anchor, ok, err := it.anchorValue(prefixOf(spaceData, key), p.anchor())
	if !ok {
		return err
	}
	remnant := make([]byte, 1+len(anchor))
	remnant[0] = flagTombstone
	for i := range p.pieces() {
		c := p.piece(i)
		if c.from+c.size > len(anchor) {
			return corrupt("a patch does not fit its anchor")
		}
		copy(remnant[1+c.from:], anchor[c.from:c.from+c.size])
	}
	s, _, err := it.stub()
	if err != nil {
		return err
	}
	if s.ref == 0 {
		s = stub{ref: committedRef(p.anchor()), layout: AnyLayout, length: uint32(len(remnant) - 1)}
		w.store.outOfLine.include(key)
	}
	w.store.garbage.noteVersions(key, len(remnant))
	return errors.Join(w.Set(s.ref.appendKey(nil, key), remnant, nil), setVersion(w.Batch, s, key, p.anchor(), true, 0, nil))
}
