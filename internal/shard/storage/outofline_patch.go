package storage

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
)

// A patch is a version or intent that has only a summary. Its large parts are those of an earlier, whole version of
// the same key: its anchor. The log names the anchor by its commit time, so the applier reads nothing, and each node
// may store the anchor in line or out of line. Readers get whole values.
//
// A patch has the anchor of the version before it, or that version itself. Garbage collection keeps the newest
// version of a key and its anchor, so it cannot remove an anchor that a later record will name.

const (
	patchTag       = 8 // in the place of a version's flags
	patchHeadBytes = stubBytes + 1 + 4 + 1
	pieceBytes     = 3 * 4

	patchOverwrites = 1 // the anchor has other data that must not stay on disk, or is to leave the data space
	patchByLength   = 2 // its writer has not read the pieces, so the anchor's length stands for their checksum
)

// patch is the encoded header of a patch. It begins like a stub, with the anchor in place of the reference.
type patch []byte

// piece is a large part of a value. It replaces the byte at a position of the summary.
type piece struct {
	at         int // in the summary
	from, size int // in the anchor
}

// cutPatch returns the header of a patch and what follows it, or nil and b if b is no patch.
func cutPatch(b []byte) (patch, []byte) {
	if len(b) < patchHeadBytes || b[0] != patchTag {
		return nil, b
	}
	end := patchHeadBytes + pieceBytes*int(b[patchHeadBytes-1])
	if end >= len(b) || binary.LittleEndian.Uint64(b[1:]) == 0 {
		return nil, b
	}
	return b[:end:end], b[end:]
}

func (p patch) anchor() hlc.Timestamp { return hlc.Timestamp(binary.LittleEndian.Uint64(p[1:])) }
func (p patch) overwrites() bool      { return p[stubBytes]&patchOverwrites != 0 }
func (p patch) checksum() uint32      { return binary.LittleEndian.Uint32(p[stubBytes+1:]) }
func (p patch) pieces() int           { return int(p[patchHeadBytes-1]) }

func (p patch) stub() stub {
	le := binary.LittleEndian
	return stub{anchor: p.anchor(), layout: Layout(le.Uint64(p[9:])), length: le.Uint32(p[17:])}
}

func (p patch) piece(i int) piece {
	le, b := binary.LittleEndian, p[patchHeadBytes+pieceBytes*i:]
	return piece{int(le.Uint32(b)), int(le.Uint32(b[4:])), int(le.Uint32(b[8:]))}
}

// appendWhole appends the value that a summary and the value of its anchor make up. The checksum of the pieces,
// or the anchor's length, refuses another anchor than the one for which the patch was made.
func (p patch) appendWhole(dst, summary, anchor []byte) ([]byte, error) {
	start, next, sum := len(dst), 0, uint32(0)
	for i := range p.pieces() {
		c := p.piece(i)
		if c.at < next || c.at >= len(summary) || c.size == 0 || c.from+c.size > len(anchor) {
			return nil, corrupt("a patch does not fit its anchor")
		}
		large := anchor[c.from : c.from+c.size]
		dst, next, sum = append(append(dst, summary[next:c.at]...), large...), c.at+1, crc32.Update(sum, castagnoli, large)
	}
	if p[stubBytes]&patchByLength != 0 {
		sum = uint32(len(anchor))
	}
	if dst = append(dst, summary[next:]...); sum != p.checksum() || len(dst)-start != int(p.stub().length) {
		return nil, corrupt("a patch does not fit its anchor")
	}
	return dst, nil
}

// Patch returns the commit time of the anchor of an OpPatch, and the summary of its value.
func (op Op) Patch() (anchor hlc.Timestamp, summary []byte) {
	p, summary := cutPatch(op.Value)
	return p.anchor(), summary
}

// Whole returns the value that an OpPatch writes, given that of its anchor. It fails with ErrCorrupt for another one.
func (op Op) Whole(anchor []byte) ([]byte, error) {
	p, summary := cutPatch(op.Value)
	return p.appendWhole(nil, summary, anchor)
}

// Anchor returns a copy of the value that patches of key with this anchor draw from. ok is false if it is gone.
func (s *Store) Anchor(key []byte, anchor hlc.Timestamp) (value []byte, ok bool, err error) {
	it, err := s.newIter(pointRead)
	if err != nil {
		return nil, false, err
	}
	value, ok, err = it.anchorValue(prefixOf(spaceData, key), anchor)
	return bytes.Clone(value), ok, cmp.Or(err, s.closeIter(it))
}

// IsPatch reports whether a key has a version at ts that is a patch. A failed read counts as none.
func (l *Lookup) IsPatch(key []byte, ts hlc.Timestamp) bool {
	l.seek = appendTime(appendPrefix(l.seek[:0], spaceData, key), ts)
	if !l.seeker.find(l.seek) || !bytes.Equal(l.seeker.it.Key(), l.seek) {
		return false
	}
	s, _, err := l.seeker.it.stub()
	return err == nil && s.anchor != 0
}

// setPatch adds a patch as a version.
func (w *writer) setPatch(key []byte, ts hlc.Timestamp, p patch, summary []byte) error {
	w.store.outOfLine.notePatch()
	op := w.SetDeferred(len(key)+2+suffixBytes, len(p)+1+len(summary))
	appendTime(appendPrefix(op.Key[:0], spaceData, key), ts)
	_ = append(appendVersionHead(append(op.Value[:0], p...), false, 0), summary...)
	return op.Finish()
}

// anchorValue moves the cursor to the version of a key at ts, and returns its value, or the remnant of that.
// ok is false unless there is such a version that can be an anchor.
func (c *cursor) anchorValue(prefix []byte, ts hlc.Timestamp) (value []byte, ok bool, err error) {
	if at := appendTime(prefix, ts); !c.SeekPrefixGE(at) || !bytes.Equal(c.Key(), at) {
		return nil, false, c.Error()
	}
	s, stored, err := c.stub()
	if err != nil || s.anchor != 0 {
		return nil, false, err
	}
	if s.ref != 0 {
		if stored, err = c.follow(s); err != nil {
			return nil, false, err
		}
	}
	_, _, value, err = decodeHead(stored)
	return value, err == nil && len(value) > 0, err
}

// anchorIter reads anchors in the same state of the store as the cursor that has met their patches.
type anchorIter struct {
	cursor
	prefix, whole []byte // buffers
}

// unpatch returns the stored version or intent at the cursor, which is a patch, with its whole value. The result
// is valid until the next call.
func (c *cursor) unpatch(stored []byte) ([]byte, error) {
	p, rest := cutPatch(stored)
	k := c.Key()
	_, _, summary, err := decodeHead(rest)
	if _, isVersion := suffixTime(k[split(k):]); !isVersion {
		var in Intent
		in, _, err = decodeIntentRawGID(nil, rest)
		summary = in.Value
	}
	if err != nil {
		return nil, err
	}
	if c.anchors == nil {
		it, err := c.Clone(pebble.CloneOptions{IterOptions: pointRead})
		if err != nil {
			return nil, err
		}
		c.anchors = &anchorIter{cursor: cursor{watchedIter: watchedIter{it, c.watch}, scans: c.scans}}
	}
	a := c.anchors
	a.prefix = append(append(a.prefix[:0], k[:split(k)]...), make([]byte, suffixBytes)...)
	anchor, ok, err := a.anchorValue(a.prefix[:split(k)], p.anchor())
	if !ok {
		return nil, cmp.Or[error](err, &DanglingError{Key: bytes.Clone(userKey(k[:split(k)])), Anchor: p.anchor()})
	}
	a.whole, err = p.appendWhole(append(a.whole[:0], rest[:len(rest)-len(summary)]...), summary, anchor)
	return a.whole, err
}

// DanglingError reports that a version refers to the large parts of an earlier one, which the store lacks.
type DanglingError struct {
	Key    []byte
	Anchor hlc.Timestamp
}

func (e *DanglingError) Error() string {
	return fmt.Sprintf("storage: dangling reference: key %x needs its version of %v, which is missing", e.Key, e.Anchor)
}

// Unwrap returns ErrCorrupt.
func (e *DanglingError) Unwrap() error { return ErrCorrupt }
