package vecindex

import (
	"cmp"
	"slices"
)

// An effort meets its target on average. Where most queries have all their neighbours in one list, that would leave all the
// misses to the others, such as those in one large cluster. So the probes with the least room around them must reach the
// target by themselves, if they stand apart from the rest.

const (
	// roomLists is the rank of the list by which a probe's room is measured.
	roomLists = 4
	// crowdedJump is how many times as many neighbours as the others some probes must miss to stand apart.
	crowdedJump = 5
	// crowdedLeast is the least number of probes that are judged together.
	crowdedLeast = 15
)

// room returns, for each k in limits, the effort at which a search like the probe visits roomLists lists. Its hits must be
// sorted.
func (p probe) room() []float64 {
	order, last := p.rank(), ranked{}
	for taken := 0; taken < roomLists; {
		next, ok := order.next(p.search)
		if !ok {
			break
		}
		if next.counts(p.v.lists.at(next.at)) {
			last = next
			taken++
		}
	}
	out := make([]float64, len(limits))
	for i, k := range limits {
		if hits := p.nearestOf(k); len(hits) > 0 {
			p.worst = hits[len(hits)-1].Distance
			out[i] = p.listDistance(roomLists-1, last) / p.reach()
		}
	}
	return out
}

// effortsForCrowded is like efforts, but raises those at which the searches with the least room stand apart: they miss far
// more than the others, or most others would still stop before roomLists lists. It tries half of them, a quarter, and so on.
func effortsForCrowded(reached [][]float64, room []float64) []float32 {
	order := make([]int, len(reached))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(room[a], room[b]) })
	sorted := make([][]float64, len(order))
	for i, search := range order {
		sorted[i] = reached[search]
	}
	common := efforts(reached)
	out := slices.Clone(common)
	for n := len(sorted) / 2; n >= crowdedLeast; n /= 2 {
		crowded, others, usualRoom := sorted[:n], sorted[n:], room[order[(n+len(order))/2]]
		for at, effort := range efforts(crowded) {
			missed := 1 - recallAt(crowded, common[at])
			apart := missed > crowdedJump*(1-recallAt(others, common[at])) || float64(effort) < usualRoom
			if apart && float64(missed) > 1-Targets[at] {
				out[at] = max(out[at], effort)
			}
		}
	}
	for at := 1; at < len(out); at++ { // a higher target never has a lower effort
		out[at] = max(out[at], out[at-1])
	}
	return out
}
