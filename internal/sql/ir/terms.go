package ir

import (
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// KeyTerms are the conditions of a filter that an index can use, by the number of the column or
// indexed expression.
type KeyTerms struct {
	exprs     []IndexedExpr
	Equal     map[int16]KeyCond
	Low, High map[int16]*Bound
	Like      map[int16]*Call // patterns that are known when the statement runs
	NotNull   map[int16]bool
	Null      map[int16]Expr // IS NULL
	framed    bool           // see RouteWith
}

func (t KeyTerms) addEqual(num int16, k KeyCond) {
	if old, ok := t.Equal[num]; ok && old.Array == nil && len(old.Values) <= 1 {
		return
	}
	t.Equal[num] = k
}

func (t KeyTerms) addCall(s *Scan, e *Call) {
	if len(e.Args) != 2 {
		return
	}
	if e.Op == "=" {
		t.addRow(s, e)
	}
	if e.Op == "~~" {
		t.addLike(s, e)
		return
	}
	num, op, r, ok := t.compared(s, e)
	if !ok {
		return
	}
	switch op {
	case "=":
		t.addEqual(num, KeyCond{Values: []Expr{r}, source: e})
	case "<", "<=":
		if t.High[num] == nil {
			t.High[num] = &Bound{r, op == "<=", e}
		}
	case ">", ">=":
		if t.Low[num] == nil {
			t.Low[num] = &Bound{r, op == ">=", e}
		}
	}
}

// compared reads a comparison of a column or indexed expression, by its number, with a value.
func (t KeyTerms) compared(s *Scan, e *Call) (num int16, op string, value Expr, ok bool) {
	if len(e.Args) != 2 {
		return 0, "", nil, false
	}
	l, r := e.Args[0], e.Args[1]
	if num, ok = t.keyOf(s, l, r.Type().OID); ok && !ReadsColumn(r) {
		return num, e.Op, r, true
	}
	op = map[string]string{"=": "=", "<": ">", "<=": ">=", ">": "<", ">=": "<="}[e.Op]
	num, ok = t.keyOf(s, r, l.Type().OID)
	return num, op, l, ok && !ReadsColumn(l)
}

// KeyTermsOf collects the conditions of a scan's filter that an index can use. exprs are the expressions
// that its indexes have as keys.
func KeyTermsOf(s *Scan, exprs []IndexedExpr) KeyTerms {
	t := KeyTerms{exprs: exprs, Equal: make(map[int16]KeyCond), Low: make(map[int16]*Bound), High: make(map[int16]*Bound), Like: make(map[int16]*Call), NotNull: make(map[int16]bool), Null: make(map[int16]Expr)}
	conds := Conjuncts(s.Filter)
	for _, c := range conds {
		if column, value, ok := BooleanColumn(c); ok {
			if num, ok := s.keyColumn(column, types.BoolOID); ok {
				t.addEqual(num, KeyCond{Values: []Expr{&Const{types.Bool(value), BoolType}}, source: c})
			}
		}
		switch e := c.(type) {
		case *Call:
			t.addCall(s, e)
		case *IsNull:
			if num, ok := t.keyOf(s, e.Arg, e.Arg.Type().OID); ok && !types.IsRow(e.Arg.Type().OID) {
				if e.Not {
					t.NotNull[num] = true
				} else if num < 0 || !s.Rel.Columns[num-1].NotNull {
					t.Null[num] = e
				}
			}
		case *AnyAll:
			if e.Op == "=" && !e.All {
				t.addRows(s, e)
			}
			num, ok := t.keyOf(s, e.Left, types.ElemOf(e.Array.Type().OID))
			if ok && e.Op == "=" && !e.All && !ReadsColumn(e.Array) {
				k := AnyKeyCond(e.Array)
				k.source = c
				t.addEqual(num, k)
			}
		}
	}
	for _, c := range conds { // what is said outright comes first
		if or, ok := c.(*Or); ok {
			t.addOr(s, or)
			t.addLists(s, or)
		}
	}
	return t
}

// BooleanColumn recognizes a condition that is true just where a column has a value, and does not compare it: the
// column alone, its negation, IS TRUE or IS FALSE.
func BooleanColumn(cond Expr) (column *Column, value, ok bool) {
	value = true
	switch e := cond.(type) {
	case *Not:
		cond, value = e.Arg, false
	case *BoolTest:
		if !e.Not && e.Test != "unknown" {
			cond, value = e.Arg, e.Test == "true"
		}
	}
	column, ok = cond.(*Column)
	return column, value, ok
}

// AnyKeyCond is the condition of = ANY (array): the elements where they are written out.
func AnyKeyCond(array Expr) KeyCond {
	switch a := array.(type) {
	case *ArrayExpr:
		if !a.Nested {
			return KeyCond{Values: a.Elems}
		}
	case *Const:
		if !a.Value.IsNull() {
			elem := types.T(types.ElemOf(a.Typ.OID))
			k := KeyCond{Values: []Expr{}}
			for _, v := range a.Value.AsArray().Elems {
				k.Values = append(k.Values, &Const{v, elem})
			}
			return k
		}
	}
	return KeyCond{Array: array}
}

// keyColumn tells which column an expression is, if it compares with a value of type
// other as keys compare.
func (s *Scan) keyColumn(e Expr, other types.OID) (num int16, ok bool) {
	c, ok := Unrelabel(e).(*Column)
	if !ok || s.Attrs[c.Index] < 0 {
		return 0, false
	}
	col := s.Rel.Columns[s.Attrs[c.Index]]
	return col.Num, SameFamily(col.Type.OID, other)
}

// keyOf tells which column or indexed expression an expression is, if it compares with a
// value of type other as keys compare.
func (t *KeyTerms) keyOf(s *Scan, e Expr, other types.OID) (num int16, ok bool) {
	if num, ok = s.keyColumn(e, other); ok || len(t.exprs) == 0 || !ReadsColumn(e) {
		return num, ok
	}
	e = Unrelabel(e)
	typ, key := e.Type().OID, Key(e)
	if !SameFamily(typ, other) {
		return 0, false
	}
	for _, x := range t.exprs {
		if x.Key == key {
			return x.Num, true
		}
	}
	return 0, false
}

// addRow notes what ctid = value says about the columns of the primary key.
func (t KeyTerms) addRow(s *Scan, e *Call) {
	for side, arg := range e.Args {
		columns, value := s.rowKeyOf(arg), e.Args[1-side]
		if columns == nil || ReadsColumn(value) {
			continue
		}
		key := make([]types.Type, len(columns))
		for i, c := range columns {
			key[i] = types.T(c.Type.OID)
		}
		for i, c := range columns {
			part := &Call{Fn: builtin.RowKey(key, i), Args: []Expr{value}, Typ: key[i]}
			t.addEqual(c.Num, KeyCond{Values: []Expr{part}, source: e})
		}
	}
}

// addRows is addRow for ctid = ANY (array), where the key is one column.
func (t KeyTerms) addRows(s *Scan, e *AnyAll) {
	columns := s.rowKeyOf(e.Left)
	if len(columns) != 1 || ReadsColumn(e.Array) {
		return
	}
	key := types.T(columns[0].Type.OID)
	parts := &Call{Fn: builtin.RowKeys(key), Args: []Expr{e.Array}, Typ: types.T(types.ArrayOf(key.OID))}
	t.addEqual(columns[0].Num, KeyCond{Array: parts, source: e})
}

// rowKeyOf gives the columns of the primary key that ctid is made of, nil for any other
// expression.
func (s *Scan) rowKeyOf(e Expr) []*catalog.Column {
	call, ok := e.(*Call)
	if !ok || call.Fn == nil || !call.Fn.IsRowID() {
		return nil
	}
	var out []*catalog.Column
	for i, attr := range KeyPositions(s.Rel) {
		c, ok := call.Args[i].(*Column)
		if !ok || s.Attrs[c.Index] != attr {
			return nil
		}
		out = append(out, &s.Rel.Columns[attr])
	}
	return out
}

// IndexedExpr is an expression that an index has as a key, under a number as columns have one.
type IndexedExpr struct {
	Key string
	Num int16
}
