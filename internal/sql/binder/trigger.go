package binder

import (
	"maps"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// TruncateTriggers returns the triggers that TRUNCATE fires on a table, or nil.
func TruncateTriggers(rel *catalog.Relation, env Env) (*ir.Triggers, error) {
	return bindTriggers(newBinder(env), rel, catalog.TriggerTruncate, nil)
}

// bindTriggers returns the enabled triggers of a relation for an event, or nil. set is that of an UPDATE.
func bindTriggers(b *binder, rel *catalog.Relation, event catalog.TriggerType, set []ir.Assign) (*ir.Triggers, error) {
	if !b.env.Fires || len(rel.Triggers) == 0 {
		return nil, nil
	}
	typed, err := b.withDomains(rel) // for the collations of NEW and OLD
	if err != nil {
		return nil, err
	}
	out, found := &ir.Triggers{Rel: typed, Event: event}, false
	for i := range rel.Triggers {
		def := &rel.Triggers[i]
		if rel.Partitioned() && def.Type.Has(catalog.TriggerRow) { // its leaves have copies
			continue
		}
		if !def.Type.Has(event) || !def.Fires(b.env.Replica) || event == catalog.TriggerUpdate && !setsAny(rel, set, def.Columns) {
			continue
		}
		t, err := bindTrigger(b, rel, def)
		if err != nil {
			return nil, err
		}
		addTrigger(out, t)
		found = true
	}
	if !found {
		return nil, nil
	}
	if len(out.BeforeRow) > 0 && event != catalog.TriggerDelete {
		out.Generated, err = b.topBlock().regenerate(nil, rel, regenerateAll)
	}
	return out, err
}

// setsAny reports whether an UPDATE names one of the columns, or what a generated one is computed
// from. A BEFORE trigger may change what any generated column is computed from. No columns stand for all.
func setsAny(rel *catalog.Relation, set []ir.Assign, columns []int16) bool {
	named := func(attr int) bool {
		return slices.ContainsFunc(set, func(a ir.Assign) bool { return a.Attr == attr && !a.Generated })
	}
	amended := hasBeforeUpdate(rel)
	return len(columns) == 0 || slices.ContainsFunc(set, func(a ir.Assign) bool {
		return slices.Contains(columns, rel.Columns[a.Attr].Num) &&
			(!a.Generated || amended || slices.ContainsFunc(slices.Collect(maps.Keys(ir.ColumnsOf(a.Expr))), named))
	})
}

// hasBeforeUpdate reports whether a table has a BEFORE UPDATE trigger for rows, whether or not that fires.
func hasBeforeUpdate(rel *catalog.Relation) bool {
	return slices.ContainsFunc(rel.Triggers, func(t catalog.Trigger) bool {
		return t.Type.Has(catalog.TriggerRow) && t.Type.Has(catalog.TriggerBefore) && t.Type.Has(catalog.TriggerUpdate)
	})
}

func bindTrigger(b *binder, rel *catalog.Relation, def *catalog.Trigger) (t ir.Trigger, err error) {
	t.Trigger = def
	cat := b.env.Catalog
	if f, ok := cat.FunctionByOID(def.Function); ok {
		t.Routine = &catalog.Routine{Function: f, Catalog: cat, Returns: f.Result, Contained: cat.SelfContained(f)}
		if !def.Deferrable { // else the function may be replaced before it runs
			t.Ignores = ignoredColumns(f, rel)
		}
	} else if builtin.FuncByOID(def.Function) == nil { // of a temporary table
		return t, types.Errorf("42883", "the function of trigger %q was dropped", def.Name)
	}
	if def.WhenExpr() != nil {
		defer b.ofCatalog()()
		t.Cond, err = bindWhen(b, def.WhenExpr(), rel)
	}
	return t, err
}

// BindWhen binds the condition of a trigger over the old row followed by the new one.
func BindWhen(e sql.Expr, rel *catalog.Relation, env Env) (ir.Expr, error) {
	return bindWhen(newBinder(env), e, rel)
}

func bindWhen(b *binder, e sql.Expr, rel *catalog.Relation) (ir.Expr, error) {
	row := func(alias string) *scope {
		s := relationScope(rel, alias)
		s.width, s.tables[0].system, s.tables[0].present = len(rel.Columns), nil, nil
		return s
	}
	k := b.topBlock()
	k.clause = "trigger WHEN conditions"
	var err error
	if k.scope, err = row("old").beside(row("new")); err != nil {
		return nil, err
	}
	x, err := k.condition(e, "WHEN")
	return b.fold(x), err
}

// updateTriggers returns the triggers of an UPDATE and its assignments. Those also cover
// the columns that a BEFORE trigger may change, and then all generated ones.
func updateTriggers(b *binder, rel *catalog.Relation, set []ir.Assign) (*ir.Triggers, []ir.Assign, error) {
	t, err := bindTriggers(b, rel, catalog.TriggerUpdate, set)
	if t == nil || len(t.BeforeRow) == 0 {
		return t, set, err
	}
	var kept []ir.Assign
	for i, c := range rel.Columns {
		changes := c.Generated != 0 || slices.ContainsFunc(t.BeforeRow, func(x ir.Trigger) bool { return x.MayUse(i) })
		if changes && !c.Dropped && !c.Hidden && !slices.ContainsFunc(set, func(a ir.Assign) bool { return a.Attr == i }) {
			kept = append(kept, ir.Assign{Attr: i, Expr: &ir.Column{Index: i, Typ: c.Type, Name: c.Name}})
		}
	}
	return t, append(kept, set...), err
}

// checkedColumns returns the assignments whose domains an UPDATE checks; nil means all columns.
func checkedColumns(t *ir.Triggers, set []ir.Assign) []ir.Assign {
	if t != nil && len(t.BeforeRow) > 0 {
		return nil
	}
	return set
}

var eventOfLetter = map[string]catalog.TriggerType{"a": catalog.TriggerInsert, "w": catalog.TriggerUpdate, "d": catalog.TriggerDelete}

// hasInstead reports whether triggers carry out a write to a view; letter is the write's privilege.
func hasInstead(b *binder, view *catalog.Relation, letter string) bool {
	return b.env.Fires && slices.ContainsFunc(view.Triggers, func(t catalog.Trigger) bool {
		return t.Type.Has(catalog.TriggerInstead) && t.Type.Has(eventOfLetter[letter])
	})
}

// targetRows reads the rows that a statement may change, in the layout of ir.NewScan.
func targetRows(b *binder, w *written) (ir.Node, error) {
	scan := ir.NewScan(w.rel, w.alias)
	if w.rel.Kind != catalog.KindView {
		return scan, nil
	}
	n, err := b.view(w.rel, nil)
	if err != nil {
		return nil, err
	}
	p := ir.PassThrough(n)
	p.Exprs = append(p.Exprs[:len(w.rel.Columns)], ir.NullOf(types.T(types.Int4OID)), oidOf(w.rel))
	p.Columns = scan.Columns
	return p, nil
}

// addTrigger files a trigger under its level and timing.
func addTrigger(t *ir.Triggers, trigger ir.Trigger) {
	row, before := trigger.Type.Has(catalog.TriggerRow), trigger.Type.Has(catalog.TriggerBefore|catalog.TriggerInstead)
	switch {
	case row && before:
		t.BeforeRow = append(t.BeforeRow, trigger)
		t.Nests = t.Nests || trigger.Routine != nil && !trigger.Routine.Contained
	case row:
		t.AfterRow = append(t.AfterRow, trigger)
	case before:
		t.BeforeStatement = append(t.BeforeStatement, trigger)
		t.Nests = true // a retry must undo it
	default:
		t.AfterStatement = append(t.AfterStatement, trigger)
	}
	t.Nests = t.Nests || ir.RunsStatements(trigger.Cond)
	t.Transitions = t.Transitions || trigger.OldTable+trigger.NewTable != ""
}
