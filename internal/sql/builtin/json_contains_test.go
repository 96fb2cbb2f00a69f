package builtin

import (
	"testing"

	"github.com/heliosdb/helios/types"
)

// TestObjectContains compares containment over texts with containment over parsed values.
func TestObjectContains(t *testing.T) {
	texts := []string{`{}`}
	for _, key := range []string{`""`, `"b"`, `"\\"`, `"a\": {"`} {
		for _, value := range []string{`1`, `1.0`, `"1"`, `"}, \""`, `null`, `[]`, `[1]`, `[1, [2]]`, `{}`, `{"b": 1}`, `{"a": [{}], "b": 1}`} {
			texts = append(texts, "{"+key+":"+value+"}", `{"a": 1, `+key+":"+value+"}", `{"c": {"a": 1}, "a": 1, `+key+":"+value+"}")
		}
	}
	var all []types.JSON
	for _, text := range texts {
		j, err := types.ParseJSON(text)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, j)
	}
	for i, x := range all {
		for j, y := range all {
			if got, err := objectContains(&Context{}, x.Value().AsText(), y.Value().AsText()); err != nil || got != containsJSON(&Context{}, x, y) {
				t.Fatalf("%s @> %s: got %v, %v", texts[i], texts[j], got, err)
			}
		}
	}
}
