package vectorpart

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/internal/vector/keysort"
)

const (
	// blended is the number of landmarks whose tables a query blends, and the
	// rank of the cell whose distance is the unit of the distance rule.
	blended = 24
	// unseen is the weight with which the distance rule is mixed into the landmarks' tables, so that cells which
	// are in no table still have an order and a share above 0.
	unseen = 0.02
)

// Coverage is the calibrated model of where a query's neighbours are. The sample is divided among landmarks,
// which are finer than cells, and each landmark has a table of the share of its rows' true neighbours in each
// cell. Coverage is immutable, and valid for one generation of a set.
type Coverage struct {
	Generation uint64 // of the set that it was calibrated for
	SampleRows uint64 // rows among which neighbours were sought
	TableRows  uint64 // rows of the set's cells at that time

	model
	curves   []curve // ascending by k; valid for any layout
	nearness nearness
	ceilings []ceiling // by calibratedKs; nil: not calibrated
	strata   strata

	layout       cellLayout  // for which Settle has calibrated it
	layoutCurves []curve     // curves for that layout
	heldOut      *heldOutSet // nil after Settle
}

// model predicts in which cells the neighbours of a query are.
type model struct {
	cells     []uint32 // ids of the set's cells, ascending
	landmarks *centroids.Set
	mass      [][]cellMass // by landmark, ascending by cell; sums to 1 or is empty
	bias      cellBias
	shape     shape
}

// cellMass is the share of neighbours in one cell, by its index.
type cellMass struct {
	cell uint32
	mass float32
}

// shape has the hyperparameters of a model, which are tuned on held-out queries.
type shape struct {
	sharpness  float64 // how fast a landmark's weight falls with distance
	distance   float64 // weight of the distance rule beside the tables, 0 to 1
	reach      float64 // how fast the distance rule falls
	biasWeight float64 // weight of the per-cell bias
}

// curve maps thresholds to recall for the k nearest rows. recall[i] is what held-out queries reached when
// they asked cells until at most thresholds[i] of the predicted neighbours was uncovered.
type curve struct {
	k      int
	recall []float64
	// shifts adjusts the threshold for each stratum. shifts[s*len(thresholds)+i] is the number of steps by which
	// stratum s lowers the common threshold for the recall target 1 - thresholds[i]; a negative number raises it.
	// It is empty without strata.
	shifts []float32
}

// thresholdStep is the ratio between consecutive thresholds.
const thresholdStep = 0.9

// thresholds are the uncovered shares of the neighbours at which calibration measures recall, descending.
var thresholds = func() (t []float64) {
	for x := 0.7; x > 2e-4; x *= thresholdStep {
		t = append(t, x)
	}
	return t
}()

func (c *Coverage) fits(set *centroids.Set) error {
	same := slices.EqualFunc(c.cells, set.Cells, func(id uint32, cell centroids.Cell) bool { return id == cell.ID })
	if c.Generation != set.Generation || c.landmarks.Dims != set.Dims || c.landmarks.Metric != set.Metric || !same {
		return fmt.Errorf("%w: coverage of generation %d, %d dimensions, %v, %d cells for a set of generation %d, %d dimensions, %v, %d cells",
			ErrInvalid, c.Generation, c.landmarks.Dims, c.landmarks.Metric, len(c.cells),
			set.Generation, set.Dims, set.Metric, len(set.Cells))
	}
	return nil
}

// queryView has the features of a query from which a model predicts.
type queryView struct {
	marks, near []centroids.Neighbour // the landmarks that are blended, and all cells, by distance
	biases      []float32             // by cell; nil: none
}

// observe computes the features of a query. near has all cells, by distance.
func (m *model) observe(q []float32, near []centroids.Neighbour) (queryView, error) {
	marks, err := m.landmarks.Ranked(q, blended)
	return queryView{marks, near, m.bias.of(q, m.landmarks.Metric)}, err
}

// predict returns all cells with their predicted share of the query's neighbours, greatest first.
func (m *model) predict(s shape, q queryView) []cellMass {
	shares := m.shares(s, q)
	keys := make([]uint64, len(shares)) // a stable sort as one of integers: masses are not negative
	for i, c := range shares {
		keys[i] = uint64(^math.Float32bits(c.mass))<<32 | uint64(i)
	}
	keysort.Sort(keys)
	out := make([]cellMass, len(shares))
	for i, key := range keys {
		out[i] = shares[uint32(key)]
	}
	return out
}

// shares is like predict, but returns the cells in the order of distance. The shares sum to 1, and are
// proportional to
//
//	tables^(1-d) × rule^d, d the weight of the distance rule, where
//	tables = landmarks' tables, each weighted by exp(-sharpness x)
//	rule   = exp(-reach x + biasWeight × the bias of the cell)
//
// and x is the query's squared distance from the landmark or centroid, rescaled to be 0 for the nearest and 1 for
// the one of rank blended.
func (m *model) shares(s shape, q queryView) []cellMass {
	tables := m.blend(s, q.marks)
	shares := logWeights(q.near, s.reach) // first the weights of the distance rule
	total, rules := 0.0, 0.0
	out := make([]cellMass, len(q.near))
	for i, n := range q.near {
		cell := int(n.Cell) - int(m.cells[0]) // unless cells have been split or merged
		if cell < 0 || cell >= len(m.cells) || m.cells[cell] != n.Cell {
			cell, _ = slices.BinarySearch(m.cells, n.Cell)
		}
		if out[i].cell = uint32(cell); q.biases != nil {
			shares[i] += s.biasWeight * clampBias(q.biases[cell])
		}
		shares[i] = math.Exp(shares[i])
		rules += shares[i]
	}
	untabled := math.Pow(unseen, 1-s.distance) // most cells are in no table
	for i := range out {
		r := shares[i] / rules
		if shares[i] = r * untabled; tables[out[i].cell] > 0 {
			shares[i] = math.Exp((1-s.distance)*math.Log((1-unseen)*tables[out[i].cell]+unseen*r) + s.distance*math.Log(r))
		}
		total += shares[i]
	}
	for i := range out {
		out[i].mass = float32(shares[i] / total)
	}
	return out
}

// blend returns the weighted mean of the landmarks' tables, by cell. It sums to 1, or is all 0 if the tables
// are empty.
func (m *model) blend(s shape, marks []centroids.Neighbour) []float64 {
	tables, total := make([]float64, len(m.cells)), 0.0
	for i, w := range weights(marks, s.sharpness) {
		row := m.mass[marks[i].Cell-1]
		for _, cm := range row {
			tables[cm.cell] += w * float64(cm.mass)
		}
		if len(row) > 0 {
			total += w
		}
	}
	for cell := range tables {
		if total > 0 {
			tables[cell] /= total
		}
	}
	return tables
}

// weights returns exp(-fall x) for each of near, which are landmarks or cells in order of distance. x is linear in
// the squared distance, from 0 at the nearest to 1 at the one of rank blended, or at the last if there are fewer.
// No weight is 0.
func weights(near []centroids.Neighbour, fall float64) []float64 {
	out := logWeights(near, fall)
	for i, x := range out {
		out[i] = math.Exp(x)
	}
	return out
}

// logWeights returns the logarithms of weights.
func logWeights(near []centroids.Neighbour, fall float64) []float64 {
	first, unit := square(near[0].Distance), square(near[min(blended, len(near))-1].Distance)
	out := make([]float64, len(near))
	for i, n := range near {
		x := 0.0
		if unit > first {
			x = (square(n.Distance) - first) / (unit - first)
		}
		out[i] = -min(fall*x, 200)
	}
	return out
}

func square(x float64) float64 { return x * x }

// take returns how many cells from the start of predicted a search must ask to leave at most threshold of the
// predicted neighbours uncovered.
func take(predicted []cellMass, threshold float64) int {
	uncovered := 1.0
	for i, m := range predicted {
		if uncovered <= threshold {
			return i
		}
		uncovered -= float64(m.mass)
	}
	return len(predicted)
}

// scaled converts k in a table of the given rows to the number of sample rows within the same distance. If
// rows is 0, the table has its size at calibration.
func (c *Coverage) scaled(k int, rows float64) float64 {
	if rows = cmp.Or(rows, float64(c.TableRows)); rows > float64(c.SampleRows) {
		return float64(k) * (float64(c.SampleRows) / rows)
	}
	return float64(k)
}

// threshold returns the greatest share of predicted neighbours that a search may leave uncovered and still reach a
// recall for the k nearest, in a table of the given rows. It interpolates between the thresholds and values of k in
// curves, and adjusts the result for the stratum. It returns false if k or the recall is beyond the calibrated
// range.
func (c *Coverage) threshold(curves []curve, k int, rows, recall float64, stratum int) (float64, bool) {
	scaled := c.scaled(k, rows)
	at := slices.IndexFunc(curves, func(x curve) bool { return float64(x.k) >= scaled })
	if at < 0 {
		return 0, false
	}
	below, above, way := curves[max(at-1, 0)], curves[at], 1.0
	if below.k < above.k {
		way = math.Log(scaled/float64(below.k)) / math.Log(float64(above.k)/float64(below.k))
	}
	last := 0.0
	factor := math.Pow(thresholdStep, between(below.shift(stratum, recall), above.shift(stratum, recall), way))
	for i, threshold := range thresholds {
		r := between(below.recall[i], above.recall[i], way)
		switch {
		case !(r >= recall):
			last = r
		case i == 0:
			return min(threshold*factor, thresholds[0]), true
		default:
			return min(between(thresholds[i-1], threshold, (recall-last)/(r-last))*factor, thresholds[0]), true
		}
	}
	return 0, false
}

// between interpolates linearly: way is 0 at from and 1 at to.
func between(from, to, way float64) float64 { return from + way*(to-from) }
