package vectorpart

import (
	"math"
	"slices"
)

const (
	// checkedRecall is the target for which Outdated tries searches, checkedQueries how many.
	checkedRecall  = 0.95
	checkedQueries = 2000
)

// Outdated tells whether the table has drifted from what was learned of it: searches for rows of a
// sample, as for [Learn], find less than they aim at in their first step, with copies or without, by
// more than two standard errors.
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

// score is the recall of some searches.
type score struct{ mean, standardError float64 }

// validate tells whether searches are good, with copies and without. Truth are the nearest rows of the
// first queries in a sample. They go by the common threshold: rows of a new kind look hard, and would
// pass by asking many cells for good.
func (p *Partitioner) validate(l *calibrator, queries [][]float32, truth [][]int32, good func(score) bool) (bool, error) {
	p = p.Holding(float64(len(l.base)))
	p.validating = true
	s, err := p.measureRecall(l, queries, truth, p.Route)
	if err == nil && good(s) && p.borders != nil {
		s, err = p.measureRecall(l, queries, truth, p.RouteByCopies)
	}
	return err == nil && good(s), err
}

// measureRecall scores one way to route them.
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

// finds tells whether a route leads to a row of a cell, or to its copy.
func (p *Partitioner) finds(r Route, cell uint32, row []float32) bool {
	if own := slices.Contains(r.Cells, cell); own || len(r.Copies) == 0 {
		return own
	}
	border, ok := p.borders.Of(cell, row)
	return ok && slices.Contains(r.Copies, border)
}
