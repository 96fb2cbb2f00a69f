package router

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// setMin is the number of changes from which one statement over arrays costs a shard less than one
// statement for each.
var setMin = threshold.Of("router.setMin", 16, 2, 8)

// addOld adds the UPDATEs and DELETEs at the old rows' places to w. Each shard gets its changes in their
// order, on which unique indexes depend, and long runs of one kind as a single statement.
func (c *changeBatch) addOld(w *writeBatch) {
	byShard := map[cluster.ShardID][]int{}
	for i, p := range c.old {
		w.copies = w.copies || len(p.shards) > 1
		for _, id := range p.shards {
			byShard[id] = append(byShard[id], i)
		}
	}
	for id, rest := range byShard {
		spans := c.spansCells(rest)
		if spans {
			c.sortByCell(rest)
		}
		for len(rest) > 0 {
			n := c.setLength(rest, spans)
			if n >= setMin {
				c.addSet(w, id, rest[:n])
			} else {
				for _, i := range rest[:n] {
					c.addRow(w, id, i)
				}
			}
			rest = rest[n:]
		}
	}
}

// spansCells reports whether one statement can apply these changes although their rows are in several cells.
// That reorders them by cell, so it is false if they include an in-place update and the table has a unique or
// exclusion index, for which the order of updates matters.
func (c *changeBatch) spansCells(changes []int) bool {
	unique := func(x *catalog.Index) bool { return x.Unique || x.Excludes != nil }
	return len(changes) >= setMin && keyInOneCell(c.t.rel) &&
		!(slices.ContainsFunc(c.t.rel.Indexes, unique) && slices.ContainsFunc(changes, c.inPlace))
}

// keyInOneCell reports whether a table is placed by vector, and a primary key value never occurs in two of its
// cells. In a join, a shard searches for each key starting at the cell of the previous key, so keys in the
// order of their cells cost it about one lookup each.
func keyInOneCell(rel *catalog.Relation) bool {
	return rel.Placement.Strategy == catalog.Vector && !rel.PrimaryKey.Deferrable
}

// sortByCell puts deletions before updates, and each kind in the order of the rows' cells.
func (c *changeBatch) sortByCell(changes []int) {
	rank := func(i int) uint64 {
		if c.inPlace(i) {
			return 1<<32 | uint64(c.old[i].unit.N)
		}
		return uint64(c.old[i].unit.N)
	}
	slices.SortStableFunc(changes, func(a, b int) int { return cmp.Compare(rank(a), rank(b)) })
}

// inPlace reports whether a change is an UPDATE at the old row's place, and not a DELETE.
func (c *changeBatch) inPlace(i int) bool { return c.changes[i].New != nil && !c.moves[i] }

// setLength returns how many of the leading changes one statement over arrays can apply; at least 1.
func (c *changeBatch) setLength(changes []int, spansCells bool) int {
	first, rel := changes[0], c.t.rel
	if len(changes) < setMin || c.singly || !c.fitsArrays(c.inPlace(first)) {
		return 1
	}
	for n, i := range changes {
		nullKey := slices.ContainsFunc(rel.PrimaryKey.Keys, func(k catalog.IndexKey) bool { return c.changes[i].Old[k.Column-1].IsNull() })
		otherCell := !spansCells && rel.Placement.Strategy == catalog.Vector && c.old[i].unit != c.old[first].unit
		if nullKey || otherCell || c.inPlace(i) != c.inPlace(first) {
			return max(n, 1)
		}
	}
	return len(changes)
}

// fitsArrays reports whether the primary key's values, and for an update the assigned ones, survive being
// sent as arrays and unnested.
func (c *changeBatch) fitsArrays(update bool) bool {
	unfit := func(attr int) bool { return !fitsArray(c.t.rel.Columns[attr].Type.OID) }
	if update && slices.ContainsFunc(c.set, unfit) {
		return false
	}
	return !slices.ContainsFunc(c.t.rel.PrimaryKey.Keys, func(k catalog.IndexKey) bool { return unfit(int(k.Column) - 1) })
}

// addSet adds one UPDATE or DELETE over arrays for several changes on a shard, and marks those that find
// their row as done.
func (c *changeBatch) addSet(w *writeBatch, id cluster.ShardID, changes []int) {
	at := c.old[changes[0]]
	if w.byKey = true; c.sure {
		w.add(id, c.setStatement(changes), c.cellsOf(changes...), nil)
		return
	}
	w.add(id, c.setStatement(changes), c.cellsOf(changes...), func(a answer) error {
		if id != at.shards[0] { // for a reference table only the first shard's reply counts
			return nil
		}
		for _, row := range a.rows {
			n, err := strconv.Atoi(string(row[0]))
			if err != nil || n < 1 || n > len(changes) {
				return types.Errorf("08P01", "shard %d reported change %q of %d", id, row[0], len(changes))
			}
			c.done[changes[n-1]] = true
		}
		return nil
	})
}

// setStatement builds an UPDATE or DELETE that joins the table with one array for each column. The statement
// returns the positions, from 1, of the changes that found their row.
func (c *changeBatch) setStatement(changes []int) remote.Statement {
	st := remote.Statement{Result: remote.Text}
	var arrays, names, keys, set []string
	send := func(attr int, from []placed) (ref string) {
		oid, values := c.t.rel.Columns[attr].Type.OID, make([]types.Value, len(changes))
		for n, i := range changes {
			values[n] = from[i].row[attr]
		}
		st.Params = append(st.Params, param(types.T(types.ArrayOf(oid)), types.NewArray(oid, values)))
		n := strconv.Itoa(len(st.Params))
		arrays, names = append(arrays, "pg_catalog.unnest($"+n+")"), append(names, "c"+n)
		return "v.c" + n
	}
	for _, k := range c.t.rel.PrimaryKey.Keys {
		keys = append(keys, column(c.t.rel.Columns[k.Column-1].Name)+" = "+send(int(k.Column)-1, c.old))
	}
	head := "DELETE FROM " + c.t.name + " AS t USING"
	if c.inPlace(changes[0]) {
		for _, attr := range c.set {
			value := "DEFAULT"
			if !c.t.isComputed(attr) {
				value = send(attr, c.fresh)
			}
			set = append(set, sql.QuoteIdent(c.t.rel.Columns[attr].Name)+" = "+value)
		}
		head = "UPDATE " + c.t.name + " AS t SET " + strings.Join(set, ", ") + " FROM"
	}
	st.SQL = fmt.Sprintf("%s ROWS FROM (%s) WITH ORDINALITY v (%s, n) WHERE %s RETURNING v.n",
		head, strings.Join(arrays, ", "), strings.Join(names, ", "), strings.Join(keys, " AND "))
	return st
}
