package plan

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/optimizer"
	"github.com/heliosdb/helios/types"
)

// Direct is a statement that one shard runs whole, found by one key or by a single table, and that is
// answered in a word: by one row at most, or by how many rows were written. A router needs
// no operators for it.
type Direct struct {
	Rel *catalog.Relation
	// Key are the values of the columns that Rel is placed by: constants and parameters.
	Key    []ir.Expr
	Gather *ir.Gather // the statement as the shard gets it, with arguments that need no run
}

// Direct tells how a router runs a distributed query, nil if it is not so simple.
func (q *Query) Direct() *Direct { return q.direct }

func findDirect(q *Query) *Direct {
	g, ok := q.Root.(*ir.Gather)
	if !ok || g.KNN != nil || g.One || g.Everywhere || len(g.Rels) != 1 || !answersInAWord(q, g) {
		return nil
	}
	route := g.Rels[0]
	_, args := g.SQL()
	if pinned := ir.HashPlaced(route.Rel) && ir.PinnedRoute(route); !pinned && route.Rel.Home() == 0 || slices.ContainsFunc(args, needsRun) {
		return nil
	}
	d := &Direct{Rel: route.Rel, Gather: g}
	for _, k := range route.Keys {
		if computed(k.Values[0]) {
			return nil
		}
		d.Key = append(d.Key, k.Values[0])
	}
	return d
}

func answersInAWord(q *Query, g *ir.Gather) bool {
	if q.point != nil {
		return true
	}
	switch g.Fragment.(type) {
	case *ir.Update, *ir.Delete:
		if len(q.Columns) == 0 {
			return true
		}
	}
	if q.Volatile || q.Nests { // the router must be able to undo or share what functions do
		return false
	}
	return len(g.Searches()) == 0 && optimizer.AtMostOneRow(g.Fragment)
}

// computed tells whether an expression is more than a constant or a parameter.
func computed(e ir.Expr) bool {
	switch e.(type) {
	case *ir.Const, *ir.Param:
		return false
	}
	return true
}

// needsRun reports whether a router needs a run of the plan to evaluate an argument for a shard. It needs none for
// constants and parameters, and for small values that built-in functions make of them, such as now().
func needsRun(arg ir.Expr) bool {
	return !ir.Pushable(arg) || ir.AnyExpr(arg, func(e ir.Expr) bool {
		switch e := e.(type) {
		case *ir.Const, *ir.Param:
			return false
		case *ir.Call:
			return ir.RoutineOf(e.Fn) != nil || !isSmall(e.Type().OID)
		case *ir.Cast:
			return !isSmall(e.Type().OID)
		}
		return true
	})
}

// isSmall reports whether the values of a type have a fixed length, and need no catalog.
func isSmall(oid types.OID) bool {
	info := types.Lookup(oid)
	return info != nil && info.Kind == 'b' && info.Len > 0 && !ir.IsRegType(oid)
}
