package binder

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// operands is what the binder found out about the expressions of a tree, for those who print it.
type operands struct {
	bound   map[sql.Expr]ir.Expr
	coerced map[operand]types.Type // the zero Type if an operand was coerced to several
	lists   map[*sql.In]*ListArray
	sources map[*sql.ColumnRef]ColumnSource
	nested  int // coercions under way
}

// operand is a bound expression within a written one. References to a column share their bound
// expression, so only the parent tells them apart. A constant has no parent.
type operand struct {
	parent sql.Expr
	value  ir.Expr
}

func operandOf(parent sql.Expr, value ir.Expr) operand {
	if _, ok := value.(*ir.Const); ok {
		parent = nil
	}
	return operand{parent, value}
}

// ListArray is the array that takes the place of the items of IN that read no column.
type ListArray struct {
	Items           []sql.Expr
	Array, Compared types.OID // the array's type, and the one that it is cast to
	Left            types.OID // the type of the left operand in that comparison
}

// ColumnSource is what a column reference reads.
type ColumnSource struct {
	Item string // the item of FROM whose name finds the column there; "" if there is none
	Col  ir.Col
}

// RecordOperands makes the binder record what Bound, TypeOf, CoercedTo, Listed and Source return.
func (m *Meanings) RecordOperands() {
	m.operands = &operands{
		bound: map[sql.Expr]ir.Expr{}, coerced: map[operand]types.Type{}, lists: map[*sql.In]*ListArray{}, sources: map[*sql.ColumnRef]ColumnSource{},
	}
}

// Bound returns what an expression was bound to, before any cast by its parent, or nil.
func (m *Meanings) Bound(e sql.Expr) ir.Expr { return m.operands.bound[e] }

// TypeOf returns the type of an expression, before any cast by its parent.
func (m *Meanings) TypeOf(e sql.Expr) (types.Type, bool) {
	if x := m.Bound(e); x != nil {
		return x.Type(), true
	}
	return types.Type{}, false
}

// CoercedTo returns the type that parent brought its operand e to, if there is exactly one.
func (m *Meanings) CoercedTo(parent, e sql.Expr) (types.Type, bool) {
	t := m.operands.coerced[operandOf(parent, m.Bound(e))]
	return t, t.OID != 0
}

// Listed divides the items of IN into an array, which may be nil, and those compared one by one.
func (m *Meanings) Listed(e *sql.In) (array *ListArray, single []sql.Expr) {
	if array = m.operands.lists[e]; array == nil {
		return nil, e.List
	}
	for _, item := range e.List {
		if ir.ReadsColumn(m.Bound(item)) {
			single = append(single, item)
		}
	}
	return array, single
}

// Source returns what a column reference reads.
func (m *Meanings) Source(e *sql.ColumnRef) ColumnSource { return m.operands.sources[e] }

// recording returns the operands, or nil unless somebody asked for them.
func (m *Meanings) recording() *operands {
	if m == nil {
		return nil
	}
	return m.operands
}

// coercion records a coercion, but not those that it makes itself until its result is called.
func (o *operands) coercion(parent sql.Expr, x ir.Expr, to types.Type) (done func()) {
	if key := operandOf(parent, x); o.nested == 0 {
		if earlier, ok := o.coerced[key]; ok && earlier.OID != to.OID {
			to = types.Type{}
		}
		o.coerced[key] = to
	}
	o.nested++
	return func() { o.nested-- }
}

// list records the comparison that IN makes with an array.
func (o *operands) list(e *sql.In, comparison ir.Expr) {
	x, ok := comparison.(*ir.AnyAll)
	if o == nil || !ok {
		return
	}
	l := &ListArray{Array: x.Array.Type().OID, Compared: x.Array.Type().OID, Left: x.Left.Type().OID}
	if cast, ok := x.Array.(*ir.Cast); ok {
		l.Array = cast.Arg.Type().OID
	}
	for _, item := range e.List {
		if !ir.ReadsColumn(o.bound[item]) {
			l.Items = append(l.Items, item)
		}
	}
	o.lists[e] = l
}
