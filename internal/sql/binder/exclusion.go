package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// An exclusion constraint is watched as a deferrable unique key is. The key of its Watch is the
// index's keys, then a value that is NULL unless the row meets the predicate, then the row's ctid.

// excluder binds what a write needs of a table's exclusion constraints.
type excluder struct {
	b   *binder
	rel *catalog.Relation
}

// watch returns nil if the change cannot give the constraint a new key.
func (e excluder) watch(key *ir.ForeignKey, w ir.Change) (*ir.Watch, error) {
	x, _ := e.rel.IndexByOID(key.Index)
	in := e.b.topBlock()
	in.scope = relationScope(e.rel, e.rel.Name)
	defer e.b.ofKey()()
	var list []sql.Expr
	for i, k := range x.Keys {
		if list = append(list, x.Keys[i].ParsedExpr()); k.Column != 0 {
			list[i] = &sql.ColumnRef{Parts: sql.Name{e.rel.Columns[k.Column-1].Name}, At: -1}
		}
	}
	covered := "true"
	if x.Where != "" {
		covered = "CASE WHEN " + x.Where + " THEN true END"
	}
	flag, err := sql.ParseExpr(covered)
	if err != nil {
		return nil, err
	}
	watch, concerned := &ir.Watch{ForeignKey: key}, w.Kind == 'i'
	for _, source := range append(list, flag) {
		bound, err := in.expr(source)
		if err != nil {
			return nil, err
		}
		watch.Key = append(watch.Key, e.b.fold(in.settle(bound)))
	}
	id := &ir.Call{Fn: builtin.RowID(), Typ: types.T(types.TIDOID)}
	for _, attr := range ir.KeyPositions(e.rel) {
		id.Args = append(id.Args, &ir.Column{Index: attr, Typ: e.rel.Columns[attr].Type, Name: e.rel.Columns[attr].Name})
	}
	watch.Key = append(watch.Key, id)
	for _, bound := range watch.Key {
		ir.Walk(bound, func(x ir.Expr) bool {
			c, ok := x.(*ir.Column)
			concerned = concerned || ok && slices.Contains(w.Set, int16(c.Index+1))
			return true
		})
	}
	if !concerned {
		return nil, nil
	}
	return watch, nil
}

// arbitrate sets Insert.Exclusions for ON CONFLICT DO NOTHING without a target.
func (e excluder) arbitrate(n *ir.Insert) error {
	if o := n.OnConflict; o == nil || o.DoUpdate || len(o.Arbiters) > 0 || e.b.env.Checked {
		return nil
	}
	for _, w := range n.Watches {
		if w.Kind == 'x' {
			n.Exclusions = append(n.Exclusions, w)
		}
	}
	return immediate(slices.DeleteFunc(slices.Clone(e.rel.Indexes), func(x *catalog.Index) bool { return x.Excludes == nil })...)
}

// named sets Insert.Exclusions if ON CONFLICT names an exclusion constraint, and reports that.
func (e excluder) named(n *ir.Insert, o *sql.OnConflict) (bool, error) {
	i := slices.IndexFunc(n.Watches, func(w *ir.Watch) bool { return o != nil && w.Kind == 'x' && w.Name == o.Constraint })
	if i < 0 {
		return false, nil
	}
	if o.DoUpdate {
		return true, types.Errorf("42809", "ON CONFLICT DO UPDATE not supported with exclusion constraints")
	}
	n.Exclusions = n.Watches[i : i+1]
	x, _ := e.rel.IndexByOID(n.Watches[i].Index)
	return true, immediate(x)
}

// ExclusionTypes returns the types of the keys of an exclusion constraint's index.
func ExclusionTypes(rel *catalog.Relation, x *catalog.Index, env Env) ([]types.Type, error) {
	env.Kept, env.Role = true, 0
	out := make([]types.Type, len(x.Keys))
	for i, k := range x.Keys {
		if k.Column != 0 {
			out[i] = rel.Columns[k.Column-1].Type
			continue
		}
		bound, err := BindExpr(x.Keys[i].ParsedExpr(), rel, types.Type{}, env)
		if err != nil {
			return nil, err
		}
		out[i] = bound.Type()
	}
	return out, nil
}
