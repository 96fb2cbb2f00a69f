package ir

import (
	"maps"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// ShardUpsert is an ON CONFLICT DO UPDATE that the shard of each proposed row can run by itself: the
// conflicting row lies there and stays there, and the router needs nothing of its old version.
type ShardUpsert struct {
	// Clause follows the VALUES of an INSERT into the table under the alias t.
	Clause string
	// Args are the statement's first parameters.
	Args []Expr
	// Key lists the arbiter's columns, by their positions in the table. The update keeps their values.
	Key []int
	// Returned lists the columns that Clause returns, Key among them. It is nil if every row is written
	// and the statement reads none of them.
	Returned []int
}

// ShardUpsert returns how shards run the ON CONFLICT clause of a router's plan, or nil if the router must.
func (n *Insert) ShardUpsert() *ShardUpsert { return n.shardUpsert }

// SendUpsert sets what routed.ShardUpsert returns: the ON CONFLICT clause of n on the columns key, as shards
// run it. routed is the router's copy of n.
func SendUpsert(routed, n *Insert, key []int, cat *catalog.Catalog) {
	routed.shardUpsert = printUpsert(n, key, cat)
}

// printUpsert returns nil if an expression cannot be written.
func printUpsert(n *Insert, key []int, cat *catalog.Catalog) *ShardUpsert {
	d, o := &deparser{catalog: cat, numbers: make(map[string]int)}, n.OnConflict
	names := func(prefix string, attrs []int) string {
		list := make([]string, len(attrs))
		for i, attr := range attrs {
			list[i] = prefix + sql.QuoteIdent(n.Rel.Columns[attr].Name)
		}
		return strings.Join(list, ", ")
	}
	cols, set := conflictColumns(n.Rel), make([]string, len(o.Set))
	for i, a := range o.Set {
		value := "DEFAULT"
		if !a.Generated {
			value = sql.PrintExpr(d.expr(AssignedValue(a.Expr), cols))
		}
		set[i] = names("", []int{a.Attr}) + " = " + value
	}
	u := &ShardUpsert{Key: key, Clause: " ON CONFLICT (" + names("", key) + ") DO UPDATE SET " + strings.Join(set, ", ")}
	if o.Where != nil {
		u.Clause += " WHERE " + sql.PrintExpr(d.expr(o.Where, cols))
	}
	if o.Where != nil || len(n.Returning) > 0 {
		u.Returned = returnedColumns(n, key)
		u.Clause += " RETURNING " + names("t.", u.Returned)
	}
	if u.Args = d.args; d.err != nil {
		return nil
	}
	return u
}

// returnedColumns lists the key and the stored columns that RETURNING reads, in the table's order.
func returnedColumns(n *Insert, key []int) []int {
	read := map[int]bool{}
	for _, e := range n.Returning {
		maps.Copy(read, ColumnsOf(e))
	}
	var attrs []int
	for attr, c := range n.Rel.Columns {
		if !c.Dropped && (read[attr] || slices.Contains(key, attr)) {
			attrs = append(attrs, attr)
		}
	}
	return attrs
}

// conflictColumns names the columns of the existing row and then those of the proposed one.
func conflictColumns(rel *catalog.Relation) (cols []sql.Expr) {
	for _, table := range []string{"t", "excluded"} {
		for _, c := range rel.Columns {
			cols = append(cols, &sql.ColumnRef{Parts: sql.Name{table, c.Name}, At: -1})
		}
	}
	return cols
}
