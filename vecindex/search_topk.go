package vecindex

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/threshold"
)

// topK has the distances of the K nearest hits, the farthest first: a heap.
type topK struct {
	heap         []topEntry
	uncalibrated int // how many of them came after efforts were measured
}

type topEntry struct {
	distance     float64
	uncalibrated bool
}

// add takes a distance in, and the farthest out when there are more than k.
func (t *topK) add(p topEntry, k int) {
	if len(t.heap) == k && !(p.distance < t.heap[0].distance) {
		return
	}
	if p.uncalibrated {
		t.uncalibrated++
	}
	if len(t.heap) < k {
		t.heap = append(t.heap, p)
		for i := len(t.heap) - 1; i > 0 && t.heap[(i-1)/2].distance < t.heap[i].distance; i = (i - 1) / 2 {
			t.heap[i], t.heap[(i-1)/2] = t.heap[(i-1)/2], t.heap[i]
		}
		return
	}
	if t.heap[0].uncalibrated {
		t.uncalibrated--
	}
	t.heap[0] = p
	for i := 0; ; {
		child := 2*i + 1
		if child+1 < k && t.heap[child+1].distance > t.heap[child].distance {
			child++
		}
		if child >= k || t.heap[i].distance >= t.heap[child].distance {
			return
		}
		t.heap[i], t.heap[child] = t.heap[child], t.heap[i]
		i = child
	}
}

// fewHits are not worth cutting.
var fewHits = threshold.Of("vecindex.fewHits", 64, 2, 16)

// hit adds a row. Those that are beyond the K-th go when the hits have doubled: to keep them in
// order would move all for each.
func (s *search) hit(h Hit) {
	s.hits++
	s.nearest.add(topEntry{h.Distance, h.uncalibrated}, s.K)
	if len(s.nearest.heap) == s.K {
		s.worst = s.nearest.heap[0].distance
	}
	if s.Hits = append(s.Hits, h); len(s.Hits) >= s.trimAt {
		s.trimHits()
		s.trimAt = max(2*len(s.Hits), fewHits)
	}
}

// assumeHits fills the heap with K distances that have no hit. They count as written since calibration
// if many rows are, because the rows that they displace would have told so.
func (s *search) assumeHits(distance float64) {
	s.worst = min(s.worst, distance)
	for range s.K {
		s.nearest.add(topEntry{s.worst, s.v.changed > s.v.rows/16}, s.K)
	}
}

// trimHits drops the hits that are beyond the K-th.
func (s *search) trimHits() {
	s.Hits = slices.DeleteFunc(s.Hits, func(h Hit) bool { return h.Distance > s.worst })
}

// sortHits cuts the hits and puts them in order.
func (s *search) sortHits() {
	s.trimHits()
	slices.SortFunc(s.Hits, func(a, b Hit) int {
		return cmp.Or(cmp.Compare(a.Distance, b.Distance), cmp.Compare(a.Key, b.Key))
	})
}
