// Package recheck has what routers and shards share to make an UPDATE or DELETE end under READ COMMITTED.
//
// A statement that meets a row which has changed since its snapshot runs again at a newer one. Beside a steady writer
// each run would meet another such row. So a run that has met one goes on to lock all its other rows: it holds them.
// Any row that changes under the next run is then one that the holding run did not select. PostgreSQL would not
// change it either, so the next run passes it over.
//
// Where other rows decide which ones a statement selects, it passes over fewer or none: see Passing.
//
// Another exception is a row that an update has moved to another key or unit before the holding run could lock it. Writers
// therefore mark where rows depart and arrive, and the next run never passes over a row that has arrived since.
package recheck

import (
	"fmt"
	"strings"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Applies reports whether a writing plan may hold its rows. It must update or delete, and lock rows for no other end.
func Applies(root ir.Node) bool {
	changes, others := 0, false
	ir.EachNode(root, func(n ir.Node) bool {
		switch n := n.(type) {
		case *ir.Update, *ir.Delete:
			changes++
		case *ir.Lock:
			others = true
		case *ir.Insert:
			others = others || n.OnConflict != nil
		}
		return true
	})
	return changes > 0 && !others
}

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
	var changes []ir.Node
	ir.EachNode(root, func(n ir.Node) bool {
		switch n.(type) {
		case *ir.Update, *ir.Delete:
			changes = append(changes, n)
		}
		return true
	})
	// A run ends with the first change that has met a changed row. MERGE would neither update nor insert a passed row.
	if len(changes) != 1 || hasNode[*ir.Merge](root) {
		return PassNone
	}
	rel, source := ir.WrittenRelation(changes[0])
	picks := hasNode[*ir.Limit](root) || anyInPlan(source, isComputedAnew)
	switch {
	case picks && (rel.Partitioned() || countScans(root, rel.OID) != 1): // a client that asks for the first free row must get one
		return PassNone
	case mayDisplace(changes[0]):
		return PassNone
	case MayShift(source):
		return PassNew
	}
	return PassAll
}

// mayDisplace reports whether a new row can take the place of one that a change has selected, as the newest of a group
// does. To pass the new one over would change neither. Any partition may share rows with any partitioned table.
func mayDisplace(change ir.Node) bool {
	table, source := ir.WrittenRelation(change)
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
		ir.EachSubPlan(n, func(s *ir.SubPlan) { displaces = displaces || reads(s.Plan) })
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

// MayShift reports whether other rows decide which ones a plan selects. A run that has passed over all its rows must
// then be repeated, since it may have selected them in the place of the held ones.
func MayShift(root ir.Node) bool {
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

// Source is an exec.Source whose runs can hold rows.
type Source interface {
	// LocksFirst reports whether the run is to lock all rows before it changes any, because it expects to be repeated.
	LocksFirst() bool
	// Outdated is called between the two. It reports whether a row has changed, so that none is to be written.
	Outdated() (bool, error)
}

// Stale describes the changed rows that a holding run has met. The zero value stands for none.
type Stale struct {
	Newest   hlc.Timestamp // of their versions; the next run must read at or above it
	Departed bool          // one of them may be at another key now
}

// Add widens s to cover more rows.
func (s *Stale) Add(more Stale) {
	s.Newest, s.Departed = max(s.Newest, more.Newest), s.Departed || more.Departed
}

// Held is what a complete holding run passes to the next. The zero value stands for no such run.
type Held struct {
	At       hlc.Timestamp // its snapshot
	Departed bool          // as in Stale
}

// Since returns the time after which a row must not have arrived, if a run at a snapshot is to pass it over. Under PassNew
// the row must not have existed then either. It is 0 if the run may pass over nothing.
func (h Held) Since(snapshot hlc.Timestamp, p Passing) hlc.Timestamp {
	if p == PassNone {
		return 0
	}
	if h.At == 0 || h.Departed || p == PassNew {
		return h.At
	}
	return snapshot
}

// Parameter is where a shard reports Stale to a router.
const Parameter = "helios.stale"

// Report returns the value of Parameter for the run at a snapshot.
func (s Stale) Report(snapshot hlc.Timestamp) string {
	return fmt.Sprintf("%d %d %t", uint64(snapshot), uint64(s.Newest), s.Departed)
}

// ParseReport reads a value of Parameter. A connection keeps that, so one of another snapshot stands for no rows.
func ParseReport(text string, snapshot hlc.Timestamp) Stale {
	var at, newest uint64
	var departed bool
	if _, err := fmt.Sscan(text, &at, &newest, &departed); err != nil || hlc.Timestamp(at) != snapshot {
		return Stale{}
	}
	return Stale{hlc.Timestamp(newest), departed}
}

// MayBeSpurious reports whether a run may have failed with err only because it has left out its changed rows.
func MayBeSpurious(err error) bool {
	code := types.CodeOf(err)
	return strings.HasPrefix(code, "22") || strings.HasPrefix(code, "23")
}
