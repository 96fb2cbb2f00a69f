package vectorpart

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/cluster"
)

const (
	// spare is the fraction of the allowed replicas that calibration leaves unused, because the table may differ
	// from the sample.
	spare = 0.03
	// hubMost is the greatest Borders.hub.
	hubMost = 5
)

// LearnBorders decides which rows get a boundary replica, at most the given share of all, for the cells of a
// set on their current shards. The sample is as for [Learn]. Replica cells are numbered from first on. There
// are no more of them than ordinary cells, and none where no replica is useful.
//
// Outline:
//
//	calibrate as Learn does, and score each row of the sample
//	for each weight of centrality: grant the most valuable replicas, until the
//	     share is used up or their shard is full; keep the weight that puts
//	     most neighbours of training rows on those rows' own shards
//	table of a landmark = shares of its rows' neighbours, by replica cell
//	measure the recall of each threshold on held-out rows
func LearnBorders(set *centroids.Set, owners cluster.CellSet, sample [][]float32, share float64, first uint32) (*Borders, error) {
	if !(share > 0 && share <= 1) {
		return nil, fmt.Errorf("%w: copies of %v of the rows", ErrInvalid, share)
	}
	l, err := newCalibrator(set, sample, uint64(first))
	if err != nil {
		return nil, err
	}
	c, err := l.calibrate(uint64(first))
	if err != nil {
		return nil, err
	}
	c.layout = layoutOf(set.Cells, func(cell uint32) cluster.ShardID {
		o, _ := owners.Owner(cell)
		return o.Shard
	})
	b := &Borders{First: first, Share: share, set: set, coverage: c}
	rows := make([]scoredRow, len(l.base)+len(l.unused))
	for i, v := range slices.Concat(l.base, l.unused) {
		if rows[i], err = b.scoreRow(v); err != nil {
			return nil, err
		}
	}
	rows, unused := rows[:len(l.base)], rows[len(l.base):]
	most, planned := -1, share*(1-spare)
	for hub := range hubMost + 1 {
		try := *b
		try.hub = hub
		try.allot(rows, planned)
		if n := try.localNeighbours(l, rows); n > most {
			*b, most = try, n
		}
	}
	if got := b.shareOf(unused); len(unused) >= len(rows)/4 && got > share*(1-spare/3) { // the unused rows get more replicas than planned
		b.allot(rows, planned*planned/got)
	}
	b.fill(l, rows)
	c.layoutCurves = c.measure(func(t trial) finding { return b.finding(t, rows) })
	for i, curve := range c.layoutCurves {
		for j := range curve.recall {
			if c.layout.shards > layoutShardsMax { // no threshold may be higher than without replicas
				curve.recall[j] = min(curve.recall[j], c.curves[i].recall[j])
			}
		}
	}
	c.heldOut = nil
	return b, nil
}

// allot chooses the replica cells that most rows would use, and then sets the floors that admit the given
// share of rows to them.
func (b *Borders) allot(rows []scoredRow, share float64) {
	wanted := b.take(rows, share, func(replicaCell) bool { return true })
	all := slices.SortedFunc(maps.Keys(wanted), func(x, y replicaCell) int { return cmp.Or(wanted[y]-wanted[x], x.compare(y)) })
	b.replicaCells = slices.SortedFunc(slices.Values(all[:min(len(all), len(b.set.Cells))]), replicaCell.compare)
	b.take(rows, share, func(x replicaCell) bool {
		_, ok := slices.BinarySearchFunc(b.replicaCells, x, replicaCell.compare)
		return ok
	})
}

// take grants replicas to at most the given share of the rows, most valuable first, in the replica cells for which
// may returns true, and returns their number by cell. A shard takes replicas until they have grown it to 5 % over
// (1 + share) times its own rows. take sets each shard's floor in b.floors to the worth of the most valuable
// replica that was refused there.
func (b *Borders) take(rows []scoredRow, share float64, may func(replicaCell) bool) map[replicaCell]int {
	type wish struct {
		row   int
		worth float64
		replicaCell
	}
	var wishes []wish
	shards := b.coverage.layout.shards
	free, left := make([]float64, shards), share*float64(len(rows))
	for r, w := range rows {
		free[w.home] += (1+share)*slackRatio - 1
		for i, to := range w.to {
			if x := (replicaCell{w.home, to}); w.mass[i] > 0 && may(x) {
				wishes = append(wishes, wish{r, b.worth(w, i), x})
			}
		}
	}
	slices.SortStableFunc(wishes, func(x, y wish) int { return cmp.Compare(y.worth, x.worth) })
	b.floors = make([]float64, shards)
	has, counts := make([]bool, len(rows)), map[replicaCell]int{}
	for _, w := range wishes {
		switch {
		case has[w.row]:
		case left < 1 || free[w.to] < 1:
			b.floors[w.to] = max(b.floors[w.to], w.worth)
		default:
			has[w.row] = true
			left--
			free[w.to]--
			counts[w.replicaCell]++
		}
	}
	return counts
}

// shareOf returns the share of the rows that get a replica.
func (b *Borders) shareOf(rows []scoredRow) (share float64) {
	for _, w := range rows {
		if _, ok := b.replicaCellOf(w); ok {
			share += 1 / float64(len(rows))
		}
	}
	return share
}

// localNeighbours counts the neighbours of training rows that have a replica on the training row's own shard.
func (b *Borders) localNeighbours(l *calibrator, rows []scoredRow) (n int) {
	for i, near := range l.neighbours {
		for _, row := range near {
			if at, ok := b.replicaCellOf(rows[row]); ok && b.replicaCells[at].to == rows[l.held+i].home {
				n++
			}
		}
	}
	return n
}

// fill computes, for each landmark, the share of its rows' neighbours in each replica cell.
func (b *Borders) fill(l *calibrator, rows []scoredRow) {
	copies, all := 0, 0
	b.copied = l.tables(len(b.coverage.mass), func(row int32) (uint32, bool) {
		at, ok := b.replicaCellOf(rows[row])
		if all++; ok {
			copies++
		}
		return uint32(at), ok
	})
	b.usual = float64(copies) / float64(all)
}

// finding returns the evaluation of a held-out query that is routed with replicas.
func (b *Borders) finding(t trial, rows []scoredRow) finding {
	predicted := b.coverage.predict(b.coverage.shape, t.queryView)
	steps, ranks := b.steps(t.queryView, predicted), t.ranks(predicted)
	copies := make([]replicaCell, len(t.sought)) // the zero value is never asked, and stands for no replica
	for i, row := range t.sought {
		if at, ok := b.replicaCellOf(rows[row]); ok {
			copies[i] = b.replicaCells[at]
		}
	}
	return func(threshold float64) (func(int) bool, int) {
		c := b.choose(steps, predicted, threshold)
		return func(i int) bool { return c.has(t.truth[i], ranks[i]-1) || c.asks(copies[i]) }, c.shards()
	}
}
