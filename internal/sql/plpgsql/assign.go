package plpgsql

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// target is what a value is assigned to: a variable or a field, or a part of either.
type target struct {
	decl  *declaration
	field string
	path  []step
}

// convert casts a value as an assignment does, or through text where no such cast exists.
func (f *frame) convert(v types.Value, from, to types.Type) (types.Value, error) {
	switch {
	case v.IsNull(), from == to, from.OID == to.OID && to.Mod < 0:
		return v, nil
	case to.OID == types.RecordOID && v.Kind() == types.KindRecord:
		return v, nil
	case to.OID == types.RecordOID:
		return v, errNotComposite()
	}
	var err error
	ctx := f.in.host.Context()
	if cast, ok := builtin.FindCast(from.OID, to.OID, 'a'); ok {
		v, err = cast.Apply(ctx, v, to, false)
	} else {
		v, err = ctx.Input(to, ctx.Output(from, v))
	}
	if err == nil && types.IsUserDefined(to.OID) {
		err = f.checkParts(v, catalog.TypeRef{Type: to})
	}
	return v, err
}

func errNotComposite() error {
	return types.Errorf("42804", "cannot assign non-composite value to a row variable")
}

// reshape converts values by position to the fields of a shape; missing ones are NULL.
func (f *frame) reshape(values []types.Value, from []types.Type, has []types.OID, to *shape) (types.Value, error) {
	if slices.Equal(from, to.types) {
		return f.checkedRecord(values, has, to)
	}
	fields := make([]types.Value, len(to.types))
	for i := range min(len(values), len(fields)) {
		var err error
		if fields[i], err = f.convert(values[i], from[i], to.types[i]); err != nil {
			return types.Null, err
		}
	}
	return f.checkedRecord(fields, has, to)
}

// checkedRecord returns a record after applying the rules of its fields' domains.
func (f *frame) checkedRecord(fields []types.Value, has []types.OID, s *shape) (types.Value, error) {
	for _, d := range s.domains {
		if err := f.checkDomain(fields[d.field], s.field(d.field), declaredAt(has, d.field)); err != nil {
			return types.Null, err
		}
	}
	return s.record(fields), nil
}

// set stores a value in a whole variable.
func (f *frame) set(d *declaration, value types.Value, typ types.Type, has types.OID) (err error) {
	v := &f.vars[d.index]
	switch {
	case value.IsNull() && d.notNull:
		return types.Errorf("22004", "null value cannot be assigned to variable %q declared NOT NULL", d.name)
	case value.IsNull():
	case v.elements != nil:
		if value, err = f.asRows(value, typ, v.elements); err == nil && has != v.typ.Declared() {
			err = f.checkParts(value, v.typ)
		}
	case !v.isRecord():
		value, err = f.convert(value, typ, v.typ.Type)
	case value.Kind() == types.KindText && v.hasRowType():
		value, err = (&types.Composite{Names: v.shape.names, Types: v.shape.types}).Parse(value.AsText(), f.in.host.Context().Input)
		if err == nil {
			err = f.checkParts(value, v.typ)
		}
	case value.Kind() != types.KindRecord:
		return errNotComposite()
	case v.hasRowType():
		value, err = f.reshape(value.AsRecord(), value.RecordTypes(), v.shape.declaredIf(isRowOf(v.typ, typ, has)), v.shape)
	default:
		v.shape = shapeOfRecord(value)
		value = v.shape.record(value.AsRecord())
	}
	if err == nil {
		err = f.checkDomain(value, v.typ, has)
	}
	if err == nil {
		err = f.store(v, value)
	}
	return err
}

// asRows converts a value to an array of a table's rows.
func (f *frame) asRows(v types.Value, typ types.Type, row *types.Composite) (_ types.Value, err error) {
	if !types.IsRow(types.ElemOf(typ.OID)) {
		if v, err = f.convert(v, typ, types.T(types.ArrayOf(types.TextOID))); err != nil {
			return v, err
		}
	}
	return builtin.RowConversion(row).Eval(f.in.host.Context(), []types.Value{v})
}

// typeOf returns the present value of a target without its path, and its type.
func (f *frame) typeOf(t target) (types.Value, types.Type, error) {
	v := &f.vars[t.decl.index]
	if t.field == "" {
		return v.read(), v.typ.Type, nil
	}
	i, err := fieldIndex(t.decl, v, t.field)
	if err != nil {
		return types.Null, types.Type{}, err
	}
	return v.field(i), v.shape.types[i], nil
}

// assign stores a value in a target.
func (f *frame) assign(t target, value types.Value, typ types.Type, has types.OID) (err error) {
	if len(t.path) == 1 && t.field == "" && t.path[0].field == "" && !t.path[0].slice && f.vars[t.decl.index].editable() {
		return f.assignElement(t.decl, t.path[0], value, typ)
	}
	if len(t.path) > 0 {
		base, whole, err := f.typeOf(t)
		if err != nil {
			return err
		}
		v := &f.vars[t.decl.index]
		declared := v.typ
		if t.field != "" {
			declared = v.shape.field(slices.Index(v.shape.names, t.field))
		}
		with := part{value: value, typ: typ, declared: catalog.TypeRef{Domain: has}}
		if value, err = f.replace(part{base, whole, v.elements, declared}, t.path, with); err != nil {
			return err
		}
		typ, has = whole, catalog.DomainArray(catalog.DomainElement(declared.Declared())) // only the new element needs a check
	}
	if t.field == "" {
		return f.set(t.decl, value, typ, has)
	}
	v := &f.vars[t.decl.index]
	i, err := fieldIndex(t.decl, v, t.field)
	if err != nil {
		return err
	}
	if value, err = f.convert(value, typ, v.shape.types[i]); err != nil {
		return err
	}
	fields := make([]types.Value, len(v.shape.types))
	if !v.value.IsNull() {
		copy(fields, v.value.AsRecord())
	}
	fields[i] = value
	value = v.shape.record(fields)
	if err = f.checkDomain(fields[i], v.shape.field(i), has); err == nil {
		err = f.checkDomain(value, v.typ, 0)
	}
	if err == nil {
		err = f.store(v, value)
	}
	return err
}

// assignRow stores a row in one record, or its columns in a list of targets. A nil row stands for NULLs.
func (f *frame) assignRow(targets []target, row types.Row, s *shape) (err error) {
	found := row != nil
	if !found {
		row = make(types.Row, len(s.types))
	}
	if t := targets[0]; len(targets) == 1 && t.field == "" && f.vars[t.decl.index].isRecord() {
		v := &f.vars[t.decl.index]
		if !v.hasRowType() {
			v.shape = s
		}
		value, err := f.reshape(row, s.types, s.declared, v.shape)
		if err == nil {
			err = f.checkDomain(value, v.typ, 0)
		}
		if err == nil {
			err = f.store(v, value)
		}
		return err
	}
	for i, t := range targets {
		value, typ := types.Null, types.T(types.UnknownOID)
		if i < len(row) {
			value, typ = row[i], s.types[i]
		}
		if err := f.assign(t, value, typ, declaredAt(s.declaredIf(found), i)); err != nil {
			return err
		}
	}
	return nil
}

// declare gives a variable its type and initial value on entry to its block.
func (f *frame) declare(d *declaration) error {
	v, err := f.resolve(d.typ)
	if err != nil {
		return err
	}
	f.redeclare(d, v)
	switch {
	case d.cursor != nil:
		f.vars[d.index].value = types.Text(d.name)
		return nil
	case d.initial == nil:
		return f.checkDomain(types.Null, v.typ, 0)
	}
	value, typ, has, err := f.declaredValue(d.initial)
	if err != nil {
		return err
	}
	return f.set(d, value, typ, has)
}

func (f *frame) resolve(t *typeSpec) (variable, error) {
	if t.like != nil && t.like.field == "" {
		v := f.vars[t.like.decl.index]
		return variable{typ: v.typ, shape: v.shape, elements: v.elements, collation: cmp.Or(t.like.decl.collation, v.collation)}, nil
	}
	if t.like != nil {
		_, typ, err := f.typeOf(*t.like)
		v := declared(f.in.host.Catalog(), catalog.TypeRef{Type: typ})
		if row := f.vars[t.like.decl.index].shape; err == nil {
			v.collation = row.variable(slices.Index(row.names, t.like.field), 0).Collation
		}
		return v, err
	}
	if epoch := f.in.host.Epoch(); t.epoch != epoch {
		typ, err := f.in.host.Type(t.name, t.ofColumn)
		if err != nil {
			return variable{}, withoutPosition(err)
		}
		t.epoch, t.resolved = epoch, declared(epoch.Catalog, typ)
		if name := t.name.Name; t.ofColumn {
			if rel, err := epoch.Catalog.Resolve(f.in.host.Context().SearchPath, name[:len(name)-1]); err == nil {
				if c, ok := rel.Column(name[len(name)-1]); ok {
					t.resolved.collation = c.Collation
				}
			}
		}
	}
	return t.resolved, nil
}
