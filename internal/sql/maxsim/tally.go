package maxsim

import (
	"math"
	"slices"
	"sync"
)

// tally sums, for each document, what the nearest list with it gains for each of a query's vectors.
type tally struct {
	documents []uint32
	gains     []float32
	probes    []int    // the last that has added to the gain
	places    []uint32 // by document, its position in those plus 1; all 0 in the pool
}

var tallies = sync.Pool{New: func() any { return new(tally) }}

func newTally(documents int) *tally {
	t := tallies.Get().(*tally)
	if len(t.places) < documents {
		t.places = make([]uint32, documents+documents/4)
	}
	return t
}

func (t *tally) release() {
	for _, d := range t.documents {
		t.places[d] = 0
	}
	t.documents, t.gains, t.probes = t.documents[:0], t.gains[:0], t.probes[:0]
	tallies.Put(t)
}

// add counts a list of a probe. The lists of one probe come together, the nearest first.
func (t *tally) add(members []uint32, probe int, gain float32) {
	for _, d := range members {
		if at := t.places[d]; at == 0 {
			t.documents, t.gains, t.probes = append(t.documents, d), append(t.gains, gain), append(t.probes, probe)
			t.places[d] = uint32(len(t.documents))
		} else if t.probes[at-1] != probe {
			t.gains[at-1], t.probes[at-1] = t.gains[at-1]+gain, probe
		}
	}
}

// best returns the n documents with the greatest gains, or all.
func (t *tally) best(n int) []uint32 {
	out := greatest(t.gains, n)
	for i, at := range out {
		out[i] = t.documents[at]
	}
	return out
}

// greatest returns the positions of the n greatest values, or of all, descending. Equal ones keep their order.
func greatest(values []float32, n int) []uint32 {
	var kept []uint64 // the value in the order of a descending sort, then the position
	limit := uint64(math.MaxUint64)
	for i, value := range values {
		bits := math.Float32bits(value)
		if bits>>31 == 0 {
			bits ^= math.MaxInt32
		}
		if key := uint64(bits)<<32 | uint64(i); key < limit {
			if kept = append(kept, key); len(kept) == 2*n {
				slices.Sort(kept)
				kept, limit = kept[:n], kept[n-1]
			}
		}
	}
	slices.Sort(kept)
	out := make([]uint32, min(n, len(kept)))
	for i := range out {
		out[i] = uint32(kept[i])
	}
	return out
}
