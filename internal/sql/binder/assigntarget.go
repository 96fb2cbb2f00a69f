package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// placeOf is the element or slice that the i-th target of an INSERT or SET names; nil
// for a whole column.
func placeOf(places []sql.Expr, i int) sql.Expr {
	if places == nil {
		return nil
	}
	return places[i]
}

var errElementDefault = types.Errorf("0A000", "cannot set an array element to DEFAULT")

// subscripts lists the brackets of a place, the first written first.
func subscripts(place sql.Expr) (list []*sql.Subscript, slice bool) {
	for {
		s, ok := place.(*sql.Subscript)
		if !ok {
			return list, slice
		}
		list = append([]*sql.Subscript{s}, list...)
		slice = slice || s.Slice
		place = s.Arg
	}
}

// container returns the place of which another is a field, an element or a slice; nil for a column.
func container(place sql.Expr) sql.Expr {
	if f, ok := place.(*sql.Field); ok {
		return f.Arg
	}
	if list, _ := subscripts(place); list != nil {
		return list[0].Arg
	}
	return nil
}

// placeType is the type of what is assigned to a place of a column.
func placeType(c *catalog.Column, place sql.Expr) (types.Type, error) {
	if container(place) == nil {
		return c.Type, nil
	}
	t, err := placeType(c, container(place))
	if err != nil {
		return t, err
	}
	if f, ok := place.(*sql.Field); ok {
		row := types.CompositeOf(t.OID)
		if row == nil {
			return t, types.Errorf("42804", "cannot assign to field %q of column %q because its type %s is not a composite type", f.Name, c.Name, t)
		}
		if i := slices.Index(row.Names, f.Name); i >= 0 {
			return row.Types[i], nil
		}
		return t, types.Errorf("42703", "cannot assign to field %q of column %q because there is no such column in data type %s", f.Name, c.Name, t)
	}
	_, slice := subscripts(place)
	switch elem := types.ElemOf(t.OID); {
	case t.OID == types.HstoreOID:
		return types.T(types.TextOID), nil
	case t.OID == types.JSONBOID, elem != 0 && slice:
		return t, nil
	case elem != 0:
		return types.Type{OID: elem, Mod: t.Mod}, nil
	}
	return t, types.Errorf("42804", "cannot subscript type %s because it does not support subscripting", t.OID.Name())
}

// setPlace is base with value put at a place of it, which placeType has accepted.
func (k *block) setPlace(base ir.Expr, place sql.Expr, value ir.Expr) (ir.Expr, error) {
	for ; container(place) != nil; place = container(place) {
		old, err := readPlace(k, base, container(place))
		if err != nil {
			return nil, err
		}
		if f, ok := place.(*sql.Field); ok {
			row := types.CompositeOf(old.Type().OID)
			value = &ir.Call{Fn: builtin.SetField(row, slices.Index(row.Names, f.Name)), Args: []ir.Expr{old, value}, Typ: old.Type()}
		} else if value, err = setSubscripts(k, old, place, value); err != nil {
			return nil, err
		}
	}
	return value, nil
}

// readPlace is the value at a place of base.
func readPlace(k *block, base ir.Expr, place sql.Expr) (ir.Expr, error) {
	if container(place) == nil {
		return base, nil
	}
	x, err := readPlace(k, base, container(place))
	if err != nil {
		return nil, err
	}
	if f, ok := place.(*sql.Field); ok {
		return attributeCall(collator{k}, sql.Name{f.Name}, []ir.Expr{x}), nil
	}
	list, _ := subscripts(place)
	return applySubscripts(k, x, list)
}

// hstoreKey binds the subscript of an hstore.
func hstoreKey(k *block, list []*sql.Subscript) (ir.Expr, error) {
	if len(list) > 1 || list[0].Slice {
		return nil, types.Errorf("0A000", "hstore allows only one subscript")
	}
	key, err := k.expr(list[0].Low)
	if err != nil {
		return nil, err
	}
	return k.assign(key, types.T(types.TextOID), "")
}

// setSubscripts is base with value put where the last brackets of a place say.
func setSubscripts(k *block, base ir.Expr, place sql.Expr, value ir.Expr) (ir.Expr, error) {
	list, slice := subscripts(place)
	if base.Type().OID == types.HstoreOID {
		key, err := hstoreKey(k, list)
		return &ir.Call{Fn: builtin.SetHstoreKey(), Args: []ir.Expr{base, value, key}, Typ: base.Type()}, err
	}
	args := []ir.Expr{base, value}
	add := func(e sql.Expr) error {
		x, err := k.subscriptBound(e)
		if base.Type().OID == types.JSONBOID && e != nil {
			x, err = k.jsonStep(e)
		}
		if x == nil {
			x = ir.NullOf(types.T(types.Int4OID))
		}
		args = append(args, x)
		return err
	}
	shape := builtin.Place{Slice: slice, JSON: base.Type().OID == types.JSONBOID, Elem: types.ElemOf(base.Type().OID)}
	if shape.JSON && slice {
		return nil, types.Errorf("42804", "jsonb subscript does not support slices")
	}
	for _, s := range list {
		low, high := s.Low, s.High
		if slice && !s.Slice { // beside slices an index means all up to it
			low, high = &sql.Literal{Kind: 'i', Text: "1", At: -1}, s.Low
		}
		shape.Low = append(shape.Low, low != nil)
		shape.High = append(shape.High, high != nil)
		if err := add(low); err != nil {
			return nil, err
		}
		if slice {
			if err := add(high); err != nil {
				return nil, err
			}
		}
	}
	return &ir.Call{Fn: shape.Func(), Args: args, Typ: base.Type()}, nil
}

// jsonStep binds a subscript of jsonb: a key as text or an index.
func (k *block) jsonStep(e sql.Expr) (ir.Expr, error) {
	x, err := k.expr(e)
	if err != nil {
		return nil, err
	}
	if x = k.settle(x); canImplicit(x.Type().OID, types.Int4OID) {
		return k.implicit(x, types.T(types.Int4OID))
	}
	out, err := k.implicit(x, types.T(types.TextOID))
	if err != nil {
		return nil, types.Errorf("42804", "subscript type %s is not supported", x.Type().OID.Name()).
			WithHint("jsonb subscript must be coercible to either integer or text.")
	}
	return out, nil
}

// insertPlaces builds a column of an inserted row from values for its elements and slices.
func (k *block) insertPlaces(source ir.Node, c *catalog.Column, attr int, attrs []int, s *sql.Insert) (ir.Expr, error) {
	x := ir.NullOf(c.Type)
	for i, a := range attrs {
		if a != attr {
			continue
		}
		in := source.Cols()[i]
		typ, err := placeType(c, s.Places[i])
		if err != nil {
			return nil, err
		}
		value, err := k.assign(&ir.Column{Index: i, Typ: in.Type, Name: in.Name}, typ, c.Name)
		if err == nil {
			x, err = k.setPlace(x, s.Places[i], value)
		}
		if err != nil {
			return nil, err
		}
	}
	return x, nil
}
