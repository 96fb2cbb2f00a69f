package builtin

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/sql/maxsim"
	"github.com/heliosdb/helios/types"
)

// vectorFuncs are pgvector's, with its checks and error codes.
func vectorFuncs() map[string]evalFunc {
	m := map[string]evalFunc{
		"vector_norm":      plain(func(a []types.Value) types.Value { return types.Float(vectorNorm(a[0].AsVector())) }),
		"hamming_distance": bitDistance(distance.HammingDigits),
		"jaccard_distance": bitDistance(distance.JaccardDigits),
	}
	m["l2_norm(halfvec)"] = m["vector_norm"]
	dense(types.VectorOID).bind(m)
	dense(types.HalfvecOID).bind(m)
	m["vector_maxsim_distance"] = maxSimDistance
	bindSparse(m)
	return m
}

// maxSimDistance is document @# query. It is NULL if either has no vector.
func maxSimDistance(ctx *Context, a []types.Value) (types.Value, error) {
	document, query := maxsim.Vectors(a[0]), maxsim.Vectors(a[1])
	if len(document) == 0 || len(query) == 0 {
		return types.Null, nil
	}
	for _, set := range [][][]float32{document, query} {
		for _, v := range set {
			if err := dense(types.VectorOID).sameDims(document[0], v); err != nil {
				return types.Null, err
			}
		}
	}
	const productsMax = 1 << 27 // between two looks at the context
	sum := 0.0
	for part := range slices.Chunk(query, max(1, productsMax/(len(document)*len(document[0])))) {
		if err := ctx.check(); err != nil {
			return types.Null, err
		}
		sum += maxsim.NewQuery(part).Distance(document)
	}
	return types.Float(sum), nil
}

func bitDistance(f func(x, y []byte) float64) evalFunc {
	return func(_ *Context, a []types.Value) (types.Value, error) {
		x, y := a[0].AsBytes(), a[1].AsBytes()
		if len(x) != len(y) {
			return types.Null, types.Errorf("22000", "different bit lengths %d and %d", len(x), len(y))
		}
		return types.Float(f(x, y)), nil
	}
}

// dense is vector or halfvec. What halfvec computes is rounded to half precision at the end.
type dense types.OID

// bind adds the functions that both types have.
func (d dense) bind(m map[string]evalFunc) {
	name := types.Lookup(types.OID(d)).Name
	one, two := "("+name+")", "("+name+","+name+")"
	m["l2_distance"+two] = d.metric(distance.L2, 1)
	m["l1_distance"+two] = d.metric(distance.L1, 1)
	m["cosine_distance"+two] = d.metric(distance.Cosine, 1)
	m["inner_product"+two] = d.metric(distance.InnerProduct, -1)
	m[name+"_negative_inner_product"] = d.metric(distance.InnerProduct, 1)
	m[name+"_l2_squared_distance"] = d.metric(distance.L2Squared, 1)
	m[name+"_spherical_distance"] = func(_ *Context, a []types.Value) (types.Value, error) {
		x, y := a[0].AsVector(), a[1].AsVector()
		if err := d.sameDims(x, y); err != nil {
			return types.Null, err
		}
		return types.Float(math.Acos(min(max(float64(distance.Dot(x, y)), -1), 1)) / math.Pi), nil
	}
	m[name+"_add"] = d.elementwise(func(x, y float32) float32 { return x + y })
	m[name+"_sub"] = d.elementwise(func(x, y float32) float32 { return x - y })
	m[name+"_mul"] = d.multiply
	m[name+"_concat"] = func(_ *Context, a []types.Value) (types.Value, error) {
		x, y := a[0].AsVector(), a[1].AsVector()
		out := append(append(make([]float32, 0, len(x)+len(y)), x...), y...)
		return types.Vector(out), types.CheckVector(types.OID(d), out)
	}
	m["vector_dims"+one] = plain(func(a []types.Value) types.Value { return types.Int(int64(len(a[0].AsVector()))) })
	m["l2_normalize"+one] = func(_ *Context, a []types.Value) (types.Value, error) { return d.normalize(a[0].AsVector()) }
	m["binary_quantize"+one] = plain(quantize)
	m["subvector("+name+",int4,int4)"] = d.subvector
	d.bindStates(m, name)
}

func (d dense) sameDims(x, y []float32) error {
	if len(x) != len(y) {
		return types.Errorf("22000", "different %s dimensions %d and %d", types.OID(d).Name(), len(x), len(y))
	}
	return nil
}

func (d dense) metric(m distance.Metric, sign float64) evalFunc {
	return func(_ *Context, a []types.Value) (types.Value, error) {
		x, y := a[0].AsVector(), a[1].AsVector()
		if err := d.sameDims(x, y); err != nil {
			return types.Null, err
		}
		return types.Float(sign * m.Distance(x, y)), nil
	}
}

// round gives a computed element as the type keeps it.
func (d dense) round(x float32) float32 {
	if types.OID(d) == types.HalfvecOID {
		return types.RoundHalf(x)
	}
	return x
}

// convert rounds elements that are new to the type: 22003 where a finite one becomes infinite.
func (d dense) convert(v []float32) (types.Value, error) {
	out := v
	if types.OID(d) == types.HalfvecOID {
		out = make([]float32, len(v))
		for i, x := range v {
			if out[i] = types.RoundHalf(x); isInf(float64(out[i])) && !isInf(float64(x)) {
				text := types.ToText(types.T(types.Float4OID), types.Float(float64(x)))
				return types.Null, types.Errorf("22003", "\"%s\" is out of range for type halfvec", text)
			}
		}
	}
	return types.Vector(out), types.CheckVector(types.OID(d), out)
}

// vectorNorm sums in float64, as pgvector's vector_norm does.
func vectorNorm(x []float32) float64 {
	sum := 0.0
	for _, e := range x {
		sum += float64(e) * float64(e)
	}
	return math.Sqrt(sum)
}

// normalize divides by the norm; a zero vector stays as it is.
func (d dense) normalize(x []float32) (types.Value, error) {
	norm := vectorNorm(x)
	out := make([]float32, len(x))
	if norm > 0 {
		for i, e := range x {
			if out[i] = d.round(float32(float64(e) / norm)); isInf(float64(out[i])) {
				return types.Null, errOverflow
			}
		}
	}
	return types.Vector(out), nil
}

func (d dense) elementwise(f func(x, y float32) float32) evalFunc {
	return func(_ *Context, a []types.Value) (types.Value, error) {
		x, y := a[0].AsVector(), a[1].AsVector()
		if err := d.sameDims(x, y); err != nil {
			return types.Null, err
		}
		out := make([]float32, len(x))
		for i := range x {
			if out[i] = d.round(f(x[i], y[i])); isInf(float64(out[i])) {
				return types.Null, errOverflow
			}
		}
		return types.Vector(out), nil
	}
}

func (d dense) multiply(ctx *Context, a []types.Value) (types.Value, error) {
	v, err := d.elementwise(func(x, y float32) float32 { return x * y })(ctx, a)
	if err != nil {
		return types.Null, err
	}
	for i, e := range v.AsVector() {
		if e == 0 && a[0].AsVector()[i] != 0 && a[1].AsVector()[i] != 0 {
			return types.Null, errUnderflow
		}
	}
	return v, nil
}

// subvector gives count elements from start, counted from 1; what lies outside does not count.
func (d dense) subvector(_ *Context, a []types.Value) (types.Value, error) {
	x, start, count := a[0].AsVector(), a[1].AsInt(), a[2].AsInt()
	end := min(start+count, int64(len(x))+1)
	start = max(start, 1)
	if count < 1 || end <= start {
		return types.Null, types.CheckVector(types.OID(d), nil)
	}
	return types.Vector(x[start-1 : end-1]), nil
}

// quantize gives a bit for each element: whether it is above 0.
func quantize(a []types.Value) types.Value {
	out := make([]byte, len(a[0].AsVector()))
	for i, x := range a[0].AsVector() {
		out[i] = '0'
		if x > 0 {
			out[i] = '1'
		}
	}
	return types.Text(string(out))
}
