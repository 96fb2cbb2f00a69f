package vectorpart

import (
	"cmp"
	"math"
	"slices"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/cluster"
)

// cellLayout says which shard each cell is on; shards are numbered from 0, in the order of their
// first cells.
type cellLayout struct {
	of     []int // by index of the cell
	shards int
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

// choice is what a search asks: of some shards those cells that are among the first of a forecast.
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

// tail is the share of a threshold that a search leaves out on shards that it asks. Another
// shard costs far more than some other cells of one.
const tail = 0.02

// choose takes the fewest shards that leave no more than threshold of the mass uncovered, and of
// their cells all but a tail; predicted are all cells, the greatest mass first.
func (h cellLayout) choose(predicted []cellMass, threshold float64) choice {
	mass, order := make([]float64, h.shards), make([]int, h.shards)
	for _, m := range predicted {
		mass[h.of[m.cell]] += float64(m.mass)
	}
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(mass[b], mass[a]) })
	c, uncovered := choice{shardOf: h.of, asked: make([]bool, h.shards)}, 1.0
	for _, s := range order {
		if uncovered <= threshold {
			break
		}
		uncovered -= mass[s]
		c.asked[s] = true
	}
	enough := uncovered + threshold*tail
	for uncovered = 1; c.cells < len(predicted) && uncovered > enough; c.cells++ {
		if m := predicted[c.cells]; c.asked[h.of[m.cell]] {
			uncovered -= float64(m.mass)
		}
	}
	return c
}

// Settle gives the coverage with what its held-out queries find when the cells lie on these
// shards. Thresholds that [Learn] measures hold for all, and most are lower than they need be: the
// last shard that a query asks has more than it lacks. As soon as a cell has another shard they
// count again. What Learn kept for this is let go.
func (c *Coverage) Settle(set *centroids.Set, owners map[uint32]cluster.ShardID) *Coverage {
	next := *c
	next.heldOut = nil
	if c.heldOut == nil {
		return &next
	}
	h := layoutOf(set.Cells, func(cell uint32) cluster.ShardID { return owners[cell] })
	if h.shards > layoutShardsMax {
		return &next
	}
	next.layout = h
	next.layoutCurves = c.measure(func(t trial) finding {
		predicted := c.predict(c.shape, t.queryView)
		ranks := t.ranks(predicted)
		return func(threshold float64) (func(int) bool, int) {
			chosen := h.choose(predicted, threshold)
			return func(i int) bool { return chosen.has(t.truth[i], ranks[i]-1) }, chosen.shards()
		}
	})
	for i, curve := range next.layoutCurves { // what holds anywhere holds here
		for j := range curve.recall {
			curve.recall[j] = max(curve.recall[j], c.curves[i].recall[j])
		}
	}
	return &next
}

// layoutShardsMax is on how many shards what held-out queries find can be relied on: of word vectors on
// 64 shards others found 0.947 where these had found more than 0.95.
const layoutShardsMax = 16

// aim is the recall that held-out queries must have reached for others to reach one. Beyond
// layoutShardsMax even the thresholds that hold anywhere gave 0.899 for 0.9.
func (h cellLayout) aim(recall float64) float64 {
	if h.shards > layoutShardsMax {
		return 1 - 0.85*(1-recall)
	}
	return recall
}

// curvesOn gives the curves for cells on some shards.
func (c *Coverage) curvesOn(h cellLayout) []curve {
	if len(c.layoutCurves) > 0 && slices.Equal(c.layout.of, h.of) {
		return c.layoutCurves
	}
	return c.curves
}

// heldOutSet are held-out queries, and the number of rows among which they were tried.
type heldOutSet struct {
	trials []trial
	rows   int
	others [][]float32 // queries that cells are dealt for: those that measure must have no say in it
}

// marginQueriesMax is the most queries that the margin for chance is worked out for: those of a client are
// only some, too.
const marginQueriesMax = 3000

// finding tells of a held-out query whether it finds its i-th nearest row at a threshold, and how many
// shards it asks; or cells, if these lie anywhere.
type finding func(threshold float64) (finds func(i int) bool, cost int)

// tally sums up held-out queries, by threshold.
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

// outcome uses the tally up.
func (t tally) outcome() outcome {
	n := max(t.queries, 1)
	for i := range thresholds {
		t.recall[i] /= n
		t.cost[i] /= n
		t.squares[i] = math.Sqrt(max(0, t.squares[i]/n-square(t.recall[i])) / min(n, marginQueriesMax))
	}
	return outcome{t.queries, t.recall, t.squares, t.cost}
}

// measure finds the recall of each threshold, for each k that the sample has ten times the rows
// of.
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

// fill takes what all queries found, and then those of each stratum.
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
