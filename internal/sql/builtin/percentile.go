package builtin

import (
	"math"

	"github.com/heliosdb/helios/types"
)

// orderedAggregates are the ordered-set aggregates. The caller feeds rows in the order
// of WITHIN GROUP: the direct argument first (percentiles), then the sorted value.
func orderedAggregates() map[string]aggFunc {
	ordered := func(result percentile) aggFunc {
		return func(fn *Func) *Aggregate {
			return &Aggregate{Func: fn, Ordered: true, New: func([]types.Type) Accumulator { return sortedValues(result) }}
		}
	}
	many := func(f percentile) aggFunc {
		return func(fn *Func) *Aggregate {
			return &Aggregate{Func: fn, Ordered: true, New: func(args []types.Type) Accumulator {
				return sortedValues(func(ctx *Context, fractions types.Value, sorted []types.Value) (types.Value, error) {
					return f.each(ctx, fractions.AsArray(), sorted, args[1].OID)
				})
			}}
		}
	}
	return map[string]aggFunc{
		"percentile_disc(float8,anyelement)":  ordered(percentileDisc),
		"percentile_disc(_float8,anyelement)": many(percentileDisc),
		"percentile_cont(float8,float8)":      ordered(percentileFloat),
		"percentile_cont(_float8,float8)":     many(percentileFloat),
		"percentile_cont(float8,interval)":    ordered(percentileInterval),
		"percentile_cont(_float8,interval)":   many(percentileInterval),
		"rank":                                hypothetical(func(p place) types.Value { return types.Int(p.before + 1) }),
		"dense_rank":                          hypothetical(func(p place) types.Value { return types.Int(p.distinct + 1) }),
		"percent_rank":                        hypothetical(func(p place) types.Value { return types.Float(float64(p.before) / float64(max(p.rows, 1))) }),
		"cume_dist": hypothetical(func(p place) types.Value {
			return types.Float(float64(p.before+p.equal+1) / float64(p.rows+1))
		}),
		"mode": ordered(func(_ *Context, _ types.Value, sorted []types.Value) (types.Value, error) {
			best, most, run := sorted[0], 0, 0
			for i, v := range sorted {
				if run++; i > 0 && !types.Equal(v, sorted[i-1]) {
					run = 1
				}
				if run > most {
					best, most = v, run
				}
			}
			return best, nil
		}),
	}
}

// percentile computes one percentile of sorted values, of which there is one at least.
type percentile func(ctx *Context, fraction types.Value, sorted []types.Value) (types.Value, error)

// sortedValues collects values, which come sorted, for a result of all.
func sortedValues(result percentile) Accumulator {
	var sorted []types.Value
	var fraction types.Value
	return &accumulate{
		add: func(_ *Context, a []types.Value) error {
			if fraction = a[0]; len(a) == 1 {
				fraction = types.Float(0)
			}
			if !a[len(a)-1].IsNull() {
				sorted = append(sorted, a[len(a)-1])
			}
			return nil
		},
		result: func(ctx *Context) (types.Value, error) {
			if len(sorted) == 0 || fraction.IsNull() {
				return types.Null, nil
			}
			return result(ctx, fraction, sorted)
		},
	}
}

// each computes a percentile for every element of an array of fractions.
func (f percentile) each(ctx *Context, fractions *types.Array, sorted []types.Value, elem types.OID) (types.Value, error) {
	out := &types.Array{Elem: elem, Dims: fractions.Dims, Lower: fractions.Lower}
	for _, x := range fractions.Elems {
		v := types.Null
		if !x.IsNull() {
			var err error
			if v, err = f(ctx, x, sorted); err != nil {
				return types.Null, err
			}
		}
		out.Elems = append(out.Elems, v)
	}
	return types.ArrayValue(out), nil
}

func percentileDisc(_ *Context, f types.Value, sorted []types.Value) (types.Value, error) {
	if err := checkPercentile(f.AsFloat()); err != nil {
		return types.Null, err
	}
	return sorted[max(0, int(math.Ceil(f.AsFloat()*float64(len(sorted))))-1)], nil
}

func percentileFloat(_ *Context, f types.Value, sorted []types.Value) (types.Value, error) {
	low, high, weight, err := between(f.AsFloat(), sorted)
	if err != nil || weight == 0 {
		return low, err
	}
	return types.Float(low.AsFloat() + weight*(high.AsFloat()-low.AsFloat())), nil
}

// place is where a hypothetical row would stand.
type place struct{ rows, before, equal, distinct int64 }

// hypothetical makes an aggregate of the place of its direct arguments among the rows.
func hypothetical(result func(place) types.Value) aggFunc {
	return func(fn *Func) *Aggregate {
		return &Aggregate{Func: fn, Ordered: true, Hypothetical: true, New: func([]types.Type) Accumulator {
			var p place
			return &accumulate{
				add: func(_ *Context, a []types.Value) error {
					p.rows++
					switch order := a[0].AsInt(); {
					case order == 0:
						p.equal++
					case order < 0:
						p.before++
						if a[1].AsBool() {
							p.distinct++
						}
					}
					return nil
				},
				result: func(*Context) (types.Value, error) { return result(p), nil },
			}
		}}
	}
}

func checkPercentile(f float64) error {
	if f < 0 || f > 1 || math.IsNaN(f) {
		return types.Errorf("22003", "percentile value %g is not between 0 and 1", f)
	}
	return nil
}

// between finds the two sorted values around a fraction, and how far to go from the first to the second.
func between(f float64, sorted []types.Value) (low, high types.Value, weight float64, err error) {
	if err := checkPercentile(f); err != nil {
		return types.Float(0), types.Float(0), 0, err
	}
	at := f * float64(len(sorted)-1)
	i := int(math.Floor(at))
	return sorted[i], sorted[min(i+1, len(sorted)-1)], at - float64(i), nil
}

func percentileInterval(_ *Context, f types.Value, sorted []types.Value) (types.Value, error) {
	low, high, weight, err := between(f.AsFloat(), sorted)
	if err != nil {
		return types.Null, err
	}
	minus, err := negInterval(low.AsInterval())
	if err != nil {
		return types.Null, err
	}
	diff, err := addIntervals(high.AsInterval(), minus)
	if err != nil {
		return types.Null, err
	}
	part, err := mulInterval(diff, weight)
	if err != nil {
		return types.Null, err
	}
	sum, err := addIntervals(low.AsInterval(), part.AsInterval())
	return types.IntervalValue(sum), err
}
