package builtin

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/types"
)

// unambiguous has #> or #>> refuse a path that only an earlier one of duplicate keys continues. PostgreSQL follows that
// one, but stored index entries have the NULL of the last. Indexes, which have no settings, therefore keep getting it.
func unambiguous(atPath evalFunc) evalFunc {
	return func(ctx *Context, a []types.Value) (types.Value, error) {
		found, err := atPath(ctx, a)
		if err != nil || !found.IsNull() || a[0].Kind() == types.KindJSONB || ctx == nil || ctx.Settings == nil {
			return found, err
		}
		steps := a[1].AsArray().Elems
		if !mayRepeatStep(a[0].AsText(), steps) {
			return found, nil
		}
		d, err := openJSON(a[0])
		if err != nil {
			return types.Null, err
		}
		if _, ok := d.path(steps); ok || !d.hasAnyPath(steps) {
			return found, nil
		}
		return types.Null, types.Errorf("0A000", "a path through an earlier one of duplicate JSON keys is not supported").
			WithHint("Cast the value to jsonb, which keeps the last of them, or use json_each.")
	}
}

// mayRepeatStep reports whether a JSON text may have a step before the last more than once as a key.
func mayRepeatStep(text string, steps []types.Value) bool {
	return len(steps) > 1 && slices.ContainsFunc(steps[:len(steps)-1], func(step types.Value) bool {
		return strings.Count(text, `"`+step.AsText()+`"`) > 1 || strings.Contains(text, `\`)
	})
}

// hasAnyPath reports whether the steps lead to a value through any of duplicate keys.
func (d document) hasAnyPath(steps []types.Value) bool {
	if len(steps) == 0 {
		return true
	}
	if d.Kind != types.JSONObject || steps[0].IsNull() {
		next, ok := d.path(steps[:1])
		return ok && next.hasAnyPath(steps[1:])
	}
	for i, key := range d.Keys {
		if key == steps[0].AsText() && d.with(d.Elems[i]).hasAnyPath(steps[1:]) {
			return true
		}
	}
	return false
}
