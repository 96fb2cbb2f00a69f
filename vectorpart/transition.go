package vectorpart

import "slices"

// After returns a copy of p for use while rows move from the placement former to p. Each row is where one of the
// two places it, so a query asks the cells that either chooses, and keeps its recall.
func (p *Partitioner) After(former *Partitioner) *Partitioner {
	next := *p
	next.former = former
	return &next
}

// HasFormer reports whether the placement comes from After.
func (p *Partitioner) HasFormer() bool { return p.former != nil }

// union returns a route that asks what r and the former placement's route ask.
func (r Route) union(was Route) Route {
	r.Cells = slices.Concat(r.Cells, without(was.Cells, r.Cells))
	r.Rest = slices.Concat(without(r.Rest, r.Cells), without(was.Rest, slices.Concat(r.Cells, r.Rest)))
	r.Shards = slices.Concat(r.Shards, was.Shards)
	slices.Sort(r.Shards)
	r.Shards = slices.Compact(r.Shards)
	if r.Crowded == 0 || was.Crowded != 0 && was.Crowded > r.Crowded {
		r.Crowded = was.Crowded
	}
	if r.k == 0 || was.k != 0 && was.sparse < r.sparse {
		r.sparse = was.sparse
	}
	r.k, r.recall = max(r.k, was.k), max(r.recall, was.recall)
	r.outlying = r.outlying || was.outlying
	r.WithFormer = true
	r.Reason += "; rows are being moved to new cells"
	return r
}

func without(cells, gone []uint32) []uint32 {
	gone = slices.Clone(gone)
	slices.Sort(gone)
	return slices.DeleteFunc(slices.Clone(cells), func(c uint32) bool {
		_, found := slices.BinarySearch(gone, c)
		return found
	})
}
