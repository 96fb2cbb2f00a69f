package vecindex

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/distance"
)

// truth gives the numbers of the k nearest rows, ties by their keys.
func truth(m distance.Metric, rows [][]float32, q []float32, k int) []int {
	type hit struct {
		row int
		d   float64
	}
	hits := make([]hit, len(rows))
	c := coder{Shape: Shape{Metric: m}}
	for i, r := range rows {
		hits[i] = hit{i, c.measure(q, r)}
	}
	slices.SortFunc(hits, func(a, b hit) int { return cmp.Or(distance.Compare(a.d, b.d), cmp.Compare(a.row, b.row)) })
	out := make([]int, min(k, len(hits)))
	for i := range out {
		out[i] = hits[i].row
	}
	return out
}
