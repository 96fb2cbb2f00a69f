package ddl

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/sql/plpgsql"
	"github.com/heliosdb/helios/types"
)

// checksBodies is the setting check_function_bodies.
func (a *applier) checksBodies() bool {
	b := a.env.Bind.Builtin
	if b == nil || b.Settings == nil {
		return true
	}
	value, _ := b.Settings("check_function_bodies")
	return value != "off"
}

// examineBody checks the body of a new routine and stores what it shows. What is stored does not
// depend on check_function_bodies, because only the router checks.
func (a *applier) examineBody(f *catalog.Function) error {
	analysis, err := plpgsql.Analyze(f)
	checks := a.checksBodies() || f.Standard != ""
	if err != nil {
		if checks {
			return err
		}
		return nil
	}
	next := *f
	next.Computes, next.Calls = analysis.Computes, analysis.Calls
	polymorphic := f.Uses(func(t catalog.TypeRef) bool { return builtin.IsPolymorphic(t.Type.OID) })
	if polymorphic && f.Standard != "" {
		return errDefinition("SQL function with unquoted function body cannot have polymorphic arguments")
	}
	if checks && f.Language == "sql" && !polymorphic && (f.Standard != "" || !slices.ContainsFunc(analysis.Statements, a.namesTempTable)) {
		if err := a.bindBody(f, analysis.Statements); err != nil {
			e := types.AsError(unplaced(err))
			e.Where = fmt.Sprintf("SQL function %q", f.Name)
			return e
		}
	}
	if f.Standard != "" {
		next.Source = printStatements(analysis.Statements)
	}
	a.edit.PutFunction(&next)
	return nil
}

// namesTempTable reports whether a statement names a table that only the session's catalog has.
func (a *applier) namesTempTable(stmt sql.Statement) (found bool) {
	b := a.env.Bind.Builtin
	sql.Inspect(stmt, func(n any) bool {
		if t, ok := n.(*sql.Table); ok && b != nil && b.Catalog != nil {
			oid, exists := b.Catalog.Lookup(builtin.ClassRelation, t.Name.String())
			_, shared := a.cat().ByOID(oid)
			found = found || exists && !shared
		}
		return !found
	})
	return found
}

// bindBody binds the queries of a function in SQL, and qualifies the names in a standard body.
func (a *applier) bindBody(f *catalog.Function, body []sql.Statement) error {
	var last *plan.Query
	for _, stmt := range body {
		last = nil
		switch stmt.(type) {
		case *sql.Select, *sql.Insert, *sql.Update, *sql.Delete, *sql.Merge:
		default:
			if f.Standard != "" {
				return types.Errorf("0A000", "only queries are supported in an unquoted SQL function body")
			}
			continue
		}
		env := a.bind()
		env.Variables, env.Meanings, env.Fires = plpgsql.Arguments(a.cat(), f), &binder.Meanings{}, true
		if i := slices.IndexFunc(f.Settings, func(s catalog.Setting) bool { return s.Name == "search_path" }); i >= 0 && f.Standard == "" {
			env.SearchPath = f.Settings[i].Names()
		}
		var err error
		if last, err = plan.Bind(stmt, env); err != nil {
			return err
		}
		if f.Standard != "" {
			qualifyCalls(stmt, env.Meanings)
			a.qualifyNames(stmt)
			if err := cmp.Or(a.qualifyConstants(stmt), storedValues{a}.fixConstants(stmt, env.Meanings)); err != nil {
				return err
			}
		}
	}
	return a.checkResult(f, last)
}

// qualifyNames writes the schemas of the relations and types in a statement.
func (a *applier) qualifyNames(stmt sql.Statement) {
	ctes := map[string]bool{}
	sql.Inspect(stmt, func(n any) bool {
		switch n := n.(type) {
		case *sql.CTE:
			ctes[n.Name] = true
		case *sql.Cast:
			n.Type = a.qualifyType(n.Type)
		case *sql.Table:
			if r, err := a.cat().Resolve(a.env.SearchPath, n.Name); err == nil && !ctes[n.Name.String()] {
				n.Name = sql.Name{r.Schema, r.Name}
			}
		}
		return true
	})
}

// checkResult compares the last statement of a function in SQL with the declared result.
func (a *applier) checkResult(f *catalog.Function, last *plan.Query) error {
	if f.Result.Type.OID == types.VoidOID {
		return nil
	}
	mismatch := errDefinition("return type mismatch in function declared to return %s", a.cat().TypeText(f.Result, a.env.SearchPath))
	if last == nil || last.Columns == nil {
		return mismatch.WithDetail("Function's final statement must be SELECT or INSERT/UPDATE/DELETE RETURNING.")
	}
	want := []types.Type{f.Result.Type}
	if types.IsRow(f.Result.Type.OID) && (len(last.Columns) != 1 || !types.IsRow(last.Columns[0].Type.OID)) {
		want = nil
		for _, c := range a.cat().RowColumns(f.Result) {
			want = append(want, c.Type)
		}
		for _, p := range f.Outputs() {
			if f.Result.Row == 0 {
				want = append(want, p.Type)
			}
		}
		if want == nil {
			return nil
		}
	}
	if len(last.Columns) != len(want) {
		return mismatch.WithDetail("Final statement returns %d columns instead of %d.", len(last.Columns), len(want))
	}
	for i, c := range last.Columns {
		// Planning has given untyped literals the type text; they are converted when the function runs.
		if _, ok := builtin.FindCast(c.Type.OID, want[i].OID, 'a'); !ok && !last.Untyped(i) {
			return mismatch.WithDetail("Final statement returns %s instead of %s at column %d.", c.Type, want[i], i+1)
		}
	}
	return nil
}

// qualifyCalls writes the schema into each call that has resolved to a user's function, so that a
// stored text means the same under any search path.
// It leaves out what m says of the trees of the catalog, such as the queries of views, which all sessions share.
func qualifyCalls[T any](tree T, m *binder.Meanings) {
	sql.Inspect(tree, func(n any) bool {
		switch n := n.(type) {
		case *sql.Literal:
			if object, ok := m.SearchObjects[n]; ok {
				n.Text = object.Name.String()
			}
		case *sql.FuncCall:
			if fn := m.Calls[n]; fn != nil && fn.Routine != nil {
				n.Name = sql.Name{ir.RoutineOf(fn).Schema, fn.Name}
			}
		}
		return true
	})
}

// qualifyCallsIn applies qualifyCalls to an expression over the columns of rel, which may be nil. It returns what the
// expression's names and strings mean.
func (a *applier) qualifyCallsIn(e sql.Expr, rel *catalog.Relation, want types.Type) *binder.Meanings {
	env := a.bind()
	env.Meanings = &binder.Meanings{}
	_, _ = binder.BindExpr(e, rel, want, env) // the caller binds it again and reports errors
	qualifyCalls(e, env.Meanings)
	return env.Meanings
}

// qualifyConstants resolves the relations that a standard body names in strings, as PostgreSQL does when
// it creates the routine.
func (a *applier) qualifyConstants(stmt sql.Statement) (err error) {
	sql.Inspect(stmt, func(n any) bool {
		if err == nil {
			qualifyRegclass(n, func(lit *sql.Literal) *sql.Literal { return a.qualifyText(lit, &err) })
		}
		if types.CodeOf(err) == "42602" { // a number stays as it is, and the binder reads it
			err = nil
		}
		return err == nil
	})
	return err
}
