package vecindex

import (
	"encoding/binary"
	"slices"

	"github.com/heliosdb/helios/distance"
)

// A bare member has a key and a version, but no codes. The owner uses it as a posting, which leads to a row's one coded
// member, and must keep it out of the ranges that it searches. A packed run of only such members stores no codes. Every other
// run gives them zeros.

// AppendBare is AppendCoded for a bare member. It ignores m.Vector.
func AppendBare(dst []byte, m Member) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, m.Created)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(m.RowKey))
	return append(dst, byte(bareMember))
}

// codesOf returns the codes in a result of AppendCoded or AppendBare.
func (c *coder) codesOf(coded []byte) (k code, record []byte) {
	if len(coded) == codedHeader {
		return code{bits: make([]uint64, c.size/64)}, make([]byte, c.recordBytes())
	}
	at := len(coded) - c.recordBytes()
	_, k, _ = c.readEntry(coded[codedHeader:at])
	return k, coded[at:]
}

func allBare(members []place) bool {
	return !slices.ContainsFunc(members, func(m place) bool { return m.infos[m.at].kind != bareMember })
}

// withZeroCodes returns a bare run in the layout of any other.
func (r run) withZeroCodes(c *coder) run {
	r.codes = make([]uint64, inGroups(r.len())*c.size/64)
	r.factors = make([]float32, inGroups(r.len())*int(distance.Factors))
	r.fine = make([]byte, r.len()*c.recordBytes())
	return r
}

// hasBare reports whether a chunk has a bare member.
func (c *chunk) hasBare() bool {
	isBare := func(m memberInfo) bool { return m.kind == bareMember }
	return c.packed != nil && c.packed.worst == bareMember || slices.ContainsFunc(c.recent.infos, isBare)
}

// MayHaveBare reports whether a bare member was ever added.
func (o *Ordered) MayHaveBare() bool { return o.bare.Load() }

// EachRowKey calls f with the row's key of each selected member, even if that has ended. f must not keep the key. It fails
// with ErrMany if it cannot read the members.
func (sel *Selection) EachRowKey(f func(key []byte)) error {
	for _, p := range sel.parts {
		for i := 0; p.added != nil && i < p.added.len(); i++ {
			if p.has(p.added.key(i)) {
				f(p.added.rowKey(i))
			}
		}
		if p.packed == nil {
			continue
		}
		sorted, ok := sel.o.sorted(p.packed)
		if !ok {
			return ErrMany
		}
		sel.o.cache.touch(&p.packed.coarse)
		for _, r := range p.ranges {
			for i, to := sorted.between(r); i < to; i++ {
				f(sorted.rowKey(i))
			}
		}
	}
	return nil
}
