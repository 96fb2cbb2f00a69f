package ddl

import (
	"cmp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// relabeller has stored definitions follow the new name of an enumerated type's label. They are
// text, in which a literal does not say its type: that is found by binding them to the catalog
// before the rename.
type relabeller struct {
	*applier
	enum types.OID
	from string
}

// relabel runs after the type has been changed.
func (a *applier) relabel(enum types.OID, from string) error {
	l := relabeller{a, enum, from}
	for r := range a.cat().Relations() {
		if r.Virtual || r.Kind == catalog.KindIndex {
			continue
		}
		if err := cmp.Or(l.checkIndexes(r), l.checkOptions(r)); err != nil {
			return err
		}
	}
	before := depend.New(l.bindBefore())
	for _, o := range before.Definitions() {
		for _, t := range depend.Texts(a.before, o) {
			if !t.Contains(from) {
				continue
			}
			if err := l.renameIn(before.Bind(t)); err != nil {
				return cmp.Or(before.Err(), err)
			}
		}
	}
	return before.Err()
}

var dropQuoting = strings.NewReplacer(`'`, "", `"`, "", `\`, "")

// mayName reports whether a text can contain the label, however it is quoted.
func (l relabeller) mayName(text string) bool {
	return text != "" && strings.Contains(dropQuoting.Replace(text), dropQuoting.Replace(l.from))
}

func (l relabeller) bindBefore() binder.Env {
	env := l.bindKept()
	env.Catalog, env.Role, env.Meanings = l.before, 0, &binder.Meanings{}
	return env
}

func (l relabeller) refuse(user string) *types.Error {
	return types.Errorf("0A000", "cannot rename enum label %q because %s depends on its name", l.from, user)
}

// renameIn rewrites the literals of a bound text that have the label. If binding has failed, their
// types are unknown, so it refuses any literal that may have the label.
func (l relabeller) renameIn(b *depend.Bound) (err error) {
	changed := false
	sql.Inspect(b.Trees, func(n any) bool {
		lit, ok := n.(*sql.Literal)
		if !ok || lit.Kind != 's' || !l.mayName(lit.Text) {
			return true
		}
		if b.Err != nil {
			err = l.refuse(depend.Describe(l.cat(), l.env.SearchPath, b.Owner)).
				WithDetail("Its definition is invalid: %s.", types.AsError(b.Err).Message).WithHint("Drop or replace it first.")
		} else if c := b.Meanings.Literals[lit]; c != nil {
			if text := types.ToText(c.Typ, types.Relabel(c.Typ, c.Value, l.cat())); text != types.ToText(c.Typ, c.Value) {
				lit.Text, changed = text, true
			}
		}
		return true
	})
	if err != nil || !changed {
		return err
	}
	return l.storeText(b.Printed())
}

// inType reports whether the values of a type contain those of the enumerated one.
func (l relabeller) inType(t types.Type) bool {
	c := types.CompositeOf(t.OID &^ 1)
	return t.OID&^1 == l.enum || c != nil && slices.ContainsFunc(c.Types, l.inType)
}

// checkIndexes refuses the rename if an index casts between the type and text, which PostgreSQL
// does not allow: its entries would no longer match the rows.
func (l relabeller) checkIndexes(r *catalog.Relation) error {
	for _, x := range r.Indexes {
		if l.castsLabel(x.WhereExpr(), r) || slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool { return l.castsLabel(k.ParsedExpr(), r) }) {
			return l.refuse("index " + x.Name).WithHint("Drop the index, and create it again after the rename.")
		}
	}
	return nil
}

func (l relabeller) castsLabel(e sql.Expr, r *catalog.Relation) (found bool) {
	if e == nil {
		return false
	}
	if bound, err := binder.BindExpr(e, r, types.Type{}, l.bindBefore()); err == nil {
		ir.Walk(bound, func(e ir.Expr) bool {
			c, ok := e.(*ir.Cast)
			found = found || ok && l.inType(c.Typ) != l.inType(c.Arg.Type())
			return !found
		})
	}
	return found
}

// checkOptions refuses the rename if a table's placement or conflict rule names the label.
func (l relabeller) checkOptions(r *catalog.Relation) error {
	if !placedByCommittedLabels(l.cat(), r) {
		return l.refuse("the placement of " + l.described(r)).WithHint("Change the table's placement first, or add a new label.")
	}
	names := func(o sql.Option) bool {
		return o.Namespace == "helios" && o.Name == "resolve" && o.Value != nil && strings.Contains(*o.Value, "'") && l.mayName(*o.Value)
	}
	if slices.ContainsFunc(r.Options, names) && slices.ContainsFunc(r.Visible(), func(c *catalog.Column) bool { return l.inType(c.Type) }) {
		return l.refuse("helios.resolve of " + l.described(r)).WithHint("Reset the option, and set it again after the rename.")
	}
	return nil
}

// placedByCommittedLabels reports whether the range bounds and zone values of a table mean the same
// in cat as under the committed labels, by which package placement reads them.
func placedByCommittedLabels(cat *catalog.Catalog, r *catalog.Relation) bool {
	differ := func(column int16, texts []string) bool {
		t := r.Columns[column-1].Type
		return types.IsUserDefined(t.OID) && slices.ContainsFunc(texts, func(text string) bool {
			own, err := types.ParseText(t, text, &types.Settings{Labels: cat})
			return err != nil || types.ToText(t, types.Relabel(t, own, nil)) != text
		})
	}
	switch p := r.Placement; p.Strategy {
	case catalog.Range:
		return !differ(p.KeyColumns[0], p.SplitAt)
	case catalog.Geo:
		return !slices.ContainsFunc(p.Zones, func(z catalog.Zone) bool { return differ(p.ZoneColumn, z.Values) })
	}
	return true
}

// checkPlacedLabels refuses to place rows by a label that the transaction has renamed.
func (a *applier) checkPlacedLabels() error {
	for _, r := range a.edit.Relations() {
		if !placedByCommittedLabels(a.cat(), r) {
			return notYet("placing a table by an enum label that its transaction has renamed", "Commit the rename first.")
		}
	}
	return nil
}
