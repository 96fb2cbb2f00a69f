// Package recheck has what routers and shards share to make an UPDATE or DELETE end under READ COMMITTED.
//
// A statement that meets a row which has changed since its snapshot runs again at a newer one. Beside a steady writer
// each run would meet another such row. So a run that has met one goes on to lock all its other rows: it holds them.
// Any row that changes under the next run is then one that the holding run did not select. PostgreSQL would not
// change it either, so the next run passes it over.
//
// The exception is a row that an update has moved to another key or unit before the holding run could lock it. Writers
// therefore mark where rows depart and arrive, and the next run never passes over a row that has arrived since.
package recheck

import (
	"fmt"
	"strings"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Applies reports whether a writing plan may hold its rows and pass over others. It must have one UPDATE or DELETE,
// since a run ends with the first that has met a changed row. It must not lock rows for other ends, and no LIMIT may
// choose its rows: a client that asks for the first free row must get one. Nor may a value that each run computes anew.
func Applies(root ir.Node) bool {
	changes, others := 0, false
	ir.EachNode(root, func(n ir.Node) bool {
		switch n := n.(type) {
		case *ir.Update, *ir.Delete:
			_, source := ir.WrittenRelation(n)
			changes, others = changes+1, others || anyInPlan(source, isComputedAnew)
		case *ir.Merge, *ir.Lock, *ir.Limit:
			others = true
		case *ir.Insert:
			others = others || n.OnConflict != nil
		}
		return true
	})
	return changes == 1 && !others
}

// isComputedAnew reports whether an expression is a subquery whose one result may differ in the next run. That run would
// select other rows than those that are held, and passing them over would leave both undone.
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

// Since returns the time after which a row must not have arrived, if a run at a snapshot is to pass it over. It is 0
// if the run may pass over nothing.
func (h Held) Since(snapshot hlc.Timestamp) hlc.Timestamp {
	if h.At == 0 || h.Departed {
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
