package builtin

import (
	"regexp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/base/unicode15"
	"github.com/heliosdb/helios/types"
)

// ignoringCase adapts a regular expression function whose optional flags are argument number at.
// The flag c restores case sensitivity.
func ignoringCase[R any](f func(*Context, []types.Value) (R, error), at int) func(*Context, []types.Value) (R, error) {
	return func(ctx *Context, a []types.Value) (R, error) {
		flags := flagsOf(a, at)
		if !strings.Contains(flags, "c") {
			flags += "i"
		}
		return f(ctx, append(slices.Clone(a[:at]), types.Text(flags)))
	}
}

// citextFuncs are the overloads of text functions for citext. Comparisons need none, because a
// citext value compares without regard to case by itself.
func citextFuncs() map[string]evalFunc {
	text := textFuncs()
	literal := func(v types.Value) types.Value { return types.Text(regexp.QuoteMeta(v.AsText())) }
	lower := func(v types.Value) types.Value { return types.Text(unicode15.Lower(v.AsText())) }
	upper := func(v types.Value) types.Value { return types.Text(unicode15.Upper(v.AsText())) }
	strpos, translate := pick(text, "strpos(text,text)", "strpos"), pick(text, "translate(text,text,text)", "translate")
	m := map[string]evalFunc{
		"strpos(citext,citext)": func(ctx *Context, a []types.Value) (types.Value, error) {
			return strpos(ctx, []types.Value{lower(a[0]), lower(a[1])})
		},
		"replace(citext,citext,citext)": func(ctx *Context, a []types.Value) (types.Value, error) {
			return regexpReplace(ctx, []types.Value{types.Text(a[0].AsText()), literal(a[1]), a[2], types.Text("gi")})
		},
		"split_part(citext,citext,int4)": func(ctx *Context, a []types.Value) (types.Value, error) {
			parts, err := regexpPieces(ctx, []types.Value{a[0], literal(a[1]), types.Text("i")}, "split_part()")
			if n := int(a[2].AsInt()); err == nil && n >= 1 && n <= len(parts) {
				return types.Text(parts[n-1]), nil
			}
			return types.Null, err
		},
		"translate(citext,citext,text)": func(ctx *Context, a []types.Value) (types.Value, error) {
			v, err := translate(ctx, []types.Value{types.Text(a[0].AsText()), lower(a[1]), a[2]})
			if err != nil {
				return types.Null, err
			}
			return translate(ctx, []types.Value{v, upper(a[1]), a[2]})
		},
		"regexp_replace(citext,citext,text)": ignoringCase(regexpReplace, 3), "regexp_replace(citext,citext,text,text)": ignoringCase(regexpReplace, 3),
	}
	for name, f := range map[string]evalFunc{"regexp_match": regexpMatch, "regexp_split_to_array": regexpSplitArray} {
		m[name+"(citext,citext)"], m[name+"(citext,citext,text)"] = ignoringCase(f, 2), ignoringCase(f, 2)
	}
	return m
}

// extensionConverter returns the casts from and to citext and hstore, or nil for other types.
func extensionConverter(from, to types.OID) convertFunc {
	switch {
	case from == types.CITextOID:
		return toText(types.TextOID, to)
	case to == types.CITextOID:
		asText := converter(from, types.TextOID)
		return func(ctx *Context, v types.Value) (types.Value, error) {
			v, err := asText(ctx, v)
			return types.CIText(v.AsText()), err
		}
	case from == types.HstoreOID:
		return func(ctx *Context, v types.Value) (types.Value, error) {
			return hstoreToJSON(to == types.JSONBOID, false)(ctx, []types.Value{v})
		}
	case to == types.HstoreOID:
		return func(ctx *Context, v types.Value) (types.Value, error) { return hstoreOfArray(ctx, []types.Value{v}) }
	}
	return nil
}
