package vectorpart

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/distance"
)

const (
	// checkedRecall is the recall target at which validation routes its searches, and checkedQueries their
	// greatest number.
	checkedRecall  = 0.95
	checkedQueries = 2000
)

// Outdated reports whether the table has drifted from its calibration. It routes searches for rows of a
// sample, which is as for [Learn], and is true if their first pass misses the recall target by more than two
// standard errors, with or without boundary replicas.
func (p *Partitioner) Outdated(sample [][]float32) (bool, error) {
	if p.coverage == nil || len(sample) < minSample {
		return false, nil
	}
	l, err := newCalibrator(p.set, sample, p.set.Generation)
	if err != nil {
		return false, err
	}
	truth := l.rows.nearest(0, min(l.held, checkedQueries), coverageK)
	ok, err := p.validate(l, l.base, truth, func(s score) bool {
		return s.mean+2*s.standardError >= checkedRecall
	})
	return !ok && err == nil, err
}

// Lenient reports whether the table may have a calibration by inner product of a release up to 0.6.0. Its bound for sparse
// regions is too wide, so searches near deleted rows miss their target until the table is calibrated again.
func (p *Partitioner) Lenient() bool {
	return p.coverage != nil && !p.coverage.weighed && p.set.Metric == distance.InnerProduct
}

// score is the mean recall of some searches, with its standard error.
type score struct{ mean, standardError float64 }

// validate reports whether good accepts the recall of some queries, both with and without boundary replicas.
// truth[i] has the nearest sample rows of queries[i], and any further queries are ignored. The queries use the
// common threshold, not that of their stratum: rows of a new kind look hard, and would pass by always asking many
// cells.
func (p *Partitioner) validate(l *calibrator, queries [][]float32, truth [][]int32, good func(score) bool) (bool, error) {
	p = p.Holding(float64(len(l.base)))
	p.validating = true
	s, err := p.measureRecall(l, queries, truth, p.Route)
	if err == nil && good(s) && p.borders != nil {
		s, err = p.measureRecall(l, queries, truth, p.RouteByCopies)
	}
	return err == nil && good(s), err
}

// measureRecall returns the recall of the queries when route chooses their cells.
func (p *Partitioner) measureRecall(l *calibrator, queries [][]float32, truth [][]int32, route func([]float32, int, float64) (Route, error)) (score, error) {
	n, s, squares := float64(len(truth)), score{}, 0.0
	for i, rows := range truth {
		r, err := route(queries[i], len(rows), checkedRecall)
		if err != nil {
			return s, err
		}
		recall := 0.0
		for _, row := range rows {
			if p.finds(r, p.set.Cells[l.cell[row]].ID, l.base[row]) {
				recall += 1 / float64(len(rows))
			}
		}
		s.mean, squares = s.mean+recall/n, squares+recall*recall/n
	}
	s.standardError = math.Sqrt(max(0, squares-s.mean*s.mean) / n)
	return s, nil
}

// finds reports whether a route asks a row's cell or that of its boundary replica.
func (p *Partitioner) finds(r Route, cell uint32, row []float32) bool {
	if own := slices.Contains(r.Cells, cell); own || len(r.Copies) == 0 {
		return own
	}
	border, ok := p.borders.Of(cell, row)
	return ok && slices.Contains(r.Copies, border)
}
