package centroids

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/heliosdb/helios/distance"
)

// Options configure training. A zero field takes its default.
type Options struct {
	K          int             // number of cells; required
	Metric     distance.Metric // required
	Iterations int             // of Lloyd's algorithm; default 12
	Seed       uint64
	MaxRatio   float64 // limit on the largest cell's rows divided by the mean; default 2
	Sample     int     // rows trained on; default 256 for each cell, at least 10,000
	FirstID    uint32  // ID of the first cell; default 1
	Generation uint64  // of the set; default 1
	HoldOut    bool    // rows that are [HeldOut] are counted, but not trained on
}

// HeldOut reports whether a vector is in the sixth of all vectors, chosen by hash, that [Options.HoldOut]
// excludes from training. A training row pulls its centroid nearer, and with it its neighbours into its cell.
// So only excluded rows predict what a query will find, in this sample or a later one.
func HeldOut(v []float32) bool {
	h := uint64(0)
	for _, x := range v {
		h = (h ^ h>>29 + uint64(math.Float32bits(x))) * 0x9e3779b97f4a7c15
	}
	return (h>>32)%6 == 0
}

// holdOutFrom is the number of training rows for each cell that must remain after holding rows out; otherwise none
// are held out. Fewer than ten cells count as ten.
const holdOutFrom = 16

// balanceRounds bounds the rounds in which balance repairs cells that are too large.
const balanceRounds = 40

// Train returns a set of o.K cells for the vectors, or fewer if there are fewer distinct vectors. It balances them,
// where it can, so that no cell has more than o.MaxRatio times the mean number of sampled rows. All vectors must
// have the same length. It skips vectors with NaN or Infinity, and zero vectors for cosine and inner product. Equal
// input and seed give an equal set. It retains none of the vectors.
//
// Outline:
//
//	sample the rows; seed by k-means++ (Arthur, Vassilvitskii 2007) on some of them
//	Lloyd: assign each row to its nearest centroid, move centroids to the mean
//	while a cell is too large: bisect it by 2-means, reuse the smallest cell's
//	      centroid for the second half, and run one more step of Lloyd; keep the best
//	count rows and radius over all vectors
//
// Balance comes from where the centroids are, never from a penalty in the
// assignment: a row belongs to its nearest centroid, then and later.
func Train(vectors [][]float32, o Options) (*Set, error) {
	pts, o, rng, err := prepare(vectors, o)
	if err != nil {
		return nil, err
	}
	dims := pts.dims
	best := balance(lloyd(seed(pts, o.K, rng), pts, o.Iterations), pts, o, rng)
	set := &Set{Dims: dims, Metric: o.Metric, Generation: o.Generation, NextID: o.FirstID + uint32(best.k)}
	for c := range best.k {
		set.Cells = append(set.Cells, Cell{ID: o.FirstID + uint32(c), Centroid: slices.Clone(best.row(c)[:dims])})
	}
	if err := set.prepare(); err != nil {
		return nil, err
	}
	set.measure(vectors)
	return set, nil
}

// prepare validates the vectors and options, fills in defaults, and draws the training sample.
func prepare(vectors [][]float32, o Options) (*points, Options, *rand.Rand, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, o, nil, err
	}
	dims := 0
	if len(vectors) > 0 {
		dims = len(vectors[0])
	}
	if dims < 1 || dims > MaxDims {
		return nil, o, nil, fmt.Errorf("%w: %d vectors of %d dimensions", ErrInvalid, len(vectors), dims)
	}
	for _, v := range vectors {
		if len(v) != dims {
			return nil, o, nil, &DimsError{dims, len(v)}
		}
	}
	rng := rand.New(rand.NewPCG(o.Seed, 0x68656c696f73))
	pts := samplePoints(vectors, o, rng)
	if pts.n == 0 {
		return nil, o, nil, fmt.Errorf("%w: none of %d vectors can be trained on", ErrInvalid, len(vectors))
	}
	return pts, o, rng, nil
}

func (o Options) withDefaults() (Options, error) {
	o.Iterations = cmp.Or(o.Iterations, 12)
	o.MaxRatio = cmp.Or(o.MaxRatio, 2)
	o.Sample = cmp.Or(o.Sample, max(256*o.K, 10_000))
	o.FirstID = cmp.Or(o.FirstID, 1)
	o.Generation = cmp.Or(o.Generation, 1)
	switch {
	case o.K < 1 || o.K > MaxCells:
		return o, fmt.Errorf("%w: %d cells, not 1 to %d", ErrInvalid, o.K, MaxCells)
	case !o.Metric.Valid():
		return o, fmt.Errorf("%w: %v", ErrInvalid, o.Metric)
	case o.Iterations < 0 || o.Iterations > 1000:
		return o, fmt.Errorf("%w: %d iterations, not 0 to 1000", ErrInvalid, o.Iterations)
	case !(o.MaxRatio >= 1):
		return o, fmt.Errorf("%w: a largest cell of %v times the mean", ErrInvalid, o.MaxRatio)
	case o.Sample < o.K:
		return o, fmt.Errorf("%w: %d rows for %d cells", ErrInvalid, o.Sample, o.K)
	case uint64(o.FirstID)+uint64(o.K) > math.MaxUint32:
		return o, fmt.Errorf("%w: cell ids are used up", ErrInvalid)
	}
	return o, nil
}

// samplePoints returns a random sample of the vectors that can be trained on.
func samplePoints(vectors [][]float32, o Options, rng *rand.Rand) *points {
	order := make([]int, len(vectors))
	for i := range order {
		order[i] = i
	}
	if o.HoldOut {
		rest := slices.DeleteFunc(slices.Clone(order), func(i int) bool { return HeldOut(vectors[i]) })
		if len(rest) >= max(holdOutFrom*max(o.K, 10), len(order)*3/4) { // else many are equal
			order = rest
		}
	}
	if len(order) > o.Sample {
		rng.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	}
	pts := newPoints(len(vectors[0]), min(len(order), o.Sample))
	for _, i := range order {
		if pts.n == o.Sample {
			break
		}
		pts.add(vectors[i], spherical(o.Metric))
	}
	pts.spherical = spherical(o.Metric)
	return pts
}

// seed draws up to k distinct points by k-means++, each with a chance that
// grows with its squared distance to those drawn before.
func seed(pts *points, k int, rng *rand.Rand) *centers {
	if limit := max(16*k, 4096); pts.n > limit {
		pts = pts.head(limit) // the order is random already
	}
	cs := newCenters(pts, k)
	cs.push(pts.row(rng.IntN(pts.n)))
	nearest := make([]float64, pts.n)
	for i := range nearest {
		nearest[i] = math.Inf(1)
	}
	for cs.k < k {
		total := 0.0
		last := cs.row(cs.k - 1)
		for i := range nearest {
			square := float64(distance.L2Squared.Distance(pts.row(i), last))
			nearest[i] = min(nearest[i], square)
			total += nearest[i]
		}
		if total == 0 {
			break
		}
		at := rng.Float64() * total
		next := 0
		for next < pts.n-1 && (at >= nearest[next] || nearest[next] == 0) {
			at -= nearest[next]
			next++
		}
		if nearest[next] == 0 {
			next = slices.IndexFunc(nearest, func(d float64) bool { return d > 0 })
		}
		cs.push(pts.row(next))
	}
	return cs
}

// lloyd runs Lloyd's algorithm: it moves each centroid to the mean of its points, up to iterations times or
// until no point changes its cell.
func lloyd(cs *centers, pts *points, iterations int) *centers {
	for range iterations {
		changed := cs.assign(pts)
		cs.update(pts)
		if !changed {
			break
		}
	}
	cs.assign(pts)
	return cs
}

// balance repairs cells that are too large, and returns the best balanced centers of any round.
func balance(cs *centers, pts *points, o Options, rng *rand.Rand) *centers {
	best := cs.clone()
	for range balanceRounds {
		if best.ratio() <= o.MaxRatio || !cs.relocate(pts, o.MaxRatio, rng) {
			break
		}
		cs.assign(pts)
		cs.update(pts)
		cs.assign(pts)
		if cs.ratio() < best.ratio() {
			best = cs.clone()
		}
	}
	return best
}

// relocate bisects each cell that is too large, and reuses the centroid of one of the smallest cells for the
// second half. It reports whether it changed any.
func (cs *centers) relocate(pts *points, maxRatio float64, rng *rand.Rand) bool {
	order := make([]int, cs.k)
	for c := range order {
		order[c] = c
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Or(cmp.Compare(cs.sizes[b], cs.sizes[a]), cmp.Compare(a, b)) })
	mean := float64(pts.n) / float64(cs.k)
	moved := false
	for i, j := 0, len(order)-1; i < j; i++ {
		large := order[i]
		if float64(cs.sizes[large]) <= maxRatio*mean {
			break
		}
		first, second, ok := bisect(pts.members(cs.cell, large), rng)
		if !ok {
			continue
		}
		copy(cs.row(large), first)
		copy(cs.row(order[j]), second)
		moved = true
		j--
	}
	cs.measureNorms()
	return moved
}

// bisect splits points in two by 2-means, and returns the two centroids. ok is false if all points are equal.
func bisect(pts *points, rng *rand.Rand) (first, second []float32, ok bool) {
	two := lloyd(seed(pts, 2, rng), pts, 6)
	if two.k < 2 || two.sizes[0] == 0 || two.sizes[1] == 0 {
		return nil, nil, false
	}
	return two.row(0), two.row(1), true
}

// place returns the nearest cell of each vector, or NoCell for one that is not finite.
func (s *Set) place(vectors [][]float32) []Neighbour {
	near := make([]Neighbour, len(vectors))
	parallel(len(vectors), func(from, to int) {
		for i := from; i < to; i++ {
			n, err := s.Nearest(vectors[i])
			if err != nil {
				continue // not finite: skipped, its cell stays NoCell
			}
			near[i] = n
		}
	})
	return near
}

// measure adds the vectors to their cells' row counts and radii, and sets the spread from them.
func (s *Set) measure(vectors [][]float32) {
	rows, total := 0, 0.0
	for _, n := range s.place(vectors) {
		i, ok := s.index(n.Cell)
		if !ok {
			continue
		}
		c := &s.Cells[i]
		c.Rows++
		c.Radius = max(c.Radius, n.Distance)
		total += n.Distance
		rows++
	}
	s.Spread = total / float64(max(rows, 1))
}
