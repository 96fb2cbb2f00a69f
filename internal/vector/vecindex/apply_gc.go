package vecindex

import (
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// forgetRows is roughly how many rows Forget processes each time it takes the index's lock, which blocks commits.
var forgetRows = threshold.Of("vecindex.forgetRows", 10_000, 8, 256)

// Forget drops the deleted rows that no snapshot at or above the horizon sees. If there are any, it raises the
// floor to the horizon. An index with a ListStore uses a later horizon if deleted rows take too much memory. Forget
// rebuilds a few lists at a time.
func (x *Index) Forget(horizon uint64) {
	defer x.cache.budget.evictFor(0) // a list that is made anew may take more
	x.mu.Lock()
	deletedRows := x.mu.deletedRows
	x.mu.deletedRows = nil
	x.mu.Unlock()
	horizon = x.affordableHorizon(horizon, deletedRows)
	gone := slices.DeleteFunc(slices.Clone(deletedRows), func(r *row) bool { return r.deleted.Load() > horizon })
	deletedRows = slices.DeleteFunc(deletedRows, func(r *row) bool { return r.deleted.Load() <= horizon })
	x.mu.Lock()
	x.mu.deletedRows = append(x.mu.deletedRows, deletedRows...)
	x.mu.Unlock()
	if len(gone) > 0 {
		x.Since(horizon) // first, so that a backdated version asks the store for these deletions
	}
	numbers := map[uint32]bool{}
	for some := range slices.Chunk(gone, forgetRows) {
		x.forgetMoved(some, numbers)
	}
	for len(numbers) > 0 {
		x.dropDeleted(numbers, horizon)
	}
}

// forgetMoved removes from the row map those deleted rows that are in no list, and adds the lists of the
// others to numbers.
func (x *Index) forgetMoved(rows []*row, numbers map[uint32]bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, r := range rows {
		if !r.moved {
			numbers[r.list] = true
		} else if x.mu.rows[r.key] == r {
			delete(x.mu.rows, r.key)
		}
	}
}

// dropDeleted rebuilds some of the lists in numbers without their rows deleted at or below horizon, and
// removes them from numbers.
func (x *Index) dropDeleted(numbers map[uint32]bool, horizon uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	c := x.change()
	rows := 0
	for number := range numbers {
		if rows >= forgetRows {
			break
		}
		delete(numbers, number)
		if c.v.list(number) == nil { // its rows have moved since
			continue
		}
		l := c.mutableList(number)
		rows += len(l.rows)
		l.drop(func(r *row) bool {
			if r.deleted.Load() > horizon {
				return false
			}
			if x.mu.rows[r.key] == r {
				delete(x.mu.rows, r.key)
			}
			l.dead--
			x.cache.free(r)
			return true
		}, c.v.c.size/64)
	}
	c.publish()
}
