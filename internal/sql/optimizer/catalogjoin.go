package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// System catalogs have neither indexes nor statistics, so the search cannot choose among their joins. Two rules keep a
// query on them from costing the product of two catalogs.

// joinCatalogs applies both rules to a plan whose conditions have been pushed down.
func (r *rewriter) joinCatalogs(root ir.Node) ir.Node {
	if !readsCatalog(root) {
		return root
	}
	var rewrite func(ir.Node) ir.Node
	rewrite = func(n ir.Node) ir.Node {
		if !r.budget.Spend() {
			return n
		}
		n = ir.WithInputs(n, rewrite)
		j, ok := n.(*ir.Join)
		if !ok || j.Lateral || ir.Immovable(j.Cond) {
			return n
		}
		if out := catalogLookup(j); out != nil {
			return out
		}
		return subqueriesAfterJoin(j)
	}
	return r.deep(root, rewrite)
}

func readsCatalog(n ir.Node) (found bool) {
	ir.EachNode(n, func(n ir.Node) bool {
		s, ok := n.(*ir.Scan)
		found = found || ok && s.Rel.Virtual
		return !found
	})
	return found
}

// catalogLookup makes a join in a correlated subquery look a catalog up by an OID, for which internal/sql/exec hashes it once
// in a statement. The join would read it whole for each outer row. It returns nil for any other join.
func catalogLookup(j *ir.Join) ir.Node {
	if j.Kind == ir.InnerJoin && ir.ReadsOuter(j.Right) && !ir.ReadsOuter(j.Left) {
		restore := turned(j)
		if restore.Input = catalogLookup(restore.Input.(*ir.Join)); restore.Input != nil {
			return restore
		}
		return nil
	}
	scan, ok := j.Right.(*ir.Scan)
	if !ok || !scan.Rel.Virtual || ir.ReadsOuter(scan) || !ir.ReadsOuter(j.Left) || j.Kind == ir.RightJoin || j.Kind == ir.FullJoin {
		return nil
	}
	at := slices.IndexFunc(j.Keys, func(k ir.JoinKey) bool {
		column, plain := k.Right.(*ir.Column)
		return plain && column.Typ.OID == types.OIDOID && k.Left.Type().OID == types.OIDOID
	})
	if at < 0 {
		return nil
	}
	key := j.Keys[at]
	oid := &ir.Outer{Typ: key.Left.Type(), Name: ir.ColumnName(key.Left)}
	found := pushScan(scan, []ir.Expr{&ir.Call{Fn: key.Eq, Op: "=", Args: []ir.Expr{key.Right, oid}, Typ: ir.BoolType}})
	others := ir.Conjoin(slices.Delete(joinConditions(j), at, at+1))
	return &ir.Join{Kind: j.Kind, Lateral: true, Left: j.Left, Right: found, Args: []ir.Expr{key.Left}, Cond: others, Columns: j.Columns}
}

// subqueriesAfterJoin moves the subqueries in the select list of a query on catalogs above an inner join with it, unless
// the join reads their values. They then run only for the rows that match.
func subqueriesAfterJoin(j *ir.Join) ir.Node {
	if j.Kind != ir.InnerJoin || len(joinConditions(j)) == 0 {
		return j
	}
	sides, from, row := [2]ir.Node{j.Left, j.Right}, 0, columnsFrom(j)
	read := ir.ColumnsOf(ir.Conjoin(joinConditions(j)))
	var places []int // of the columns of j, once its sides have further ones
	for i, side := range sides {
		first := len(places)
		for at := range side.Cols() {
			places = append(places, from+at)
		}
		copy(row[first:], ir.RemapAll(columnsFrom(side), func(at int) int { return from + at }))
		if p, ok := side.(*ir.Project); ok && readsCatalog(p.Input) && !ReadsTable(p) {
			below, later := withoutPostponed(p, func(at int) bool { return costly(p.Exprs[at]) && !read[first+at] })
			if below != nil {
				sides[i] = below
				copy(row[first:], ir.RemapAll(later, func(at int) int { return from + at }))
			}
		}
		from += len(sides[i].Cols())
	}
	if sides == [2]ir.Node{j.Left, j.Right} {
		return j
	}
	in := &ir.Join{Left: sides[0], Right: sides[1], Keys: j.Keys, Columns: slices.Concat(sides[0].Cols(), sides[1].Cols())}
	in.Cond = ir.Remap(j.Cond, func(at int) int { return places[at] })
	return &ir.Project{Input: in, Exprs: row, Columns: j.Columns}
}
