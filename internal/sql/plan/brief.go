package plan

import (
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/optimizer"
)

// Point tells how to read the query's row, nil if it is not so simple.
func (q *Query) Point() *optimizer.Point { return q.point }

func findPoint(q *Query) *optimizer.Point {
	if q.Kind != "SELECT" || !q.ReadOnly {
		return nil
	}
	return optimizer.PointOf(q.Root)
}

// PointWrite tells how to write the statement's row, nil if it is not so simple.
func (q *Query) PointWrite() *optimizer.PointWrite {
	if q.write == nil || q.write.Node != q.Root { // of a copy that was changed
		return nil
	}
	return q.write
}

// Brief tells whether the statement is a Point or a PointWrite where its rows are: all of its
// work is done within one call.
func (q *Query) Brief() bool { return q.brief }

func findPointWrite(q *Query) *optimizer.PointWrite {
	if q.Columns != nil || q.Watched || q.Nests || q.Target == nil || q.Target.Local() || q.Target.Kind != catalog.KindTable {
		return nil
	}
	w := &optimizer.PointWrite{Node: q.Root}
	switch n := q.Root.(type) {
	case *ir.Insert:
		if n.OnConflict == nil {
			w.New = rowExprs(n.Source)
		}
	case *ir.Update:
		w.Old = optimizer.PointOf(n.Source)
	case *ir.Delete:
		w.Old = optimizer.PointOf(n.Source)
	}
	simple := w.New != nil || w.Old != nil
	ir.EachNode(q.Root, func(n ir.Node) bool {
		ir.EachExpr(n, func(e ir.Expr) { simple = simple && !ir.HasSubPlan(e) })
		return simple
	})
	if !simple {
		return nil
	}
	return w
}

// rowExprs gives the expressions of a plan that makes one row out of nothing, else nil.
func rowExprs(n ir.Node) [][]ir.Expr {
	switch n := n.(type) {
	case *ir.Values:
		if len(n.Rows) == 1 && n.Given == nil {
			return n.Rows[:1:1]
		}
	case *ir.Project:
		if below := rowExprs(n.Input); below != nil {
			return append(below, n.Exprs)
		}
	}
	return nil
}
