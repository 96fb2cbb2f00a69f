package vecindex

import (
	"bytes"
	"iter"
	"math"
	"math/bits"
)

// Each calls f with the entry of each row that is visible at a time, in no order, as a read of the store
// would find it. all is false if some code is unknown, because its row has changed lists since and the code
// is not in memory.
func (v *View) Each(at uint64, f func(Op)) (all bool, err error) {
	all = true
	for _, l := range v.lists.from(0) {
		full, _, err := v.coded(l)
		if err != nil {
			return false, err
		}
		for i, r := range full.rows {
			if !r.visible(at) {
				continue
			}
			k := full.codeOf(i, v.c.size/64)
			all = all && !math.IsInf(float64(k.scale), 1)
			f(Op{Key: []byte(r.key), Value: appendEntry(nil, l.number, k), Time: r.created})
		}
	}
	return all, nil
}

// Holds reports whether entry is a valid entry for a row with this vector, in whichever list it names. A nil
// vector is NULL.
func (v *View) Holds(entry []byte, vector []float32) bool {
	number, k, ok := v.c.readEntry(entry)
	if !ok {
		return false
	}
	rotated := make([]float32, v.c.size)
	if vector == nil || !v.c.rotate(rotated, vector) {
		return bytes.Equal(entry, v.Entry(vector))
	}
	if number < FirstList {
		return number == Plain
	}
	at, known := v.position(number)
	if !known || !v.hasCentre(v.lists.at(at)) {
		return true // its list was removed, so the code cannot be checked
	}
	return k.near(v.c.encode(rotated, v.centre(at)))
}

// near reports whether two codes may be of the same vector. Processors round differently, which flips bits in
// dimensions where the vector hardly differs from the centre.
func (k code) near(o code) bool {
	differ := 0
	for i, w := range k.bits {
		differ += bits.OnesCount64(w ^ o.bits[i])
	}
	return differ <= len(k.bits) && math.Abs(float64(k.square-o.square)) <= 1e-3*float64(k.square+o.square)
}

// Superseded yields the keys of the rows that a snapshot sees, and that have been changed or deleted since. The
// store and the view may have such a version in different lists, because the view ignores a change of list that
// arrives after a newer version.
func (v *View) Superseded(at uint64) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, l := range v.lists.from(0) {
			for _, r := range l.rows {
				if (r.deleted.Load() != Never && r.visible(at) || r.sharedAt(at)) && !yield(r.key) {
					return
				}
			}
		}
	}
}
