package vecindex

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/distance"
)

// Effort is how far a search for k rows has to go for a recall.
func (v *View) Effort(recall float64, k int) float64 {
	if recall >= 1 {
		return Exact
	}
	usual := v.state.effortsFor(slices.Index(limits, neighbours))
	// Not measured yet, or without a neighbour to measure by: enough for data that are hard.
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
	if k < neighbours || effort == 0 { // few neighbours measure less well, and count on borders
		return max(effort, effortAt(usual, recall))
	}
	return effort
}

// effort is what was measured for k rows, or lies between that of two limits. Beyond the last it
// rises with the root of k, as it does by the inner product.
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

// effortAt is the effort for a recall, of those for the targets.
func effortAt(efforts []float32, recall float64) float64 {
	at, measured := slices.BinarySearch(Targets, recall)
	if at == 0 || measured {
		return float64(efforts[at])
	}
	share := (recall - Targets[at-1]) / (Targets[at] - Targets[at-1])
	return float64(efforts[at-1]) + share*float64(efforts[at]-efforts[at-1])
}

// effortsFor gives the efforts for the i-th of the limits, by targets.
func (s State) effortsFor(i int) []float32 {
	if !s.byLimit() {
		return s.Efforts
	}
	return s.Efforts[i*len(Targets):][:len(Targets)]
}

// byLimit tells whether each of the limits has efforts of its own.
func (s State) byLimit() bool { return len(s.Efforts) > len(Targets) }
