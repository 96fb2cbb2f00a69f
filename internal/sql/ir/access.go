package ir

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Found is the condition whose rows the access path is to give: the path may meet others that
// the whole filter lets pass.
func (a *Access) Found() Expr { return a.notes.Arm }

// UniqueAccess reports whether an access path finds at most one row for each combination of its values.
func UniqueAccess(a *Access) bool {
	return a.Index.Unique && len(a.Prefix) == len(a.Index.Keys) && !slices.ContainsFunc(a.Prefix, func(k KeyCond) bool { return k.Null })
}

// Inverted reports whether the access path reads inverted indexes. Such a path has no key ranges,
// and finds rows that the filter must recheck.
func (a *Access) Inverted() bool { return a != nil && a.Index.Inverted }

// UsableIndex tells whether an index can be read.
func UsableIndex(x *catalog.Index) bool {
	return !x.Filling && (x.Method == "btree" || x.Method == "")
}

// Exact tells whether the rows that Access finds are just those that Filter lets pass: nobody
// has to look at them again.
func (s *Scan) Exact() bool {
	return len(s.Union) == 0 && s.Nearest == nil && (s.Filter == nil || s.Access != nil && AnsweredByAccess(s, s.Filter))
}

// AnsweredByAccess tells whether the ranges of Access hold a condition: each part of it compares one of
// the index's columns, in the order of its keys, with one value.
func AnsweredByAccess(s *Scan, cond Expr) bool {
	switch e := cond.(type) {
	case *And:
		return !slices.ContainsFunc(e.Args, func(x Expr) bool { return !AnsweredByAccess(s, x) })
	case *Call:
		a := s.Access
		for i, k := range a.Prefix {
			if k.source == cond {
				return k.Array == nil && len(k.Values) == 1 && s.comparesKey(e, a.Index.Keys[i].Column)
			}
		}
		for _, b := range [...]*Bound{a.Low, a.High} {
			if b != nil && b.source == cond {
				return s.comparesKey(e, a.Index.Keys[len(a.Prefix)].Column)
			}
		}
	}
	return false
}

// comparesKey tells whether a comparison is of a column with a value whose keys compare as they
// do.
func (s *Scan) comparesKey(e *Call, num int16) bool {
	for side, arg := range e.Args {
		if c, ok := Unrelabel(arg).(*Column); ok && num > 0 && s.Attrs[c.Index] == int(num)-1 {
			return EqualByKey(s.Rel.Columns[num-1].Type.OID, e.Args[1-side].Type().OID)
		}
	}
	return false
}

// EqualByKey tells whether equal values of two types, and they alone, have equal keys.
func EqualByKey(column, value types.OID) bool {
	integer := func(t types.OID) bool { return t == types.Int2OID || t == types.Int4OID || t == types.Int8OID }
	if integer(column) {
		return integer(value)
	}
	switch column {
	case types.TextOID, types.VarcharOID:
		return value == types.TextOID || value == types.VarcharOID
	case types.UUIDOID, types.DateOID, types.TimestampOID, types.TimestampTZOID:
		return value == column
	}
	return false
}

// FilterStages divides the filter into conditions to test first, and the rest. The first cannot fail,
// and read no numeric, which is costly to decode. If there are no such conditions, all come first.
func (s *Scan) FilterStages() (early, late Expr) {
	cheap, rest := SplitConds(Conjuncts(s.Filter), func(cond Expr) bool {
		return Leakproof(cond) && !AnyExpr(cond, func(e Expr) bool {
			c, ok := e.(*Column)
			return ok && c.Typ.OID == types.NumericOID
		})
	})
	if len(cheap) == 0 || len(rest) == 0 {
		return s.Filter, nil
	}
	return Conjoin(cheap), Conjoin(rest)
}

// Approximate reports whether the scan is a nearest-neighbour search that may miss rows.
func (s *Scan) Approximate() bool {
	k, p := s.Nearest, s.Rel.Placement
	return k != nil && (k.Index != nil || p.Strategy == catalog.Vector && k.Column == p.VectorColumn)
}

// UnindexedConds are the conditions of the filter that the index does not answer.
func UnindexedConds(s *Scan) []Expr {
	used := make(map[Expr]bool)
	if a := s.Access; a != nil {
		for _, k := range a.Prefix {
			used[k.source] = true
		}
		for _, leaf := range TermLeaves(a.Terms) {
			used[leaf.source] = true
		}
		for _, b := range []*Bound{a.Low, a.High} {
			if b != nil {
				used[b.source] = true
			}
		}
	}
	_, rest := SplitConds(Conjuncts(s.Filter), func(e Expr) bool { return used[e] })
	return rest
}

// KeysFromFrame returns how many key columns of a scan's access path equal values of the frame.
func KeysFromFrame(s *Scan) (n int) {
	if s.Access != nil {
		for _, k := range s.Access.Prefix {
			if k.readsOuter() {
				n++
			}
		}
	}
	return n
}

// NearestIndex returns the index by which a nearest-neighbour scan searches, or nil.
func NearestIndex(s *Scan) *catalog.Index {
	if s.Access != nil && s.Access.Ranking != nil {
		return s.Access.Index
	}
	return s.Nearest.Index
}
