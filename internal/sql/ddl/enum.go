package ddl

import (
	"cmp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/internal/sql/extension"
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
	if err := freeTypeName(a.cat(), schema, name); err != nil {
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
func freeTypeName(cat *catalog.Catalog, schema, name string) error {
	_, isEnum := cat.Enum(nil, sql.Name{schema, name})
	_, isDomain := cat.Domain(nil, sql.Name{schema, name})
	r, isRelation := cat.Relation(schema, name)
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

func (a *applier) droppedType(name sql.Name, s *sql.Drop) (target depend.Object, err error) {
	if found, err := a.onComposite(name, func(r *catalog.Relation) error { target = depend.OfRelation(r); return nil }); found {
		return target, err
	}
	if _, ok := a.cat().Enum(a.env.SearchPath, name); !ok && types.LookupName(name[len(name)-1]) == nil {
		if _, ok := a.cat().Domain(a.env.SearchPath, name); !ok {
			return target, a.missing("type", name.String(), s.IfExists, "42704")
		}
		return a.droppedDomain(name, s)
	}
	e, err := a.enum(name)
	if err != nil {
		return target, err
	}
	return depend.Of(depend.Enum, e.OID), nil
}

// moveType gives a type another name or schema.
func (a *applier) moveType(o depend.Object, schema, name string) error {
	if err := cmp.Or(a.mayCreateIn(schema, name), freeTypeName(a.cat(), schema, name)); err != nil {
		return err
	}
	return a.move(o, schema, name)
}

// alterTypeOf is ALTER TYPE … OWNER TO and SET SCHEMA.
func (a *applier) alterTypeOf(s *sql.AlterTable) error {
	if found, err := a.onComposite(s.Name, func(r *catalog.Relation) error { return a.alterComposite(r, s.Cmds) }); found {
		return err
	}
	e, err := a.enum(s.Name)
	if _, ok := a.cat().Domain(a.env.SearchPath, s.Name); ok && e == nil {
		return a.alterOwnerOfDomain(s)
	} else if err != nil {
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
			if err := a.moveType(depend.Of(depend.Enum, e.OID), c.Name, e.Name); err != nil {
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
	if d := binder.FindDomain(t, a.cat(), a.env.SearchPath); d != nil {
		t.Name = sql.Name{d.Schema, d.Name}
	} else if e, ok := a.cat().Enum(a.env.SearchPath, t.Name); ok && !extension.HidesType(t.Name[len(t.Name)-1]) {
		t.Name = sql.Name{e.Schema, e.Name}
	} else if r, err := a.cat().Resolve(a.env.SearchPath, t.Name); err == nil && r.RowType != 0 && !extension.HidesType(r.Name) {
		t.Name = sql.Name{r.Schema, r.Name}
	}
	return t
}
