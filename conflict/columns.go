package conflict

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"github.com/cockroachdb/apd/v3"

	"github.com/heliosdb/helios/types"
)

// mergeColumns is the Merge strategy for two rows that exist.
func (e *MergeEngine) mergeColumns(base Row, earlier, later Version) Outcome {
	out := Outcome{Version: Version{slices.Clone(later.Row), later.Stamp}}
	if base == nil {
		base = make(Row, len(out.Row))
	}
	for i := range out.Row {
		var whole bool
		if out.Row[i], whole = mergeValue(e.kind(i), base[i], earlier.Row[i], later.Row[i]); !whole {
			out.Losers = []Version{earlier}
		}
	}
	return out
}

// mergeValue merges one column. whole is false if some of the earlier change is lost.
func mergeValue(kind Kind, base, earlier, later *string) (merged *string, whole bool) {
	switch {
	case kind == Generated, same(base, earlier):
		return later, true
	case same(base, later):
		return earlier, true
	case earlier == nil || later == nil:
	case kind == Counter:
		if sum, err := addDifferences(*cmp.Or(base, new("0")), *earlier, *later); err == nil {
			return &sum, true
		}
	case kind == Set:
		if union, ok := mergeSets(*cmp.Or(base, new("{}")), *earlier, *later); ok {
			return &union, true
		}
	case kind == JSON:
		text, whole := mergeJSON([]byte(*cmp.Or(base, new(""))), []byte(*earlier), []byte(*later), maxJSONDepth)
		if v, err := types.ParseText(types.T(types.JSONBOID), string(text), nil); err == nil {
			return new(types.ToText(types.T(types.JSONBOID), v)), whole
		}
	}
	return later, same(earlier, later)
}

// addDifferences returns a + b - base, exactly.
func addDifferences(base, a, b string) (string, error) {
	var n [3]apd.Decimal
	for i, text := range []string{base, a, b} {
		if _, _, err := n[i].SetString(text); err != nil {
			return "", err
		}
	}
	exact := apd.MakeErrDecimal(&apd.BaseContext)
	sum := exact.Add(&n[1], &n[1], exact.Sub(&n[2], &n[2], &n[0]))
	return sum.Text('f'), exact.Err()
}

// mergeSets returns the elements that both sides have kept or one has added, each once.
func mergeSets(base, a, b string) (string, bool) {
	typ := types.T(types.ArrayOf(types.TextOID))
	const inBase, inAll = 1, 7
	sides := map[string]uint8{}
	var elements []types.Value
	key := func(v types.Value) string { return string(types.AppendKey(nil, v, false, false)) }
	for i, text := range []string{base, a, b} {
		array, err := types.ParseText(typ, text, nil)
		if err != nil || len(array.AsArray().Dims) > 1 {
			return "", false
		}
		for _, v := range array.AsArray().Elems {
			if sides[key(v)] == 0 {
				elements = append(elements, v)
			}
			sides[key(v)] |= 1 << i
		}
	}
	elements = slices.DeleteFunc(elements, func(v types.Value) bool { return sides[key(v)]&inBase != 0 && sides[key(v)] != inAll })
	return types.ToText(typ, types.NewArray(types.TextOID, elements)), true
}

// maxJSONDepth bounds how often a document is parsed. Deeper objects are merged as single values.
const maxJSONDepth = 32

// mergeJSON merges values in jsonb's canonical text; an empty one is absent.
func mergeJSON(base, earlier, later json.RawMessage, depth int) (merged json.RawMessage, whole bool) {
	switch {
	case bytes.Equal(base, earlier), bytes.Equal(earlier, later):
		return later, true
	case bytes.Equal(base, later):
		return earlier, true
	}
	was, a, b := members(base), members(earlier), members(later)
	if a == nil || b == nil || depth == 0 {
		return later, false
	}
	out := maps.Clone(a)
	maps.Copy(out, b)
	whole = true
	for key := range out {
		value, ok := mergeJSON(was[key], a[key], b[key], depth-1)
		if out[key], whole = value, whole && ok; value == nil {
			delete(out, key)
		}
	}
	merged, _ = json.Marshal(out) // the members were parsed as JSON
	return merged, whole
}

// members returns nil for a value that is not an object.
func members(value json.RawMessage) (object map[string]json.RawMessage) {
	if json.Unmarshal(value, &object) != nil {
		return nil
	}
	return object
}
