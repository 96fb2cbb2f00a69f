package vectorpart

import (
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// withoutRegions removes the rows nearest to each of the first few. It returns the remaining rows
// and, as queries, every fifth of the removed ones.
func withoutRegions(m distance.Metric, rows [][]float32, regions, size int) (kept, queries [][]float32) {
	gone := map[int32]bool{}
	for _, near := range newExact(m, rows).nearest(0, regions, size) {
		for _, row := range near {
			gone[row] = true
		}
	}
	for i, v := range rows {
		if !gone[int32(i)] && i >= regions {
			kept = append(kept, v)
		} else if i%5 == 0 {
			queries = append(queries, v)
		}
	}
	return kept, queries
}

// TestRecallAfterDeletes searches where all rows have been deleted since calibration. Searches in
// the intact table seldom need the second pass.
func TestRecallAfterDeletes(t *testing.T) {
	if raceDetector {
		t.Skip("measured without the race detector")
	}
	const n = 4000
	for _, x := range []struct {
		name   string
		metric distance.Metric
		all    [][]float32
		stored bool // it also holds for coverage of format 6, which has no ceilings
	}{
		{"topics", distance.Cosine, vectordata.Topics(n+300, 16, 40, 0.4), true},
		{"topics", distance.InnerProduct, vectordata.Topics(n+300, 16, 40, 0.4), false},
		{"wide topics", distance.L2, vectordata.Topics(n+300, 128, 40, 0.6), true},
		{"images", distance.L2, vectordata.Images(n+300, 0).Rows, false},
		{"images", distance.InnerProduct, vectordata.Images(n+300, 0).Rows, false},
	} {
		rows := x.all[:n]
		p, _ := placedBy(t, x.metric, rows, 3)
		intact := newSearch(t, p, x.metric, rows, x.all[n:], 10)
		if m := intact.route(t, p, 0.95); m.again > 0.04 {
			t.Errorf("%s, %v: %.3f of the searches in the intact table ask twice", x.name, x.metric, m.again)
		}
		copied, _ := intact.copy(t, p, rows, 0.25)
		kept, queries := withoutRegions(x.metric, rows, 6, 110)
		s := newSearch(t, p, x.metric, kept, queries, 10)
		check := func(way string, p *Partitioner) {
			m := s.route(t, p, 0.95)
			if t.Logf("%s, %v, %s: %+v", x.name, x.metric, way, m); m.recall < 0.94 {
				t.Errorf("%s, %v, %s: recall %.3f", x.name, x.metric, way, m.recall)
			}
		}
		check("calibrated", p)
		s.copies = map[int32]uint32{}
		for i, v := range kept {
			if border, ok := copied.borders.Of(s.cell[i], v); ok {
				s.copies[int32(i)] = border
			}
		}
		check("with copies", copied)
		if x.stored {
			p.coverage.ceilings = nil
			check("without ceilings", p)
		}
	}
}
