package ir

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
)

// Trigger is a trigger that a change fires.
type Trigger struct {
	*catalog.Trigger
	// Routine is nil for a built-in trigger function.
	Routine *catalog.Routine
	// Cond is WHEN over the old row followed by the new one; nil for always.
	Cond Expr
	// Ignores marks, by position, the columns of the old and new rows that the function can neither read nor set. It is nil
	// if that is unknown. It is a pointer so that a Trigger is comparable.
	Ignores *[]bool
}

// MayUse reports whether the trigger's function may read or set the column at a position.
func (t Trigger) MayUse(attr int) bool { return t.Ignores == nil || !(*t.Ignores)[attr] }

// Triggers are the triggers of one relation for one event, each list in order of name.
type Triggers struct {
	Rel   *catalog.Relation
	Event catalog.TriggerType

	BeforeStatement, AfterStatement []Trigger
	BeforeRow, AfterRow             []Trigger // BeforeRow has the INSTEAD OF triggers of a view

	// Generated recomputes the generated columns after BeforeRow.
	Generated []Assign
	// Transitions reports that a trigger reads the changed rows as a table.
	Transitions bool
	// Nests reports that a trigger of BeforeRow, or a condition, may run statements.
	Nests bool
}

// MayUse reports whether row triggers, their conditions or transition tables may read or set the column at a position. t may
// be nil.
func (t *Triggers) MayUse(attr int) bool {
	if t == nil {
		return false
	}
	reads := func(e Expr) bool { // over the new row, or the old and the new one
		return AnyExpr(e, func(x Expr) bool {
			c, ok := x.(*Column)
			return ok && c.Index%len(t.Rel.Columns) == attr
		})
	}
	uses := func(x Trigger) bool { return x.MayUse(attr) || reads(x.Cond) }
	return t.Transitions || slices.ContainsFunc(t.BeforeRow, uses) || slices.ContainsFunc(t.AfterRow, uses) ||
		slices.ContainsFunc(t.Generated, func(a Assign) bool { return reads(a.Expr) })
}

// Queued reports whether the session has something to fire before or after the statement.
func (t *Triggers) Queued() bool {
	return len(t.BeforeStatement)+len(t.AfterStatement)+len(t.AfterRow) > 0
}

// QueuedTriggers returns the triggers that the session fires around a plan.
func QueuedTriggers(root Node) (out []*Triggers) {
	EachNode(root, func(n Node) bool {
		for _, t := range TriggersOf(n) {
			if t.Queued() {
				out = append(out, t)
			}
		}
		return true
	})
	return out
}

// TriggersOf returns the triggers of a writing node: with ON CONFLICT DO UPDATE those of both events.
func TriggersOf(n Node) []*Triggers {
	var own, conflict *Triggers
	switch n := n.(type) {
	case *Insert:
		if own = n.Triggers; n.OnConflict != nil {
			conflict = n.OnConflict.Triggers
		}
	case *Update:
		own = n.Triggers
	case *Delete:
		own = n.Triggers
	}
	if own == nil && conflict == nil {
		return nil
	}
	return slices.DeleteFunc([]*Triggers{own, conflict}, func(t *Triggers) bool { return t == nil })
}
