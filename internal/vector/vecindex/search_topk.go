package vecindex

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// topK is a max-heap of the distances of the K nearest hits.
type topK struct {
	heap         []topEntry
	uncalibrated int // how many of them were written after calibration
}

type topEntry struct {
	distance     float64
	uncalibrated bool
}

// add inserts a distance, and drops the greatest if there are more than k.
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

// fewHits is the number of hits below which they are not trimmed.
var fewHits = threshold.Of("vecindex.fewHits", 64, 2, 16)

// hit adds a row to the hits. Those beyond the K-th are dropped whenever the hits have doubled, which is
// cheaper than keeping them sorted.
func (s *search) hit(h Hit) {
	s.countHit(topEntry{h.Distance, h.uncalibrated})
	if s.Hits = append(s.Hits, h); len(s.Hits) >= s.trimAt {
		s.trimHits()
		s.trimAt = max(2*len(s.Hits), fewHits)
	}
}

// countHit adds a distance to those of the K nearest hits.
func (s *search) countHit(p topEntry) {
	s.hits++
	if s.nearest.add(p, s.K); len(s.nearest.heap) == s.K {
		s.worst = s.nearest.heap[0].distance
	}
}

// assumeHits fills the heap with K placeholders at a distance, for Query.Bound. They count as written after
// calibration if over a sixteenth of the index's rows were, so that uncalibratedFactor applies as it might with the
// real hits that they displace.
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

// sortHits trims the hits, and sorts them by distance and key.
func (s *search) sortHits() {
	s.trimHits()
	slices.SortFunc(s.Hits, func(a, b Hit) int {
		return cmp.Or(cmp.Compare(a.Distance, b.Distance), cmp.Compare(a.Key, b.Key))
	})
}
