package session

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plpgsql"
	"github.com/heliosdb/helios/types"
)

// The executor fires BEFORE ROW and INSTEAD OF triggers, and logs the rows for AFTER ROW triggers.
// The session fires those and the statement triggers. All of them run where the client is
// connected: shards never fire a trigger for a router, so moving rows fires none.

// firing is a call of a trigger that waits for the end of its statement or transaction.
type firing struct {
	trigger  *ir.Trigger
	of       *ir.Triggers
	old, new types.Row
	tables   *transitionTables // nil if no trigger reads them
}

// transitionTables are the changed rows of a statement, as trigger functions read them.
type transitionTables struct {
	rows     *exec.Transition
	old, new types.Value // made of rows for the first trigger
}

// cascade holds the triggers of a statement while its foreign keys are enforced. The keys' actions count as
// parts of the statement: a statement trigger fires once for all of them, and they share transition tables.
type cascade struct {
	begun  []*ir.Triggers // their BEFORE STATEMENT triggers have fired
	after  []firing
	tables []*transitionTables
}

// unbegun returns those of an action's triggers whose table has not had their event yet.
func (c *cascade) unbegun(list []*ir.Triggers) []*ir.Triggers {
	return slices.DeleteFunc(slices.Clone(list), func(t *ir.Triggers) bool {
		return slices.ContainsFunc(c.begun, func(other *ir.Triggers) bool { return sameEvent(t, other) })
	})
}

func sameEvent(a, b *ir.Triggers) bool { return a.Rel.OID == b.Rel.OID && a.Event == b.Event }

// add takes the triggers of an action that has run.
func (c *cascade) add(list []*ir.Triggers, log *exec.KeyLog) {
	if len(list)+len(log.Events) == 0 {
		return
	}
	c.begun = append(c.begun, c.unbegun(list)...)
	more, joined := afterFirings(list, log), map[*transitionTables]*transitionTables{nil: nil}
	for i, f := range more {
		if _, ok := joined[f.tables]; !ok {
			joined[f.tables] = c.share(f)
		}
		if more[i].tables = joined[f.tables]; !f.trigger.Type.Has(catalog.TriggerRow) {
			c.after = slices.DeleteFunc(c.after, func(earlier firing) bool { return earlier.trigger.OID == f.trigger.OID && sameEvent(earlier.of, f.of) })
		}
	}
	c.after = append(c.after, more...)
}

// share adds the rows of a firing to the transition tables of its event, and returns these.
func (c *cascade) share(f firing) *transitionTables {
	at := slices.IndexFunc(c.tables, func(t *transitionTables) bool {
		return t.rows.Rel == f.tables.rows.Rel && t.rows.Event == f.tables.rows.Event
	})
	if at < 0 {
		c.tables = append(c.tables, f.tables)
		return f.tables
	}
	all := c.tables[at].rows
	all.Old, all.New = append(all.Old, f.tables.rows.Old...), append(all.New, f.tables.rows.New...)
	return c.tables[at]
}

// statementOrder is the order in which the BEFORE STATEMENT triggers of several events fire.
var statementOrder = []catalog.TriggerType{catalog.TriggerInsert, catalog.TriggerUpdate, catalog.TriggerDelete, catalog.TriggerTruncate}

// statementFirings lists the statement triggers that pick selects, each once per event.
func statementFirings(list []*ir.Triggers, events []catalog.TriggerType, pick func(*ir.Triggers) []ir.Trigger) (out []firing) {
	for _, event := range events {
		for _, of := range list {
			for i, triggers := 0, pick(of); of.Event == event && i < len(triggers); i++ {
				if !slices.ContainsFunc(out, func(f firing) bool { return f.trigger.OID == triggers[i].OID && f.of.Event == event }) {
					out = append(out, firing{trigger: &triggers[i], of: of})
				}
			}
		}
	}
	return out
}

// fireBefore fires BEFORE STATEMENT triggers.
func fireBefore(ctx context.Context, s *Session, list []*ir.Triggers) error {
	return fireAll(ctx, s, statementFirings(list, statementOrder, func(t *ir.Triggers) []ir.Trigger { return t.BeforeStatement }))
}

// afterFirings lists the AFTER triggers of a statement that has run: those of its rows, then its own.
// The log also has the events of partitions, whose triggers are not in list.
func afterFirings(list []*ir.Triggers, log *exec.KeyLog) (out []firing) {
	if log == nil || len(list)+len(log.Events) == 0 {
		return nil
	}
	for _, e := range log.Events {
		out = append(out, firing{trigger: e.Trigger, of: e.Of, old: e.Old, new: e.New})
	}
	events := slices.Clone(statementOrder)
	slices.Reverse(events)
	out = append(out, statementFirings(list, events, func(t *ir.Triggers) []ir.Trigger { return t.AfterStatement })...)
	made := map[*exec.Transition]*transitionTables{}
	for i, f := range out {
		if !f.of.Transitions {
			continue
		}
		rows := log.TransitionOf(f.of)
		if made[rows] == nil {
			made[rows] = &transitionTables{rows: rows}
		}
		out[i].tables = made[rows]
	}
	return out
}

// afterStatement enforces the foreign keys that a statement concerns, and then fires its AFTER
// triggers and those of the keys' actions.
func afterStatement(ctx context.Context, s *Session, list []*ir.Triggers, log *exec.KeyLog) error {
	if log != nil {
		for w, rows := range log.Routed {
			s.changed(w.Leaf, w.Kind, rows)
		}
	}
	h := &s.routines
	around := h.pending
	if h.pending = (cascade{}); log != nil {
		h.pending.add(list, log)
	}
	err := s.watchKeys(ctx, log)
	due := h.pending.after
	if h.pending = around; err != nil {
		return err
	}
	return fireOrDefer(ctx, s, due)
}

func fireOrDefer(ctx context.Context, s *Session, list []firing) error {
	for i, f := range list {
		if f.trigger.Deferrable && s.deferred.modes.deferred(f.trigger.AsConstraint()) {
			if err := s.restrictor.mayDefer(); err != nil {
				return err
			}
			s.deferred.triggers = append(s.deferred.triggers, f)
		} else if err := fireAll(ctx, s, list[i:i+1]); err != nil {
			return err
		}
	}
	return nil
}

func fireAll(ctx context.Context, s *Session, list []firing) error {
	for _, f := range list {
		var err error
		if s.restrictor.followsOwners() { // deferred, or of TRUNCATE
			err = s.restrictor.runForOwner(f.of.Rel, func() error { return f.fire(ctx, &s.routines) })
		} else {
			err = f.fire(ctx, &s.routines)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (f firing) fire(ctx context.Context, h *routineHost) error {
	h.nest()
	env := h.env(ctx)
	if f.trigger.Cond != nil && !f.trigger.Type.Has(catalog.TriggerRow) { // the executor tests that of a row
		if v, err := exec.EvalConst(ctx, f.trigger.Cond, &env); err != nil || !v.IsTrue() {
			return err
		}
	}
	call := &plpgsql.Firing{Trigger: f.trigger.Trigger, Rel: f.of.Rel, Event: f.of.Event, Old: f.old, New: f.new}
	if t := f.tables; t != nil {
		if t.rows != nil {
			*t = transitionTables{old: plpgsql.TransitionTable(f.of.Rel, t.rows.Old), new: plpgsql.TransitionTable(f.of.Rel, t.rows.New)}
		}
		call.OldTable, call.NewTable = t.old, t.new
	}
	_, err := exec.Fire(&env, withCurrentBody(f.trigger, h.Catalog()), call)
	return err
}

// withCurrentBody returns a trigger with its function as the catalog has it now, which may have replaced it since the
// statement was planned.
func withCurrentBody(t *ir.Trigger, cat *catalog.Catalog) *ir.Trigger {
	f, ok := cat.FunctionByOID(t.Function)
	if !ok || t.Routine == nil || f == t.Routine.Function {
		return t
	}
	current := *t
	current.Routine = &catalog.Routine{Function: f, Catalog: cat, Returns: f.Result, Contained: cat.SelfContained(f)}
	return &current
}

// truncate is TRUNCATE between its triggers.
func truncate(ctx context.Context, s *Session, x *sql.Truncate, po *portal) (string, error) {
	var list []*ir.Triggers
	_, tables := tableUsers{s}.redefined(x)
	for _, rel := range tables {
		if len(rel.Triggers) == 0 {
			continue
		}
		t, err := binder.TruncateTriggers(rel, s.bindEnv(nil))
		if err != nil {
			return "", err
		}
		if t != nil {
			list, s.tx.only = append(list, t), false
		}
	}
	// No trigger fires for a role that may not truncate. The privilege on a table covers its partitions.
	for i := 0; len(list) > 0 && i < len(tables); i++ {
		if slices.ContainsFunc(s.catalog().Ancestors(tables[i]), func(r *catalog.Relation) bool { return slices.Contains(tables, r) }) {
			continue
		}
		if err := s.mayRelation(s.catalog(), tables[i], "D"); err != nil {
			return "", err
		}
	}
	if len(list) > 0 { // the triggers fire in the trunk
		if forwarded, err := forwardToTrunk(ctx, s, x); forwarded || err != nil {
			return commandOf(x), err
		}
	}
	routinesOf(s)
	if err := fireBefore(ctx, s, list); err != nil {
		return "", err
	}
	tag, err := s.ddl(ctx, x, po)
	if err != nil {
		return "", err
	}
	return tag, afterStatement(ctx, s, list, &exec.KeyLog{})
}
