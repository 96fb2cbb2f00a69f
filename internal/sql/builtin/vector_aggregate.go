package builtin

import (
	"slices"

	"github.com/heliosdb/helios/types"
)

// vectorAggregates are pgvector's sum and avg, and vector_sums: what shards send for avg.
func vectorAggregates() map[string]aggFunc {
	m := make(map[string]aggFunc)
	for _, oid := range []types.OID{types.VectorOID, types.HalfvecOID} {
		name := types.Lookup(oid).Name
		add := dense(oid).elementwise(func(x, y float32) float32 { return x + y })
		m["sum("+name+")"] = fold(func(ctx *Context, a, b types.Value) (types.Value, error) {
			return add(ctx, []types.Value{a, b})
		})
		m["avg("+name+")"] = func(fn *Func) *Aggregate {
			return &Aggregate{
				Func: fn, SkipsNull: true,
				New: func([]types.Type) Accumulator { return &vectorMean{of: oid} },
				Split: &Split{Partials: []string{"vector_sums"}, Merge: func([]types.Type) Accumulator {
					return &vectorMean{of: oid, merged: true}
				}},
			}
		}
		m["vector_sums("+name+")"] = func(fn *Func) *Aggregate {
			return &Aggregate{Func: fn, SkipsNull: true, New: func([]types.Type) Accumulator { return &vectorSums{} }}
		}
	}
	return m
}

// vectorSums counts vectors and sums their elements in double precision. Its value is an
// array of the count and the sums, as that of pgvector's vector_accum.
type vectorSums struct {
	n    float64
	sums []float64
}

func (s *vectorSums) Add(_ *Context, a []types.Value) error {
	if a[0].IsNull() {
		return nil
	}
	x := a[0].AsVector()
	if err := s.fit(len(x)); err != nil {
		return err
	}
	s.n++
	for i, e := range x {
		s.sums[i] += float64(e)
	}
	return nil
}

func (s *vectorSums) fit(dims int) error {
	if s.sums == nil {
		s.sums = make([]float64, dims)
	}
	if len(s.sums) != dims {
		return types.Errorf("22000", "expected %d dimensions, not %d", len(s.sums), dims)
	}
	return nil
}

func (s *vectorSums) merge(v types.Value) error {
	a := v.AsArray()
	if len(a.Dims) != 1 || slices.ContainsFunc(a.Elems, types.Value.IsNull) {
		return types.Refusal("expected state array")
	}
	state := a.Elems
	s.n += state[0].AsFloat()
	if len(state) == 1 {
		return nil
	}
	if err := types.CheckVector(types.VectorOID, make([]float32, len(state)-1)); err != nil {
		return err
	}
	if err := s.fit(len(state) - 1); err != nil {
		return err
	}
	for i := range s.sums {
		s.sums[i] += state[i+1].AsFloat()
	}
	return nil
}

func (s *vectorSums) Result(*Context) (types.Value, error) {
	state := []types.Value{types.Float(s.n)}
	for _, x := range s.sums {
		state = append(state, types.Float(x))
	}
	return types.NewArray(types.Float8OID, state), nil
}

// vectorMean is avg; merged, its input are the sums of shards.
type vectorMean struct {
	vectorSums
	of     types.OID
	merged bool
}

func (m *vectorMean) Add(ctx *Context, a []types.Value) error {
	if m.merged && !a[0].IsNull() {
		return m.merge(a[0])
	}
	return m.vectorSums.Add(ctx, a)
}

func (m *vectorMean) Result(*Context) (types.Value, error) {
	if m.n == 0 {
		return types.Null, nil
	}
	if err := types.CheckVector(m.of, make([]float32, len(m.sums))); err != nil {
		return types.Null, err
	}
	out := make([]float32, len(m.sums))
	for i, x := range m.sums {
		out[i] = float32(x / m.n)
	}
	return dense(m.of).convert(out)
}

// bindStates adds the functions that pgvector makes its avg of.
func (d dense) bindStates(m map[string]evalFunc, name string) {
	m[name+"_accum"] = func(ctx *Context, a []types.Value) (types.Value, error) {
		s := &vectorSums{}
		if err := s.merge(a[0]); err != nil {
			return types.Null, err
		}
		if err := s.Add(ctx, a[1:]); err != nil {
			return types.Null, err
		}
		return s.Result(ctx)
	}
	m[name+"_combine"] = func(ctx *Context, a []types.Value) (types.Value, error) {
		s := &vectorSums{}
		if err := s.merge(a[0]); err != nil {
			return types.Null, err
		}
		if err := s.merge(a[1]); err != nil {
			return types.Null, err
		}
		return s.Result(ctx)
	}
	m[name+"_avg"] = func(ctx *Context, a []types.Value) (types.Value, error) {
		mean := &vectorMean{of: types.OID(d)}
		if err := mean.merge(a[0]); err != nil {
			return types.Null, err
		}
		return mean.Result(ctx)
	}
}
