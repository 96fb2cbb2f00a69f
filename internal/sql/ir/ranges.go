package ir

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/heliosdb/helios/types"
)

// Ranges of an index that conditions imply without saying so.

// addOr notes a range that every arm of an OR keeps to, as those of (a, b) > (1, 2) do: a > 1, or
// a = 1 and something more. A page of rows behind a known one is found by it.
func (t KeyTerms) addOr(s *Scan, or *Or) {
	for _, c := range Conjuncts(or.Args[0]) {
		e, ok := c.(*Call)
		if !ok {
			continue
		}
		num, op, value, ok := t.compared(s, e)
		if !ok {
			continue
		}
		key := Key(value)
		if above(op) && t.Low[num] == nil && t.keepTo(s, or, num, above, key) {
			t.Low[num] = &Bound{value, true, implicit(e)}
		}
		if below(op) && t.High[num] == nil && t.keepTo(s, or, num, below, key) {
			t.High[num] = &Bound{value, true, implicit(e)}
		}
	}
}

// armsMax is how many arms of an OR addOutermost searches for an inequality: each one is compared with all arms.
const armsMax = 8

// AddOutermost is addOr for arms whose values differ and are unknown, as in a > $1 OR a = $2 AND b > $3, where
// a client binds one value twice. The bound is the least or greatest of them; an arm with NULL passes no row.
// The values may be far apart, so this range only spares an ordered scan the rows before its first.
func (t KeyTerms) AddOutermost(s *Scan, or *Or) {
	for _, arm := range or.Args[:min(len(or.Args), armsMax)] {
		for _, c := range Conjuncts(arm) {
			e, ok := c.(*Call)
			if !ok {
				continue
			}
			num, op, value, ok := t.compared(s, e)
			if !ok || above(op) == below(op) {
				continue
			}
			bounds, side := t.High, below
			if above(op) {
				bounds, side = t.Low, above
			}
			if bounds[num] != nil {
				continue
			}
			if values := t.armValues(s, or, num, side, value.Type().OID); values != nil {
				bounds[num] = &Bound{&MinMax{above(op), values, types.T(value.Type().OID)}, true, implicit(e)}
			}
		}
	}
}

// armValues returns for each arm of an OR an unknown value of a type that bounds a column on one side, or nil.
func (t KeyTerms) armValues(s *Scan, or *Or, num int16, side func(op string) bool, typ types.OID) (values []Expr) {
	for i, arm := range or.Args {
		for _, c := range Conjuncts(arm) {
			if e, ok := c.(*Call); ok && len(values) == i {
				n, op, v, ok := t.compared(s, e)
				if _, known := v.(*Const); ok && n == num && side(op) && !known && CannotFail(v) && v.Type().OID == typ {
					values = append(values, v)
				}
			}
		}
		if len(values) == i {
			return nil
		}
	}
	return values
}

// addLists notes the values that the arms of an OR allow for a column, as those of (a, b) IN ((1, 2),
// (3, 4)) do. An index is read once for each arm.
func (t KeyTerms) addLists(s *Scan, or *Or) {
	for _, c := range Conjuncts(or.Args[0]) {
		first, ok := c.(*Call)
		if !ok {
			continue
		}
		num, op, _, ok := t.compared(s, first)
		if _, said := t.Equal[num]; !ok || op != "=" || said {
			continue
		}
		if k, ok := t.listed(s, or, num); ok {
			t.Equal[num] = k
		}
	}
}

// listed returns the distinct values that the arms of an OR equate a column with. It reports false if an
// arm has no such equality.
func (t KeyTerms) listed(s *Scan, or *Or, num int16) (KeyCond, bool) {
	k, equalities, seen := KeyCond{List: or}, &Or{}, make(map[string]int)
	for _, arm := range or.Args {
		var value Expr
		conds := Conjuncts(arm)
		at := slices.IndexFunc(conds, func(c Expr) bool {
			e, ok := c.(*Call)
			if !ok {
				return false
			}
			n, op, v, ok := t.compared(s, e)
			value = v
			return ok && n == num && op == "=" && CannotFail(v) // another arm may guard what can fail
		})
		if at < 0 {
			return k, false
		}
		key := Key(value)
		if _, known := seen[key]; !known {
			seen[key] = len(k.Values)
			k.Values, equalities.Args = append(k.Values, value), append(equalities.Args, conds[at])
		}
		k.Picks = append(k.Picks, seen[key])
	}
	k.source = equalities
	return k, true
}

// SameList reports whether two conditions come from one list of rows.
func SameList(k KeyCond, other KeyCond) bool { return k.List != nil && k.List == other.List }

func above(op string) bool { return op == ">" || op == ">=" || op == "=" }
func below(op string) bool { return op == "<" || op == "<=" || op == "=" }

// keepTo tells whether each arm says that a column is a value or on one side of it.
func (t KeyTerms) keepTo(s *Scan, or *Or, num int16, side func(op string) bool, value string) bool {
	for _, arm := range or.Args {
		keeps := false
		for _, c := range Conjuncts(arm) {
			if e, ok := c.(*Call); ok {
				n, op, v, ok := t.compared(s, e)
				keeps = keeps || ok && n == num && side(op) && Key(v) == value
			}
		}
		if !keeps {
			return false
		}
	}
	return true
}

// implicit gives a condition to estimate a bound by that is not one of the filter: no filter is
// spared by such a bound.
func implicit(e *Call) Expr {
	c := *e
	return &c
}

// addLike notes the range of a pattern that begins with text.
func (t KeyTerms) addLike(s *Scan, e *Call) {
	num, ok := t.keyOf(s, e.Args[0], types.TextOID)
	if typ := e.Args[0].Type().OID; !ok || ReadsColumn(e.Args[1]) || typ != types.TextOID && typ != types.VarcharOID {
		return
	}
	pattern, ok := e.Args[1].(*Const)
	if !ok {
		t.Like[num] = implicit(e).(*Call)
		return
	}
	if pattern.Value.IsNull() || t.Low[num] != nil || t.High[num] != nil {
		return
	}
	if low, high := LikeRange(pattern.Value.AsText()); low != "" {
		t.Low[num] = &Bound{&Const{types.Text(low), types.T(types.TextOID)}, true, implicit(e)}
		if high != "" {
			t.High[num] = &Bound{Value: &Const{types.Text(high), types.T(types.TextOID)}}
		}
	}
}

// LikeRange gives the texts that a LIKE pattern can match as a range from low to before high, in
// the order of their characters. low is empty if it begins with a wildcard, high if there is no
// end.
func LikeRange(pattern string) (low, high string) {
	var b strings.Builder
	for i := 0; i < len(pattern) && pattern[i] != '%' && pattern[i] != '_'; i++ {
		if pattern[i] == '\\' {
			if i++; i == len(pattern) {
				break
			}
		}
		b.WriteByte(pattern[i])
	}
	low = b.String()
	for end := low; end != ""; {
		r, size := utf8.DecodeLastRuneInString(end)
		end = end[:len(end)-size]
		if r++; r == 0xD800 { // no characters up to here
			r = 0xE000
		}
		if r <= utf8.MaxRune {
			return low, end + string(r)
		}
	}
	return low, ""
}
