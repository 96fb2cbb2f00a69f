package builtin

import (
	"slices"

	"github.com/heliosdb/helios/types"
)

// vectorConverter gives the casts from, to and among pgvector's types; nil for others.
func vectorConverter(from, to types.OID) convertFunc {
	var elements func(v types.Value) ([]float32, error)
	switch {
	case types.IsVector(from):
		elements = func(v types.Value) ([]float32, error) { return v.AsVector(), nil }
	case from == types.SparsevecOID:
		elements = func(v types.Value) ([]float32, error) { return sparseElements(v.AsSparse(), to) }
	case types.IsArray(from):
		elements = arrayElements
	default:
		return nil
	}
	var convert func(v []float32) (types.Value, error)
	switch {
	case types.IsVector(to):
		convert = dense(to).convert
	case to == types.SparsevecOID:
		convert = types.SparseOf
	case to == types.ArrayOf(types.Float4OID):
		convert = floatArray
	default:
		return nil
	}
	return func(_ *Context, v types.Value) (types.Value, error) {
		list, err := elements(v)
		if err != nil {
			return types.Null, err
		}
		return convert(list)
	}
}

func sparseElements(s *types.Sparse, to types.OID) ([]float32, error) {
	if s.Dims > types.MaxVectorDims {
		return nil, types.Errorf("54000", "%s cannot have more than %d dimensions", to.Name(), types.MaxVectorDims)
	}
	return s.Dense(), nil
}

// arrayElements reads a one-dimensional array of numbers.
func arrayElements(v types.Value) ([]float32, error) {
	a := v.AsArray()
	if len(a.Dims) > 1 {
		return nil, types.Errorf("22000", "array must be 1-D")
	}
	if slices.ContainsFunc(a.Elems, types.Value.IsNull) {
		return nil, types.Errorf("22004", "array must not contain nulls")
	}
	out := make([]float32, len(a.Elems))
	for i, e := range a.Elems {
		if e.Kind() == types.KindNumeric { // through text: through a double it would be rounded twice
			var err error
			if e, err = types.ParseText(types.T(types.Float4OID), types.ToText(types.T(types.NumericOID), e), nil); err != nil {
				return nil, err
			}
		}
		out[i] = float32(types.AsFloat64(e))
	}
	return out, nil
}

func floatArray(v []float32) (types.Value, error) {
	out := make([]types.Value, len(v))
	for i, x := range v {
		out[i] = types.Float(float64(x))
	}
	return types.NewArray(types.Float4OID, out), nil
}
