package vectorpart

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/heliosdb/helios/centroids"
)

// Limits of the sample that Learn uses. It takes a random part of a larger one.
const (
	minBase         = 20_000    // rows among which neighbours are sought, if there are so many
	maxBase         = 40_000    // the most such rows, reached with short vectors
	baseFloats      = 4_000_000 // most elements in all rows, if there are more rows than minBase
	minTrainingRows = 8_000     // rows whose neighbours fill the tables; two fifths of the rows if that is more
	minSample       = 100
	coverageK       = 10 // neighbours of a row that count in the tables
)

// calibratedKs are the values of k for which recall is measured.
var calibratedKs = []int{1, 2, 3, 4, 5, 7, 10, 20, 50, 100}

// Learn calibrates routing for a set of cells, from a random sample of at least 100 of the table's rows. The
// result retains part of the sample until [Coverage.Settle]. Queries are assumed to resemble rows; where they
// do not, ask for a higher recall. The set must be trained with [centroids.Options.HoldOut], or recall is
// overestimated.
//
// Outline:
//
//	cluster the training rows into landmarks, which are finer than cells
//	find the exact nearest rows of each training row, within the sample
//	table of a landmark = shares of its rows' 10 nearest rows, by cell
//	fit each cell's bias to the training rows whose neighbours it has
//	tune the model's shape on held-out rows (fewest cells for a recall)
//	measure on them the recall of each threshold, and how near and far neighbours are
//	give harder queries lower thresholds than the others
//
// A threshold's recall is the lower end of its confidence interval (three standard errors), so that a target
// is met reliably rather than half of the time.
func Learn(set *centroids.Set, sample [][]float32, seed uint64) (*Coverage, error) {
	l, err := newCalibrator(set, sample, seed)
	if err != nil {
		return nil, err
	}
	return l.calibrate(seed)
}

func (l *calibrator) calibrate(seed uint64) (c *Coverage, err error) {
	c = &Coverage{Generation: l.set.Generation, SampleRows: uint64(len(l.base))}
	for _, cell := range l.set.Cells {
		c.cells = append(c.cells, cell.ID)
		c.TableRows += cell.Rows
	}
	training := min(max(minTrainingRows, len(l.base)*2/5), len(l.base)-l.held)
	if c.landmarks, err = l.trainLandmarks(l.held, l.held+min(training, minTrainingRows), seed); err != nil {
		return nil, err
	}
	l.neighbours = l.rows.nearest(l.held, l.held+training, coverageK)
	l.hubs = l.findHubs(seed)
	for i, near := range l.neighbours {
		l.neighbours[i] = l.hubs.replace(near)
	}
	for _, row := range l.base[l.held:][:training] {
		mark, err := c.landmarks.Nearest(row)
		if err != nil {
			return nil, err
		}
		l.marks = append(l.marks, mark.Cell-1)
	}
	c.mass = l.tables(len(c.landmarks.Cells), func(row int32) (uint32, bool) { return l.cell[row], true })
	if c.bias, err = l.fitBias(); err != nil {
		return nil, err
	}
	trials, err := l.trials(&c.model)
	if err != nil {
		return nil, err
	}
	if c.shape = c.tune(trials); c.shape.biasWeight == 0 || len(c.bias.weights) == 0 {
		c.shape.biasWeight, c.bias = 0, cellBias{}
	}
	c.nearness = l.nearness(&c.model, trials)
	c.nearness.outlying = l.usualOutlying(trials)
	c.ceilings = l.ceilings(&c.model, trials)
	c.heldOut = &heldOutSet{trials, len(l.base), l.base[l.held:][:training]}
	c.strata = stratify(trials, varianceOf(l.set))
	if l.repetitive { // no threshold then reaches any recall, and searches ask all cells
		c.heldOut.trials = nil
	}
	c.curves = c.measure(func(t trial) finding {
		predicted := c.predict(c.shape, t.queryView)
		ranks := t.ranks(predicted)
		return func(threshold float64) (func(int) bool, int) {
			n := take(predicted, threshold)
			return func(i int) bool { return ranks[i] <= n }, n
		}
	})
	return c, nil
}

// calibrator holds the sample of a calibration, in random order, with each row's cell. The held-out rows come
// first, and the training rows follow.
type calibrator struct {
	set    *centroids.Set
	base   [][]float32
	cell   []uint32 // by row, the index of its cell
	rows   *exact
	unused [][]float32 // some of the sample beyond base

	repetitive bool // too few distinct vectors to measure recall by; base has duplicates

	held       int
	hubs       hubs
	neighbours [][]int32 // by training row, with hubs replaced
	marks      []uint32  // by training row, the index of its landmark
}

func newCalibrator(set *centroids.Set, sample [][]float32, seed uint64) (*calibrator, error) {
	rng := rand.New(rand.NewPCG(seed, 2))
	l := &calibrator{set: set}
	most := min(max(minBase, baseFloats/set.Dims), maxBase)
	if len(sample) > 2*most { // no more are used
		sample = slices.Clone(sample)
		rng.Shuffle(len(sample), func(i, j int) { sample[i], sample[j] = sample[j], sample[i] })
		sample = sample[:2*most]
	}
	if distinct := withoutDuplicates(set, sample); len(distinct) >= minSample {
		sample = distinct
	} else {
		l.repetitive = true
	}
	var held, others []int
	for _, i := range rng.Perm(len(sample)) {
		if len(held) < min(most, len(sample))/5 && centroids.HeldOut(sample[i]) {
			held = append(held, i)
		} else {
			others = append(others, i)
		}
	}
	l.held = max(len(held), min(most, len(sample))/8)
	order := slices.Concat(held, others)
	for _, i := range order[min(most, len(order)):min(2*most, len(order))] {
		l.unused = append(l.unused, sample[i])
	}
	for _, i := range order[:min(most, len(order))] {
		near, err := set.Nearest(sample[i])
		if err != nil {
			return nil, err
		}
		l.base, l.cell = append(l.base, sample[i]), append(l.cell, uint32(indexOf(set, near.Cell)))
	}
	if len(l.base) < minSample {
		return nil, fmt.Errorf("%w: calibration needs %d rows, got %d", ErrInvalid, minSample, len(l.base))
	}
	l.rows = newExact(set.Metric, l.base)
	return l, nil
}

// trainLandmarks clusters the training rows base[from:to] into several landmarks for each cell, of about 8
// rows each. Held-out rows are excluded, because they would pull landmarks nearer than a real query finds
// them.
func (l *calibrator) trainLandmarks(from, to int, seed uint64) (*centroids.Set, error) {
	n := to - from
	k := max(min(8*len(l.set.Cells), n/8), min(len(l.set.Cells), n/4), 1)
	return centroids.Train(l.base[from:to], centroids.Options{K: k, Metric: l.set.Metric, Seed: seed, Iterations: 6, MaxRatio: 4})
}

// tables returns for each landmark the shares of its training rows' neighbours, by the cell that cellOf returns for
// each neighbour. A neighbour for which cellOf returns false counts in the total but in no cell.
func (l *calibrator) tables(landmarks int, cellOf func(row int32) (uint32, bool)) [][]cellMass {
	counts, totals := make([]map[uint32]int, landmarks), make([]int, landmarks)
	for i, mark := range l.marks {
		if counts[mark] == nil {
			counts[mark] = make(map[uint32]int)
		}
		totals[mark] += len(l.neighbours[i])
		for _, row := range l.neighbours[i] {
			if cell, ok := cellOf(row); ok {
				counts[mark][cell]++
			}
		}
	}
	mass := make([][]cellMass, len(counts))
	for mark, cells := range counts {
		for cell, n := range cells {
			mass[mark] = append(mass[mark], cellMass{cell, float32(n) / float32(totals[mark])})
		}
		slices.SortFunc(mass[mark], func(a, b cellMass) int { return cmp.Compare(a.cell, b.cell) })
	}
	return mass
}

// trial is a held-out query, with its features and its true nearest rows.
type trial struct {
	queryView
	rows   []int32  // of the sample, nearest first
	sought []int32  // rows, with hubs replaced
	truth  []uint32 // indexes of their cells

	stratum int
}

// trials turns the held-out rows into queries, and finds their true neighbours.
func (l *calibrator) trials(m *model) ([]trial, error) {
	trials := make([]trial, l.held)
	deepest := calibratedKs[len(calibratedKs)-1]
	for i, near := range l.rows.nearest(0, l.held, deepest) {
		cells, err := l.set.Ranked(l.base[i], len(l.set.Cells))
		if err != nil {
			return nil, err
		}
		t := &trials[i]
		if t.queryView, err = m.observe(l.base[i], cells); err != nil {
			return nil, err
		}
		t.rows, t.sought = near, l.hubs.replace(near)
		for _, row := range t.sought {
			t.truth = append(t.truth, l.cell[row])
		}
	}
	return trials, nil
}

// ranks returns, for each true neighbour, how many cells of the prediction must be asked to include its cell.
func (t trial) ranks(predicted []cellMass) []int {
	ranks := make([]int, len(t.truth))
	for i, cell := range t.truth {
		ranks[i] = 1 + slices.IndexFunc(predicted, func(m cellMass) bool { return m.cell == cell })
	}
	return ranks
}

// tune returns the shape that finds the trials' neighbours in the fewest cells. The candidates are the shape with
// the least log loss, and versions of it with a steeper distance rule, which ask fewer cells for queries whose
// neighbours are widely scattered.
func (m *model) tune(trials []trial) (best shape) {
	trials = trials[:min(len(trials), 3000)]
	fit, fewest := m.fit(trials), math.Inf(1)
	for _, surer := range []float64{1, 1.25, 1.5, 1.8} {
		s := shape{fit.sharpness, fit.distance, fit.reach * surer, fit.biasWeight * surer}
		if cost := m.cost(s, trials); cost < fewest {
			best, fewest = s, cost
		}
	}
	return best
}

// cost scores a shape, lower being better. For each of several recall targets it finds the mean number of cells
// that the trials must ask to reach the target, and returns the sum of the logarithms.
func (m *model) cost(s shape, trials []trial) (sum float64) {
	cells, recall := make([]float64, len(thresholds)), make([]float64, len(thresholds))
	for _, t := range trials {
		t.truth = t.truth[:min(coverageK, len(t.truth))]
		predicted := m.predict(s, t.queryView)
		ranks := t.ranks(predicted)
		for i, threshold := range thresholds {
			n := take(predicted, threshold)
			cells[i] += float64(n) / float64(len(trials))
			for _, rank := range ranks {
				if rank <= n {
					recall[i] += 1 / float64(len(ranks)*len(trials))
				}
			}
		}
	}
	for _, wanted := range []float64{0.9, 0.95, 0.97, 0.99, 0.995} {
		switch i, _ := slices.BinarySearch(recall, wanted); i {
		case len(recall):
			sum += math.Log(float64(len(m.cells)))
		case 0:
			sum += math.Log(cells[0])
		default:
			sum += math.Log(cells[i] - (cells[i]-cells[i-1])*(recall[i]-wanted)/(recall[i]-recall[i-1]))
		}
	}
	return sum
}

// fit returns the shape with the least log loss on the trials, by three rounds of coordinate descent.
func (m *model) fit(trials []trial) shape {
	trials = trials[:min(len(trials), 600)]
	best := shape{sharpness: 3, distance: 0.5, reach: 6, biasWeight: 1}
	least := m.logLoss(best, trials)
	vary := func(part *float64, most float64, steps ...float64) {
		for _, step := range steps { // in one direction while that helps
			for range 8 {
				was := *part
				*part = min(max(was+step, 0), most)
				now := m.logLoss(best, trials)
				if !(now < least) {
					*part = was
					break
				}
				least = now
			}
		}
	}
	for range 3 {
		vary(&best.distance, 1, 0.1, -0.1)
		vary(&best.reach, 30, 1, -1)
		vary(&best.biasWeight, 2, 0.25, -0.25)
		vary(&best.sharpness, 12, 1, -1)
	}
	return best
}

// logLoss returns the negative log-likelihood of the cells of the trials' neighbours under a shape. Unlike
// cost it does not depend on a few marginal rows, so small steps make a measurable difference.
func (m *model) logLoss(s shape, trials []trial) (sum float64) {
	byCell := make([]float32, len(m.cells))
	for _, t := range trials {
		for _, x := range m.shares(s, t.queryView) {
			byCell[x.cell] = x.mass
		}
		for _, cell := range t.truth[:min(coverageK, len(t.truth))] {
			sum -= math.Log(float64(byCell[cell]) + 1e-9)
		}
	}
	return sum
}
