package ddl

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/types"
)

// createComposite is CREATE TYPE … AS (…).
func (a *applier) createComposite(s *sql.CreateComposite) error {
	schema, name, err := a.cat().ResolveNew(a.env.SearchPath, s.Name)
	if err != nil {
		return err
	}
	name = types.TruncateName(name)
	if err := cmp.Or(a.mayCreateIn(schema, name), freeTypeName(a.cat(), schema, name)); err != nil {
		return err
	}
	r := &catalog.Relation{OID: a.edit.NextOID(), Schema: schema, Name: name, Kind: catalog.KindComposite, Owner: a.user.OID}
	for i := range s.Columns {
		if err := a.addAttribute(r, &s.Columns[i]); err != nil {
			return err
		}
	}
	r.RowType = a.compositeOID(r, "", nil)
	return a.edit.AddRelation(r)
}

// compositeOID draws the OID of a composite type, other than those in drawn.
func (a *applier) compositeOID(r *catalog.Relation, seed string, drawn map[types.OID]bool) types.OID {
	return r.Composite().NewOID(fmt.Sprint(seed, a.edit.NextOID()), func(oid types.OID) bool {
		_, taken := a.cat().CompositeByOID(oid)
		return taken || drawn[oid]
	})
}

func (a *applier) addAttribute(r *catalog.Relation, d *sql.ColumnDef) error {
	const attributesMax = 1600
	if _, taken := r.Column(d.Name); taken {
		return types.Errorf("42701", "column %q specified more than once", d.Name)
	}
	if len(r.Columns) == attributesMax {
		return types.Errorf("54011", "types can have at most %d attributes", attributesMax)
	}
	r.Columns = append(r.Columns, catalog.Column{Num: int16(len(r.Columns) + 1), Name: d.Name})
	return a.setAttributeType(r, &r.Columns[len(r.Columns)-1], d.Type, d.Collation)
}

// compositeDepthMax bounds the nesting of types, because each level doubles the quotes in a value's text.
const compositeDepthMax = 8

func (a *applier) setAttributeType(r *catalog.Relation, c *catalog.Column, name sql.TypeName, collation sql.Name) error {
	if len(collation) > 0 {
		stored, err := collationDefiner{a}.declared(collation, types.T(types.TextOID))
		if err != nil {
			return err
		}
		if order, _ := a.cat().OrderOf(stored); order != a.cat().Database().Locale.Order {
			return notYet("a collation for an attribute of a composite type", "Declare a domain with the collation, and use that.")
		}
	}
	t, err := binder.ResolveDeclared(name, false, a.cat(), a.env.SearchPath)
	switch {
	case err != nil:
		return place(err, name.At)
	case t.Row == r.OID:
		return types.Errorf("42P16", "composite type %s cannot be made a member of itself", r.Name)
	case t.Row != 0 && !types.IsUserDefined(t.Type.OID):
		return notYet("the row type of a table inside a composite type", "Create a type with the table's columns.")
	case len(nestedTypes(a.cat(), t.Type)) >= compositeDepthMax:
		return types.Errorf("54000", "composite types can be nested at most %d levels deep", compositeDepthMax)
	}
	c.Type, c.Dims, c.Domain = t.Type, name.Dims, t.Domain
	return checkStored(c.Name, t.Type)
}

// nestedTypes returns the composite types in a type, level by level.
func nestedTypes(cat *catalog.Catalog, t types.Type) (levels [][]*catalog.Relation) {
	for members := []types.Type{t}; ; {
		var level []*catalog.Relation
		var inner []types.Type
		for _, m := range members {
			if r, ok := cat.CompositeByOID(m.OID); ok && !slices.Contains(level, r) {
				level, inner = append(level, r), append(inner, r.Composite().Types...)
			}
		}
		if level == nil {
			return levels
		}
		levels, members = append(levels, level), inner
	}
}

// checkStoredFields refuses to store a composite type with a field of a domain, whose constraints
// nothing would check, or of regclass and its kin, which a dump would write as a number.
func (a *applier) checkStoredFields(t types.Type) error {
	for _, r := range slices.Concat(nestedTypes(a.cat(), t)...) {
		if slices.ContainsFunc(r.Visible(), func(c *catalog.Column) bool { return c.Domain != 0 }) {
			return notYet("a column of a composite type that has a field of a domain", "Use the domain's base type in the field, and a CHECK constraint.")
		}
		for _, field := range r.Composite().Types {
			if info := types.Lookup(cmp.Or(types.ElemOf(field.OID), field.OID)); info.Kind == 'b' && strings.HasPrefix(info.Name, "reg") {
				return notYet("a column of a composite type that has a field of type "+info.Name, "Store the name as text.")
			}
		}
	}
	return nil
}

// onComposite calls change if a name means a composite type, which the user must own.
func (a *applier) onComposite(name sql.Name, change func(*catalog.Relation) error) (found bool, err error) {
	r, err := a.resolve(name)
	if err != nil || r.Kind != catalog.KindComposite {
		return false, nil
	}
	if err := a.owns(r.Owner, "type", r.Name); err != nil {
		return true, err
	}
	return true, change(r)
}

// alterComposite is ALTER TYPE other than RENAME.
func (a *applier) alterComposite(r *catalog.Relation, cmds []sql.AlterCmd) error {
	switch c := cmds[0]; c.Kind {
	case "owner":
		return a.changeOwner(r, c.Name)
	case "set schema":
		return a.moveSchema(r, c.Name)
	}
	if err := a.releaseAttributes(r, cmds); err != nil {
		return err
	}
	return a.reshaping(r, "", func() error {
		next := r.Clone()
		for i := range cmds {
			if err := a.alterAttribute(next, &cmds[i]); err != nil {
				return err
			}
		}
		return a.replaceComposite(next)
	})
}

// releaseAttributes refuses to drop or retype an attribute that is in use. With CASCADE it drops the users of
// a dropped one.
func (a *applier) releaseAttributes(r *catalog.Relation, cmds []sql.AlterCmd) error {
	for _, c := range cmds {
		column, ok := r.Column(c.Name)
		if ok && c.Kind == "alter type" {
			if err := a.checkRetypable(r, column); err != nil {
				return err
			}
		}
		if !ok || c.Kind != "drop column" {
			continue
		}
		target := []depend.Object{depend.ColumnOf(r.OID, column.Num)}
		closure := depend.New(a.bind()).Closure(target)
		if len(closure.Cascades) == 0 {
			continue
		} else if !c.Cascade {
			return dependencyError(a.cat(), a.env.SearchPath, target, closure)
		}
		var users []depend.Object
		for _, e := range closure.Cascades {
			users, a.cascades = append(users, e.From), append(a.cascades, depend.Describe(a.cat(), a.env.SearchPath, e.From))
		}
		if err := a.dropObjects(true, users...); err != nil {
			return err
		}
	}
	return nil
}

func (a *applier) alterAttribute(r *catalog.Relation, c *sql.AlterCmd) error {
	switch column, ok := r.Column(c.Name); {
	case c.Kind == "add column":
		return a.addAttribute(r, c.Column)
	case !ok:
		return a.missing("column", c.Name, c.IfExists, "42703")
	case c.Kind == "alter type":
		return a.setAttributeType(r, column, *c.Type, c.Collation)
	}
	withoutAttribute(r, c.Name)
	return nil
}

// withoutAttribute removes an attribute from a copy of a composite type, and returns that.
func withoutAttribute(r *catalog.Relation, name string) *catalog.Relation {
	r.Columns = slices.DeleteFunc(r.Columns, func(column catalog.Column) bool { return column.Name == name })
	for i := range r.Columns {
		r.Columns[i].Num = int16(i + 1)
	}
	return r
}

// renameComposite renames a composite type, or one of its attributes.
func (a *applier) renameComposite(r *catalog.Relation, attribute, to string) error {
	if attribute == "" {
		return a.moveType(depend.OfRelation(r), r.Schema, to)
	}
	next := r.Clone()
	c, ok := next.Column(attribute)
	if !ok {
		return types.Errorf("42703", "column %q does not exist", attribute)
	}
	if _, taken := next.Column(to); taken {
		return types.Errorf("42701", "column %q of relation %q already exists", to, r.Name)
	}
	c.Name = to
	return a.reshaping(r, attribute, func() error { return a.replaceComposite(next) })
}

// replaceComposite stores a type with other attributes under a new OID, to which routines follow.
func (a *applier) replaceComposite(r *catalog.Relation) error {
	old := r.RowType
	for _, e := range depend.New(a.bind()).Dependents(depend.OfRelation(r)) {
		if user := e.From.Definition(); user.OID != r.OID && user.Kind != depend.Routine && (user.Kind != depend.Domain || e.Text == 0) {
			return types.Errorf("0A000", "cannot alter type %q because %s uses it", r.Name, depend.Describe(a.cat(), a.env.SearchPath, e.From)).
				WithHint("Create a new type, and convert columns by ALTER COLUMN … TYPE … USING.")
		}
	}
	r.RowType = a.compositeOID(r, "", nil)
	changeRoutines(a.edit, catalog.Mention{}, func(f *catalog.Function) (changed bool) {
		follow := func(t *catalog.TypeRef) {
			if t.Row != r.OID && t.Type.OID&^1 != old {
				return
			}
			array := types.IsArray(t.Type.OID)
			if t.Type.OID, changed = r.RowType, true; array {
				t.Type.OID++
			}
		}
		if follow(&f.Result); f.Aggregate != nil {
			f.Aggregate = new(*f.Aggregate)
			follow(&f.Aggregate.State)
		}
		f.Params = slices.Clone(f.Params)
		for i := range f.Params {
			follow(&f.Params[i].TypeRef)
		}
		return changed
	})
	return a.edit.ReplaceRelation(r)
}
