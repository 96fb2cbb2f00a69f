package storage

import (
	"encoding/binary"
	"math"

	"github.com/heliosdb/helios/hlc"
)

// SummaryPatcher makes patches for a writer that has read only the summaries of rows. It reads no out-of-line value.
// It is for one goroutine, and must be closed.
type SummaryPatcher struct {
	store   *Store
	visible hlc.Timestamp // of the store, from before the iterator was opened
	patcher
}

// SummaryPatcher returns a patcher, which opens nothing yet. The Splitter is asked about summaries.
func (s *Store) SummaryPatcher(by Splitter) *SummaryPatcher {
	return &SummaryPatcher{store: s, patcher: patcher{by: by}}
}

// Patch returns the value of an OpPatch for a row that keeps its large parts, and whose other parts become those of a
// summary. The caller must have derived that from the key's version at a snapshot, and hold the key's lock until the
// patch is applied. The result is nil if the row is to be written whole.
func (p *SummaryPatcher) Patch(key, summary []byte, snapshot hlc.Timestamp) ([]byte, error) {
	if _, overlaid := p.store.OverlayOf(key); overlaid { // as in Store.Patched
		return nil, nil
	}
	if err := p.refresh(); err != nil {
		return nil, err
	}
	ts, stored, ok := p.newestStored(key)
	if !ok || ts > snapshot || !hasStub(stored) {
		return nil, nil
	}
	earlier, _ := cutPatch(stored)
	s, rest := cutStub(stored)
	tombstone, _, former, err := decodeHead(rest)
	if err != nil || tombstone {
		return nil, err
	}
	var layout Layout
	p.parts, layout = p.by.LargeParts(p.parts[:0], key, summary)
	p.former, _ = p.by.LargeParts(p.former[:0], key, former)
	if !layout.accepts(s.layout) || len(p.parts) != len(p.former) || !areOmitted(p.parts) || !areOmitted(p.former) {
		return nil, nil
	}
	h := patchHead{stub: stub{anchor: ts, layout: layout}, flags: patchByLength, check: s.length}
	switch {
	case earlier != nil && earlier.pieces() == len(p.parts):
		h.anchor, h.flags, h.check = earlier.anchor(), earlier[stubBytes], earlier.checksum()
		for i := range p.parts {
			p.pieces = append(p.pieces[:i], earlier.piece(i))
		}
	case earlier == nil && len(p.parts) == 1: // the stub does not tell the lengths of several
		p.pieces = append(p.pieces[:0], piece{from: p.former[0].From, size: int(s.length) - len(former) + 1})
	default:
		return nil, nil
	}
	length := len(summary)
	for i, part := range p.parts {
		p.pieces[i].at = part.From
		length += p.pieces[i].size - 1
	}
	if p.by.Overwrites(key, former, summary) {
		h.flags |= patchOverwrites
	}
	if h.length = uint32(length); length > math.MaxInt32 {
		return nil, nil
	}
	return append(h.append(make([]byte, 0, patchHeadBytes+pieceBytes*len(p.pieces)+len(summary)), p.pieces), summary...), nil
}

// areOmitted reports whether there are large parts, and a summary has only a zero byte for each.
func areOmitted(parts []Extent) bool {
	for _, part := range parts {
		if part.To != part.From+1 {
			return false
		}
	}
	return len(parts) > 0
}

// refresh opens an iterator that has all records which are applied by now, and so the last write before the caller's lock.
func (p *SummaryPatcher) refresh() error {
	visible := p.store.Visible()
	if p.seeker.it != nil && visible == p.visible {
		return nil
	}
	if err := p.Close(); err != nil {
		return err
	}
	it, err := p.store.newIter(pointRead)
	p.seeker, p.visible = seeker{it: it}, visible
	return err
}

// Close releases the patcher's state of the store. It may be used again.
func (p *SummaryPatcher) Close() error {
	it := p.seeker.it
	if p.seeker.it = nil; it == nil {
		return nil
	}
	return p.store.closeIter(it)
}

// PutPatch adds a write with a value that SummaryPatcher.Patch has returned.
func (b *Batch) PutPatch(key, value []byte) { b.bytes(b.op(OpPatch), key, value) }

// patchHead is the header of a patch without its pieces.
type patchHead struct {
	stub
	flags byte
	check uint32
}

func (h patchHead) append(dst []byte, pieces []piece) []byte {
	le := binary.LittleEndian
	dst = le.AppendUint32(le.AppendUint64(le.AppendUint64(append(dst, patchTag), uint64(h.anchor)), uint64(h.layout)), h.length)
	dst = append(le.AppendUint32(append(dst, h.flags), h.check), byte(len(pieces)))
	for _, c := range pieces {
		dst = le.AppendUint32(le.AppendUint32(le.AppendUint32(dst, uint32(c.at)), uint32(c.from)), uint32(c.size))
	}
	return dst
}
