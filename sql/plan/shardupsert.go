package plan

import (
	"maps"
	"slices"
	"strings"

	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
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

// insert runs an INSERT in the router, which places its rows.
func (d *distributor) insert(n *Insert) part {
	p := d.inRouter(n)
	if key := upsertKey(n); key != nil && !d.spread[n.Rel] && pushableUpsert(n, key) {
		sendUpsert(p.node.(*Insert), n, key, d.catalog)
	}
	return p
}

// upsertKey returns the columns of the arbiter of a DO UPDATE, if it has one of plain columns.
func upsertKey(n *Insert) (key []int) {
	if !n.upserts() || len(n.OnConflict.Arbiters) != 1 || n.OnConflict.Arbiters[0].Where != "" {
		return nil
	}
	nums, plain := n.OnConflict.Arbiters[0].Columns()
	if !plain {
		return nil
	}
	for _, num := range nums {
		key = append(key, int(num)-1)
	}
	return key
}

func pushableUpsert(n *Insert, key []int) bool {
	rel, o := n.Rel, n.OnConflict
	if rel.Local() || rel.Placement.Strategy == catalog.Reference || rel.Partition != nil || rel.RowSecurity ||
		len(n.Exclusions) > 0 || n.ReadsXmax() || slices.ContainsFunc(o.Checks, Check.ofRouter) || !pushable(o.Where) {
		return false
	}
	for _, a := range o.Set {
		if slices.Contains(key, a.Attr) { // ORMs assign all columns, the key too
			if c, ok := assigned(a.Expr).(*Column); !ok || a.Generated || c.Index != len(rel.Columns)+a.Attr {
				return false
			}
		} else if movesColumns(rel, []int16{int16(a.Attr + 1)}) || !a.Generated && !pushable(assigned(a.Expr)) {
			return false
		}
	}
	return true
}

// sendUpsert sets what routed.ShardUpsert returns: the ON CONFLICT clause of n on the columns key, as shards
// run it. routed is the router's copy of n.
func sendUpsert(routed, n *Insert, key []int, cat *catalog.Catalog) {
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
			value = sql.PrintExpr(d.expr(assigned(a.Expr), cols))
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
		maps.Copy(read, columnsOf(e))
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
