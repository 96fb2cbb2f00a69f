package backup

import (
	"fmt"
	"testing"

	"github.com/heliosdb/helios/internal/changes/pgclient"
)

// TestStoredValuesRestore builds values just within and beyond what their types' inputs accept. A table refuses
// the latter, and the former can be read and restored.
func TestStoredValuesRestore(t *testing.T) {
	nested := func(depth int) string { return fmt.Sprintf("(repeat('[', %d) || repeat(']', %[1]d))", depth) }
	w := newWorld(t, nil, "")
	cases := []struct{ typ, value, code string }{
		{"json", "json_build_array(" + nested(3999) + "::json)", ""},
		{"json", "json_build_array(" + nested(4000) + "::json)", "54001"},
		{"jsonb", "jsonb_set('[0]', '{0}', " + nested(3999) + "::jsonb)", ""},
		{"jsonb", "jsonb_set('[0]', '{0}', " + nested(4000) + "::jsonb)", "54001"},
		{"jsonb[]", "ARRAY[jsonb_set('[0]', '{0}', " + nested(4000) + "::jsonb)]", "54001"},
		{"int[]", "ARRAY['{{{{{1}}}}}'::int[]]", ""},
		{"int[]", "ARRAY['{{{{{{1}}}}}}'::int[]]", "54000"},
		{"int[]", "(SELECT array_agg('{{{{{{1}}}}}}'::int[]))", "54000"},
		{"bool[]", "array_fill(true, ARRAY[(1 << 20) + 1])", ""},
		{"numeric PRIMARY KEY", "repeat('9', 131072)::numeric", ""},
		{"numeric PRIMARY KEY", "1e-16383", ""},
	}
	for i, c := range cases {
		w.exec("heliosdb", fmt.Sprintf("CREATE TABLE t%d (v %s)", i, c.typ))
		if _, err := w.query("heliosdb", fmt.Sprintf("INSERT INTO t%d VALUES (%s)", i, c.value)); pgclient.Code(err) != c.code {
			t.Errorf("%s: got %v, want the code %q", c.value, err, c.code)
		}
	}
	w.backup()
	w.must(w.restoreAs("copy", 0))
	for i, c := range cases {
		if c.code == "" {
			w.want("copy", fmt.Sprintf("SELECT v::text = (%s)::text FROM t%d", c.value, i), "t")
		}
	}
}
