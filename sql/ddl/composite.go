package ddl

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/types"
)

// createComposite is CREATE TYPE … AS (…).
func (a *applier) createComposite(s *sql.CreateComposite) error {
	schema, name, err := a.cat().ResolveNew(a.env.SearchPath, s.Name)
	if err != nil {
		return err
	}
	name = types.TruncateName(name)
	if err := cmp.Or(a.mayCreateIn(schema, name), a.freeTypeName(schema, name)); err != nil {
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
	a.needs(protocol.Replication)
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
	t, err := plan.ResolveDeclared(name, false, a.cat(), a.env.SearchPath)
	switch {
	case err != nil:
		return place(err, name.At)
	case t.Row == r.OID:
		return types.Errorf("42P16", "composite type %s cannot be made a member of itself", r.Name)
	case t.Row != 0 && !types.IsUserDefined(t.Type.OID):
		return notYet("the row type of a table inside a composite type", "Create a type with the table's columns.")
	case len(a.nestedTypes(t.Type)) >= compositeDepthMax:
		return types.Errorf("54000", "composite types can be nested at most %d levels deep", compositeDepthMax)
	}
	c.Type, c.Dims, c.Domain = t.Type, name.Dims, t.Domain
	return checkStored(c.Name, t.Type)
}

// nestedTypes returns the composite types in a type, level by level.
func (a *applier) nestedTypes(t types.Type) (levels [][]*catalog.Relation) {
	for members := []types.Type{t}; ; {
		var level []*catalog.Relation
		var inner []types.Type
		for _, m := range members {
			if r, ok := a.cat().CompositeByOID(m.OID); ok && !slices.Contains(level, r) {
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
	for _, r := range slices.Concat(a.nestedTypes(t)...) {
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
	next := r.Clone()
	for i := range cmds {
		if err := a.alterAttribute(next, &cmds[i]); err != nil {
			return err
		}
	}
	return a.replaceComposite(next)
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
	r.Columns = slices.DeleteFunc(r.Columns, func(column catalog.Column) bool { return column.Name == c.Name })
	for i := range r.Columns {
		r.Columns[i].Num = int16(i + 1)
	}
	return nil
}

// renameComposite renames a composite type, or one of its attributes.
func (a *applier) renameComposite(r *catalog.Relation, attribute, to string) error {
	if attribute == "" {
		if err := a.freeTypeName(r.Schema, to); err != nil {
			return err
		}
		return a.move(r, sql.Name{r.Schema, to})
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
	return a.replaceComposite(next)
}

// replaceComposite stores a type with other attributes under a new OID, to which routines follow.
func (a *applier) replaceComposite(r *catalog.Relation) error {
	old := r.RowType
	users := a.columnsOfType(old)
	for _, other := range a.cat().Mentioning(sql.Name{r.Schema, r.Name}) {
		users = append(users, dependent{what: a.described(other)})
	}
	if len(users) > 0 {
		return types.Errorf("0A000", "cannot alter type %q because %s uses it", r.Name, users[0].what).
			WithHint("Create a new type, and convert columns by ALTER COLUMN … TYPE … USING.")
	}
	r.RowType = a.compositeOID(r, "", nil)
	a.changeRoutines(catalog.Mention{}, func(f *catalog.Function) (changed bool) {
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

// columnsOfType lists the columns, views and domains that have an enumerated or composite type, or
// its array. It drops the retired tables that have one, which only older snapshots read.
func (a *applier) columnsOfType(oid types.OID) (deps []dependent) {
	if !types.IsUserDefined(oid) {
		return nil
	}
	for _, r := range a.cat().WithColumnOf(oid) {
		for _, c := range r.Visible() {
			if c.Type.OID&^1 != oid || r.Kind == catalog.KindIndex || r.Hidden && r.Transition == nil {
				continue
			}
			if r.Retired() {
				a.edit.DropRelation(r.OID)
				a.fill(Fill{Kind: DropTable, Table: r.OID})
				break
			}
			if r.View != "" {
				deps = append(deps, dependent{what: a.described(r), oid: r.OID, drop: func() error { return a.dropWith(r, true) }})
				break
			}
			deps = append(deps, dependent{what: "column " + c.Name + " of " + a.described(r), oid: r.OID, drop: func() error { return a.dropColumnOf(r.OID, c.Name) }})
		}
	}
	for _, d := range a.cat().DomainsMentioning(catalog.Mention{OID: oid}) {
		if d.Type.OID&^1 == oid {
			deps = append(deps, dependent{what: "type " + d.Name, drop: func() error { return a.dropDomain(d, true) }})
		}
	}
	return deps
}
