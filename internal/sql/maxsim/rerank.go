package maxsim

import (
	"math"
	"slices"
)

const (
	// residuals is over how many of the latest candidates the error of estimates is measured. Earlier
	// ones came first partly through their errors, and would overstate the bias.
	residuals = 32
	// leastSigmas is how many standard deviations of that error are allowed for at a recall of 0.5.
	leastSigmas = 1.5
)

// Reranking decides how many candidates, in the order of their estimates, a search compares exactly.
// It learns from these how far the estimates are off, so it needs no calibration.
type Reranking struct {
	k      int
	sigmas float64
	best   []float64 // the k least distances, ascending
	errors [residuals]float64
	seen   int
}

// NewReranking begins a search for k rows.
func NewReranking(k int, recall float64) *Reranking {
	return &Reranking{k: k, sigmas: leastSigmas + math.Sqrt2*math.Erfinv(2*max(recall, 0.5)-1)}
}

// Add takes the exact distance of a candidate, and reports whether it is among the k nearest so far.
func (r *Reranking) Add(estimate float32, exact float64) bool {
	r.errors[r.seen%residuals] = exact - float64(estimate)
	r.seen++
	if len(r.best) == r.k && exact > r.best[r.k-1] {
		return false
	}
	at, _ := slices.BinarySearch(r.best, exact)
	r.best = slices.Insert(r.best, at, exact)
	r.best = r.best[:min(len(r.best), r.k)]
	return true
}

// Done reports whether a candidate with an estimate, and all after it, are unlikely to be among them.
func (r *Reranking) Done(estimate float32) bool {
	if r.seen < r.k+residuals {
		return false
	}
	mean, squares := 0.0, 0.0
	for _, e := range r.errors {
		mean, squares = mean+e/residuals, squares+e*e/residuals
	}
	return float64(estimate)+mean-r.sigmas*math.Sqrt(max(0, squares-mean*mean)) > r.best[r.k-1]
}
