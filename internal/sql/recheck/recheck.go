// Package recheck has what routers and shards share to make a statement that locks rows end under READ COMMITTED.
//
// A statement that meets a row which has changed since its snapshot runs again at a newer one. Beside a steady writer
// each run would meet another such row. So a run that has met one goes on to lock all its other rows: it holds them.
// Any row that changes under the next run is then one that the holding run did not select. PostgreSQL would not
// change it either, so the next run passes it over.
//
// Where other rows decide which ones a statement selects, it passes over fewer or none: see Passing and Run.End. New rows
// could then make it run again for ever, so it soon stays at one snapshot: see Held.Stays.
//
// Another exception is a row that an update has moved to another key or unit before the holding run could lock it. Writers
// therefore mark where rows depart and arrive, and the next run never passes over a row that has arrived since.
package recheck

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Applies reports whether a plan may hold its rows. It must update, delete or lock some.
func Applies(root ir.Node) bool {
	return locksAsItGoes(root) || hasNode[*ir.Update](root) || hasNode[*ir.Delete](root)
}

// RunsRoutinesMeanwhile reports whether a plan may call routines while it locks its rows, so that they see outdated ones or
// lack some. Only the triggers of an UPDATE or DELETE wait until all rows are locked.
func RunsRoutinesMeanwhile(root ir.Node) bool {
	return locksAsItGoes(root) && (hasNode[*ir.Insert](root) || anyInPlan(root, ir.CallsRoutine))
}

// locksAsItGoes reports whether a plan has a locking clause, which passes the outdated rows of a holding run on, or an
// upsert, which skips them.
func locksAsItGoes(root ir.Node) (found bool) {
	ir.EachNode(root, func(n ir.Node) bool {
		switch n := n.(type) {
		case *ir.Lock:
			found = true
		case *ir.Insert:
			found = found || n.OnConflict != nil && n.OnConflict.DoUpdate
		}
		return !found
	})
	return found
}

// mayStay reports whether a plan may run again at its snapshot. A locking clause must not write, and MERGE and upserts need the
// rows that were inserted since. A BEFORE STATEMENT trigger would have written at a newer snapshot than the run reads at.
func mayStay(root ir.Node) bool {
	firesBefore := func(t *ir.Triggers) bool { return len(t.BeforeStatement) > 0 }
	return !locksAsItGoes(root) && !hasNode[*ir.Merge](root) && !slices.ContainsFunc(ir.QueuedTriggers(root), firesBefore)
}

// Shape is what the runs of a statement need to know of its plan.
type Shape struct {
	Passing         Passing
	MayStay         bool // it may run again at its snapshot
	FiltersByValues bool // it tests other columns of its table than the primary key's
}

// ShapeOf returns the Shape of a plan to which Applies.
func ShapeOf(root ir.Node) Shape { return Shape{PassingOf(root), mayStay(root), filtersByValues(root)} }

// Passing says which changed rows a run may pass over after a holding run.
type Passing uint8

const (
	// PassNone is for a plan in which one row of the table decides about another. Each run holds again, so only rows
	// that no earlier run has selected can make it repeat.
	PassNone Passing = iota
	// PassNew is for a plan in which other tables or volatile functions choose the rows. An older row may have been chosen
	// in the place of a held one, and to pass it over would apply that choice in part.
	PassNew
	// PassAll is for a plan that selects each row by its own values.
	PassAll
)

// PassingOf returns the Passing of a plan to which Applies.
func PassingOf(root ir.Node) Passing {
	rel, source := selection(root)
	if rel == nil {
		return PassNone
	}
	var joined map[ir.Expr]bool
	if hasNode[*ir.Lock](root) { // its subquery stays one, and may be computed above the change
		source, joined = root, semiJoins(root)
	}
	picks := hasNode[*ir.Limit](root) || anyInPlan(source, func(e ir.Expr) bool { return !joined[e] && isComputedAnew(e) })
	switch {
	case picks && (rel.Partitioned() || countScans(root, rel.OID) != 1): // a client that asks for the first free row must get one
		return PassNone
	case mayDisplace(rel, source, joined):
		return PassNone
	case mayShift(source):
		return PassNew
	}
	return PassAll
}

// selection returns the only table whose rows a plan changes or locks, and the part of the plan that selects them. The
// table is nil if no row may be passed over. A run ends with the first of several changes that has met a changed row. MERGE and
// an upsert would neither update nor insert a passed row. To leave out a locked row of another table might select more rows.
func selection(root ir.Node) (table *catalog.Relation, source ir.Node) {
	var changes []ir.Node
	var locked []ir.LockTarget
	merges := false
	ir.EachNode(root, func(n ir.Node) bool {
		switch n := n.(type) {
		case *ir.Update, *ir.Delete:
			changes = append(changes, n)
		case *ir.Lock:
			locked = append(locked, n.Targets...)
		case *ir.Insert:
			merges = merges || n.OnConflict != nil
		case *ir.Merge:
			merges = true
		}
		return true
	})
	switch {
	case merges || len(changes) > 1 || len(locked) > 1:
	case len(changes) == 1:
		table, source = ir.WrittenRelation(changes[0])
	case len(locked) == 1:
		table, source = locked[0].Rel, root
	}
	if table != nil && len(locked) == 1 && locked[0].Rel.OID != table.OID {
		return nil, nil
	}
	return table, source
}

// semiJoins returns the subqueries of a plan that act as joins: a row passes only by IN or EXISTS, so that a further row of
// the subquery takes none away. One that is computed beforehand is represented by its array.
func semiJoins(root ir.Node) map[ir.Expr]bool {
	found := map[ir.Expr]bool{}
	ir.EachNode(root, func(n ir.Node) bool {
		var cond ir.Expr
		switch n := n.(type) {
		case *ir.Filter:
			cond = n.Cond
		case *ir.Scan:
			if cond = n.Filter; n.Access != nil {
				for _, key := range n.Access.Prefix {
					found[key.Array] = true
				}
			}
		}
		for _, e := range ir.Conjuncts(cond) {
			switch e := e.(type) {
			case *ir.AnyAll:
				found[e.Array] = !e.All
			case *ir.SubPlan:
				found[e] = e.Kind == ir.AnyPlan || e.Kind == ir.ExistsPlan
			}
		}
		return true
	})
	return found
}

// filtersByValues reports whether a plan tests other columns of its table than the primary key's. A change of a held row
// may then be why the next run does not select it.
func filtersByValues(root ir.Node) bool {
	table, source := selection(root)
	return table == nil || table.Partitioned() || anyNodeRead(source, func(n ir.Node) bool {
		s, ok := n.(*ir.Scan)
		if !ok || s.Rel.OID != table.OID {
			return false
		}
		byOther := func(a *ir.Access) bool { return a != nil && a.Index.OID != table.PrimaryKey.OID }
		return byOther(s.Access) || slices.ContainsFunc(s.Union, byOther) || s.Filter != nil && ir.AnyExpr(s.Filter, func(e ir.Expr) bool {
			c, ok := e.(*ir.Column)
			return ok && !slices.ContainsFunc(table.PrimaryKey.Keys, func(k catalog.IndexKey) bool { return int(k.Column)-1 == s.Attrs[c.Index] })
		})
	})
}

// mayDisplace reports whether a new row can take the place of one that source has selected, as the newest of a group
// does. To pass the new one over would change neither. Any partition may share rows with any partitioned table.
func mayDisplace(table *catalog.Relation, source ir.Node, joined map[ir.Expr]bool) bool {
	reads := func(n ir.Node) bool {
		return anyNodeRead(n, func(n ir.Node) bool {
			s, ok := n.(*ir.Scan)
			return ok && (s.Rel.OID == table.OID || (table.Partitioned() || table.Partition != nil) && (s.Rel.Partitioned() || s.Rel.Partition != nil))
		})
	}
	return anyNodeRead(source, func(n ir.Node) (displaces bool) {
		switch n := n.(type) {
		case *ir.Aggregate, *ir.WindowAgg, *ir.Limit:
			displaces = reads(n)
		case *ir.Distinct:
			displaces = len(n.On) > 0 && reads(n)
		case *ir.SetOp:
			displaces = n.Op == "except" && reads(n.Right)
		case *ir.Join: // a new partner ends the row that had none
			left, right := n.Kind == ir.RightJoin || n.Kind == ir.FullJoin, n.Kind == ir.LeftJoin || n.Kind == ir.FullJoin || n.Kind == ir.AntiJoin
			displaces = left && reads(n.Left) || right && reads(n.Right)
		}
		ir.EachSubPlan(n, func(s *ir.SubPlan) { displaces = displaces || !joined[s] && reads(s.Plan) })
		return displaces
	})
}

// anyNodeRead reports whether is holds for a node of a plan, or of a common table expression that the plan reads.
func anyNodeRead(root ir.Node, is func(ir.Node) bool) bool {
	found, pending, seen := false, []ir.Node{root}, map[*ir.CTE]bool{}
	for i := 0; i < len(pending) && !found; i++ {
		ir.EachNode(pending[i], func(n ir.Node) bool {
			if s, ok := n.(*ir.CTEScan); ok && !seen[s.CTE] {
				seen[s.CTE], pending = true, append(pending, s.CTE.Plan, s.CTE.Recursive)
			}
			found = found || is(n)
			return !found
		})
	}
	return found
}

func countScans(root ir.Node, table types.OID) (scans int) {
	ir.EachNode(root, func(n ir.Node) bool {
		if s, ok := n.(*ir.Scan); ok && s.Rel.OID == table {
			scans++
		}
		return true
	})
	return scans
}

// isComputedAnew reports whether an expression is a subquery whose one result may differ in the next run. That run would
// select other rows than those that are held.
func isComputedAnew(e ir.Expr) bool {
	switch e := e.(type) {
	case *ir.InitValue:
		return e.JoinKeys == 0
	case *ir.SubPlan:
		isValue := e.Kind == ir.ScalarPlan || e.Kind == ir.ArrayPlan
		return len(e.Args) == 0 && (!ir.Repeatable(e.Plan) || isValue && hasNode[*ir.Scan](e.Plan))
	}
	return false
}

// mayShift reports whether other rows decide which ones a plan selects.
func mayShift(root ir.Node) bool {
	return hasNode[*ir.Join](root) || anyInPlan(root, func(e ir.Expr) bool {
		switch e.(type) {
		case *ir.SubPlan, *ir.InitValue:
			return true
		}
		return ir.IsVolatile(e) || ir.CallsRoutine(e)
	})
}

func hasNode[N ir.Node](root ir.Node) (found bool) {
	ir.EachNode(root, func(n ir.Node) bool {
		_, is := n.(N)
		found = found || is
		return !found
	})
	return found
}

func anyInPlan(root ir.Node, is func(ir.Expr) bool) (found bool) {
	ir.EachNode(root, func(n ir.Node) bool {
		ir.EachExpr(n, func(e ir.Expr) { found = found || ir.AnyExpr(e, is) })
		return !found
	})
	return found
}
