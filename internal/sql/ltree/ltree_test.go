package ltree

import (
	"strings"
	"testing"

	"github.com/heliosdb/helios/types"
)

func lquery(t *testing.T, text string) []types.LqueryLevel {
	t.Helper()
	v, err := types.ParseText(types.T(types.LqueryOID), text, nil)
	if err != nil {
		t.Fatal(err)
	}
	return v.AsLquery()
}

func TestMatches(t *testing.T) {
	for _, c := range []struct {
		path, query, prefix string
		want                bool
	}{
		{"a.b.c", "a.*", "a", true},
		{"a.b.c", "a.b", "a.b", false},
		{"a.b.c", "*{2}.c", "", true},
		{"a.b.b.c", "a.b{2,}.c", "a", true},
		{"a.b.x.c", "a.b{1,}.c", "a", false},
		{"a.B_x", "a.b@%", "a", true},
		{"a.b", "a.!b", "a", false},
		{"", "*", "", true},
		// Backtracking would need 2^60 steps.
		{strings.Repeat("a.", 120) + "a", strings.Repeat("*.a.", 60) + "b", "", false},
	} {
		q := lquery(t, c.query)
		if got, _ := Matches(q, c.path, func() error { return nil }); got != c.want {
			t.Errorf("%s ~ %s is %t", c.path, c.query, got)
		}
		if got := FixedPrefix(q); got != c.prefix {
			t.Errorf("%s has the prefix %q, want %q", c.query, got, c.prefix)
		}
	}
}
