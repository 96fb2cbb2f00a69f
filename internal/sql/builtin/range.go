package builtin

import (
	"github.com/heliosdb/helios/types"
)

// rangeFuncs are the functions of range types. Every range knows its type.
func rangeFuncs() map[string]evalFunc {
	m := map[string]evalFunc{
		"range_contains_elem":     containsElement(0, 1),
		"elem_contained_by_range": containsElement(1, 0),
		"isempty":                 ofRange(func(r types.Range) types.Value { return types.Bool(r.Empty) }),
		"lower(anyrange)":         ofRange(func(r types.Range) types.Value { return r.Lower.Value }),
		"upper(anyrange)":         ofRange(func(r types.Range) types.Value { return r.Upper.Value }),
		"lower_inc":               ofRange(func(r types.Range) types.Value { return types.Bool(r.Lower.Inclusive) }),
		"upper_inc":               ofRange(func(r types.Range) types.Value { return types.Bool(r.Upper.Inclusive) }),
		"lower_inf":               ofRange(func(r types.Range) types.Value { return types.Bool(!r.Empty && r.Lower.Value.IsNull()) }),
		"upper_inf":               ofRange(func(r types.Range) types.Value { return types.Bool(!r.Empty && r.Upper.Value.IsNull()) }),
		"range_cmp":               plain(func(a []types.Value) types.Value { return types.Int(int64(types.Compare(a[0], a[1]))) }),
		"range_union":             joinRanges(true),
		"range_merge":             joinRanges(false),
		"helios_range": func(ctx *Context, a []types.Value) (types.Value, error) {
			return makeRange(a[0].AsRange().OID)(ctx, a[1:])
		},
		"range_minus": subtractRange,
		"range_intersect": func(_ *Context, a []types.Value) (types.Value, error) {
			return types.RangeValue(intersection(a[0].AsRange(), a[1].AsRange()))
		},
	}
	for name, f := range map[string]func(r, s types.Range) bool{
		"range_overlaps":     overlapping,
		"range_contains":     containing,
		"range_contained_by": func(r, s types.Range) bool { return containing(s, r) },
		"range_adjacent":     func(r, s types.Range) bool { return meeting(r.Upper, s.Lower) || meeting(s.Upper, r.Lower) },
		"range_before":       func(r, s types.Range) bool { return r.Upper.Compare(s.Lower) < 0 },
		"range_after":        func(r, s types.Range) bool { return r.Lower.Compare(s.Upper) > 0 },
		"range_overleft":     func(r, s types.Range) bool { return r.Upper.Compare(s.Upper) <= 0 },
		"range_overright":    func(r, s types.Range) bool { return r.Lower.Compare(s.Lower) >= 0 },
	} {
		emptyToo := name == "range_contains" || name == "range_contained_by"
		m[name] = plain(func(a []types.Value) types.Value {
			r, s := a[0].AsRange(), a[1].AsRange()
			return types.Bool((emptyToo || !r.Empty && !s.Empty) && f(r, s))
		})
	}
	for _, oid := range []types.OID{types.Int4RangeOID, types.Int8RangeOID, types.NumRangeOID, types.TSRangeOID, types.TSTZRangeOID, types.DateRangeOID} {
		m[types.Lookup(oid).Name] = makeRange(oid)
	}
	return m
}

func ofRange(f func(r types.Range) types.Value) evalFunc {
	return plain(func(a []types.Value) types.Value { return f(a[0].AsRange()) })
}

// makeRange is int4range(from, to[, flags]) and its like.
func makeRange(oid types.OID) evalFunc {
	return func(_ *Context, a []types.Value) (types.Value, error) {
		flags := "[)"
		if len(a) > 2 {
			if a[2].IsNull() {
				return types.Null, types.Errorf("22000", "range constructor flags argument must not be null")
			}
			flags = a[2].AsText()
		}
		switch flags {
		case "[]", "[)", "(]", "()":
		default:
			return types.Null, types.Errorf("42601", "invalid range bound flags").
				WithHint("Valid values are \"[]\", \"[)\", \"(]\", and \"()\".")
		}
		return types.RangeValue(types.Range{
			OID:   oid,
			Lower: types.Bound{Value: a[0], Inclusive: flags[0] == '['},
			Upper: types.Bound{Value: a[1], Inclusive: flags[1] == ']'},
		})
	}
}

func containsElement(of, elem int) evalFunc {
	return plain(func(a []types.Value) types.Value {
		r := a[of].AsRange()
		at := types.Bound{Value: a[elem], Inclusive: true}
		return types.Bool(!r.Empty && r.Lower.Compare(at) <= 0 && r.Upper.Compare(at) >= 0)
	})
}

func overlapping(r, s types.Range) bool {
	return !r.Empty && !s.Empty && r.Lower.Compare(s.Upper) <= 0 && s.Lower.Compare(r.Upper) <= 0
}

func containing(r, s types.Range) bool {
	return s.Empty || !r.Empty && r.Lower.Compare(s.Lower) <= 0 && r.Upper.Compare(s.Upper) >= 0
}

// meeting tells whether a range begins where another ends, with nothing between or in both.
func meeting(upper, lower types.Bound) bool {
	return !upper.Value.IsNull() && !lower.Value.IsNull() && types.Compare(upper.Value, lower.Value) == 0 && upper.Inclusive != lower.Inclusive
}

func intersection(r, s types.Range) types.Range {
	if !overlapping(r, s) {
		return types.Range{OID: r.OID, Empty: true}
	}
	if s.Lower.Compare(r.Lower) > 0 {
		r.Lower = s.Lower
	}
	if s.Upper.Compare(r.Upper) < 0 {
		r.Upper = s.Upper
	}
	return r
}

// joinRanges gives the smallest range that has both; whole says that nothing may lie between.
func joinRanges(whole bool) evalFunc {
	return func(_ *Context, a []types.Value) (types.Value, error) {
		r, s := a[0].AsRange(), a[1].AsRange()
		switch {
		case r.Empty:
			return a[1], nil
		case s.Empty:
			return a[0], nil
		case whole && !overlapping(r, s) && !meeting(r.Upper, s.Lower) && !meeting(s.Upper, r.Lower):
			return types.Null, types.Errorf("22000", "result of range union would not be contiguous")
		}
		if s.Lower.Compare(r.Lower) <= 0 {
			r.Lower = s.Lower
		}
		if s.Upper.Compare(r.Upper) >= 0 {
			r.Upper = s.Upper
		}
		return types.RangeValue(r)
	}
}

func subtractRange(_ *Context, a []types.Value) (types.Value, error) {
	r, s := a[0].AsRange(), a[1].AsRange()
	if !overlapping(r, s) {
		return a[0], nil
	}
	before, after := r.Lower.Compare(s.Lower) < 0, r.Upper.Compare(s.Upper) > 0
	switch {
	case before && after:
		return types.Null, types.Errorf("22000", "result of range difference would not be contiguous")
	case before:
		r.Upper = s.Lower.Flip()
	case after:
		r.Lower = s.Upper.Flip()
	default:
		r.Empty = true
	}
	return types.RangeValue(r)
}
