package builtin

import (
	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/types"
)

// bindSparse adds the functions of sparsevec.
func bindSparse(m map[string]evalFunc) {
	const two = "(sparsevec,sparsevec)"
	m["l2_distance"+two] = sparseMetric(distance.L2, 1)
	m["l1_distance"+two] = sparseMetric(distance.L1, 1)
	m["cosine_distance"+two] = sparseMetric(distance.Cosine, 1)
	m["inner_product"+two] = sparseMetric(distance.InnerProduct, -1)
	m["sparsevec_negative_inner_product"] = sparseMetric(distance.InnerProduct, 1)
	m["sparsevec_l2_squared_distance"] = sparseMetric(distance.L2Squared, 1)
	m["l2_norm(sparsevec)"] = plain(func(a []types.Value) types.Value { return types.Float(vectorNorm(a[0].AsSparse().Values)) })
	m["l2_normalize(sparsevec)"] = normalizeSparse
}

func sparseMetric(m distance.Metric, sign float64) evalFunc {
	return func(_ *Context, a []types.Value) (types.Value, error) {
		x, y := a[0].AsSparse(), a[1].AsSparse()
		if x.Dims != y.Dims {
			return types.Null, types.Errorf("22000", "different sparsevec dimensions %d and %d", x.Dims, y.Dims)
		}
		return types.Float(sign * m.Sparse(x.Indexes, x.Values, y.Indexes, y.Values)), nil
	}
}

// normalizeSparse divides by the norm; elements that become zero are left out.
func normalizeSparse(_ *Context, a []types.Value) (types.Value, error) {
	x := a[0].AsSparse()
	v, err := dense(types.VectorOID).normalize(x.Values)
	if err != nil {
		return types.Null, err
	}
	out := &types.Sparse{Dims: x.Dims}
	for i, e := range v.AsVector() {
		if e != 0 {
			out.Indexes, out.Values = append(out.Indexes, x.Indexes[i]), append(out.Values, e)
		}
	}
	return types.SparseValue(out), nil
}
