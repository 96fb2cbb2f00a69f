package builtin

import (
	"iter"
	"slices"

	"github.com/heliosdb/helios/types"
)

// span returns the smallest range that contains a multirange or a range.
func span(v types.Value) types.Range {
	oid, ranges := v.AsRanges()
	if len(ranges) == 0 {
		return types.Range{OID: oid, Empty: true}
	}
	return types.Range{OID: oid, Lower: ranges[0].Lower, Upper: ranges[len(ranges)-1].Upper}
}

// intersectRanges returns the common parts of two ascending lists of disjoint ranges.
func intersectRanges(a, b []types.Range) (common []types.Range) {
	for len(a) > 0 && len(b) > 0 {
		if overlapping(a[0], b[0]) {
			common = append(common, intersection(a[0], b[0]))
		}
		if a[0].Upper.Compare(b[0].Upper) < 0 {
			a = a[1:]
		} else {
			b = b[1:]
		}
	}
	return common
}

// complementRanges returns the gaps of an ascending list of ranges that do not touch.
func complementRanges(oid types.OID, ranges []types.Range) (gaps []types.Range) {
	gap := types.Range{OID: oid, Upper: types.Bound{Upper: true}}
	for _, r := range ranges {
		if !r.Lower.Value.IsNull() {
			gaps = append(gaps, types.Range{OID: oid, Lower: gap.Lower, Upper: r.Lower.Flip()})
		}
		if r.Upper.Value.IsNull() {
			return gaps
		}
		gap.Lower = r.Upper.Flip()
	}
	return append(gaps, gap)
}

func subtractRanges(oid types.OID, a, b []types.Range) []types.Range {
	return intersectRanges(a, complementRanges(oid, b))
}

// onRangeLists adapts a function of two arguments, each a multirange or a range.
func onRangeLists(f func(oid types.OID, a, b []types.Range) types.Value) evalFunc {
	return plain(func(args []types.Value) types.Value {
		oid, a := args[0].AsRanges()
		_, b := args[1].AsRanges()
		return f(oid, a, b)
	})
}

var intersectMultiranges = onRangeLists(func(oid types.OID, a, b []types.Range) types.Value {
	return types.Multirange(oid, intersectRanges(a, b))
})

// multirangeFuncs are the functions of multirange types. Those of bounds and positions are the functions
// of ranges, applied to the span.
func multirangeFuncs() map[string]evalFunc {
	ofRanges := rangeFuncs()
	onSpans := func(f evalFunc) evalFunc {
		return func(ctx *Context, a []types.Value) (_ types.Value, err error) {
			spans := make([]types.Value, len(a))
			for i, v := range a {
				if spans[i], err = types.RangeValue(span(v)); err != nil {
					return types.Null, err
				}
			}
			return f(ctx, spans)
		}
	}
	m := map[string]evalFunc{
		"range_merge(anymultirange)": onSpans(plain(func(a []types.Value) types.Value { return a[0] })),
		"multirange":                 plain(func(a []types.Value) types.Value { return types.Multirange(a[0].AsRanges()) }),
		"multirange_intersect":       intersectMultiranges,
		"multirange_union":           onRangeLists(func(oid types.OID, a, b []types.Range) types.Value { return types.Multirange(oid, append(a, b...)) }),
		"multirange_minus": onRangeLists(func(oid types.OID, a, b []types.Range) types.Value {
			return types.Multirange(oid, subtractRanges(oid, a, b))
		}),
		"multirange_contains_elem": multirangeHas(0, 1), "elem_contained_by_multirange": multirangeHas(1, 0),
	}
	for _, name := range []string{"lower", "upper", "isempty", "lower_inc", "upper_inc", "lower_inf", "upper_inf"} {
		m[name+"(anymultirange)"] = onSpans(pick(ofRanges, name+"(anyrange)", name))
	}
	tests := map[string]evalFunc{
		"overlaps": onRangeLists(func(_ types.OID, a, b []types.Range) types.Value { return types.Bool(intersectRanges(a, b) != nil) }),
		"contains": onRangeLists(func(oid types.OID, a, b []types.Range) types.Value {
			return types.Bool(subtractRanges(oid, b, a) == nil)
		}),
		"contained_by": onRangeLists(func(oid types.OID, a, b []types.Range) types.Value {
			return types.Bool(subtractRanges(oid, a, b) == nil)
		}),
	}
	for _, name := range []string{"adjacent", "before", "after", "overleft", "overright"} {
		tests[name] = onSpans(ofRanges["range_"+name])
	}
	for name, f := range tests {
		m["multirange_"+name+"_multirange"], m["multirange_"+name+"_range"], m["range_"+name+"_multirange"] = f, f, f
	}
	for _, t := range types.Builtins() {
		if t.Kind == 'm' {
			m[t.Name] = makeMultirange(types.RangeOf(t.OID))
		}
	}
	return m
}

func multirangeHas(of, elem int) evalFunc {
	return plain(func(a []types.Value) types.Value {
		_, ranges := a[of].AsRanges()
		at := types.Bound{Value: a[elem], Inclusive: true}
		return types.Bool(slices.ContainsFunc(ranges, func(r types.Range) bool { return r.Lower.Compare(at) <= 0 && r.Upper.Compare(at) >= 0 }))
	})
}

// makeMultirange is int4multirange(…) and its like: of nothing, a range or an array of ranges.
func makeMultirange(rangeType types.OID) evalFunc {
	return func(_ *Context, a []types.Value) (types.Value, error) {
		if len(a) == 1 && a[0].Kind() == types.KindArray {
			if len(a[0].AsArray().Dims) > 1 {
				return types.Null, types.Errorf("21000", "multiranges cannot be constructed from multidimensional arrays")
			}
			a = a[0].AsArray().Elems
		}
		var ranges []types.Range
		for _, v := range a {
			if v.IsNull() {
				return types.Null, types.Errorf("22004", "multirange values cannot contain null members")
			}
			ranges = append(ranges, v.AsRange())
		}
		return types.Multirange(rangeType, ranges), nil
	}
}

func multirangeSetFuncs() map[string]evalSetFunc {
	return map[string]evalSetFunc{"unnest(anymultirange)": func(_ *Context, a []types.Value) (iter.Seq2[types.Row, error], error) {
		_, ranges := a[0].AsRanges()
		return func(yield func(types.Row, error) bool) {
			for _, r := range ranges {
				if v, err := types.RangeValue(r); !yield(types.Row{v}, err) {
					return
				}
			}
		}, nil
	}}
}

// rangeUnion is the state of range_agg. It merges its ranges whenever their number has doubled.
type rangeUnion struct {
	oid    types.OID // 0 before the first row
	ranges []types.Range
	merged int
}

func (u *rangeUnion) Add(_ *Context, a []types.Value) error {
	oid, ranges := a[0].AsRanges()
	if u.oid, u.ranges = oid, append(u.ranges, ranges...); len(u.ranges) > 2*u.merged+16 {
		_, u.ranges = types.Multirange(oid, u.ranges).AsRanges()
		u.merged = len(u.ranges)
	}
	return nil
}

func (u *rangeUnion) Result(*Context) (types.Value, error) {
	if u.oid == 0 {
		return types.Null, nil
	}
	return types.Multirange(u.oid, u.ranges), nil
}

func rangeAggregates() map[string]aggFunc {
	pairwise := func(f evalFunc) aggFunc {
		return fold(func(ctx *Context, a, b types.Value) (types.Value, error) { return f(ctx, []types.Value{a, b}) })
	}
	return map[string]aggFunc{
		"range_intersect_agg(anyrange)":      pairwise(rangeFuncs()["range_intersect"]),
		"range_intersect_agg(anymultirange)": pairwise(intersectMultiranges),
		"range_agg": func(fn *Func) *Aggregate {
			return &Aggregate{Func: fn, SkipsNull: true, New: func([]types.Type) Accumulator { return &rangeUnion{} }}
		},
	}
}
