package ir

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// NullOf returns the constant NULL of a type.
func NullOf(t types.Type) Expr { return &Const{types.Null, t} }

// BigintConst returns a constant of type bigint.
func BigintConst(n int64) Expr { return &Const{types.Int(n), types.T(types.Int8OID)} }

// Operation applies a built-in operator whose arguments and result are of one type.
func Operation(typ types.OID, op string, args ...Expr) Expr {
	left := typ
	if len(args) == 1 {
		left = 0
	}
	o, _, err := builtin.ResolveOperator(op, left, typ)
	if err != nil {
		panic("plan: no operator " + op + " of " + typ.Name())
	}
	return &Call{Fn: o.Fn, Op: op, Args: args, Typ: types.T(typ)}
}

// LimitBound is LIMIT plus OFFSET or, where that is beyond a bigint, the greatest one; nil
// or NULL when there is no limit.
func LimitBound(l *Limit) Expr {
	if l.Count == nil || l.Offset == nil {
		return l.Count
	}
	a, aok := l.Count.(*Const)
	b, bok := l.Offset.(*Const)
	if !aok || !bok {
		return cappedSum(l.Count, l.Offset)
	}
	if a.Value.IsNull() || b.Value.IsNull() || a.Value.AsInt() < 0 || b.Value.AsInt() < 0 {
		return l.Count
	}
	return &Const{types.Int(a.Value.AsInt() + min(b.Value.AsInt(), math.MaxInt64-a.Value.AsInt())), a.Typ}
}

// PassThrough is a Project that keeps the row as it is.
func PassThrough(n Node) *Project {
	p := &Project{Input: n, Columns: slices.Clone(n.Cols())}
	for i, c := range p.Columns {
		p.Exprs = append(p.Exprs, &Column{i, c.Type, c.Name})
	}
	return p
}

// LimitOver returns the limit applied to an input, or the input itself if n is nil.
func LimitOver(n *Limit, input Node) Node {
	if n == nil {
		return input
	}
	return &Limit{input, n.Count, n.Offset, n.Ties, n.Dense}
}

// Of returns the value of an array that is not nested. An oidvector counts from 0 like those of the
// catalog, so that it equals them.
func (e *ArrayExpr) Of(elems []types.Value) types.Value {
	if e.Typ.OID == types.OIDVectorOID {
		return types.ArrayValue(&types.Array{Elem: types.OIDOID, Dims: []int{len(elems)}, Lower: []int{0}, Elems: elems})
	}
	return types.NewArray(types.ElemOf(e.Typ.OID), elems)
}

// TypeOIDs returns the OIDs of the expressions' types.
func TypeOIDs(list []Expr) []types.OID {
	out := make([]types.OID, len(list))
	for i, x := range list {
		out[i] = x.Type().OID
	}
	return out
}

// ColumnName returns the name of a column or outer reference, and "" for any other expression.
func ColumnName(e Expr) string {
	switch e := e.(type) {
	case *Column:
		return e.Name
	case *Outer:
		return e.Name
	}
	return ""
}

// TypesOf returns the types of the expressions.
func TypesOf(list []Expr) []types.Type {
	out := make([]types.Type, len(list))
	for i, x := range list {
		out[i] = x.Type()
	}
	return out
}

// NewScan reads every column of a relation and its system columns; the optimizer drops
// what nothing reads.
func NewScan(rel *catalog.Relation, alias string) *Scan {
	s := &Scan{Rel: rel, Alias: alias}
	for i, c := range rel.Columns {
		s.Attrs = append(s.Attrs, i)
		s.Columns = append(s.Columns, Col{Name: c.Name, Type: TypeInRows(&c), Table: rel.OID, Num: c.Num})
	}
	s.Attrs = append(s.Attrs, AttrSlot, AttrTableOID)
	s.Columns = append(s.Columns,
		Col{Name: "helios_slot", Type: types.T(types.Int4OID)},
		Col{Name: "tableoid", Type: types.T(types.OIDOID), Table: rel.OID})
	return s
}

// TypeInRows returns the type of a column in a plan's rows. A dropped column is NULL, and its own type may be gone.
func TypeInRows(c *catalog.Column) types.Type {
	if c.Dropped && types.IsUserDefined(c.Type.OID) {
		return types.T(types.TextOID)
	}
	return c.Type
}
