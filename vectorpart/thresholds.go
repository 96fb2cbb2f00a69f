package vectorpart

import (
	"cmp"
	"math"
	"slices"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/distance"
)

// cellLayout maps each cell to its shard. Shards are numbered from 0, in the order of their first cells.
type cellLayout struct {
	of      []int // by index of the cell
	shards  int
	weights []float64 // by shard, from weightMin to 1: see weights.go. nil: all are 1
}

func layoutOf(cells []centroids.Cell, owner func(cell uint32) cluster.ShardID) cellLayout {
	var h cellLayout
	numbers := map[cluster.ShardID]int{}
	for _, c := range cells {
		id := owner(c.ID)
		if _, ok := numbers[id]; !ok {
			numbers[id] = len(numbers)
		}
		h.of = append(h.of, numbers[id])
	}
	h.shards = len(numbers)
	return h
}

// choice is the set of cells that a search asks: those on the asked shards that are among the first cells of
// a prediction.
type choice struct {
	shardOf []int  // by cell
	asked   []bool // by shard
	cells   int
}

func (c *choice) has(cell uint32, rank int) bool { return rank < c.cells && c.asked[c.shardOf[cell]] }

func (c *choice) shards() (n int) {
	for _, asked := range c.asked {
		if asked {
			n++
		}
	}
	return n
}

// tail is the fraction of the threshold that a search may additionally leave uncovered, by omitting unpromising
// cells of the shards that it asks. It is small, because more cells on a shard cost far less than another shard.
const tail = 0.02

// missesMax is the most that one search plans to miss, as a multiple of what its recall target permits. Thresholds hold on
// average, so easy queries would otherwise let a kind of rows whose neighbours are scattered fall far below the target.
const missesMax = 1.25

// sharedMissesMax replaces missesMax in a tight cluster by inner product. Its queries share their neighbours, so they all
// miss the same ones, and no average makes up for that.
const sharedMissesMax = 0.4

// uncoveredMax returns the most of its predicted neighbours that a search for k rows may leave uncovered. c
// predicts coverageK rows of its sample, without replicas. Where curves show that the search misses fewer than that, as
// in a larger table, the limit grows as the threshold does.
func (p *Partitioner) uncoveredMax(c *Coverage, curves []curve, seen queryView, k int, recall float64) float64 {
	if p.validating {
		return 1
	}
	if p.set.Metric == distance.InnerProduct {
		if _, tight := c.remoteFrom(seen); tight {
			return max(sharedMissesMax*(1-recall), slack)
		}
	}
	most := max(missesMax*(1-recall), 1-recall+slack) // predictions are no more accurate than slack
	growth := p.thresholdGrowth(c, curves, k, recall)
	if recall > growthRecallMax {
		growth = min(growth, p.thresholdGrowth(c, curves, k, growthRecallMax))
	}
	return most * growth
}

// growthRecallMax is the highest target at which the held-out queries miss enough rows to compare two thresholds. Above
// it that of a small k stops falling, so the growth would let a higher target ask fewer shards.
const growthRecallMax = 0.99

// thresholdGrowth returns the factor, at least 1, by which the threshold of a search for k rows exceeds that of c's own prediction.
func (p *Partitioner) thresholdGrowth(c *Coverage, curves []curve, k int, recall float64) float64 {
	own, _ := c.threshold(curves, k, p.rows, recall, noStratum)
	if predicted, ok := c.threshold(c.curves, coverageK, float64(c.SampleRows), recall, noStratum); ok && own > predicted {
		return own / predicted
	}
	return 1
}

// choose selects shards as ask does, and all their cells but a negligible tail. predicted has all cells, greatest share
// first.
func (h cellLayout) choose(predicted []cellMass, threshold, most float64) choice {
	asked, uncovered := h.ask(h.masses(predicted), threshold, most)
	c := choice{shardOf: h.of, asked: asked}
	enough := uncovered + min(threshold, most)*tail
	for uncovered = 1; c.cells < len(predicted) && uncovered > enough; c.cells++ {
		if m := predicted[c.cells]; c.asked[h.of[m.cell]] {
			uncovered -= float64(m.mass)
		}
	}
	return c
}

// masses returns each shard's share of the predicted neighbours.
func (h cellLayout) masses(predicted []cellMass) []float64 {
	mass := make([]float64, h.shards)
	for _, m := range predicted {
		mass[h.of[m.cell]] += float64(m.mass)
	}
	return mass
}

// ask selects the shard with the greatest mass, and the fewest others that leave a weighted mass of at most threshold
// uncovered, and a plain mass of at most most. It also returns that plain mass.
func (h cellLayout) ask(mass []float64, threshold, most float64) (asked []bool, uncovered float64) {
	order, first := make([]int, h.shards), slices.Index(mass, slices.Max(mass))
	for s := range order {
		order[s] = s
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Or(cmp.Compare(mass[a]*h.weight(a), mass[b]*h.weight(b)), b-a) })
	asked, weighted := make([]bool, h.shards), 0.0
	for _, s := range order {
		if s != first {
			weighted += mass[s] * h.weight(s)
		}
		if asked[s] = s == first || !(weighted <= threshold && uncovered+mass[s] <= most); !asked[s] {
			uncovered += mass[s]
		}
	}
	return asked, uncovered
}

// Settle returns a copy of the coverage that is also calibrated for one assignment of cells to shards. The
// thresholds of [Learn] hold for any assignment, and are mostly stricter than needed, because asking a whole shard
// covers more neighbours than the threshold requires. Routing falls back to them as soon as a cell changes its
// shard, and always uses them with more than 16 shards. The copy drops the held-out queries that Learn has kept.
//
// Routes spread their work over the given shards by their weights, as far as the data permit. Without shards the result
// has no weights.
func (c *Coverage) Settle(set *centroids.Set, owners map[uint32]cluster.ShardID, shards []Shard) *Coverage {
	next := *c
	if c.heldOut == nil {
		return &next
	}
	next.heldOut, next.weighed = nil, len(shards) > 0
	h := layoutOf(set.Cells, func(cell uint32) cluster.ShardID { return owners[cell] })
	if h.shards > layoutShardsMax {
		return &next
	}
	if next.weighed {
		h.weights = c.fitWeights(set, h, h.capacities(set, owners, shards))
	}
	next.layout = h
	next.layoutCurves = c.measure(func(t trial) finding {
		predicted := c.predict(c.shape, t.queryView)
		ranks := t.ranks(predicted)
		return func(threshold float64) (func(int) bool, int) {
			chosen := h.choose(predicted, threshold, 1)
			return func(i int) bool { return chosen.has(t.truth[i], ranks[i]-1) }, chosen.shards()
		}
	})
	steps := h.laxerSteps()
	for i, curve := range next.layoutCurves { // the recall for any layout is a lower bound
		for j := steps; j < len(curve.recall); j++ {
			curve.recall[j] = max(curve.recall[j], c.curves[i].recall[j-steps])
		}
	}
	return &next
}

// layoutShardsMax is the most shards for which calibration on a specific layout is reliable. With word
// vectors on 64 shards, other queries reached 0.947 where the held-out ones had exceeded 0.95.
const layoutShardsMax = 16

// aim returns the recall that held-out queries must reach for other queries to reach the given one. It is
// higher above layoutShardsMax shards, where even the thresholds for any layout gave 0.899 for a target of
// 0.9.
func (h cellLayout) aim(recall float64) float64 {
	if h.shards > layoutShardsMax {
		return 1 - 0.85*(1-recall)
	}
	return recall
}

// on returns layout h with the weights and curves that were calibrated for it, if there are any, and otherwise with the
// curves for any layout.
func (c *Coverage) on(h cellLayout) (cellLayout, []curve) {
	if len(c.layoutCurves) > 0 && slices.Equal(c.layout.of, h.of) {
		return c.layout, c.layoutCurves
	}
	return h, c.curves
}

// heldOutSet holds the held-out queries of a calibration, and the number of rows among which they were run.
type heldOutSet struct {
	trials []trial
	rows   int
	others [][]float32 // queries for assigning cells to shards, which the held-out ones must not influence
}

// marginQueriesMax caps the sample size from which the standard error of a recall is computed. The margin thus
// stays wide enough for a client, who also measures recall on a finite number of queries.
const marginQueriesMax = 3000

// finding evaluates a held-out query at a threshold. finds reports whether its i-th nearest row is found.
// cost is the number of shards asked, or of cells if the layout is unknown.
type finding func(threshold float64) (finds func(i int) bool, cost int)

// tally accumulates the recall and cost of held-out queries, by threshold.
type tally struct {
	queries               float64
	recall, squares, cost series
}

func newTally() tally {
	n := len(thresholds)
	return tally{0, make(series, n), make(series, n), make(series, n)}
}

func (t *tally) add(step int, recall float64, cost int) {
	if step == 0 {
		t.queries++
	}
	t.recall[step] += recall
	t.squares[step] += recall * recall
	t.cost[step] += float64(cost)
}

// outcome converts the sums to means and standard errors, in place.
func (t tally) outcome() outcome {
	n := max(t.queries, 1)
	for i := range thresholds {
		t.recall[i] /= n
		t.cost[i] /= n
		t.squares[i] = math.Sqrt(max(0, t.squares[i]/n-square(t.recall[i])) / min(n, marginQueriesMax))
	}
	return outcome{t.queries, t.recall, t.squares, t.cost}
}

// measure returns the recall curve of the held-out queries, as evaluated by try, for each calibrated k up to
// a tenth of the sample's rows.
func (c *Coverage) measure(try func(trial) finding) (curves []curve) {
	var tallies [][]tally // by k: of all queries, and of each stratum
	for _, k := range calibratedKs {
		if 10*k <= c.heldOut.rows {
			each := make([]tally, len(c.strata)+2)
			for i := range each {
				each[i] = newTally()
			}
			curves, tallies = append(curves, curve{k: k}), append(tallies, each)
		}
	}
	for _, x := range c.heldOut.trials {
		with := try(x)
		for i, threshold := range thresholds {
			finds, cost := with(threshold)
			found, at := 0, 0
			for j := range x.truth {
				if finds(j) {
					found++
				}
				if at < len(curves) && curves[at].k == j+1 {
					r := float64(found) / float64(j+1)
					tallies[at][0].add(i, r, cost)
					tallies[at][1+x.stratum].add(i, r, cost)
					at++
				}
			}
		}
	}
	for at := range curves {
		curves[at].fill(tallies[at])
	}
	return curves
}

// fill computes the curve from the tally of all queries, which is followed by those of the strata.
func (c *curve) fill(tallies []tally) {
	var each []outcome
	for _, t := range tallies {
		each = append(each, t.outcome())
	}
	all, each := each[0], each[1:]
	for i, mean := range all.recall {
		c.recall = append(c.recall, mean-margin*all.error[i])
	}
	if len(each) > 1 {
		c.shifts = shifts(all, each)
	}
}
