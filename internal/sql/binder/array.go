package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// array binds ARRAY[…]; elements that are arrays make a further dimension.
func (k *block) array(e *sql.ArrayExpr) (ir.Expr, error) {
	if len(e.Elems) == 0 {
		return nil, types.Errorf("42P18", "cannot determine type of empty array").
			WithHint("Explicitly cast to the desired type, for example ARRAY[]::integer[].")
	}
	elems, typ, err := k.unified(e.Elems, "ARRAY")
	if err != nil {
		return nil, err
	}
	return arrayOf(elems, typ)
}

func arrayOf(elems []ir.Expr, typ types.Type) (ir.Expr, error) {
	if types.IsArray(typ.OID) {
		return &ir.ArrayExpr{Elems: elems, Nested: true, Typ: types.T(typ.OID)}, nil
	}
	a := types.ArrayOf(typ.OID)
	if a == 0 {
		return nil, types.Errorf("42704", "could not find array type for data type %s", types.FormatType(typ))
	}
	return &ir.ArrayExpr{Elems: elems, Nested: false, Typ: types.Type{OID: a, Mod: typ.Mod}}, nil
}

// arrayLiteral binds ARRAY[…]::type[]: the elements take the type's element.
func (k *block) arrayLiteral(e *sql.ArrayExpr, typ types.Type) (ir.Expr, error) {
	elem := types.Type{OID: types.ElemOf(typ.OID), Mod: typ.Mod}
	out := &ir.ArrayExpr{Typ: typ}
	for _, el := range e.Elems {
		if inner, ok := el.(*sql.ArrayExpr); ok {
			x, err := k.arrayLiteral(inner, typ)
			if err != nil {
				return nil, err
			}
			out.Nested = true
			out.Elems = append(out.Elems, x)
			continue
		}
		x, err := k.exprAllowingSet(el)
		if err != nil {
			return nil, err
		}
		if types.IsArray(x.Type().OID) {
			out.Nested = true
			x, err = k.explicit(x, typ)
		} else {
			x, err = k.explicit(x, elem)
		}
		if err != nil {
			return nil, errorAt(err, sql.At(el.Pos()))
		}
		out.Elems = append(out.Elems, x)
	}
	return out, nil
}

// subscript binds arg[…]; brackets that follow one another are one subscript.
func (k *block) subscript(e *sql.Subscript) (ir.Expr, error) {
	var chain []*sql.Subscript
	arg := sql.Expr(e)
	for {
		s, ok := arg.(*sql.Subscript)
		if !ok {
			break
		}
		chain = append(chain, s)
		arg = s.Arg
		if !s.Chained { // what is subscripted stands in parentheses
			break
		}
	}
	slices.Reverse(chain)
	x, err := k.exprAllowingSet(arg)
	if err != nil {
		return nil, err
	}
	return applySubscripts(k, k.settle(x), chain)
}

func applySubscripts(k *block, x ir.Expr, chain []*sql.Subscript) (_ ir.Expr, err error) {
	elem := types.ElemOf(x.Type().OID)
	switch x.Type().OID {
	case types.JSONBOID:
		return k.jsonSubscript(x, chain)
	case types.HstoreOID:
		key, err := hstoreKey(k, chain)
		if err != nil {
			return nil, err
		}
		return k.callNamed("fetchval", x, key)
	case types.NameOID:
		elem = types.CharOID
	case types.PointOID, types.LineOID, types.BoxOID, types.LsegOID:
		elem = types.Lookup(x.Type().OID).Elem
	}
	if elem == 0 {
		return nil, types.Errorf("42804", "cannot subscript type %s because it does not support subscripting",
			x.Type().OID.Name())
	}
	s := &ir.Subscript{Arg: x, Typ: types.Type{OID: elem, Mod: x.Type().Mod}}
	for _, c := range chain {
		ix := ir.SubscriptIndex{Slice: c.Slice}
		if ix.Low, err = k.subscriptBound(c.Low); err != nil {
			return nil, err
		}
		if ix.High, err = k.subscriptBound(c.High); err != nil {
			return nil, err
		}
		if c.Slice {
			if !types.IsArray(x.Type().OID) {
				return nil, types.Errorf("0A000", "slices of fixed-length arrays not implemented")
			}
			s.Typ = x.Type()
		}
		s.Index = append(s.Index, ix)
	}
	return s, nil
}

func (k *block) subscriptBound(e sql.Expr) (ir.Expr, error) {
	if e == nil {
		return nil, nil
	}
	x, err := k.exprAllowingSet(e)
	if err != nil {
		return nil, err
	}
	if x, err = k.assign(x, types.T(types.Int4OID), ""); err != nil {
		return nil, types.Errorf("42804", "array subscript must have type integer").At(e.Pos() + 1)
	}
	return x, nil
}

// jsonSubscript is jsonb[key]: the operator -> for a name, else #>, as a text may be the number
// of an element, and a single value has no elements.
func (k *block) jsonSubscript(x ir.Expr, chain []*sql.Subscript) (ir.Expr, error) {
	for _, c := range chain {
		if c.Slice {
			return nil, types.Errorf("42804", "jsonb subscript does not support slices")
		}
		key, err := k.jsonStep(c.Low)
		if err != nil {
			return nil, err
		}
		operator := "->"
		if !isName(key) {
			text, err := k.explicit(key, types.T(types.TextOID))
			if err != nil {
				return nil, err
			}
			operator, key = "#>", &ir.ArrayExpr{Elems: []ir.Expr{text}, Typ: types.T(types.ArrayOf(types.TextOID))}
		}
		if x, err = k.operator(operator, "pg_catalog", x, key); err != nil {
			return nil, err
		}
	}
	return x, nil
}
