package vecindex

import (
	"encoding/binary"
	"math"

	"github.com/heliosdb/helios/distance"
)

// Adoption copies the list centres of a source index of the same shape, so that rows which move here from the
// source can keep their codes, and no lists need training for them. The owner must not call [Index.Work] until
// those rows have arrived.
type Adoption struct {
	x     *Index
	lists []Op // the source's lists that are still to be opened

	before  *View             // the index before they were opened
	numbers map[uint32]uint32 // from the source's list numbers to those here
	next    uint32            // the number after theirs
}

// Adopt begins an adoption. lists has the stored key and value of each of the source's centres, in key order.
func (x *Index) Adopt(lists []Op) *Adoption {
	return &Adoption{x: x, lists: lists, numbers: map[uint32]uint32{}}
}

// Step returns the next step that prepares the index, or ok = false when none is left. The first step opens a
// list for each centre that is new here. The others reassign the existing rows that are nearer to those.
func (a *Adoption) Step(load Load) (w Work, ok bool, err error) {
	v := a.x.View()
	var centres [][]float32
	for _, list := range a.lists {
		centre, open, ok := readCentre(list.Value, v.c.size)
		if !ok || !open || len(list.Key) != len(ListKey(0)) {
			continue
		}
		if at, square := v.nearest(centre); at < 0 || square > 0 {
			a.numbers[binary.BigEndian.Uint32(list.Key[4:])] = max(v.state.Next, FirstList) + uint32(len(centres))
			centres = append(centres, centre)
		}
	}
	if a.lists = nil; len(centres) == 0 {
		return a.x.review(v, load)
	}
	a.before, a.next = &View{c: v.c, lists: withoutRows(&v.lists), centres: v.centres}, max(v.state.Next, FirstList)+uint32(len(centres))
	return Work{What: "adopt", Ops: v.openListOps(centres)}, true, nil
}

// withoutRows copies only the numbers and open flags of lists, so that the copy keeps no evicted rows in
// memory.
func withoutRows(from *lists) (to lists) {
	for i, l := range from.from(0) {
		to.insert(i, &list{number: l.number, open: l.open}, 0)
	}
	return to
}

// Entry converts a row's entry in the source index to its entry in this one. It returns nil if the row must
// be placed again, because its list was not adopted or another may be nearer. Adopted lists keep their order,
// so the source has already compared the row with those, and only the earlier lists of this index are
// checked. It is safe for concurrent use once the steps are applied.
func (a *Adoption) Entry(source []byte, vector []float32) []byte {
	v := a.x.published()
	theirs, coded, ok := v.c.splitEntry(source)
	at, opened := v.position(a.numbers[theirs])
	if !ok || !opened || at < int(FirstList) || v.state.Next != a.next || !v.lists.at(at).open {
		return nil
	}
	b := v.c.buffer()
	defer v.c.buffers.Put(b)
	if b.floats = grow(b.floats[:0], v.c.size); !v.c.rotate(b.floats, vector) {
		return nil
	}
	square, stored := distance.L2Squared.Distance(b.floats, v.centre(at)), math.Float32frombits(binary.LittleEndian.Uint32(coded))
	if !(math.Abs(square-float64(stored)) <= 1e-3*square) { // the entry is not of this vector
		return nil
	}
	if rival, least := a.before.nearest(b.floats); rival >= 0 && float64(least) <= square {
		return nil
	}
	return append(binary.AppendUvarint(make([]byte, 0, binary.MaxVarintLen32+len(coded)), uint64(a.numbers[theirs])), coded...)
}
