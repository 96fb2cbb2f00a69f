package router

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// After a shard has lost commits, several rows can share a key of a global unique index, which stores only one
// entry for it. Deleting one of those rows, or changing its key, removes that entry. While the index is marked
// as damaged, the change therefore looks for another row with the key, and writes its entry: the key stays
// protected, and upserts find its row.

// handsOver reports whether a table has a damaged global index, so that changes of its rows must call
// handOverEntries.
func handsOver(rel *catalog.Relation) bool {
	return slices.ContainsFunc(rel.AllIndexes(), func(x *catalog.Index) bool { return x.GlobalDamaged })
}

// handOverEntries restores, in each damaged global index, the entries of other rows that share a key with a
// row that the batch has deleted or changed.
func (c *changeBatch) handOverEntries(ctx context.Context) error {
	for _, k := range c.keys {
		if !k.index.GlobalDamaged || k.index.Deferrable { // a deferrable index has an entry for each row
			continue
		}
		heirs, err := c.lockHeirs(ctx, k)
		if err == nil && len(heirs) > 0 {
			err = enterRows(ctx, c.s, k, heirs, func(placed) error { return nil })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// lockHeirs locks and returns the rows, on any shard, that have a key whose entry the batch has removed.
func (c *changeBatch) lockHeirs(ctx context.Context, k *globalIndex) (heirs []placed, err error) {
	rel, w := c.t.rel, c.s.newBatch()
	w.every = true
	selects, columns := wholeRow(rel)
	for i, x := range c.changes {
		if lost, err := c.losesKey(k, i); err != nil {
			return nil, err
		} else if !lost {
			continue
		}
		st, err := c.s.selectBy(ctx, c.t, k.index.Index, x.Old, selects)
		if err != nil {
			return nil, err
		}
		st.SQL += " FOR SHARE"
		for _, id := range serving(c.s.m) {
			w.add(id, st, nil, firstRow(func(raw [][]byte) error {
				row, slot, err := decodeWholeRow(rel, columns, raw)
				if err != nil {
					return err
				}
				heirs = append(heirs, placed{row: row, unit: placement.Unit{Space: c.old[i].unit.Space, N: uint32(slot)}})
				return nil
			}))
		}
	}
	err = w.run(ctx, false)
	return heirs, err
}

// losesKey reports whether change i has deleted its row or changed its key in the global index k.
func (c *changeBatch) losesKey(k *globalIndex, i int) (bool, error) {
	x := c.changes[i]
	if !c.done[i] || x.New != nil && k.survives(c.set) {
		return false, nil
	}
	before, err := c.s.entryOf(k, x.Old, 0)
	if err != nil || before.row == nil {
		return false, err
	}
	after, err := c.s.entryOf(k, x.New, 0)
	return after.row == nil || after.id != before.id, err
}
