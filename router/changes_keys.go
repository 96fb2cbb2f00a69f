package router

import (
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// keyChanges numbers the rows of a batch of updates that changes primary keys of a published table. Shards store a
// change of a key as a delete and an insert, and the change stream rejoins the two by the row's number. nil numbers
// nothing.
type keyChanges []uint32

// numberKeyChanges returns numbers by which a row that gives up a key comes before the one that takes it. The change
// stream orders the updates by their other unique values itself. It returns nil if numbers are not needed, or if no
// order is known in which a subscriber can apply the updates.
func numberKeyChanges(c *changeBatch) keyChanges {
	rel := c.t.rel
	if c.s.steps == nil || c.set == nil || c.carried || !history.HasEvents(c.s.t.Catalog(), rel) {
		return nil
	}
	holder, changed := map[string]int{}, false
	for i, x := range c.changes {
		holder[c.t.keyOf(x.Old)] = i
		changed = changed || c.t.keyOf(x.Old) != c.t.keyOf(x.New)
	}
	if !changed || len(c.changes) > 1 && setsExcludedValues(rel, c.set) {
		return nil
	}
	numbers, numbered, next := make(keyChanges, len(c.changes)), make([]bool, len(c.changes)), uint32(0)
	for first := range c.changes {
		var chain []int // each takes the key of the next
		for i, held := first, true; held && !numbered[i]; {
			chain, numbered[i] = append(chain, i), true
			if i, held = holder[c.t.keyOf(c.changes[i].New)]; held && i == first && len(chain) > 1 {
				return nil
			}
		}
		for _, i := range slices.Backward(chain) {
			numbers[i] = next
			next++
		}
	}
	return numbers
}

// setsExcludedValues reports whether an update of some columns may change a row's entry in an exclusion constraint.
func setsExcludedValues(rel *catalog.Relation, set []int) bool {
	return slices.ContainsFunc(rel.Indexes, func(x *catalog.Index) bool {
		columns, plain := x.Columns()
		reads := !plain || x.Where != "" || slices.ContainsFunc(set, func(attr int) bool { return slices.Contains(columns, int16(attr+1)) })
		return x.Excludes != nil && reads
	})
}

// numberLast gives the last request of a shard the number of change i.
func (k keyChanges) numberLast(w *writeBatch, id cluster.ShardID, i int) {
	if k != nil {
		requests := w.shards[id].requests
		requests[len(requests)-1].Order.Rows = k[i : i+1]
	}
}

// numberInserts calls add, which inserts the moved rows of some changes, and gives those the numbers of the changes.
func (k keyChanges) numberInserts(w *writeBatch, changes []int, add func()) {
	if k == nil {
		add()
		return
	}
	earlier := map[cluster.ShardID]int{}
	for id, x := range w.shards {
		earlier[id] = len(x.requests)
	}
	add()
	for id, x := range w.shards {
		for _, request := range x.requests[earlier[id]:] {
			for n, position := range request.Order.Rows {
				request.Order.Rows[n] = k[changes[position]]
			}
		}
	}
}
