package vecindex

import (
	"math"
	"math/rand/v2"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/distance"
)

// Sizes of lists.
const (
	listRows   = 200          // what training and splits aim at, up to a million rows
	splitRatio = 3            // a list this many times the target size is split
	mergeRows  = listRows / 8 // a shorter list is merged into others
	trainLists = 1024         // the most lists for which training takes a full sample
	sampled    = 48           // vectors for each list in a full sample
	sampledMin = 10           // least vectors for each list, if there are more lists than trainLists
)

// listRowsFor returns the target size of a list in an index of the given rows. From a million rows on it
// grows with their square root, so that the centres, which stay in memory, and the training sample do too.
func listRowsFor(rows int) int { return max(listRows, int(math.Sqrt(float64(rows))/5)) }

// TrainRows is the number of rows from which an index trains lists. Fewer are all compared exactly.
const TrainRows = 5 * listRows

// train returns rotated centres for about the given number of lists, by k-means on a sample of vectors.
func (c *coder) train(sample [][]float32, lists int) ([][]float32, error) {
	var rotated [][]float32
	for _, v := range sample {
		r := make([]float32, c.size)
		if c.rotate(r, v) {
			rotated = append(rotated, r)
		}
	}
	if len(rotated) == 0 {
		return nil, nil
	}
	return centroids.Centroids(rotated, centroids.Options{
		K: min(lists, len(rotated)), Metric: distance.L2, Iterations: 8, Sample: max(len(rotated), lists), MaxRatio: 2.5, Seed: 1,
	})
}

// sampleRows returns the size of the training sample for n rows, which may exceed n.
func sampleRows(n int) int {
	return max(TrainRows, min(n/listRows, trainLists)*sampled, n/listRowsFor(n)*sampledMin)
}

// SampleSize returns about how many of n rows Sample chooses.
func SampleSize(n int) int { return min(n, sampleRows(n)) }

// Sample returns a function that decides at random, for each of n rows in turn, whether it is in the training
// sample.
func Sample(n int, seed uint64) func() bool {
	want := float64(sampleRows(n))
	random := rand.New(rand.NewPCG(seed, 1))
	return func() bool { return random.Float64()*float64(n) < want }
}
