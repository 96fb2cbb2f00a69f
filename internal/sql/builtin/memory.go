package builtin

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/types"
)

// Some functions work with many times the memory of their arguments, because they parse them.
// They take an estimate from the statements' share for the time of the call, and fail with 53200 if it
// has no room. That also bounds how long they run. TestLargeArguments finds those that are missing here.

const (
	unreservedMax  = 1 << 20 // a call takes so much without asking
	unmeasuredMax  = 4 << 10 // no shorter argument needs more
	jsonValueBytes = 256     // a parsed JSON value, with the slack of its list
)

// reserving calls work while it holds bytes of the statements' share.
func reserving[T any](ctx *Context, bytes int64, work func() (T, error)) (result T, err error) {
	if bytes > unreservedMax && ctx != nil && ctx.Reserve != nil {
		if err := ctx.Reserve(bytes); err != nil {
			return result, err
		}
		defer ctx.Reserve(-bytes) //nolint:errcheck // returning memory cannot fail
	}
	return work()
}

func isJSON(oid types.OID) bool { return oid == types.JSONOID || oid == types.JSONBOID }

// jsonMemory estimates the memory of a parsed document.
func jsonMemory(text string) int64 {
	if len(text) <= unmeasuredMax {
		return 0
	}
	return int64(jsonValueBytes * (strings.Count(text, ",") + strings.Count(text, "[") + strings.Count(text, "{")))
}

// inputMemory estimates the memory for reading a value of a type from its text.
func inputMemory(oid types.OID, text string) int64 {
	switch {
	case len(text) <= unmeasuredMax:
		return 0
	case oid == types.JSONBOID, types.ElemOf(oid) == types.JSONBOID:
		return jsonMemory(text)
	case types.IsArray(oid):
		return int64(3 * types.ValueBytes * strings.Count(text, ","))
	}
	return 0
}

// metered makes a function that has JSON arguments take the memory for parsing them.
func metered[T any](oids []types.OID, f func(*Context, []types.Value) (T, error)) func(*Context, []types.Value) (T, error) {
	if f == nil || !slices.ContainsFunc(oids, isJSON) {
		return f
	}
	return func(ctx *Context, args []types.Value) (T, error) {
		var bytes int64
		for i, v := range args[:min(len(args), len(oids))] {
			if isJSON(oids[i]) && !v.IsNull() {
				bytes += jsonMemory(v.AsText())
			}
		}
		return reserving(ctx, bytes, func() (T, error) { return f(ctx, args) })
	}
}

// meter applies metered to all ways of calling a function.
func (fn *Func) meter() {
	fn.Eval, fn.EvalSet = metered(fn.Args, fn.Eval), metered(fn.Args, fn.EvalSet)
	if typed := fn.typed; typed != nil {
		fn.typed = func(oids []types.OID, variadic bool) evalFunc { return metered(oids, typed(oids, variadic)) }
	}
}

// patternMax bounds the patterns of to_char and its inverses, which take a node for each character.
const patternMax = 1 << 20

func checkPattern(pattern string) error {
	if len(pattern) > patternMax {
		return types.Errorf("54000", "format pattern is longer than %d bytes", patternMax)
	}
	return nil
}
