package builtin

import (
	"strconv"
	"strings"

	"github.com/heliosdb/helios/types"
)

// jsonText gives a json or jsonb document.
func jsonText(v types.Value) string { return v.AsText() }

// parseJSON reads a json or jsonb value.
func parseJSON(v types.Value) (types.JSON, error) { return types.ParseJSON(jsonText(v)) }

// AppendJSON appends the JSON text of a value of a type, as to_json gives it.
func (c *Context) AppendJSON(dst []byte, oid types.OID, v types.Value) []byte {
	return c.jsonOf(dst, types.T(oid), v)
}

// jsonOf gives the JSON text of a value of a type, as to_json does.
func (c *Context) jsonOf(dst []byte, t types.Type, v types.Value) []byte {
	switch {
	case v.IsNull():
		return append(dst, "null"...)
	case t.OID == types.JSONOID || t.OID == types.JSONBOID:
		return append(dst, jsonText(v)...)
	case t.OID == types.HstoreOID:
		return appendHstoreJSON(dst, v, false)
	}
	switch v.Kind() {
	case types.KindBool:
		if v.AsBool() {
			return append(dst, "true"...)
		}
		return append(dst, "false"...)
	case types.KindInt, types.KindFloat, types.KindNumeric:
		return c.jsonNumber(dst, t, v)
	case types.KindArray:
		a := v.AsArray()
		if len(a.Elems) == 0 {
			return append(dst, "[]"...)
		}
		elems := a.Elems
		return c.jsonArray(dst, types.Type{OID: a.Elem, Mod: t.Mod}, a.Dims, &elems)
	case types.KindRecord:
		return c.jsonRecord(dst, v)
	case types.KindTimestamp, types.KindDate:
		iso := *c.IO()
		iso.DateStyle = types.DateStyle{}
		text := string(types.AppendText(nil, t, v, &iso))
		if n := len(text); t.OID == types.TimestampTZOID && n > 3 && (text[n-3] == '+' || text[n-3] == '-') {
			text += ":00"
		}
		return types.AppendJSONString(dst, strings.Replace(text, " ", "T", 1))
	}
	return types.AppendJSONString(dst, c.Output(t, v))
}

// jsonNumber gives numbers as they are, and what is only kept as one as a string.
func (c *Context) jsonNumber(dst []byte, t types.Type, v types.Value) []byte {
	text := c.Output(t, v)
	switch t.OID {
	case types.Int2OID, types.Int4OID, types.Int8OID, types.Float4OID, types.Float8OID, types.NumericOID:
		if text != "NaN" && !strings.HasSuffix(text, "Infinity") {
			return append(dst, text...)
		}
	}
	return types.AppendJSONString(dst, text)
}

func (c *Context) jsonArray(dst []byte, elem types.Type, dims []int, rest *[]types.Value) []byte {
	dst = append(dst, '[')
	for i := range dims[0] {
		if i > 0 {
			dst = append(dst, ',')
		}
		if len(dims) > 1 {
			dst = c.jsonArray(dst, elem, dims[1:], rest)
			continue
		}
		dst = c.jsonOf(dst, elem, (*rest)[0])
		*rest = (*rest)[1:]
	}
	return append(dst, ']')
}

// jsonRecord gives the fields by name: f1, f2 … for an anonymous record.
func (c *Context) jsonRecord(dst []byte, v types.Value) []byte {
	fieldTypes, names := v.RecordTypes(), v.RecordNames()
	dst = append(dst, '{')
	for i, f := range v.AsRecord() {
		if i > 0 {
			dst = append(dst, ',')
		}
		name := "f" + strconv.Itoa(i+1)
		if i < len(names) {
			name = names[i]
		}
		dst = types.AppendJSONString(dst, name)
		dst = c.jsonOf(append(dst, ':'), fieldTypes[i], f)
	}
	return append(dst, '}')
}

// result makes a json or, normalised, a jsonb value of JSON text. ctx is nil if the call is metered already.
func jsonResult(ctx *Context, text []byte, binary bool) (types.Value, error) {
	if err := checkSize(int64(len(text))); err != nil {
		return types.Null, err
	}
	if !binary {
		return types.Text(string(text)), nil
	}
	whole := string(text)
	return reserving(ctx, jsonMemory(whole), func() (types.Value, error) { return types.NormalizeJSON(whole) })
}

// prettyJSONOf is row_to_json and array_to_json, whose second argument asks for a line
// to each member of the outermost level.
func prettyJSONOf(args []types.OID, _ bool) evalFunc {
	return func(ctx *Context, a []types.Value) (types.Value, error) {
		text := ctx.jsonOf(nil, types.T(args[0]), a[0])
		if len(a) < 2 || !a[1].AsBool() {
			return jsonResult(ctx, text, false)
		}
		whole := string(text)
		j, err := reserving(ctx, jsonMemory(whole), func() (types.JSON, error) { return types.ParseJSONText(whole) })
		if err != nil {
			return types.Null, err
		}
		out := []byte{text[0]}
		for i, e := range j.Elems {
			if i > 0 {
				out = append(out, ",\n "...)
			}
			if j.Kind == types.JSONObject {
				out = append(types.AppendJSONString(out, j.Keys[i]), ':')
			}
			out = append(out, e.Raw...)
		}
		return jsonResult(ctx, append(out, text[len(text)-1]), false)
	}
}

func toJSONOf(binary bool) typedFunc {
	return func(args []types.OID, _ bool) evalFunc {
		return func(ctx *Context, a []types.Value) (types.Value, error) {
			return jsonResult(ctx, ctx.jsonOf(nil, types.T(args[0]), a[0]), binary)
		}
	}
}

// flatten lists the arguments and their types, an explicit VARIADIC array by its elements.
func flatten(args []types.OID, variadic bool, a []types.Value) ([]types.OID, []types.Value) {
	if !variadic || len(a) == 0 || a[len(a)-1].IsNull() {
		return args, a
	}
	array := a[len(a)-1].AsArray()
	oids := append([]types.OID{}, args[:len(a)-1]...)
	values := append([]types.Value{}, a[:len(a)-1]...)
	for _, e := range array.Elems {
		oids, values = append(oids, array.Elem), append(values, e)
	}
	return oids, values
}

func buildArrayOf(binary bool) typedFunc {
	return func(args []types.OID, variadic bool) evalFunc {
		return orNullArray(variadic, func(ctx *Context, a []types.Value) (types.Value, error) {
			oids, values := flatten(args, variadic, a)
			out := []byte{'['}
			for i, v := range values {
				if i > 0 {
					out = append(out, ", "...)
				}
				out = ctx.jsonOf(out, types.T(oids[i]), v)
			}
			return jsonResult(ctx, append(out, ']'), binary)
		})
	}
}

func buildObjectOf(binary bool) typedFunc {
	return func(args []types.OID, variadic bool) evalFunc {
		return orNullArray(variadic, func(ctx *Context, a []types.Value) (types.Value, error) {
			oids, values := flatten(args, variadic, a)
			if len(values)%2 != 0 {
				name := "json_build_object()"
				if binary {
					name = "jsonb_build_object()"
				}
				return types.Null, types.Errorf("22023", "argument list must have even number of elements").
					WithHint("The arguments of %s must consist of alternating keys and values.", name)
			}
			out := []byte{'{'}
			for i := 0; i < len(values); i += 2 {
				if i > 0 {
					out = append(out, ", "...)
				}
				var err error
				if out, err = ctx.jsonKey(out, oids[i], values[i], i); err != nil {
					return types.Null, err
				}
				separator := " : "
				if binary {
					separator = ": "
				}
				out = ctx.jsonOf(append(out, separator...), types.T(oids[i+1]), values[i+1])
			}
			return jsonResult(ctx, append(out, '}'), binary)
		})
	}
}

func (c *Context) jsonKey(dst []byte, oid types.OID, v types.Value, at int) ([]byte, error) {
	if v.IsNull() {
		return nil, types.Errorf("22023", "argument %d cannot be null", at+1).WithHint("Object keys should be text.")
	}
	switch kind := v.Kind(); {
	case kind == types.KindArray, kind == types.KindRecord, kind == types.KindJSONB, oid == types.JSONOID:
		return nil, types.Errorf("22023", "key value must be scalar, not array, composite, or json")
	}
	return types.AppendJSONString(dst, c.Output(types.T(oid), v)), nil
}
