package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// storedValues sees to it that a stored expression has one value for a row, whoever computes it.
type storedValues struct{ *applier }

// fixConstants rewrites the strings of a new text, which m describes, so that every session reads them as this one does.
func (s storedValues) fixConstants(tree any, m *binder.Meanings) error {
	if s.kept {
		return nil
	}
	fixed, err := depend.FixConstants(tree, m, s.env.Bind.Builtin.WithLabels(s.cat()))
	if err != nil {
		return err
	}
	for lit, text := range fixed {
		lit.Text = text
	}
	return nil
}

// fixRetyped fixes the strings that depend on the session because a column has got another type. They are read as
// the column's values are converted: in the time zone of this session.
func (s storedValues) fixRetyped() error {
	env := s.bind()
	env.Catalog = s.before
	before := depend.New(env)
	for _, r := range s.edit.Relations() {
		old, existed := s.before.ByOID(r.OID)
		if !existed || !slices.ContainsFunc(old.Columns, func(c catalog.Column) bool { return isRetyped(c, r) }) {
			continue
		}
		for _, t := range depend.Texts(s.cat(), depend.OfRelation(r)) {
			if was, ok := t.In(s.before); ok && before.OpenConstant(before.Bind(was)) != nil {
				continue // nobody knows what its author meant
			}
			g := depend.New(s.bind())
			if b := g.Bind(t); b.Err == nil && g.OpenConstant(b) != nil {
				if err := s.fixConstants(b.Trees, b.Meanings); err != nil {
					return err
				}
				if err := s.storeText(b.Printed()); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func isRetyped(old catalog.Column, now *catalog.Relation) bool {
	return int(old.Num) <= len(now.Columns) && now.Columns[old.Num-1].Type.OID != old.Type.OID
}

// rounding returns the influences on the keys of a B-tree, whose bits must be the same whenever they are computed.
func (s storedValues) rounding(table *catalog.Relation, x *catalog.Index) (found builtin.Influence) {
	for _, k := range x.Keys {
		if k.Expr == "" || x.Method != "btree" {
			continue
		}
		found |= s.influences(table, k.Expr)
	}
	return found
}

// influences returns what a key or the predicate of an index may depend on. text is empty if there is no expression.
func (s storedValues) influences(table *catalog.Relation, text string) builtin.Influence {
	if text == "" {
		return 0
	}
	e, err := sql.ParseExpr(text)
	if err != nil {
		return 0
	}
	bound, _ := binder.BindExpr(e, table, types.Type{}, s.bindKept()) // nil for an index that is invalid
	certain, suspected := ir.Influences(bound)
	return certain | suspected
}

// admitIndex refuses a new index whose entries another processor would not find.
func (s storedValues) admitIndex(table *catalog.Relation, x *catalog.Index) error {
	if s.rounding(table, x)&builtin.ByProcessor != 0 && !s.kept {
		return notYet("a key with a distance, a rank or another value whose last digits depend on the processor",
			"Store the value in a column, which for an index can be a generated one.")
	}
	s.markRounding(table, x)
	if x.Unique {
		return s.requireBaseTypes(table, x)
	}
	return nil
}

// requireBaseTypes refuses a key that decides which rows are allowed, if it would differ from its expression in a query.
func (s storedValues) requireBaseTypes(table *catalog.Relation, x *catalog.Index) error {
	asks := binder.AsksForDomain(x.Where, table, s.bindKept())
	for _, key := range x.Keys {
		asks = asks || binder.AsksForDomain(key.Expr, table, s.bindKept())
	}
	if asks && !s.kept {
		return notYet("a key that passes a domain or a row to a polymorphic function that calls pg_typeof",
			"Store the value in a generated column, or cast the argument to its base type.")
	}
	return nil
}

// markRounding records that all entries of an index are about to be computed by the current rules, if that concerns it.
func (s storedValues) markRounding(table *catalog.Relation, x *catalog.Index) {
	all := s.influences(table, x.Where)
	for _, k := range x.Keys {
		all |= s.influences(table, k.Expr)
	}
	x.FixedRounding = all&builtin.ByTextRules != 0 || s.rounding(table, x)&builtin.ByRelease != 0
}

// checkExecute checks EXECUTE on the routines that the statement has shards run over existing rows, which they do without a role.
func (s storedValues) checkExecute(stmt sql.Statement) error {
	switch stmt.(type) {
	case *sql.CreateIndex, *sql.Reindex, *sql.AlterTable, *sql.AlterDomain:
	default:
		return nil
	}
	g := depend.New(s.bind())
	for _, o := range depend.ChangedIn(s.cat(), s.edit.Changed()) {
		for _, t := range depend.Texts(s.cat(), o) {
			if s.computes(t) {
				if err := g.Bind(t).Meanings.MayExecute(s.cat(), s.user.OID); err != nil {
					return err
				}
			}
		}
	}
	for _, f := range s.change.Fills {
		old, _ := s.before.ByOID(f.Table)
		for _, c := range f.Convert {
			env := s.bindKept()
			env.Meanings = &binder.Meanings{}
			_, _ = binder.BindExpr(c.Expr, old, types.Type{}, env) // convert has reported errors
			if err := env.Meanings.MayExecute(s.cat(), s.user.OID); err != nil {
				return err
			}
		}
	}
	return g.Err()
}

// computes reports whether the statement evaluates a text for the existing rows.
func (s storedValues) computes(t depend.Text) bool {
	_, existed := t.In(s.before)
	fills := func(matches func(Fill) bool) bool { return slices.ContainsFunc(s.change.Fills, matches) }
	rewrites := fills(func(f Fill) bool { return f.Table == t.Owner.OID && (f.Kind == FillConvert || f.Kind == FillReplace) })
	switch t.Kind {
	case catalog.IndexText:
		fillsIt := fills(func(f Fill) bool { return f.Kind == FillIndex && f.Index == t.Part })
		return rewrites || fillsIt || slices.Contains(s.change.Online, t.Part)
	case catalog.CheckText:
		return fills(func(f Fill) bool { return f.Kind == FillCheck && f.Table == t.Owner.OID }) && (rewrites || !existed)
	case catalog.DomainCheckText:
		return !existed && fills(func(f Fill) bool { return f.Kind == FillCheck })
	case catalog.DefaultText, catalog.GeneratedText:
		old, ok := s.before.ByOID(t.Owner.OID)
		return ok && t.Position > len(old.Columns)
	}
	return false
}
