package storage

import (
	"bytes"
	"hash/crc32"
	"math"

	"github.com/heliosdb/helios/hlc"
)

// Extent is the bytes of a value from From to before To.
type Extent struct{ From, To int }

// Splitter finds the large parts of values, for Store.Patched.
type Splitter interface {
	// LargeParts appends the large parts of a value to dst, in order. With a zero byte in place of each, the value
	// is a summary of the layout. It appends none for a value that is to be written whole.
	LargeParts(dst []Extent, key, value []byte) ([]Extent, Layout)
	// Overwrites reports whether a value replaces data in the former one that must not stay on disk.
	Overwrites(key, former, value []byte) bool
}

// Patched returns b with a patch for each put whose large parts equal those of its key's newest version. Such a
// write logs and stores only the rest. b must not be staged, and is not changed.
//
// The caller must ensure that nothing else writes or removes those keys until the result is applied. The first
// patch that a store applies raises its format version to 4.
func (s *Store) Patched(b *Batch, by Splitter) (*Batch, error) {
	if b.count == 0 {
		return b, nil
	}
	it, err := s.newIter(pointRead)
	if err != nil {
		return nil, err
	}
	defer s.closeIter(it) //nolint:errcheck // after a failed read the values are written whole
	p, out := patcher{by: by, seeker: seeker{it: it}}, &Batch{}
	out.begin()
	for rest := b.buf[batchHeadBytes:]; len(rest) > 0; {
		op, tail, err := decodeOp(rest)
		if err != nil {
			return nil, err
		}
		// A branch may store its rows again, whole, which would end a reference without a lock.
		if _, overlaid := s.OverlayOf(op.Key); op.Kind == OpPut && !overlaid && p.make(op.Key, op.Value) {
			out.PutPatch(op.Key, p.value)
		} else {
			out.buf, out.count = append(out.buf, rest[:len(rest)-len(tail)]...), out.count+1
		}
		rest = tail
	}
	return out, nil
}

// patcher is the state of Store.Patched.
type patcher struct {
	by     Splitter
	seeker seeker

	seek          []byte
	parts, former []Extent // of the new value, and of the newest version
	from          []int    // where the anchor has each
	pieces        []piece
	inLine        bool   // the newest version has no stub
	value         []byte // of the op that make has made
}

// make sets p.value to a patch that writes value, and reports whether there is one.
func (p *patcher) make(key, value []byte) bool {
	if len(value) < OutOfLineBytesMin {
		return false
	}
	s, size := stub{length: uint32(len(value))}, 0
	p.parts, s.layout = p.by.LargeParts(p.parts[:0], key, value)
	for _, part := range p.parts {
		size += part.To - part.From
	}
	if size < OutOfLineBytesMin || len(p.parts) > math.MaxUint8 {
		return false
	}
	newest, earlier, ok := p.newest(key)
	if !ok {
		return false
	}
	if p.locate(newest, earlier); len(p.former) != len(p.parts) {
		return false
	}
	for i, part := range p.parts {
		if !bytes.Equal(value[part.From:part.To], newest.Value[p.former[i].From:p.former[i].To]) {
			return false
		}
	}
	if s.anchor = newest.Time; earlier != nil {
		s.anchor = earlier.anchor()
	}
	misplaced := p.inLine && 2*size >= len(value) // its remnant is out of line, where scans do not meet it
	p.encode(s, misplaced || earlier != nil && earlier.overwrites() || p.by.Overwrites(key, newest.Value, value), value)
	return true
}

// newest returns the newest version of key, and its header if it is a patch. ok is false if there is no row, and
// also if the key has an intent, which may be committed and so be newer.
func (p *patcher) newest(key []byte) (v Version, header patch, ok bool) {
	ts, stored, ok := p.newestStored(key)
	if !ok {
		return v, nil, false
	}
	var err error
	it := p.seeker.it
	p.inLine = !hasStub(stored)
	if header, _ = cutPatch(stored); header != nil {
		stored, err = it.unpatch(stored)
	} else if hasStub(stored) {
		stored, err = it.ValueAndErr()
	}
	if err == nil {
		v, err = decodeVersion(key, ts, stored)
	}
	return v, header, err == nil && !v.Tombstone
}

// newestStored is newest for the version as it is stored, with its stub.
func (p *patcher) newestStored(key []byte) (ts hlc.Timestamp, stored []byte, ok bool) {
	p.seek = appendIntent(appendPrefix(p.seek[:0], spaceData, key))
	it, prefix := p.seeker.it, p.seek[:len(p.seek)-suffixBytes]
	if !p.seeker.find(p.seek) || !samePrefix(it.Key(), prefix) {
		return 0, nil, false
	}
	ts, isVersion := suffixTime(it.Key()[len(prefix):])
	stored, err := it.watchedIter.ValueAndErr()
	return ts, stored, isVersion && err == nil
}

// locate sets p.former and p.from. All patches of an anchor draw the same bytes, so that its remnant serves them all.
func (p *patcher) locate(newest Version, header patch) {
	p.former, p.from = p.former[:0], p.from[:0]
	if header == nil {
		p.former, _ = p.by.LargeParts(p.former, newest.Key, newest.Value)
		for _, part := range p.former {
			p.from = append(p.from, part.From)
		}
		return
	}
	grown := 0
	for i := range header.pieces() {
		c := header.piece(i)
		p.former, p.from = append(p.former, Extent{c.at + grown, c.at + grown + c.size}), append(p.from, c.from)
		grown += c.size - 1
	}
}

func (p *patcher) encode(s stub, overwrites bool, value []byte) {
	h, shrunk := patchHead{stub: s}, 0
	if overwrites {
		h.flags = patchOverwrites
	}
	for i, part := range p.parts {
		h.check = crc32.Update(h.check, castagnoli, value[part.From:part.To])
		p.pieces = append(p.pieces[:i], piece{part.From - shrunk, p.from[i], part.To - part.From})
		shrunk += part.To - part.From - 1
	}
	b, next := h.append(p.value[:0], p.pieces), 0
	for _, part := range p.parts {
		b, next = append(append(b, value[next:part.From]...), 0), part.To
	}
	p.value = append(b, value[next:]...)
}
