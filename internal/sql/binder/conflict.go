package binder

import (
	"maps"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// onConflict binds ON CONFLICT. DO UPDATE is over existing row ++ excluded row.
func (k *block) onConflict(o *sql.OnConflict, w *written) (*ir.OnConflict, error) {
	if o == nil {
		return nil, nil
	}
	rel, need := w.rel, w.need
	out := &ir.OnConflict{DoUpdate: o.DoUpdate}
	var err error
	if out.Arbiters, err = k.arbiters(o, w); err != nil {
		return nil, err
	}
	for i, x := range out.Arbiters {
		out.Arbiters[i] = rel.Enforcer(x)
	}
	if !o.DoUpdate {
		return out, nil
	}
	if len(out.Arbiters) == 0 {
		return nil, types.Errorf("42601", "ON CONFLICT DO UPDATE requires inference specification or constraint name").
			WithHint("For example, ON CONFLICT (column_name).")
	}
	need.add("w")
	for view := range w.asked {
		view.add("w")
	}
	existing, excluded := w.conflictScope(w.alias), w.conflictScope("excluded")
	excluded.tables[0].schema = ""
	if k.scope, err = existing.beside(excluded); err != nil {
		return nil, err
	}
	// A bare name means the existing row.
	k.scope.visible = existing.visible
	k.clause = clauseSet
	set, err := w.assignments(o.Set)
	if err != nil {
		return nil, err
	}
	if out.Set, err = k.assignments(set, rel, regenerateAll); err != nil {
		return nil, err
	}
	for _, a := range out.Set {
		w.writes([]int{a.Attr}, updated)
	}
	if o.SetWhere != nil {
		k.clause = clauseWhere
		if out.Where, err = k.condition(o.SetWhere, "WHERE"); err != nil {
			return nil, err
		}
	}
	if out.Triggers, out.Set, err = updateTriggers(k.b, rel, out.Set); err != nil {
		return nil, err
	}
	if out.Watches, err = k.watches(rel, ir.UpdateOf(out.Set)); err != nil {
		return nil, err
	}
	out.Checks, err = k.checks(rel, checkedColumns(out.Triggers, out.Set))
	return out, err
}

// arbiters finds the unique indexes that an inference or a constraint name means.
func (k *block) arbiters(o *sql.OnConflict, w *written) ([]*catalog.Index, error) {
	rel, need := w.rel, w.need
	if o.Constraint != "" {
		if w.view != nil {
			return nil, errNoKey(o.Constraint, w.view)
		}
		for _, x := range rel.AllIndexes() {
			if x.Name == o.Constraint && x.Constraint && x.Unique && !x.Hidden {
				nums, _ := x.Columns()
				for _, num := range nums {
					need.reads(num)
				}
				return []*catalog.Index{x}, immediate(x)
			}
		}
		return nil, errNoKey(o.Constraint, rel)
	}
	if len(o.Columns) == 0 {
		return nil, immediate(rel.AllIndexes()...)
	}
	in := k.b.topBlock()
	in.scope = w.scope()
	if k.b.env.Checked { // a router quotes the index
		defer k.b.ofKey()()
	}
	around := k.b.overRow
	k.b.collations.inferring, k.b.overRow = true, true // the target is bound as a key is
	defer func() { k.b.collations.inferring, k.b.overRow = false, around }()
	wanted, err := in.keysOf(o.Columns)
	if err != nil {
		return nil, err
	}
	given, err := in.predicate(o.Where)
	if err != nil {
		return nil, err
	}
	in.scope = relationScope(rel, rel.Name)
	defer k.b.ofKey()()
	var out []*catalog.Index
	for _, x := range rel.AllIndexes() {
		if !x.Unique || x.Hidden && x.Sorts == "" || x.Filling { // a router names the index of sort keys
			continue
		}
		exprs := make([]sql.Expr, len(x.Keys))
		for i := range x.Keys {
			if exprs[i] = x.Keys[i].ParsedExpr(); x.Keys[i].Column != 0 {
				exprs[i] = &sql.ColumnRef{Parts: sql.Name{rel.Columns[x.Keys[i].Column-1].Name}, At: -1}
			}
		}
		keys, err := in.keysOf(exprs)
		if err != nil {
			return nil, err
		}
		needed, err := in.predicate(x.WhereExpr())
		if err != nil {
			return nil, err
		}
		if maps.Equal(keys, wanted) && ir.Implied(needed, given) {
			out = append(out, x)
		}
	}
	if len(out) == 0 {
		return nil, types.Errorf("42P10", "there is no unique or exclusion constraint matching the ON CONFLICT specification")
	}
	return out, immediate(out...)
}

func errNoKey(name string, rel *catalog.Relation) error {
	return types.Errorf("42704", "constraint %q for table %q does not exist", name, rel.Name)
}

// immediate refuses keys that are checked too late for ON CONFLICT.
func immediate(list ...*catalog.Index) error {
	if slices.ContainsFunc(list, func(x *catalog.Index) bool { return x.Deferrable }) {
		return types.Errorf("55000", "ON CONFLICT does not support deferrable unique constraints/exclusion constraints as arbiters")
	}
	return nil
}

// keysOf gives the keys of expressions over a relation.
func (k *block) keysOf(list []sql.Expr) (map[string]bool, error) {
	out := make(map[string]bool)
	for _, e := range list {
		x, err := k.expr(e)
		if err != nil {
			return nil, err
		}
		out[ir.Key(k.b.fold(x))] = true
	}
	return out, nil
}

// predicate binds the condition of an index or of a conflict target; nil for none.
func (k *block) predicate(e sql.Expr) (ir.Expr, error) {
	if e == nil {
		return nil, nil
	}
	cond, err := k.condition(e, "WHERE")
	if err != nil {
		return nil, err
	}
	return k.b.fold(cond), nil
}
