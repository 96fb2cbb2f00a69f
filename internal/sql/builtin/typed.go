package builtin

import (
	"maps"
	"strings"

	"github.com/heliosdb/helios/types"
)

// typedFuncs are the functions that take arguments of any type and need to know it.
func typedFuncs() map[string]typedFunc {
	m := map[string]typedFunc{
		"concat": concatOf, "concat_ws": concatWSOf, "format": formatOf,
		"num_nulls": countNulls(true), "num_nonnulls": countNulls(false),
		"textanycat": anyConcat, "anytextcat": anyConcat,
		"quote_literal(anyelement)": quoteAny(QuoteLiteral, true), "quote_nullable(anyelement)": quoteAny(QuoteLiteral, false),
		"pg_typeof": func(args []types.OID, _ bool) evalFunc {
			return constant(types.Int(int64(args[0])))
		},
		"pg_column_size": func(args []types.OID, _ bool) evalFunc {
			return plain(func(a []types.Value) types.Value {
				return types.Int(storedSize(args[0], a[0]))
			})
		},
		"to_json": toJSONOf(false), "to_jsonb": toJSONOf(true),
		"json_build_array": buildArrayOf(false), "jsonb_build_array": buildArrayOf(true),
		"json_build_object": buildObjectOf(false), "jsonb_build_object": buildObjectOf(true),
		"row_to_json": prettyJSONOf, "array_to_json": prettyJSONOf,
	}
	maps.Copy(m, typedArrayFuncs())
	maps.Copy(m, enumTypedFuncs())
	maps.Copy(m, orderKeyFuncs())
	return m
}

// storedSize is what a value takes in a row of PostgreSQL's: those of no fixed length have one or
// four bytes that say it.
func storedSize(oid types.OID, v types.Value) int64 {
	n := int64(len(types.AppendBinary(nil, types.T(oid), v)))
	switch info := types.Lookup(oid); {
	case info == nil || info.Len != -1:
		return n
	case n < 127:
		return n + 1
	}
	return n + 4
}

// withTexts prints all arguments, an explicit VARIADIC array element by element; such a NULL
// is no argument.
func withTexts(args []types.OID, variadic bool, f evalFunc) evalFunc {
	return func(ctx *Context, a []types.Value) (types.Value, error) {
		texts := make([]types.Value, 0, len(a))
		for i, v := range a {
			if variadic && i == len(a)-1 {
				if v.IsNull() {
					continue
				}
				for _, e := range v.AsArray().Elems {
					texts = append(texts, ctx.textOf(v.AsArray().Elem, e))
				}
				continue
			}
			texts = append(texts, ctx.textOf(args[i], v))
		}
		return f(ctx, texts)
	}
}

// textOf prints a value; NULL stays NULL.
func (c *Context) textOf(oid types.OID, v types.Value) types.Value {
	if v.IsNull() {
		return types.Null
	}
	return types.Text(c.Output(types.T(oid), v))
}

// orNullArray gives NULL for a function that is called with a NULL as its VARIADIC array.
func orNullArray(variadic bool, f evalFunc) evalFunc {
	if !variadic {
		return f
	}
	return func(ctx *Context, a []types.Value) (types.Value, error) {
		if a[len(a)-1].IsNull() {
			return types.Null, nil
		}
		return f(ctx, a)
	}
}

// countNulls is num_nulls, or num_nonnulls.
func countNulls(want bool) typedFunc {
	return func(_ []types.OID, variadic bool) evalFunc {
		return orNullArray(variadic, plain(func(a []types.Value) types.Value {
			if variadic {
				a = a[0].AsArray().Elems
			}
			n := int64(0)
			for _, v := range a {
				if v.IsNull() == want {
					n++
				}
			}
			return types.Int(n)
		}))
	}
}

func concatOf(args []types.OID, variadic bool) evalFunc {
	return orNullArray(variadic, withTexts(args, variadic, func(_ *Context, a []types.Value) (types.Value, error) {
		var b strings.Builder
		for _, v := range a {
			if !v.IsNull() {
				b.WriteString(v.AsText())
			}
		}
		return types.Text(b.String()), checkSize(int64(b.Len()))
	}))
}

func concatWSOf(args []types.OID, variadic bool) evalFunc {
	return orNullArray(variadic, withTexts(args, variadic, func(_ *Context, a []types.Value) (types.Value, error) {
		if a[0].IsNull() {
			return types.Null, nil
		}
		var parts []string
		separator := a[0].AsText()
		size := -len(separator)
		for _, v := range a[1:] {
			if !v.IsNull() {
				parts, size = append(parts, v.AsText()), size+len(separator)+len(v.AsText())
			}
		}
		if err := checkSize(int64(size)); err != nil {
			return types.Null, err
		}
		return types.Text(strings.Join(parts, separator)), nil
	}))
}

// PrintsAlike tells whether the output function of a type is immutable: that of dates reads
// a setting, that of enumerated types the catalog.
func PrintsAlike(t types.OID) bool {
	info := types.Lookup(t)
	if info == nil {
		return false
	}
	for _, suffix := range []string{"out", "_out"} {
		if found := FuncsByName(info.Name + suffix); len(found) == 1 {
			return found[0].Volatility == 'i'
		}
	}
	return false
}

func anyConcat(args []types.OID, _ bool) evalFunc {
	return func(ctx *Context, a []types.Value) (types.Value, error) {
		out := ""
		for i, v := range a {
			text, err := ctx.Convert(v, types.T(args[i]), types.T(types.TextOID), true)
			if err != nil {
				return types.Null, err
			}
			out += text.AsText()
		}
		return types.Text(out), checkSize(int64(len(out)))
	}
}

func quoteAny(quote func(string) string, strict bool) typedFunc {
	return func(args []types.OID, _ bool) evalFunc {
		return withTexts(args, false, func(_ *Context, a []types.Value) (types.Value, error) {
			switch {
			case a[0].IsNull() && strict:
				return types.Null, nil
			case a[0].IsNull():
				return types.Text("NULL"), nil
			}
			return types.Text(quote(a[0].AsText())), nil
		})
	}
}
