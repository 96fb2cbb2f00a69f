package builtin

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/types"
)

// throughDuplicates has #> or #>> of json follow an earlier one of duplicate keys, if the later ones do not continue the path.
func throughDuplicates(atPath evalFunc, show func(document) types.Value) evalFunc {
	return func(ctx *Context, a []types.Value) (types.Value, error) {
		found, err := atPath(ctx, a)
		steps := a[1].AsArray().Elems
		if err != nil || !found.IsNull() || a[0].Kind() == types.KindJSONB || !mayRepeatStep(a[0].AsText(), steps) {
			return found, err
		}
		d, err := openJSON(a[0])
		if err != nil {
			return types.Null, err
		}
		if last, ok := d.lastAtPath(steps); ok {
			return show(last), nil
		}
		return types.Null, nil
	}
}

// mayRepeatStep reports whether a JSON text may have a step before the last more than once as a key.
func mayRepeatStep(text string, steps []types.Value) bool {
	return len(steps) > 1 && slices.ContainsFunc(steps[:len(steps)-1], func(step types.Value) bool {
		return strings.Count(text, `"`+step.AsText()+`"`) > 1 || strings.Contains(text, `\`)
	})
}

// lastAtPath returns the last value to which the steps lead through any of duplicate keys.
func (d document) lastAtPath(steps []types.Value) (document, bool) {
	if len(steps) == 0 {
		return d, true
	}
	if d.Kind != types.JSONObject || steps[0].IsNull() {
		next, ok := d.path(steps[:1])
		if !ok {
			return document{}, false
		}
		return next.lastAtPath(steps[1:])
	}
	for i, key := range slices.Backward(d.Keys) {
		if key != steps[0].AsText() {
			continue
		}
		if found, ok := d.with(d.Elems[i]).lastAtPath(steps[1:]); ok {
			return found, true
		}
	}
	return document{}, false
}
