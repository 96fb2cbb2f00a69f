package plpgsql

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// step selects a part of a value in the target of an assignment: a field, or else adjacent subscripts.
type step struct {
	field    string
	brackets []bracket
	slice    bool // one of the brackets has a colon
}

// bracket is [low], or with colon [low:high], where either bound may be nil.
type bracket struct {
	low, high *query
	colon     bool
}

// part is a value on the path of an assignment.
type part struct {
	value types.Value
	typ   types.Type
	row   *types.Composite // of a table's row, or of an array of them

	declared catalog.TypeRef
}

// path reads the fields and subscripts that follow a variable.
func (p *parser) path() (path []step) {
	for p.at(".", "[") {
		var s step
		if p.accept(".") {
			s.field = p.name()
		}
		for s.field == "" && p.accept("[") {
			var b bracket
			if !p.at(":") {
				b.low = p.expression("]", ":")
			}
			if b.colon = p.accept(":"); b.colon && !p.at("]") {
				b.high = p.expression("]")
			}
			p.expect("]")
			s.brackets, s.slice = append(s.brackets, b), s.slice || b.colon
		}
		path = append(path, s)
	}
	return path
}

// replace returns base with another value at the end of a path.
func (f *frame) replace(base part, path []step, with part) (_ types.Value, err error) {
	if len(path) == 0 {
		return f.convertPart(with, base)
	}
	name := path[0].field
	if name == "" {
		return f.replaceElement(base, path, with)
	}
	row := cmp.Or(types.CompositeOf(base.typ.OID), base.row)
	if row == nil || !types.IsRow(base.typ.OID) {
		return types.Null, types.Errorf("42804", "cannot assign to field %q because type %s is not a composite type", name, base.typ)
	}
	i := slices.Index(row.Names, name)
	if i < 0 {
		return types.Null, types.Errorf("42703", "cannot assign to field %q because there is no such column in data type %s", name, row.Name)
	}
	fields := make([]types.Value, len(row.Types))
	copy(fields, base.value.AsRecord())
	inner := part{value: fields[i], typ: row.Types[i]}
	if columns := f.in.host.Catalog().RowColumns(base.declared); i < len(columns) {
		inner.declared = columns[i].TypeRef()
	}
	fields[i], err = f.replace(inner, path[1:], with)
	return row.Value(fields), err
}

// convertPart converts a value to the part that it replaces, and applies the domains of that.
func (f *frame) convertPart(with, old part) (types.Value, error) {
	v, err := f.convert(with.value, with.typ, old.typ)
	has := with.declared.Domain
	if err == nil && old.row != nil && !v.IsNull() && has != old.declared.Declared() {
		if v, err = builtin.RowConversion(old.row).Eval(f.in.host.Context(), []types.Value{v}); err == nil {
			err = f.checkParts(v, old.declared)
		}
	}
	if err != nil {
		return v, err
	}
	return v, f.checkDomain(v, old.declared, has)
}

func (f *frame) replaceElement(base part, path []step, with part) (types.Value, error) {
	s, oid := path[0], base.typ.OID
	place := builtin.Place{JSON: oid == types.JSONBOID, Elem: types.ElemOf(oid), Slice: s.slice}
	bounds, err := f.bounds(s, oid, &place)
	if err != nil {
		return types.Null, err
	}
	inner, set := part{typ: base.typ}, place.Func()
	switch {
	case oid == types.HstoreOID && len(bounds) == 1:
		inner.typ, set = types.T(types.TextOID), builtin.SetHstoreKey()
	case place.JSON && !s.slice:
	case place.Elem == 0:
		return types.Null, types.Errorf("42804", "cannot subscript type %s because it does not support subscripting", oid.Name())
	case !s.slice:
		inner = part{element(base.value, bounds), types.Type{OID: place.Elem, Mod: base.typ.Mod}, base.row, base.declared.Element()}
	case catalog.DomainElement(base.declared.Declared()) != 0:
		inner.row, inner.declared = base.row, base.declared
	}
	value, err := f.replace(inner, path[1:], with)
	if err != nil {
		return value, err
	}
	return set.Eval(f.in.host.Context(), append([]types.Value{base.value, value}, bounds...))
}

// bounds evaluates the subscripts into a container of some type, and notes in place which were written.
func (f *frame) bounds(s step, container types.OID, place *builtin.Place) (out []types.Value, err error) {
	add := func(q *query) {
		var v types.Value
		var typ types.Type
		if q != nil && err == nil {
			v, typ, err = f.value(q)
		}
		want := types.Int4OID
		if container == types.HstoreOID || place.JSON && v.Kind() == types.KindText {
			want = types.TextOID
		}
		if err == nil {
			v, err = f.convert(v, typ, types.T(want))
		}
		out = append(out, v)
	}
	for _, b := range s.brackets {
		if s.slice && !b.colon { // beside slices, an index means all up to it
			out, b.high = append(out, types.Int(1)), b.low
		} else {
			add(b.low)
		}
		if s.slice {
			add(b.high)
		}
		place.Low, place.High = append(place.Low, b.low != nil), append(place.High, b.high != nil)
	}
	return out, err
}

// element returns an element of an array, or NULL if there is none at the subscripts.
func element(array types.Value, subscripts []types.Value) types.Value {
	if at, ok := offset(array, subscripts); ok && at < len(array.AsArray().Elems) {
		return array.AsArray().Elems[at]
	}
	return types.Null
}
