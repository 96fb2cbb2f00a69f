package plan

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// Direct is a statement that one shard runs whole, found by one key or by a single table, and that is
// answered in a word: by one row at most, or by how many rows were written. A router needs
// no operators for it.
type Direct struct {
	Rel *catalog.Relation
	// Key are the values of the columns that Rel is placed by: constants and parameters.
	Key    []ir.Expr
	Gather *ir.Gather // the statement as the shard gets it, its arguments constants and parameters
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
	if pinned := ir.HashPlaced(route.Rel) && ir.PinnedRoute(route); !pinned && route.Rel.Home() == 0 || slices.ContainsFunc(args, computed) {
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
	switch n := g.Fragment.(type) {
	case *ir.Update:
		return len(n.Returning) == 0
	case *ir.Delete:
		return len(n.Returning) == 0
	}
	return false
}

// computed tells whether an expression is more than a constant or a parameter.
func computed(e ir.Expr) bool {
	switch e.(type) {
	case *ir.Const, *ir.Param:
		return false
	}
	return true
}
