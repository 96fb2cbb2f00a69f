package vecindex

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/distance"
)

// Effort returns the Query.Effort with which a search for k rows reaches a recall. The effort bounds how far
// a list may be, relative to the k-th hit, to be visited.
func (v *View) Effort(recall float64, k int) float64 {
	if recall >= 1 {
		return Exact
	}
	usual := v.state.effortsFor(slices.Index(limits, neighbours))
	// Not calibrated yet, or there was no neighbour to calibrate by: use an effort that suffices for hard
	// data.
	if len(usual) == 0 || usual[len(Targets)-1] == 0 || v.countsLists() {
		if v.c.Metric == distance.InnerProduct {
			return productUnit * 4 / math.Sqrt(1-recall)
		}
		return 4 / math.Sqrt(1-recall)
	}
	if recall > Targets[len(Targets)-1] {
		return thorough
	}
	effort := v.state.effort(recall, k)
	if k < neighbours || effort == 0 { // calibration is less precise for few neighbours, and relies on searchBoundaries
		return max(effort, effortAt(usual, recall))
	}
	return effort
}

// effort returns the calibrated effort for k rows, interpolated between two limits. Beyond the last limit it
// grows with the square root of k, as it does for the inner product.
func (s State) effort(recall float64, k int) float64 {
	at, measured := slices.BinarySearch(limits, k)
	if at == len(limits) {
		return effortAt(s.effortsFor(at-1), recall) * math.Sqrt(float64(k)/float64(limits[at-1]))
	}
	high := effortAt(s.effortsFor(at), recall)
	if at == 0 || measured {
		return high
	}
	low, below := effortAt(s.effortsFor(at-1), recall), float64(limits[at-1])
	return low + (high-low)*math.Log(float64(k)/below)/math.Log(float64(limits[at])/below)
}

// effortAt interpolates the effort for a recall between the efforts for Targets.
func effortAt(efforts []float32, recall float64) float64 {
	at, measured := slices.BinarySearch(Targets, recall)
	if at == 0 || measured {
		return float64(efforts[at])
	}
	share := (recall - Targets[at-1]) / (Targets[at] - Targets[at-1])
	return float64(efforts[at-1]) + share*float64(efforts[at]-efforts[at-1])
}

// effortsFor returns the efforts for limits[i], one for each of Targets.
func (s State) effortsFor(i int) []float32 {
	if !s.byLimit() {
		return s.Efforts
	}
	return s.Efforts[i*len(Targets):][:len(Targets)]
}

// byLimit reports whether the state has separate efforts for each of limits.
func (s State) byLimit() bool { return len(s.Efforts) > len(Targets) }
