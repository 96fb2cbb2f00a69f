package vectorpart

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/viterin/vek/vek32"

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
	weighed      bool        // Settle knew the shards, so the stored form has weights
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
	n := len(q.near)
	out, work := make([]cellMass, n), make([]float32, 2*n)
	logRules, shares := work[:n], work[n:]
	falls := newFall(q.near, s.reach)
	for i, near := range q.near {
		cell := int(near.Cell) - int(m.cells[0]) // unless cells have been split or merged
		if cell < 0 || cell >= len(m.cells) || m.cells[cell] != near.Cell {
			cell, _ = slices.BinarySearch(m.cells, near.Cell)
		}
		x := falls.at(near)
		if out[i].cell = uint32(cell); q.biases != nil {
			x += s.biasWeight * clampBias(q.biases[cell])
		}
		logRules[i] = float32(x)
	}
	copy(shares, logRules)
	logSum := softmax(shares)
	tables := m.blend(s, q.marks)
	for i, rule := range shares {
		shares[i] = (1-unseen)*tables[out[i].cell] + unseen*rule
	}
	vek32.Log_Inplace(shares)
	d := float32(s.distance)
	for i, logTable := range shares {
		shares[i] = (1-d)*logTable + d*(logRules[i]-logSum)
	}
	softmax(shares)
	for i, share := range shares {
		out[i].mass = share
	}
	return out
}

// softmax replaces logarithms by their shares of the sum of their exponentials, and returns the logarithm of that sum. No
// share is 0 or subnormal. If a logarithm is NaN, so are all results.
func softmax(x []float32) (logSum float32) {
	const logMin = -60
	greatest := slices.Max(x)
	for i := range x {
		x[i] = max(x[i]-greatest, logMin)
	}
	if greatest == greatest { // the kernels do not keep NaN
		vek32.Exp_Inplace(x)
	}
	sum := 0.0 // float32 would drop the small ones
	for _, e := range x {
		sum += float64(e)
	}
	vek32.MulNumber_Inplace(x, float32(1/sum))
	return greatest + float32(math.Log(sum))
}

// blend returns the weighted mean of the landmarks' tables, by cell. It sums to 1, or is all 0 if the tables
// are empty.
func (m *model) blend(s shape, marks []centroids.Neighbour) []float32 {
	each, total := weights(marks, s.sharpness), 0.0
	for i, w := range each {
		if len(m.mass[marks[i].Cell-1]) > 0 {
			total += w
		}
	}
	tables := make([]float32, len(m.cells))
	for i, w := range each {
		share := float32(w / total)
		for _, cm := range m.mass[marks[i].Cell-1] {
			tables[cm.cell] += share * cm.mass
		}
	}
	return tables
}

// weights returns exp(-rate x) for each of near, which are landmarks or cells in order of distance. x is linear in
// the squared distance, from 0 at the nearest to 1 at the one of rank blended, or at the last if there are fewer.
// No weight is 0.
func weights(near []centroids.Neighbour, rate float64) []float64 {
	out, falls := make([]float64, len(near)), newFall(near, rate)
	for i, n := range near {
		out[i] = math.Exp(falls.at(n))
	}
	return out
}

// fall gives the logarithms of weights, from the squared distance of the nearest and the slope beyond it.
type fall struct{ first, slope float64 }

func newFall(near []centroids.Neighbour, rate float64) fall {
	first, unit := square(near[0].Distance), square(near[min(blended, len(near))-1].Distance)
	if unit > first {
		return fall{first, rate / (unit - first)}
	}
	return fall{}
}

func (f fall) at(n centroids.Neighbour) float64 {
	return -min(f.slope*(square(n.Distance)-f.first), 200)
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
