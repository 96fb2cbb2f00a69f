package vecindex

import (
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// TestRecallAfterDeletes searches around topics whose rows were deleted. Searches around the other
// topics still read few codes.
func TestRecallAfterDeletes(t *testing.T) {
	const n, centres, gone = 12_000, 20, 4
	for _, c := range []struct {
		metric distance.Metric
		dims   int
		noise  float32
	}{{distance.Cosine, 16, 0.4}, {distance.InnerProduct, 16, 0.4}, {distance.L2, 128, 0.8}} {
		all := vectordata.Topics(n+400, c.dims, centres, c.noise)
		x, rows := built(t, c.metric, all[:n]), slices.Clone(all[:n])
		var ops []Op
		var kept, holes, others [][]float32
		var numbers []int
		for i, v := range all {
			switch deleted := i%centres < gone && i >= 2*centres; { // two rows of each remain
			case i < n && deleted:
				ops = append(ops, Op{Key: rowKey(i), Time: 2, Delete: true})
			case i < n:
				kept, numbers = append(kept, v), append(numbers, i)
			case deleted:
				holes = append(holes, v)
			default:
				others = append(others, v)
			}
		}
		write(t, x, ops, nil)
		search := func(queries [][]float32) outcome {
			e := examBy(c.metric, 10, kept, queries)
			e.rows = rows
			for _, nearest := range e.nearest {
				for i, at := range nearest {
					nearest[i] = numbers[at]
				}
			}
			return e.aim(t, x, UsualTarget)
		}
		hole, other := search(holes), search(others[:80])
		if t.Log(c, hole, other); hole.recall < UsualTarget || other.codes > n/10 {
			t.Errorf("%v: around deleted topics %v, around others %v", c, hole, other)
		}
	}
}
