package ir

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// RoutineOf returns the user's routine behind a function, nil for a built-in one.
func RoutineOf(fn *builtin.Func) *catalog.Routine {
	if fn == nil {
		return nil
	}
	r, _ := fn.Routine.(*catalog.Routine)
	return r
}

// AsksForTypes reports whether a routine may call pg_typeof. The callees of one that reads tables are not known.
func AsksForTypes(r *catalog.Routine) bool {
	return slices.ContainsFunc(r.Catalog.Called(r.Function), func(f *catalog.Function) bool {
		return slices.Contains(f.Calls, "pg_typeof") || !f.Computes && strings.Contains(strings.ToLower(f.Source), "pg_typeof")
	})
}

// UserAggregate is a call of an aggregate that a user has created, with its support functions bound for
// the types of the arguments.
type UserAggregate struct {
	Initial types.Value
	// Step gives the next state. It reads a row of the state and the arguments.
	Step Expr
	// Strict reports that Step is skipped while the state is NULL. If Initial is NULL, the first argument
	// of the first row becomes the state.
	Strict bool
	// Final gives the result from a row of the state; nil if that is the state itself.
	Final Expr

	notes AggregateNotes
}

// SelfContained implements builtin.Routine.
func (u *UserAggregate) SelfContained() bool {
	return !RunsStatements(u.Step) && !RunsStatements(u.Final)
}

// AsAggregate presents the aggregate to plans. The name is qualified, so that no rule for a built-in aggregate applies.
func AsAggregate(u *UserAggregate, fn builtin.Func) *builtin.Aggregate {
	fn.Name, fn.Routine = strings.Join(u.notes.Name, "."), u
	return &builtin.Aggregate{Func: &fn, SkipsNull: u.Strict}
}

// UserAggregateOf returns nil for a built-in aggregate, or for none.
func UserAggregateOf(a *builtin.Aggregate) *UserAggregate {
	if a == nil {
		return nil
	}
	u, _ := a.Routine.(*UserAggregate)
	return u
}

// UserAggregates lists the users' aggregates that a node computes.
func UserAggregates(n Node) (found []*builtin.Aggregate) {
	switch n := n.(type) {
	case *Aggregate:
		for _, a := range n.Aggs {
			found = append(found, a.Agg)
		}
	case *WindowAgg:
		for _, f := range n.Funcs {
			found = append(found, f.Agg)
		}
	}
	return slices.DeleteFunc(found, func(a *builtin.Aggregate) bool { return UserAggregateOf(a) == nil })
}
