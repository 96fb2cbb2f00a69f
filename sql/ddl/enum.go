package ddl

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/extension"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/types"
)

// createEnum is CREATE TYPE … AS ENUM.
func (a *applier) createEnum(s *sql.CreateEnum) error {
	schema, name, err := a.cat().ResolveNew(a.env.SearchPath, s.Name)
	if err != nil {
		return err
	}
	name = types.TruncateName(name)
	if err := a.mayCreateIn(schema, name); err != nil {
		return err
	}
	if err := a.freeTypeName(schema, name); err != nil {
		return err
	}
	taken := func(oid types.OID) bool { _, ok := a.cat().EnumByOID(oid); return ok }
	e := &catalog.Enum{Owner: a.user.OID, Enum: types.Enum{
		OID:    types.EnumOID(schema, name, s.Labels, a.edit.NextOID(), taken),
		Schema: schema, Name: name,
	}}
	for i, label := range s.Labels {
		if err := freeLabel(e, label); err != nil {
			return err
		}
		e.Labels = append(e.Labels, &types.EnumLabel{OID: a.edit.NextOID(), Name: label, Order: int64(i+1) * types.EnumStep})
	}
	a.edit.PutEnum(e)
	return nil
}

// freeTypeName refuses the name of a type or a relation, whose rows have a type.
func (a *applier) freeTypeName(schema, name string) error {
	_, isEnum := a.cat().Enum(nil, sql.Name{schema, name})
	_, isDomain := a.cat().Domain(nil, sql.Name{schema, name})
	r, isRelation := a.cat().Relation(schema, name)
	if isEnum || isDomain || isRelation && r.Kind != catalog.KindIndex && r.Kind != catalog.KindSequence {
		return types.Errorf("42710", "type %q already exists", name)
	}
	return nil
}

func freeLabel(e *catalog.Enum, label string) error {
	if len(label) > 63 {
		return types.Errorf("42602", "invalid enum label %q", label).WithDetail("Labels must be 63 bytes or less.")
	}
	if slices.ContainsFunc(e.Labels, func(l *types.EnumLabel) bool { return l.Name == label }) {
		return types.Errorf("23505", "duplicate key value violates unique constraint \"pg_enum_typid_label_index\"")
	}
	return nil
}

// enum finds an enumerated type that the user owns.
func (a *applier) enum(name sql.Name) (*catalog.Enum, error) {
	e, ok := a.cat().Enum(a.env.SearchPath, name)
	if !ok {
		if info := types.LookupName(name[len(name)-1]); info != nil {
			return nil, types.Errorf("42501", "must be owner of type %s", info.Name)
		}
		return nil, types.Errorf("42704", "type %q does not exist", name.String())
	}
	return e, a.owns(e.Owner, "type", e.Name)
}

// alterEnum adds a label or renames one.
func (a *applier) alterEnum(s *sql.AlterEnum) error {
	e, err := a.enum(s.Name)
	if err != nil {
		return err
	}
	if !types.IsEnum(e.OID) {
		return types.Errorf("42809", "%s is not an enum", e.Name)
	}
	next := *e
	next.Labels = slices.Clone(e.Labels)
	at := func(label string) (int, error) {
		i := slices.IndexFunc(next.Labels, func(l *types.EnumLabel) bool { return l.Name == label })
		if i < 0 {
			return 0, types.Errorf("22023", "%q is not an existing enum label", label)
		}
		return i, nil
	}
	_, missing := at(s.New)
	if missing == nil && s.IfNotExists {
		a.notice("42710", "enum label %q already exists, skipping", s.New)
		return nil
	}
	if missing == nil {
		return types.Errorf("42710", "enum label %q already exists", s.New)
	}
	if err := freeLabel(&next, s.New); err != nil {
		return err
	}
	if s.Old != "" {
		i, err := at(s.Old)
		if err != nil {
			return err
		}
		label := *next.Labels[i]
		label.Name = s.New
		next.Labels[i] = &label
		a.edit.PutEnum(&next)
		return a.relabel(e.OID, s.Old)
	}
	i := len(next.Labels)
	if s.Neighbor != "" {
		if i, err = at(s.Neighbor); err != nil {
			return err
		}
		if s.After {
			i++
		}
	}
	order, err := orderBetween(next.Labels, i)
	if err != nil {
		return err
	}
	next.Labels = slices.Insert(next.Labels, i, &types.EnumLabel{OID: a.edit.NextOID(), Name: s.New, Order: order})
	a.edit.PutEnum(&next)
	return nil
}

// orderBetween is the order of a label that comes to stand at i.
func orderBetween(labels []*types.EnumLabel, i int) (int64, error) {
	switch {
	case len(labels) == 0:
		return types.EnumStep, nil
	case i == 0:
		return labels[0].Order - types.EnumStep, nil
	case i == len(labels):
		return labels[i-1].Order + types.EnumStep, nil
	}
	low, high := labels[i-1].Order, labels[i].Order
	if high-low < 2 {
		return 0, types.Errorf("54000", "there is no room for a further label here").
			WithHint("Add the label at another position, or create a new type.")
	}
	return low + (high-low)/2, nil
}

// enumsOf are the enumerated types of a schema.
func (a *applier) enumsOf(schema string) []*catalog.Enum {
	return slices.DeleteFunc(a.cat().Enums(), func(e *catalog.Enum) bool { return e.Schema != schema })
}

func (a *applier) dropType(name sql.Name, s *sql.Drop) error {
	if found, err := a.onComposite(name, func(r *catalog.Relation) error { return a.dropWith(r, s.Cascade) }); found {
		return err
	}
	if _, ok := a.cat().Enum(a.env.SearchPath, name); !ok && types.LookupName(name[len(name)-1]) == nil {
		return a.missing("type", name.String(), s.IfExists, "42704")
	}
	e, err := a.enum(name)
	if err != nil {
		return err
	}
	return a.dropEnum(e, s.Cascade)
}

// dropEnum drops a type, and with cascade the columns that have it: else 2BP01. Views and
// kept expressions that name it are the user's to drop first.
func (a *applier) dropEnum(e *catalog.Enum, cascade bool) error {
	if _, ok := a.cat().EnumByOID(e.OID); !ok {
		return nil
	}
	if err := (rangeDefiner{a}).dropConstructors(e, cascade); err != nil {
		return err
	}
	deps := append(nameUsers{a}.ofType(e.OID, sql.Name{e.Schema, e.Name}), a.columnsOfType(e.OID)...)
	if len(deps) > 0 && !cascade {
		return dependencyError("type "+e.Name, deps)
	}
	if err := a.dropAll(deps); err != nil {
		return err
	}
	if r := a.mentions(sql.Name{e.Schema, e.Name}); r != nil {
		return types.Errorf("2BP01", "cannot drop type %s because other objects depend on it", e.Name).
			WithDetail("%s depends on type %s", a.described(r), e.Name)
	}
	a.edit.DropEnum(e.OID)
	return nil
}

// dropColumnOf drops a column with what needs it, which for a partition key is the table.
func (a *applier) dropColumnOf(table types.OID, column string) error {
	r, ok := a.cat().ByOID(table)
	if !ok {
		return nil
	}
	if _, ok := r.Column(column); !ok {
		return nil
	}
	if keyed := partitionedBy(a.cat(), r, column); keyed != nil {
		return a.dropWith(keyed, true)
	}
	if a.dropping[table] {
		return a.dropWith(r, true)
	}
	for _, child := range a.cat().Descendants(r) {
		if keyed := partitionedBy(a.cat(), child, column); keyed != nil {
			if err := a.dropWith(keyed, true); err != nil {
				return err
			}
		}
	}
	if r.Kind == catalog.KindComposite {
		return a.alterComposite(r, []sql.AlterCmd{{Kind: "drop column", Name: column}})
	}
	tag := a.change.Tag
	defer func() { a.change.Tag = tag }()
	return a.alter(&sql.AlterTable{Kind: "table", Name: sql.Name{r.Schema, r.Name}, Cmds: []sql.AlterCmd{{Kind: "drop column", Name: column, Cascade: true}}})
}

// mentions finds a relation of which a kept expression or query names a type.
func (a *applier) mentions(name sql.Name) *catalog.Relation {
	for _, r := range a.cat().Mentioning(name) {
		if rewritten(r, typeRenamer(name, sql.Name{""})) != nil {
			return r
		}
	}
	return nil
}

// renameEnum is ALTER TYPE … RENAME TO.
func (a *applier) renameEnum(name sql.Name, to string) error {
	e, err := a.enum(name)
	if err != nil {
		return err
	}
	return a.moveEnum(e, e.Schema, to)
}

// moveEnum gives a type another name or schema.
func (a *applier) moveEnum(e *catalog.Enum, schema, name string) error {
	if err := a.mayCreateIn(schema, name); err != nil {
		return err
	}
	if err := a.freeTypeName(schema, name); err != nil {
		return err
	}
	return a.nameEnum(e, sql.Name{schema, name})
}

func (a *applier) nameEnum(e *catalog.Enum, to sql.Name) error {
	next := *e
	next.Schema, next.Name = to[0], to[1]
	a.edit.PutEnum(&next)
	return a.followType(sql.Name{e.Schema, e.Name}, to)
}

// followType has kept expressions and queries, also of domains and routines, follow a type's new name.
func (a *applier) followType(from, to sql.Name) error {
	rename := typeRenamer(from, to)
	var changed []*catalog.Relation
	for _, r := range a.cat().Mentioning(from) {
		if next := rewritten(r, rename); next != nil {
			changed = append(changed, next)
		}
	}
	for _, r := range changed {
		if err := a.edit.ReplaceRelation(r); err != nil {
			return err
		}
	}
	nameUsers{a}.followInBodies(from[1], rename)
	return nameUsers{a}.followInExprs(from[1], rename)
}

// alterTypeOf is ALTER TYPE … OWNER TO and SET SCHEMA.
func (a *applier) alterTypeOf(s *sql.AlterTable) error {
	if found, err := a.onComposite(s.Name, func(r *catalog.Relation) error { return a.alterComposite(r, s.Cmds) }); found {
		return err
	}
	e, err := a.enum(s.Name)
	if err != nil {
		return err
	}
	for _, c := range s.Cmds {
		switch c.Kind {
		case "owner":
			owner, err := a.newOwner(c.Name)
			if err != nil {
				return err
			}
			next := *e
			next.Owner = owner
			a.edit.PutEnum(&next)
		case "set schema":
			if err := a.moveEnum(e, c.Name, e.Name); err != nil {
				return err
			}
		default:
			return notYet("ALTER TYPE "+strings.ToUpper(c.Kind), "Create a new type.")
		}
	}
	return nil
}

// qualifyType writes the full name of an enumerated type, a domain or a row type.
func (a *applier) qualifyType(t sql.TypeName) sql.TypeName {
	if d := plan.FindDomain(t, a.cat(), a.env.SearchPath); d != nil {
		t.Name = sql.Name{d.Schema, d.Name}
	} else if e, ok := a.cat().Enum(a.env.SearchPath, t.Name); ok && !extension.HidesType(t.Name[len(t.Name)-1]) {
		t.Name = sql.Name{e.Schema, e.Name}
	} else if r, err := a.cat().Resolve(a.env.SearchPath, t.Name); err == nil && r.RowType != 0 && !extension.HidesType(r.Name) {
		t.Name = sql.Name{r.Schema, r.Name}
	}
	return t
}
