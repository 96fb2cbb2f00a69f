package vectorpart

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/distance"
)

// A row that is stored many times is its own nearest neighbour, and in its own cell. That does not hold for
// queries, so calibration counts each vector once. The table's statistics then scale k as usual: with 20
// copies of everything, the 20 nearest rows are the one nearest vector.

const (
	// duplicateShare is the share of the cells' spread within which two rows count as the same,
	// such as two embeddings of one passage.
	duplicateShare = 0.1
	// duplicateDims is the number of dimensions below which only equal rows count as duplicates, because unrelated
	// rows may then be within duplicateShare too.
	duplicateDims = 12
	// sketchDims is the number of random projections that rule out most pairs.
	sketchDims = 8
)

// sketch holds a row's projections on random directions. Each projection preserves squared distances on average, so
// sketches that are far apart rule out a pair of rows cheaply.
type sketch struct {
	row int
	at  [sketchDims]float32
}

// withoutDuplicates returns one of each group of equal or nearly equal rows, in the sample's order.
// Rows of the wrong length stay, for the caller to refuse.
func withoutDuplicates(set *centroids.Set, sample [][]float32) (out [][]float32) {
	for i, original := range originals(set, sample) {
		if original == i {
			out = append(out, sample[i])
		}
	}
	return out
}

// Train is [centroids.Train] with rows held out for [Learn]. If over a tenth of the sample's rows are
// near-duplicates, it overwrites each in sample with the representative of its group, and trains again. Otherwise
// the near-duplicates of a held-out row would be trained on, and pull a centroid nearer to it than to a real query.
func Train(sample [][]float32, o centroids.Options) (*centroids.Set, error) {
	o.HoldOut = true
	set, err := centroids.Train(sample, o)
	if err != nil {
		return nil, err
	}
	of, twins := originals(set, sample), 0
	for i, original := range of {
		if !slices.Equal(sample[i], sample[original]) {
			twins++
		}
	}
	if twins <= len(sample)/10 {
		return set, nil
	}
	for i, original := range of {
		sample[i] = sample[original]
	}
	return centroids.Train(sample, o)
}

// originals returns for each row the index of the row that represents its group of equal or nearly equal
// rows.
func originals(set *centroids.Set, sample [][]float32) []int {
	within := 0.0
	if set.Dims >= duplicateDims {
		within = duplicateShare * set.Spread
	}
	same := func(a, b []float32) bool {
		if set.Metric == distance.Cosine {
			return slices.Equal(a, b) || euclidean(set.Metric, set.Metric.Distance(a, b)) <= within
		}
		limit := within
		if set.Metric == distance.InnerProduct { // the spread is that of directions
			limit *= distance.Norm(a)
		}
		return distance.L2.Distance(a, b) <= limit
	}
	of := make([]int, len(sample))
	for i := range of {
		of[i] = i
	}
	var kept []sketch // ascending by the first projection
	for _, s := range sketches(set, sample) {
		for i := len(kept) - 1; i >= 0 && of[s.row] == s.row && float64(s.at[0]-kept[i].at[0]) <= 2*within; i-- {
			if s.near(&kept[i], within) && same(sample[s.row], sample[kept[i].row]) {
				of[s.row] = kept[i].row
			}
		}
		if of[s.row] == s.row {
			kept = append(kept, s)
		}
	}
	return of
}

// near reports whether two rows may be within a distance.
func (s *sketch) near(other *sketch, within float64) bool {
	sum := float32(0)
	for i, x := range s.at {
		sum += (x - other.at[i]) * (x - other.at[i])
	}
	return float64(sum) <= 3*sketchDims*within*within
}

// sketches projects the rows, normalized as for centroids, and sorts the results by the first projection.
func sketches(set *centroids.Set, sample [][]float32) (out []sketch) {
	rng := rand.New(rand.NewPCG(set.Generation, 4))
	directions := make([]float32, sketchDims*set.Dims)
	for i := range directions {
		directions[i] = float32(rng.NormFloat64())
	}
	for row, v := range sample {
		if len(v) != set.Dims {
			continue
		}
		s, point := sketch{row: row}, pointOf(v, set.Metric)
		for i := range s.at {
			s.at[i] = distance.Dot(point, directions[i*set.Dims:][:set.Dims])
		}
		if math.Abs(float64(s.at[0])) <= math.MaxFloat32 {
			out = append(out, s)
		}
	}
	slices.SortFunc(out, func(a, b sketch) int { return cmp.Or(cmp.Compare(a.at[0], b.at[0]), cmp.Compare(a.row, b.row)) })
	return out
}
