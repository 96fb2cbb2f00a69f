package builtin

import (
	"slices"

	"github.com/heliosdb/helios/types"
)

// Place is what an assignment to an element or slice of a value names. Low and High tell
// which bounds were written, one of each for every pair of brackets.
type Place struct {
	Elem        types.OID // of an array
	Slice, JSON bool
	Low, High   []bool
}

// Func is the function of an assignment to the place: it takes the container, the value,
// and for each pair of brackets the index, or the two bounds of a slice (anything for one
// that was not written), and gives the container with the value in it.
func (p Place) Func() *Func {
	eval := p.setElement
	switch {
	case p.JSON:
		eval = p.setJSON
	case p.Slice:
		eval = p.setSlice
	}
	return &Func{Name: "helios.set_element", Volatility: 'i', Kind: 'f', Eval: func(_ *Context, a []types.Value) (types.Value, error) {
		for i, v := range a[2:] {
			written := p.Low
			if p.Slice && i%2 == 1 {
				written = p.High
			}
			at := i
			if p.Slice {
				at = i / 2
			}
			if v.IsNull() && written[at] && !(p.Slice && a[1].IsNull()) {
				if p.JSON {
					return types.Null, types.Errorf("22004", "jsonb subscript in assignment must not be null")
				}
				return types.Null, types.Errorf("22004", "array subscript in assignment must not be null")
			}
		}
		return eval(a)
	}}
}

var errSubscript = types.Errorf("2202E", "array subscript out of range")

// array is the array to change; NULL is an empty one.
func (p Place) array(v types.Value) *types.Array {
	if v.IsNull() {
		return &types.Array{Elem: p.Elem}
	}
	return v.AsArray()
}

// jsonElementWeight is about how many array elements take the memory of one in a parsed jsonb.
const jsonElementWeight = 8

// setElement is PostgreSQL's array_set_element.
func (p Place) setElement(a []types.Value) (types.Value, error) {
	old, index := p.array(a[0]), a[2:]
	if len(old.Dims) == 0 {
		out := &types.Array{Elem: old.Elem, Elems: []types.Value{a[1]}}
		for _, i := range index {
			out.Dims, out.Lower = append(out.Dims, 1), append(out.Lower, int(i.AsInt()))
		}
		return types.ArrayValue(out), nil
	}
	if len(old.Dims) != len(index) {
		return types.Null, types.Errorf("2202E", "wrong number of array subscripts")
	}
	if len(index) == 1 {
		at := int(index[0].AsInt())
		return widened(old, at, at, []types.Value{a[1]})
	}
	at := 0
	for d, i := range index {
		n := int(i.AsInt()) - old.Lower[d]
		if n < 0 || n >= old.Dims[d] {
			return types.Null, errSubscript
		}
		at = at*old.Dims[d] + n
	}
	elems := slices.Clone(old.Elems)
	elems[at] = a[1]
	return types.ArrayValue(&types.Array{Elem: old.Elem, Dims: old.Dims, Lower: old.Lower, Elems: elems}), nil
}

// widened puts values at low to high of an array of one dimension, with NULLs between
// where it has to grow.
func widened(old *types.Array, low, high int, values []types.Value) (types.Value, error) {
	first, last := min(low, old.Lower[0]), max(high, old.Lower[0]+old.Dims[0]-1)
	if err := types.CheckArraySize(int64(last - first + 1)); err != nil {
		return types.Null, err
	}
	elems := make([]types.Value, last-first+1)
	copy(elems[old.Lower[0]-first:], old.Elems)
	copy(elems[low-first:], values[:high-low+1])
	return types.ArrayValue(&types.Array{Elem: old.Elem, Dims: []int{len(elems)}, Lower: []int{first}, Elems: elems}), nil
}

// setSlice is PostgreSQL's array_set_slice.
func (p Place) setSlice(a []types.Value) (types.Value, error) {
	if a[1].IsNull() {
		return a[0], nil
	}
	old, from := p.array(a[0]), a[1].AsArray()
	n := len(p.Low)
	bounds := a[2:]
	if len(old.Dims) == 0 {
		return p.newSlice(from, bounds)
	}
	if len(old.Dims) < n {
		return types.Null, types.Errorf("2202E", "wrong number of array subscripts")
	}
	low, high, count := make([]int, len(old.Dims)), make([]int, len(old.Dims)), 1
	for d := range old.Dims {
		low[d], high[d] = old.Lower[d], old.Lower[d]+old.Dims[d]-1
		if d < n && p.Low[d] {
			low[d] = int(bounds[2*d].AsInt())
		}
		if d < n && p.High[d] {
			high[d] = int(bounds[2*d+1].AsInt())
		}
		if low[d] > high[d] {
			return types.Null, types.Errorf("2202E", "upper bound cannot be less than lower bound")
		}
		if len(old.Dims) > 1 && (low[d] < old.Lower[d] || high[d] > old.Lower[d]+old.Dims[d]-1) {
			return types.Null, errSubscript
		}
		count *= high[d] - low[d] + 1
		if err := types.CheckArraySize(int64(count)); err != nil {
			return types.Null, err
		}
	}
	if count > len(from.Elems) {
		return types.Null, types.Errorf("2202E", "source array too small")
	}
	if len(old.Dims) == 1 {
		return widened(old, low[0], high[0], from.Elems)
	}
	elems := slices.Clone(old.Elems)
	next := from.Elems
	copyInto(elems, old, low, high, 0, 0, &next)
	return types.ArrayValue(&types.Array{Elem: old.Elem, Dims: old.Dims, Lower: old.Lower, Elems: elems}), nil
}

// copyInto writes values into the slice low…high of elems, from dimension d on.
func copyInto(elems []types.Value, shape *types.Array, low, high []int, d, at int, values *[]types.Value) {
	if d == len(shape.Dims) {
		elems[at] = (*values)[0]
		*values = (*values)[1:]
		return
	}
	for i := low[d]; i <= high[d]; i++ {
		copyInto(elems, shape, low, high, d+1, at*shape.Dims[d]+i-shape.Lower[d], values)
	}
}

// newSlice makes an array that is the slice alone.
func (p Place) newSlice(from *types.Array, bounds []types.Value) (types.Value, error) {
	out := &types.Array{Elem: p.Elem}
	count := 1
	for d := range p.Low {
		if !p.Low[d] || !p.High[d] {
			return types.Null, types.Errorf("2202E", "array slice subscript must provide both boundaries").
				WithDetail("When assigning to a slice of an empty array value, slice boundaries must be fully specified.")
		}
		low, high := int(bounds[2*d].AsInt()), int(bounds[2*d+1].AsInt())
		if high < low {
			return types.Null, types.Errorf("2202E", "upper bound cannot be less than lower bound")
		}
		out.Dims, out.Lower = append(out.Dims, high-low+1), append(out.Lower, low)
		count *= high - low + 1
		if err := types.CheckArraySize(int64(count)); err != nil {
			return types.Null, err
		}
	}
	if count > len(from.Elems) {
		return types.Null, types.Errorf("2202E", "source array too small")
	}
	out.Elems = from.Elems[:count:count]
	return types.ArrayValue(out), nil
}

// setJSON assigns to a path inside a jsonb: what is missing on the way is made, arrays
// are filled up with nulls.
func (p Place) setJSON(a []types.Value) (types.Value, error) {
	next := types.JSON{Kind: types.JSONNull}
	var err error
	if !a[1].IsNull() {
		if next, err = parseJSON(a[1]); err != nil {
			return types.Null, err
		}
	}
	var doc types.JSON
	there := !a[0].IsNull()
	if there {
		if doc, err = parseJSON(a[0]); err != nil {
			return types.Null, err
		}
	}
	out, err := assignJSON(doc, there, a[2:], next)
	if err != nil {
		return types.Null, err
	}
	return out.Value(), nil
}

func assignJSON(doc types.JSON, there bool, steps []types.Value, next types.JSON) (types.JSON, error) {
	if len(steps) == 0 {
		return next, nil
	}
	byIndex := steps[0].Kind() == types.KindInt
	if !there {
		doc = types.JSON{Kind: types.JSONObject}
		if byIndex {
			doc = types.JSON{Kind: types.JSONArray}
		}
	}
	switch doc.Kind {
	case types.JSONObject:
		key := ""
		if byIndex {
			key = types.ToText(types.T(types.Int4OID), steps[0])
		} else {
			key = steps[0].AsText()
		}
		i := slices.Index(doc.Keys, key)
		var inner types.JSON
		if i >= 0 {
			inner = doc.Elems[i]
		}
		value, err := assignJSON(inner, i >= 0, steps[1:], next)
		if err != nil {
			return doc, err
		}
		return types.NewJSONObject(append(slices.Clone(doc.Keys), key), append(slices.Clone(doc.Elems), value)), nil
	case types.JSONArray:
		return assignJSONArray(doc, steps, next, byIndex)
	}
	return doc, types.Errorf("22023", "cannot replace existing key").
		WithDetail("The path assumes key is a composite object, but it is a scalar value.")
}

func assignJSONArray(doc types.JSON, steps []types.Value, next types.JSON, byIndex bool) (types.JSON, error) {
	if !byIndex {
		return doc, types.Errorf("22P02", "path element at position 1 is not an integer: \"%s\"", steps[0].AsText())
	}
	i := int(steps[0].AsInt())
	if i < 0 {
		if i += len(doc.Elems); i < 0 {
			return doc, types.Errorf("22023", "path element at position 1 is out of range: %d", steps[0].AsInt())
		}
	}
	if err := types.CheckArraySize(int64(i) * jsonElementWeight); err != nil {
		return doc, err
	}
	elems := slices.Clone(doc.Elems)
	there := i < len(elems)
	for len(elems) <= i {
		elems = append(elems, types.JSON{Kind: types.JSONNull})
	}
	var err error
	elems[i], err = assignJSON(elems[i], there, steps[1:], next)
	return types.JSON{Kind: types.JSONArray, Elems: elems}, err
}
