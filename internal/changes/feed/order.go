package feed

import (
	"context"

	"github.com/cespare/xxhash/v2"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/types"
)

// maxOrderedUpdates bounds the memory of orderRekeys, which needs about 100 bytes for each update.
const maxOrderedUpdates = 1_000_000

// rekeyOrder says how a consumer with the same unique indexes can apply the updates that change their
// keys. Updates are named by their positions in the spool. Their own order is not known.
type rekeyOrder struct {
	sorted []int32 // each comes after those that give up its new values
	listed []bool  // whether a position is in sorted; the others are part of a cycle, or wait for one
}

func (o rekeyOrder) has(i int) bool { return i < len(o.listed) && o.listed[i] }

// orderRekeys sorts the commit's updates of unique keys topologically. It lists none if they are too many.
func (c *Commit) orderRekeys(ctx context.Context) (rekeyOrder, error) {
	switch n := c.count(rekeys); {
	case n == 1:
		return rekeyOrder{[]int32{0}, []bool{true}}, nil
	case n == 0, n > maxOrderedUpdates:
		return rekeyOrder{}, nil
	}
	g := valueGraph{taker: map[uint64]int32{}}
	indexed := map[types.OID]*tablecodec.Table{}
	err := c.eachOf(ctx, rekeys, Update, func(i int, ch Change) (err error) {
		rel := ch.Table.Rel
		if indexed[rel.OID] == nil {
			if indexed[rel.OID], err = tablecodec.CompileUnique(ctx, c.Catalog, rel); err != nil {
				return err
			}
		}
		taken, err := uniqueValues(indexed[rel.OID], ch.New)
		if err != nil {
			return err
		}
		for _, value := range taken {
			g.taker[value] = int32(i)
		}
		freed, err := uniqueValues(indexed[rel.OID], ch.Old)
		g.freed = append(g.freed, freed)
		return err
	})
	return g.sort(), err
}

// uniqueValues returns a hash of each value that a row holds in a unique index.
func uniqueValues(t *tablecodec.Table, stored []byte) (values []uint64, err error) {
	row, err := t.Decode(stored, nil)
	if err != nil {
		return nil, err
	}
	for _, e := range t.EntriesOfCopy(0, row) { // an old row may fail an index that is younger than it
		if e.Distinct() {
			values = append(values, xxhash.Sum64(e.Prefix))
		}
	}
	return values, nil
}

// valueGraph has an edge from the update that gives up a unique value to the one that takes it.
type valueGraph struct {
	freed [][]uint64 // by update
	taker map[uint64]int32
}

func (g valueGraph) eachSuccessor(i int32, f func(int32)) {
	for _, value := range g.freed[i] {
		if next, ok := g.taker[value]; ok && next != i {
			f(next)
		}
	}
}

// sort is Kahn's algorithm.
func (g valueGraph) sort() rekeyOrder {
	o, waits := rekeyOrder{listed: make([]bool, len(g.freed))}, make([]int32, len(g.freed))
	for i := range int32(len(waits)) {
		g.eachSuccessor(i, func(next int32) { waits[next]++ })
	}
	for i, n := range waits {
		if n == 0 {
			o.sorted = append(o.sorted, int32(i))
		}
	}
	for done := 0; done < len(o.sorted); done++ {
		o.listed[o.sorted[done]] = true
		g.eachSuccessor(o.sorted[done], func(next int32) {
			if waits[next]--; waits[next] == 0 {
				o.sorted = append(o.sorted, next)
			}
		})
	}
	return o
}
