package builtin

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/collation"
	"github.com/heliosdb/helios/types"
)

// SortKey is the function by which the binder applies a collation: it takes text, or an array of text,
// and a collation.Order.Spec. SortedText takes the result of a deterministic order back to its argument.
const (
	SortKey    = "helios_sort_key"
	SortedText = "helios_sorted_text"
)

func sortKey(_ *Context, a []types.Value) (types.Value, error) {
	keyer, err := collation.KeyerOf(a[1].AsText())
	if err != nil {
		return types.Null, err
	}
	return mapText(a[0], keyer.Key), nil
}

func sortedText(_ *Context, a []types.Value) (types.Value, error) {
	return mapText(a[0], collation.Text), nil
}

// byKey returns array_remove or array_replace for the nondeterministic order whose spec is a further
// argument: the elements that equal the searched value in that order are first made identical to it.
func byKey(edit evalFunc) evalFunc {
	return func(ctx *Context, a []types.Value) (types.Value, error) {
		args, spec := slices.Clone(a[:len(a)-1]), a[len(a)-1]
		if args[1].Kind() != types.KindText || spec.IsNull() {
			return edit(ctx, args)
		}
		keyer, err := collation.KeyerOf(spec.AsText())
		if err != nil {
			return types.Null, err
		}
		searched := args[1].AsText()
		key := keyer.Key(searched)
		args[0] = mapText(args[0], func(s string) string {
			if keyer.Key(s) == key {
				return searched
			}
			return s
		})
		return edit(ctx, args)
	}
}

// mapText applies f to a string, or to the strings of an array.
func mapText(v types.Value, f func(string) string) types.Value {
	switch {
	case v.IsNull():
		return v
	case v.Kind() != types.KindArray:
		return types.Text(f(v.AsText()))
	}
	array := *v.AsArray()
	array.Elems = slices.Clone(array.Elems)
	for i, e := range array.Elems {
		array.Elems[i] = mapText(e, f)
	}
	return types.ArrayValue(&array)
}
