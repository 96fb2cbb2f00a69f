package ddl

import (
	"cmp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// checkConflictOptions validates the conflict options of the tables that a statement has changed.
func (a *applier) checkConflictOptions() error {
	for _, rel := range a.edit.Relations() {
		o, err := catalog.ParseConflictOptions(rel.Options)
		if err != nil {
			return err
		}
		if o.Strategy == "" || rel.Hidden {
			continue
		}
		number := func(t types.OID) bool {
			return slices.Contains([]types.OID{types.Int2OID, types.Int4OID, types.Int8OID, types.NumericOID, types.Float4OID, types.Float8OID}, t)
		}
		_, err = BindResolve(a.cat(), rel, o.Resolve)
		if err := cmp.Or(err, mergeable(rel, "counters", o.Counters, "a number", number), mergeable(rel, "sets", o.Sets, "an array", types.IsArray)); err != nil {
			return err
		}
		for _, name := range o.Home {
			if _, ok := rel.Column(name); !ok {
				return errOptionColumn("home_column", name)
			}
		}
	}
	return nil
}

func errOptionColumn(option, column string) error {
	return types.Errorf("42703", "column %q named in helios.%s does not exist", column, option).
		WithHint("To rename or drop such a column, RESET the option first.")
}

// mergeable requires columns that a merge may assign, and whose types fit.
func mergeable(rel *catalog.Relation, option string, names []string, kind string, fits func(types.OID) bool) error {
	key, _ := rel.PrimaryKey.Columns()
	for _, name := range names {
		switch c, ok := rel.Column(name); {
		case !ok:
			return errOptionColumn(option, name)
		case slices.Contains(key, c.Num) || c.Generated != 0:
			return types.Errorf("22023", "column %q in helios.%s is generated or part of the primary key", name, option)
		case fits != nil && !fits(c.Type.OID):
			return types.Errorf("42804", "column %q in helios.%s is not %s", name, option, kind)
		}
	}
	return nil
}

// BindResolve binds the SET list of helios.resolve. It returns an expression for each assigned column
// position, over the concatenation of the rows base, earlier and later. It returns nil for a rule
// that is empty or names a Go function.
func BindResolve(cat *catalog.Catalog, rel *catalog.Relation, rule string) (map[int]ir.Expr, error) {
	if rule == "" || strings.HasPrefix(rule, "go:") {
		return nil, nil
	}
	malformed := types.Errorf("22023", "invalid value for parameter \"helios.resolve\": %q", rule).
		WithHint("Give assignments such as price = greatest(earlier.price, later.price), or go:NAME for a Go function.")
	stmt, _ := sql.ParseOne("UPDATE t SET " + rule)
	update, ok := stmt.(*sql.Update)
	if !ok || update.Where != nil || len(update.From)+len(update.Returning) > 0 {
		return nil, malformed
	}
	sides := &catalog.Relation{Name: rel.Name, Kind: catalog.KindComposite}
	for _, side := range []string{"base.", "earlier.", "later."} {
		for _, c := range rel.Columns {
			sides.Columns = append(sides.Columns, catalog.Column{Num: int16(len(sides.Columns) + 1), Name: side + c.Name, Type: c.Type, Dropped: c.Dropped})
		}
	}
	out := map[int]ir.Expr{}
	for _, set := range update.Set {
		if len(set.Columns) != 1 || set.Places != nil {
			return nil, malformed
		}
		if err := mergeable(rel, "resolve", set.Columns, "", nil); err != nil {
			return nil, err
		}
		if binder.HasQuery(set.Value) {
			return nil, notYet("a subquery in helios.resolve", "Use only the columns of base, earlier and later.")
		}
		c, _ := rel.Column(set.Columns[0])
		value := sql.Rewrite(set.Value, func(e sql.Expr) sql.Expr {
			if ref, ok := e.(*sql.ColumnRef); ok && !ref.Star {
				ref.Parts = []string{strings.Join(ref.Parts, ".")}
			}
			return e
		})
		e, err := binder.BindExpr(value, sides, c.Type, binder.Env{Catalog: cat.In(rel.Database), SearchPath: []string{"public"}, Builtin: &builtin.Context{}})
		if err != nil {
			return nil, types.Errorf(types.CodeOf(err), "helios.resolve: %s", types.AsError(err).Message)
		}
		if volatile(e) {
			return nil, types.Errorf("42P17", "helios.resolve must be deterministic: its functions must be marked IMMUTABLE")
		}
		out[int(c.Num)-1] = e
	}
	return out, nil
}
