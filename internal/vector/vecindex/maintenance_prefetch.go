package vecindex

import (
	"iter"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// Maintenance reads about two scattered rows for each that is inserted. One after another, a disk with a latency of a
// millisecond would thus admit only some hundred inserts a second. So while reads are slow, it reads ahead concurrently.

// prefetchedMax is the most rows that maintenance reads ahead.
var prefetchedMax = threshold.Of("vecindex.prefetchedMax", 256, 2, 32)

// prefetcher holds the vectors that a step of maintenance has read ahead. Only Work uses it.
type prefetcher struct {
	load Load // safe for concurrent use; nil if the owner has none
	held map[string]sampledVector
}

// WorkPrefetching is Work with a second Load, which is safe for concurrent use and may cost more. It calls that while reads
// are slow. If it fails for a row, load decides.
func (x *Index) WorkPrefetching(load, concurrent Load) (w Work, ok bool, err error) {
	x.prefetcher = prefetcher{load: concurrent, held: map[string]sampledVector{}}
	defer func() { x.prefetcher = prefetcher{} }()
	return x.Work(func(key string, since uint64) ([]float32, bool, error) {
		if s, ok := x.prefetcher.held[key]; ok && s.since == since {
			return s.vector, true, nil
		}
		defer x.cache.budget.pace.note(time.Now())
		return load(key, since)
	})
}

// prefetching yields rows, for a caller in Work that loads the vector of each.
func (v *View) prefetching(rows []*row) iter.Seq[*row] {
	return func(yield func(*row) bool) {
		for i, r := range rows {
			if i%prefetchedMax == 0 {
				v.prefetchVectors(rows[i:min(i+prefetchedMax, len(rows))])
			}
			if !yield(r) {
				return
			}
		}
	}
}

// prefetchVectors replaces the held vectors by those of the rows that would have to be read, if reads are slow.
func (v *View) prefetchVectors(rows []*row) {
	p := &v.x.prefetcher
	if p.load == nil || !v.ReadsAreSlow() {
		return
	}
	rows = slices.DeleteFunc(slices.Clone(rows), func(r *row) bool { return !cold(r, false) || v.x.turns.sampled[r.key].since == r.created })
	vectors := make([][]float32, len(rows))
	v.x.cache.budget.ReadRanges(len(rows), func(i, to int) {
		if to > i+1 { // reads have become fast
			return
		}
		if vector, ok, err := p.load(rows[i].key, rows[i].created); ok && err == nil {
			vectors[i] = vector
		}
	})
	clear(p.held)
	for i, r := range rows {
		if vectors[i] != nil {
			p.held[r.key] = sampledVector{r.created, vectors[i]}
		}
	}
}
