package builtin

import (
	"iter"
	"maps"
	"slices"

	"github.com/heliosdb/helios/types"
)

// hstoreFuncs are the functions of hstore.
func hstoreFuncs() map[string]evalFunc {
	exists := plain(func(a []types.Value) types.Value {
		_, ok := hstoreGet(a[0], a[1])
		return types.Bool(ok)
	})
	defined := plain(func(a []types.Value) types.Value {
		v, _ := hstoreGet(a[0], a[1])
		return types.Bool(!v.IsNull())
	})
	m := map[string]evalFunc{
		"populate_record": withoutFields,
		"exist":           exists, "isexists": exists, "defined": defined, "isdefined": defined,
		"fetchval": plain(func(a []types.Value) types.Value {
			v, _ := hstoreGet(a[0], a[1])
			return v
		}),
		"exists_any":   plain(func(a []types.Value) types.Value { return types.Bool(len(hstoreSlice(a, true)) > 0) }),
		"exists_all":   plain(func(a []types.Value) types.Value { return types.Bool(len(hstoreSlice(a, true)) == len(textSet(a[1]))) }),
		"slice":        plain(func(a []types.Value) types.Value { return types.NewHstore(hstoreSlice(a, true)) }),
		"delete":       plain(func(a []types.Value) types.Value { return types.NewHstore(hstoreSlice(a, false)) }),
		"hs_concat":    plain(func(a []types.Value) types.Value { return types.NewHstore(append(a[1].AsHstore(), a[0].AsHstore()...)) }),
		"hs_contains":  plain(func(a []types.Value) types.Value { return types.Bool(len(hstoreMinus(a[1], a[0])) == 0) }),
		"hs_contained": plain(func(a []types.Value) types.Value { return types.Bool(len(hstoreMinus(a[0], a[1])) == 0) }),

		"delete(hstore,hstore)": plain(func(a []types.Value) types.Value { return types.NewHstore(hstoreMinus(a[0], a[1])) }),
		"hstore(text,text)":     plain(hstoreOfPair), "tconvert": plain(hstoreOfPair),
		"hstore(_text)": hstoreOfArray, "hstore(_text,_text)": hstoreOfArrays, "hstore(record)": hstoreOfRecord,
	}
	maps.Copy(m, hstoreConversions())
	return m
}

// hstoreConversions turn an hstore into arrays and JSON.
func hstoreConversions() map[string]evalFunc {
	array := func(keys, values bool) evalFunc {
		return plain(func(a []types.Value) types.Value {
			return types.NewArray(types.TextOID, slices.Concat(hstoreRows(a[0], keys, values)...))
		})
	}
	return map[string]evalFunc{
		"akeys": array(true, false), "avals": array(false, true), "hstore_to_array": array(true, true),
		"hstore_to_json": hstoreToJSON(false, false), "hstore_to_json_loose": hstoreToJSON(false, true),
		"hstore_to_jsonb": hstoreToJSON(true, false), "hstore_to_jsonb_loose": hstoreToJSON(true, true),
		"hstore_to_matrix": plain(func(a []types.Value) types.Value {
			rows := hstoreRows(a[0], true, true)
			if len(rows) == 0 {
				return textArray(nil)
			}
			return types.ArrayValue(&types.Array{Elem: types.TextOID, Dims: []int{len(rows), 2}, Lower: []int{1, 1}, Elems: slices.Concat(rows...)})
		}),
		"slice_array": plain(func(a []types.Value) types.Value {
			out, values := *a[1].AsArray(), hstoreMap(a[0])
			out.Elems = slices.Clone(out.Elems)
			for i, key := range out.Elems {
				if !key.IsNull() {
					out.Elems[i] = values[key.AsText()]
				}
			}
			return types.ArrayValue(&out)
		}),
	}
}

func hstoreSetFuncs() map[string]evalSetFunc {
	rows := func(keys, values bool) evalSetFunc {
		return func(_ *Context, a []types.Value) (iter.Seq2[types.Row, error], error) {
			return eachRow(hstoreRows(a[0], keys, values)), nil
		}
	}
	return map[string]evalSetFunc{"skeys": rows(true, false), "svals": rows(false, true), "each": rows(true, true)}
}

// hstoreRows returns a row for each pair, with its key, its value, or both.
func hstoreRows(h types.Value, keys, values bool) (rows []types.Row) {
	for _, p := range h.AsHstore() {
		row := types.Row{types.Text(p.Key), p.Value}
		if !values {
			row = row[:1]
		} else if !keys {
			row = row[1:]
		}
		rows = append(rows, row)
	}
	return rows
}

func hstoreGet(h, key types.Value) (types.Value, bool) {
	for _, p := range h.AsHstore() {
		if p.Key == key.AsText() {
			return p.Value, true
		}
	}
	return types.Null, false
}

func hstoreMap(h types.Value) map[string]types.Value {
	m := map[string]types.Value{}
	for _, p := range h.AsHstore() {
		m[p.Key] = p.Value
	}
	return m
}

// hstoreSlice returns the pairs of a[0] whose keys are, or are not, among those that a[1] lists.
func hstoreSlice(a []types.Value, listed bool) []types.HstorePair {
	keys := textSet(a[1])
	return slices.DeleteFunc(a[0].AsHstore(), func(p types.HstorePair) bool { return keys[p.Key] != listed })
}

// hstoreMinus returns the pairs of x that y does not have.
func hstoreMinus(x, y types.Value) []types.HstorePair {
	values := hstoreMap(y)
	return slices.DeleteFunc(x.AsHstore(), func(p types.HstorePair) bool {
		v, ok := values[p.Key]
		return ok && types.Equal(v, p.Value)
	})
}

// SetHstoreKey returns the function of an assignment to a subscript. It takes the hstore, the value and the key.
func SetHstoreKey() *Func {
	return &Func{Name: "helios.set_key", Kind: 'f', Volatility: 'i', Eval: func(_ *Context, a []types.Value) (types.Value, error) {
		if a[2].IsNull() {
			return types.Null, types.Errorf("22004", "hstore subscript in assignment must not be null")
		}
		return types.NewHstore(append([]types.HstorePair{{Key: a[2].AsText(), Value: a[1]}}, a[0].AsHstore()...)), nil
	}}
}

func hstoreOfPair(a []types.Value) types.Value {
	if a[0].IsNull() {
		return types.Null
	}
	return types.NewHstore([]types.HstorePair{{Key: a[0].AsText(), Value: a[1]}})
}

// hstoreOf pairs keys with values.
func hstoreOf(keys, values []types.Value) (types.Value, error) {
	pairs := make([]types.HstorePair, len(keys))
	for i, key := range keys {
		if key.IsNull() {
			return types.Null, types.Errorf("22004", "null value not allowed for hstore key")
		}
		pairs[i] = types.HstorePair{Key: key.AsText(), Value: values[i]}
	}
	return types.NewHstore(pairs), nil
}

func hstoreOfArray(_ *Context, a []types.Value) (types.Value, error) {
	array := a[0].AsArray()
	switch {
	case len(array.Dims) > 2:
		return types.Null, types.Errorf("2202E", "wrong number of array subscripts")
	case len(array.Dims) == 2 && array.Dims[1] != 2:
		return types.Null, types.Errorf("2202E", "array must have two columns")
	case len(array.Elems)%2 != 0:
		return types.Null, types.Errorf("2202E", "array must have even number of elements")
	}
	var keys, values []types.Value
	for pair := range slices.Chunk(array.Elems, 2) {
		keys, values = append(keys, pair[0]), append(values, pair[1])
	}
	return hstoreOf(keys, values)
}

func hstoreOfArrays(_ *Context, a []types.Value) (types.Value, error) {
	if a[0].IsNull() {
		return types.Null, nil
	}
	keys := a[0].AsArray()
	values := &types.Array{Dims: keys.Dims, Lower: keys.Lower, Elems: make([]types.Value, len(keys.Elems))}
	if !a[1].IsNull() {
		values = a[1].AsArray()
	}
	if len(keys.Dims) > 1 || len(values.Dims) > 1 {
		return types.Null, types.Errorf("2202E", "wrong number of array subscripts")
	}
	if !slices.Equal(keys.Dims, values.Dims) || !slices.Equal(keys.Lower, values.Lower) {
		return types.Null, types.Errorf("2202E", "arrays must have same bounds")
	}
	return hstoreOf(keys.Elems, values.Elems)
}

func hstoreOfRecord(ctx *Context, a []types.Value) (types.Value, error) {
	if a[0].IsNull() {
		return types.Null, unsupported("function hstore of a null row")
	}
	names, fieldTypes := a[0].RecordNames(), a[0].RecordTypes()
	pairs := make([]types.HstorePair, len(fieldTypes))
	for i, field := range a[0].AsRecord() {
		if pairs[i].Key = "f" + intText(int64(i+1)); names != nil {
			pairs[i].Key = names[i]
		}
		if !field.IsNull() {
			pairs[i].Value = types.Text(ctx.Output(fieldTypes[i], field))
		}
	}
	return types.NewHstore(pairs), nil
}

// hstoreFields replaces the fields of a row that an hstore has keys for.
func (c *Context) hstoreFields(h types.Value, fields []Field, row types.Row) (err error) {
	values := hstoreMap(h)
	for i := 0; i < len(fields) && err == nil; i++ {
		if v, ok := values[fields[i].Name]; !v.IsNull() {
			row[i], err = c.Input(fields[i].Type, v.AsText())
		} else if ok {
			row[i] = types.Null
		}
	}
	return err
}

func hstoreToJSON(binary, loose bool) evalFunc {
	return func(ctx *Context, a []types.Value) (types.Value, error) {
		return jsonResult(ctx, appendHstoreJSON(nil, a[0], loose), binary)
	}
}

// appendHstoreJSON appends an hstore as an object. If loose, values that look like booleans or
// numbers become such.
func appendHstoreJSON(out []byte, h types.Value, loose bool) []byte {
	out = append(out, '{')
	for i, p := range h.AsHstore() {
		if i > 0 {
			out = append(out, ", "...)
		}
		out = append(types.AppendJSONString(out, p.Key), ": "...)
		switch text := p.Value.AsText(); {
		case p.Value.IsNull():
			out = append(out, "null"...)
		case loose && text == "t":
			out = append(out, "true"...)
		case loose && text == "f":
			out = append(out, "false"...)
		case loose && isJSONNumber(text):
			out = append(out, text...)
		default:
			out = types.AppendJSONString(out, text)
		}
	}
	return append(out, '}')
}

func isJSONNumber(text string) bool {
	j, err := types.ParseJSONText(text)
	return err == nil && j.Kind == types.JSONNumber && j.Raw == text
}
