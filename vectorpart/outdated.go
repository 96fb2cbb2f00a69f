package vectorpart

import (
	"math"
	"slices"
)

const (
	// checkedRecall is the target for which Outdated tries searches, checkedQueries how many.
	checkedRecall  = 0.95
	checkedQueries = 2000
	// strangeMost is the share of them that may be unlike what was learned from.
	strangeMost = 5 * unusualShare
)

// Outdated tells whether the table has drifted from what was learned of it: searches for rows of a
// sample, as for [Learn], find less than they aim at in their first step, with copies or without, by
// more than two standard errors; or many ask all cells, since they are unlike what was learned from.
func (p *Partitioner) Outdated(sample [][]float32) (bool, error) {
	if p.coverage == nil || len(sample) < minSample {
		return false, nil
	}
	l, err := newLearner(p.set, sample, p.set.Generation)
	if err != nil {
		return false, err
	}
	p = p.Holding(float64(len(l.base)))
	truth := l.rows.nearest(0, min(l.held, checkedQueries), learnedK)
	if missed, err := p.misses(l, truth, p.Route); missed || err != nil || p.borders == nil {
		return missed, err
	}
	return p.misses(l, truth, p.RouteByCopies)
}

// misses tries one way to route the first rows of a sample, whose nearest rows are truth.
func (p *Partitioner) misses(l *learner, truth [][]int32, route func([]float32, int, float64) (Route, error)) (bool, error) {
	n, mean, squares, strange := float64(len(truth)), 0.0, 0.0, 0.0
	for i, rows := range truth {
		r, err := route(l.base[i], len(rows), checkedRecall)
		if err != nil {
			return false, err
		}
		if r.Reason == strangeReason {
			strange += 1 / n
		}
		recall := 0.0
		for _, row := range rows {
			if p.finds(r, p.set.Cells[l.cell[row]].ID, l.base[row]) {
				recall += 1 / float64(len(rows))
			}
		}
		mean, squares = mean+recall/n, squares+recall*recall/n
	}
	return strange > strangeMost || mean+2*math.Sqrt(max(0, squares-mean*mean)/n) < checkedRecall, nil
}

// finds tells whether a route leads to a row of a cell, or to its copy.
func (p *Partitioner) finds(r Route, cell uint32, row []float32) bool {
	if own := slices.Contains(r.Cells, cell); own || len(r.Copies) == 0 {
		return own
	}
	border, ok := p.borders.Of(cell, row)
	return ok && slices.Contains(r.Copies, border)
}
