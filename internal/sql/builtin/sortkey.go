package builtin

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/heliosdb/helios/internal/sql/collation"
	"github.com/heliosdb/helios/types"
)

// SortKey is the function by which the binder applies a collation: it takes text, or an array of text,
// and a collation.Order.Spec. SortedText takes the result of a deterministic order back to its argument.
const (
	SortKey    = "helios_sort_key"
	SortedText = "helios_sorted_text"
)

func sortKey(ctx *Context, a []types.Value) (types.Value, error) {
	keyer, err := collation.KeyerOf(a[1].AsText())
	if err != nil {
		return types.Null, err
	}
	var total int64
	keyed := func(s string) (string, error) {
		key, err := keyOf(ctx, keyer, s)
		total += int64(len(key))
		return key, cmp.Or(err, checkSize(total))
	}
	return mapText(a[0], keyed)
}

// keyStrings replaces the strings of a document by their sort keys. A member of an object becomes a pair of its name
// and its value, under a number that keeps it in its place.
func keyStrings(j *types.JSON, keyed func(string) (string, error)) (err error) {
	if j.Kind == types.JSONString {
		j.Str, err = keyed(j.Str)
	}
	for i, name := range j.Keys {
		j.Elems[i] = types.JSON{Kind: types.JSONArray, Elems: []types.JSON{{Kind: types.JSONString, Str: name}, j.Elems[i]}}
		j.Keys[i] = strconv.Itoa(i)
	}
	for i := 0; i < len(j.Elems) && err == nil; i++ {
		err = keyStrings(&j.Elems[i], keyed)
	}
	return err
}

// keyOf makes a sort key, and takes the memory for a long one from the statements' share.
func keyOf(ctx *Context, keyer *collation.Keyer, s string) (string, error) {
	bytes, err := keyer.Memory(s)
	if err = cmp.Or(err, ctx.check()); err != nil {
		return "", err
	}
	return reserving(ctx, bytes, func() (string, error) { return keyer.Key(s), nil })
}

func sortedText(_ *Context, a []types.Value) (types.Value, error) {
	return mapText(a[0], func(key string) (string, error) { return collation.Text(key), nil })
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
		key, err := keyOf(ctx, keyer, searched)
		if err != nil {
			return types.Null, err
		}
		args[0], err = mapText(args[0], func(s string) (string, error) {
			other, err := keyOf(ctx, keyer, s)
			if other == key {
				s = searched
			}
			return s, err
		})
		if err != nil {
			return types.Null, err
		}
		return edit(ctx, args)
	}
}

// mapText applies f to a string, or to the strings of an array.
func mapText(v types.Value, f func(string) (string, error)) (_ types.Value, err error) {
	switch {
	case v.IsNull():
		return v, nil
	case v.Kind() != types.KindArray:
		s, err := f(v.AsText())
		return types.Text(s), err
	}
	array := *v.AsArray()
	array.Elems = slices.Clone(array.Elems)
	for i := 0; i < len(array.Elems) && err == nil; i++ {
		array.Elems[i], err = mapText(array.Elems[i], f)
	}
	return types.ArrayValue(&array), err
}
