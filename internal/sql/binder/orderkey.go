package binder

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Some values that are not text do not sort by their stored form either. The binder has them compared by
// builtin.OrderKey, so no index gives their order or a range of them.

// SortsByKey reports whether a type, whatever the collations, has values whose stored form sorts otherwise than in PostgreSQL.
func SortsByKey(t types.Type) bool {
	return holdsType(t, types.HstoreOID, types.CubeOID, types.TSQueryOID)
}

// holdsType reports whether a type is one of some scalar ones, or has one as an element or a field.
func holdsType(t types.Type, scalars ...types.OID) bool {
	oid := cmp.Or(types.ElemOf(t.OID), t.OID)
	if c := types.CompositeOf(oid); c != nil {
		return slices.ContainsFunc(c.Types, func(field types.Type) bool { return holdsType(field, scalars...) })
	}
	return slices.Contains(scalars, oid)
}

// keyCall calls a function that makes the keys of a value. The cubes of a client's statement are watched, because their keys
// can contradict their operators. Those of an index or another stored expression belong to no statement.
// Keys that are compared with each other share their ordering.
func (c collator) keyCall(name string, x, ordering ir.Expr, rest ...ir.Expr) (ir.Expr, error) {
	ofStatement := c.b.env.Role != 0 && !c.b.overRow && !c.b.collations.inferring && (!c.b.env.Kept || c.b.viewed > 0)
	if t := x.Type(); ofStatement && (holdsType(t, types.CubeOID) || holdsCubeField(c.origin(x))) {
		x = &ir.Call{Fn: builtin.WatchedCubes(t.OID, c.b.collations.siteOf(ordering)), Args: []ir.Expr{x}, Typ: t}
	}
	return c.callNamed(name, append([]ir.Expr{x, ordering}, rest...)...)
}

// siteOf numbers the orderings of a statement.
func (c *collations) siteOf(ordering ir.Expr) int {
	if !slices.Contains(c.watched, ordering) {
		c.watched = append(c.watched, ordering)
	}
	return slices.Index(c.watched, ordering)
}

func holdsCubeField(fields []ir.Col) bool {
	return slices.ContainsFunc(fields, func(f ir.Col) bool { return holdsType(f.Type, types.CubeOID) || holdsCubeField(f.Fields) })
}

// heed has the binder look for keys from now on, if a type sorts by one.
func (c *collations) heed(t types.Type) { c.linguistic = c.linguistic || SortsByKey(t) }

// ordering returns the argument of builtin.OrderKey for some values of one type, or nil if they need no such key.
// It is nil for text and its arrays, which have sort keys.
func (c collator) ordering(list ...ir.Expr) ir.Expr {
	t := list[0].Type()
	if !c.b.collations.linguistic || isCollatable(t) || c.b.env.Checked && !c.b.env.Kept || c.b.env.Meanings.recording() != nil {
		return nil
	}
	col := ir.Col{Type: t}
	for i := 0; i < len(list) && col.Fields == nil; i++ {
		col.Fields = c.origin(list[i])
	}
	o, needed := c.orderingOf(col)
	if !needed {
		return nil
	}
	return &ir.Const{Value: types.Text(o.String()), Typ: types.T(types.TextOID)}
}

func (c collator) orderingOf(col ir.Col) (o builtin.Ordering, needed bool) {
	elem := types.T(cmp.Or(types.ElemOf(col.Type.OID), col.Type.OID))
	if rel, ok := c.composite(elem); ok {
		col.Fields = c.ofRelation(rel)
	}
	if order := c.named(collationOf(col)).order; !order.Bytewise() {
		o.Spec = order.Spec()
	}
	if !types.IsRow(elem.OID) {
		return o, SortsByKey(elem) || o.Spec != "" && (isCollatable(elem) || elem.OID == types.JSONBOID)
	}
	for _, field := range col.Fields {
		own, keyed := c.orderingOf(field)
		o.Fields, needed = append(o.Fields, own), needed || keyed
	}
	return o, needed || col.Fields == nil
}

// orderKey returns what stands for a value that is not text in an ordering.
func (c collator) orderKey(x ir.Expr) (ir.Expr, error) {
	if o := c.ordering(x); o != nil {
		return c.keyCall(builtin.OrderKey, x, o)
	}
	return x, nil
}

func isOrderOperator(op string) bool { return op == "<" || op == "<=" || op == ">" || op == ">=" }

// orderKeys returns what an operator has to compare instead of two such values, or nil. With quantified, r is an array of them.
func (c collator) orderKeys(op string, l, r ir.Expr, quantified bool) (keys []ir.Expr, err error) {
	byElements := op == "@>" || op == "<@" || op == "&&"
	orders := isOrderOperator(op) && (quantified || l.Type().OID != types.JSONBOID || mayCompareStrings(l, r))
	equates := (op == "=" || op == "<>" || byElements) && c.equalByKey(l, r)
	if !orders && !equates {
		return nil, nil
	}
	o, first, second := c.ordering(l, r), builtin.OrderKey, builtin.OrderKey
	switch {
	case o == nil:
		return nil, nil
	case byElements:
		first, second = builtin.OrderKeys, builtin.OrderKeys
	case quantified:
		second = builtin.OrderKeys
	case l.Type().OID == types.CubeOID: // no key agrees with its operators in all cases
		sign, err := c.callNamed("cube_cmp", l, r)
		return []ir.Expr{sign, &ir.Const{Value: types.Int(0), Typ: types.T(types.Int4OID)}}, err
	}
	if l, err = c.keyCall(first, l, o); err == nil {
		r, err = c.keyCall(second, r, o)
	}
	return []ir.Expr{l, r}, err
}

// separately binds an operator to a call each of whose two arguments stands for one operand.
func (c collator) separately(op, schema string, l, r ir.Expr) (ir.Expr, error) {
	x, err := c.operator(op, schema, l, r)
	if err != nil || r.Type().OID != types.CubeOID || !isCallOf(x.(*ir.Call).Args[0], "cube_cmp") {
		return x, err
	}
	cubes := x.(*ir.Call).Args[0].(*ir.Call).Args
	keys, err := c.sortedPair(cubes[0], cubes[1])
	if err != nil {
		return nil, err
	}
	return c.operator(op, "", keys[0], keys[1])
}

// held is extreme for such values. Of equal ones, the first wins.
func (c collator) held(args []ir.Expr, least bool) (restore func(key ir.Expr, t types.Type) (ir.Expr, error), err error) {
	o := c.ordering(args...)
	if o == nil {
		return nil, nil
	}
	fields := c.origin(args[0])
	for i := range args {
		rank := int64(i)
		if !least {
			rank = -rank
		}
		tie := &ir.Const{Value: types.Int(rank), Typ: types.T(types.Int4OID)}
		if args[i], err = c.keyCall(builtin.OrderHolder, args[i], o, tie); err != nil {
			return nil, err
		}
	}
	return func(key ir.Expr, t types.Type) (ir.Expr, error) {
		x, err := c.callNamed(builtin.HeldValue, key, ir.NullOf(t))
		if err == nil {
			c.noteFields(x, fields)
		}
		return x, err
	}, nil
}
