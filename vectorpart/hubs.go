package vectorpart

import (
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/heliosdb/helios/distance"
)

// By inner product, the longest rows of a tight cluster are the neighbours of all its queries. A calibration would learn the
// cells of those few hubs, and held-out queries would confirm them, but the hubs that the sample lacks lie elsewhere. A row
// that serves queries wherever they are in a region could itself be anywhere in it. So where a query has no other
// neighbours, calibration mostly replaces each hub by one of the rows that it serves.

const (
	// A hub is a neighbour of more than hubLeast training rows, and of more than hubCells cells have. One of them is in its
	// cell: a row that serves only other regions stands for its own.
	hubCells, hubLeast = 2, 30
	// hubKept is the share of a query's hubs that are not replaced.
	hubKept = 0.25
)

// hubs replaces hubs in lists of neighbours. The zero value knows none.
type hubs struct {
	served map[int32][]int32 // by hub, the training rows whose neighbour it is
	rng    *rand.Rand
}

// findHubs finds the hubs among the neighbours of the training rows.
func (l *calibrator) findHubs(seed uint64) hubs {
	if l.set.Metric != distance.InnerProduct {
		return hubs{}
	}
	served := map[int32][]int32{}
	for i, near := range l.neighbours {
		for _, row := range near {
			served[row] = append(served[row], int32(l.held+i))
		}
	}
	most := max(hubLeast, hubCells*len(l.neighbours)/len(l.set.Cells))
	maps.DeleteFunc(served, func(hub int32, rows []int32) bool {
		among := slices.ContainsFunc(rows, func(row int32) bool { return l.cell[row] == l.cell[hub] })
		return len(rows) <= most || !among
	})
	return hubs{served, rand.New(rand.NewPCG(seed, 3))}
}

// replace returns the rows that stand for a query's neighbours, nearest first.
func (h hubs) replace(near []int32) []int32 {
	if slices.ContainsFunc(near[:coverageK], func(row int32) bool { return h.served[row] == nil }) {
		return near
	}
	out := slices.Clone(near)
	for i, row := range near {
		if served := h.served[row]; served != nil && h.rng.Float64() >= hubKept {
			out[i] = served[h.rng.IntN(len(served))]
		}
	}
	return out
}
