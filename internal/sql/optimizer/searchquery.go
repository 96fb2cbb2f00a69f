package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
)

// The query vector of a search may come from a subquery that reads a common table expression with further readers.
// That cannot run before the statement, as an init plan does. It becomes the one row of a join instead, for which
// searchForEach finds the nearest rows.

// joinQueryVectors rewrites a projection that computes distances of a searched table from such subqueries.
func (l *lifter) joinQueryVectors(p *ir.Project) *ir.Project {
	width := len(p.Input.Cols())
	vectors := &ir.Project{Input: &ir.Values{Rows: [][]ir.Expr{{}}}}
	exprs, _ := ir.MapList(p.Exprs, func(e ir.Expr) ir.Expr {
		by, ok := scoreOf(e)
		if !ok {
			return e
		}
		at := slices.IndexFunc(by.distance.Args, isSharedSubquery)
		if at < 0 || !l.ofSearchedTable(p.Input, by.distance.Args[1-at]) {
			return e
		}
		query := by.distance.Args[at]
		column := &ir.Column{Index: width + len(vectors.Exprs), Typ: query.Type(), Name: "query"}
		vectors.Exprs, vectors.Columns = append(vectors.Exprs, query), append(vectors.Columns, ir.Col{Name: column.Name, Type: column.Typ})
		return ir.Map(e, func(x ir.Expr) (ir.Expr, bool) { return column, x == query })
	})
	if len(vectors.Exprs) == 0 {
		return p
	}
	join := &ir.Join{Kind: ir.InnerJoin, Left: p.Input, Right: vectors, Columns: slices.Concat(p.Input.Cols(), vectors.Columns)}
	return &ir.Project{Input: join, Exprs: exprs, Columns: p.Columns}
}

// isSharedSubquery reports whether an expression has a subquery, and one value for all rows.
func isSharedSubquery(e ir.Expr) bool {
	return ir.HasSubPlan(e) && !ir.ReadsColumn(e) && !ir.HasOuter(e) && !ir.IsVolatile(e)
}
