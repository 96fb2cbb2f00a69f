package exec_test

import (
	"runtime"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// callOnce defines a function and evaluates an expression in a workspace of 32 MiB, which must be
// empty again afterwards.
func callOnce(t *testing.T, definition, text string) (types.Value, error) {
	t.Helper()
	cat, _, err := catalog.Bootstrap("test", "postgres", "")
	if err != nil {
		t.Fatal(err)
	}
	path := []string{"public"}
	stmt, err := sql.ParseOne(definition)
	if err != nil {
		t.Fatal(err)
	}
	change, err := ddl.Apply(cat, stmt, ddl.Env{User: "postgres", SearchPath: path})
	if err != nil {
		t.Fatal(err)
	}
	e, err := sql.ParseExpr(text)
	if err != nil {
		t.Fatal(err)
	}
	bound, err := binder.BindExpr(e, nil, types.Type{}, binder.Env{Catalog: change.Edit.Finish(1), SearchPath: path})
	if err != nil {
		t.Fatal(err)
	}
	work := exec.NewWorkspace(exec.WorkspaceOptions{Memory: 32 << 20})
	v, err := exec.EvalConst(t.Context(), bound, &exec.Env{Builtin: &builtin.Context{}, Memory: exec.Memory{Work: work}})
	if held, _, _ := work.Usage(); held != 0 {
		t.Errorf("%d bytes are still held", held)
	}
	return v, err
}

func TestRoutineLimits(t *testing.T) {
	function := func(signature, body string) string {
		return "CREATE FUNCTION " + signature + " RETURNS int LANGUAGE plpgsql AS $$" + body + "$$"
	}
	deep := func(call string) string {
		return function("f(n int)", strings.Repeat("BEGIN ", 90)+"RETURN "+call+strings.Repeat(" + n", 4400)+";"+strings.Repeat(" END;", 89)+" END")
	}
	for _, c := range []struct{ name, definition, call, want string }{
		{"deep expression", deep("f(n)"), "f(1)", "54001"},
		{"deep expression over FROM", deep("(SELECT * FROM f(n))"), "f(1)", "54001"},
		{"plain recursion", function("f(n int)", "BEGIN RETURN CASE n WHEN 0 THEN 0 ELSE (SELECT * FROM f(n - 1)) END; END"), "f(990)", ""},
		{"growing argument", function("f(s text)", "BEGIN RETURN f(s || 'x'); END"), "f(repeat('x', 1000000))", "53200"},
		{"shared argument", function("f(s text, n int)", "BEGIN RETURN CASE n WHEN 0 THEN 0 ELSE f(s, n - 1) END; END"), "f(repeat('x', 1000000), 100)", ""},
		{"record", function("f()", "DECLARE r record; BEGIN SELECT repeat('x', 1000000) AS s INTO r; RETURN f(); END"), "f()", "53200"},
		{"reused variable", function("f()", "BEGIN FOR i IN 1..50 LOOP DECLARE s text = repeat('x', 1000000); BEGIN s := s || i; END; END LOOP; RETURN 0; END"), "f()", ""},
		{"distant element", function("f()", "DECLARE a int[] = '{1}'; BEGIN a[16000000] := 1; RETURN 0; END"), "f()", "53200"},
		{"too many elements", function("f()", "DECLARE a int[] = '{1}'; BEGIN a[130000000] := 1; RETURN 0; END"), "f()", "54000"},
		{"too many elements in front", function("f()", "DECLARE a int[] = '{1}'; BEGIN a[-130000000] := 1; RETURN 0; END"), "f()", "54000"},
		{"appended texts", function("f()", "DECLARE a text[]; BEGIN LOOP a := a || repeat('x', 1000000); END LOOP; END"), "f()", "53200"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if _, err := callOnce(t, c.definition, c.call); err == nil && c.want != "" || err != nil && types.CodeOf(err) != c.want {
				t.Errorf("error %.200v, want SQLSTATE %q", err, c.want)
			}
		})
	}
}

// TestArrayLoopIsLinear bounds the bytes allocated for each element; a copy would take 120 kB on average.
func TestArrayLoopIsLinear(t *testing.T) {
	const elements, bytesMax = 10_000, 10_000
	for _, step := range []string{
		"a := array_append(a, i)", "a := a || i", "a := a || ARRAY[i]", "a[i] := i", "a[cardinality(a) + 1] := coalesce(a[i - 1], 0) + 1",
		"a[i] := 0; a[1] := a[1] + 1",
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		v, err := callOnce(t, "CREATE FUNCTION f(n int) RETURNS int LANGUAGE plpgsql AS $$DECLARE a int[] = '{}'; BEGIN FOR i IN 1..n LOOP "+
			step+"; END LOOP; RETURN cardinality(a); END$$", "f(10000)")
		runtime.ReadMemStats(&after)
		if each := (after.TotalAlloc - before.TotalAlloc) / elements; err != nil || v.AsInt() != elements || each > bytesMax {
			t.Errorf("%s: %d elements, %d bytes for each, error %v", step, v.AsInt(), each, err)
		}
	}
}
