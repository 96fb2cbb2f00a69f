package feed

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/types"
)

// maxOrderedUpdates bounds the memory of orderRekeys, which needs about 100 bytes for each update.
const maxOrderedUpdates = 1_000_000

// rekeyOrder says how a consumer with the same unique indexes can apply the updates that change their
// keys. Updates are named by their positions in the spool, whose order it keeps where it can.
type rekeyOrder struct {
	sorted []int32 // each comes after those that give up its new values
	listed []bool  // whether a position is in sorted; each of the others breaks a cycle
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
	g := valueGraph{taker: map[uniqueValue]int32{}}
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
		freed, err := uniqueValues(indexed[rel.OID], ch.Old)
		if ch.oldKey != nil {
			taken, freed = append(taken, keyValue(rel.OID, ch.Key)), append(freed, keyValue(rel.OID, ch.oldKey))
		}
		for _, value := range taken {
			g.taker[value] = int32(i)
		}
		g.freed = append(g.freed, freed)
		return err
	})
	order := sortUpdates(g.givers(true))
	if len(order.sorted) < len(g.freed) { // as in PostgreSQL, the values of a deferrable index may form a cycle
		order = sortUpdates(g.givers(false))
	}
	return order, err
}

// uniqueValue stands for a value in a unique index.
type uniqueValue struct {
	hash       uint64
	deferrable bool
}

// uniqueValues returns each value that a row holds in a unique index.
func uniqueValues(t *tablecodec.Table, stored []byte) (values []uniqueValue, err error) {
	if len(t.Indexes) == 0 {
		return nil, nil
	}
	row, err := t.Decode(stored, nil)
	if err != nil {
		return nil, err
	}
	for _, e := range t.EntriesOfCopy(0, row) { // an old row may fail an index that is younger than it
		if e.Distinct() {
			values = append(values, uniqueValue{xxhash.Sum64(e.Prefix), e.Index.Deferrable})
		}
	}
	return values, nil
}

// keyValue returns the value that stands for a table's encoded primary key.
func keyValue(table types.OID, key []byte) uniqueValue {
	return uniqueValue{hash: xxhash.Sum64(append(binary.BigEndian.AppendUint32(nil, uint32(table)), key...))}
}

// valueGraph has an edge from the update that gives up a unique value to the one that takes it.
type valueGraph struct {
	freed [][]uniqueValue // by update
	taker map[uniqueValue]int32
}

// givers returns for each update the others that give up its new values, with or without those of deferrable indexes.
func (g valueGraph) givers(deferrable bool) [][]int32 {
	givers := make([][]int32, len(g.freed))
	for i := range int32(len(g.freed)) {
		for _, value := range g.freed[i] {
			if next, ok := g.taker[value]; ok && next != i && (deferrable || !value.deferrable) {
				givers[next] = append(givers[next], i)
			}
		}
	}
	return givers
}

// sortUpdates lists each update after its givers, by a depth-first search that uses them up. It leaves out a giver that
// is on the search's path, since that closes a cycle.
func sortUpdates(givers [][]int32) rekeyOrder {
	o := rekeyOrder{listed: slices.Repeat([]bool{true}, len(givers))}
	seen, finished := make([]bool, len(givers)), make([]bool, len(givers))
	var path []int32
	visit := func(i int32) {
		if !seen[i] {
			path, seen[i] = append(path, i), true
		} else if !finished[i] {
			o.listed[i] = false
		}
	}
	for first := range int32(len(givers)) {
		for visit(first); len(path) > 0; {
			i := path[len(path)-1]
			if waiting := givers[i]; len(waiting) > 0 {
				givers[i] = waiting[1:]
				visit(waiting[0])
				continue
			}
			if path, finished[i] = path[:len(path)-1], true; o.listed[i] {
				o.sorted = append(o.sorted, i)
			}
		}
	}
	return o
}
