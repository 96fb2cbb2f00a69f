package router_test

import (
	"fmt"
	"strings"
	"testing"
)

func vectorText(seed int) string {
	var numbers []string
	for i := range 20 {
		numbers = append(numbers, fmt.Sprint(float64((seed+i*i)%13)/4-1))
	}
	return "[" + strings.Join(numbers, ", ") + "]"
}

func newLiteralWorld(t *testing.T) *client {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(20), h halfvec(20), j jsonb, s text); CREATE TABLE nothing (e vector)")
	for i := range 13 {
		c.must(strings.ReplaceAll(fmt.Sprintf("INSERT INTO v VALUES (%d, Q, Q, Q, Q)", i), "Q", "'"+vectorText(i)+"'"))
	}
	return c
}

// TestVectorLiterals compares queries with a vector in their text with the same queries after a statement that
// keeps the session from replacing the vector by a parameter.
func TestVectorLiterals(t *testing.T) {
	c := newLiteralWorld(t)
	for _, text := range []string{
		"SELECT id, e <=> 'Q' FROM v ORDER BY e <=> 'Q', id LIMIT 3",
		"SELECT DISTINCT e <-> 'Q'::vector FROM v ORDER BY e <-> 'Q'::vector LIMIT 3",
		"SELECT id, e <-> 'Q', h <-> 'Q' FROM v ORDER BY id",
		"SELECT id, json_build_object('q', 'Q') FROM v ORDER BY e <-> 'Q', id LIMIT 1",
		"SELECT id, 'Q' FROM v ORDER BY e <-> 'Q', id LIMIT 1",
		"SELECT id FROM v WHERE j = 'Q' AND s = 'Q' ORDER BY e <-> 'Q'",
		"SELECT r.* FROM (VALUES (CAST(ARRAYQ AS vector(20)))) q (e), LATERAL (SELECT id FROM v ORDER BY v.e <-> q.e, id LIMIT 2) r",
		"SELECT s.array FROM (SELECT ARRAYQ::vector) s",
		"SELECT ARRAY[-0.0, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1]::vector AS z",
		"SELECT vector 'Q'",
		"SELECT id FROM v WHERE id::text = '5' OR left(s, 2) = '[0' OR j ->> 0 = '' ORDER BY e <-> 'Q', id",
		"SELECT id FROM v WHERE id = '5' AND 'a' = 'a' ORDER BY e <-> 'Q'",
		"SELECT id FROM v WHERE left(s, 1) = '[x'::varchar(1) AND now() = 'now' ORDER BY e <-> 'Q', id",
		"SELECT e <-> 'Q' FROM nothing WHERE gen_random_uuid() = 'none'",
		"SELECT left(s, 2) = '[0', min(e <-> 'Q') FROM v GROUP BY left(s, 2) = '[0' ORDER BY 1",
		"SELECT e <-> 'Q'::vector(3) FROM nothing",
		"SELECT e <-> 'Q', absent FROM v",
		"SELECT e <-> '[1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, x]' FROM nothing",
		"SELECT e <-> 'Q' FROM v WHERE id = $1",
		"WITH u AS (UPDATE v SET e = 'Q' WHERE id = 5 RETURNING e) SELECT * FROM u",
	} {
		text = strings.ReplaceAll(text, "Q", vectorText(5))
		want := strings.TrimPrefix(c.run("RESET work_mem; "+text), "RESET\n")
		for range 2 { // the second run finds a cached plan
			if got := c.run(text); got != want {
				t.Errorf("%s\ngot  %swant %s", text, got, want)
			}
			if err := c.group(text); (err != nil) != strings.Contains(want, "ERROR") || err == nil && !strings.HasSuffix(want, c.String()) {
				t.Errorf("%s\nthe extended protocol got %s, %v; want %s", text, c.String(), err, want)
			}
		}
	}
}

// TestVectorLiteralsStayHidden: a client sees its own parameters and its own text.
func TestVectorLiteralsStayHidden(t *testing.T) {
	c := newLiteralWorld(t)
	text := "SELECT id, current_query() LIKE '%[%' FROM v WHERE id > $1 ORDER BY e <-> '" + vectorText(5) + "' LIMIT 1"
	if err := c.s.Parse(t.Context(), "near", text, nil); err != nil {
		t.Fatal(err)
	}
	if params, _, err := c.s.DescribeStatement(t.Context(), "near"); err != nil || len(params) != 1 {
		t.Errorf("parameters %v, error %v", params, err)
	}
	if got, want := c.must("SELECT statement, parameter_types FROM pg_prepared_statements"), text+" | {integer}\n"; got != want {
		t.Errorf("got %swant %s", got, want)
	}
	for _, change := range []string{"ANALYZE v", "CREATE INDEX ON v (s)"} {
		c.must(change)
		if got := c.must("EXECUTE near(0)"); !strings.HasPrefix(got, "5 | ") {
			t.Errorf("after %s: got %s", change, got)
		}
	}
}

// TestLiftedStringsKeepTheirMeaning holds that a string in a search is compared as its column's type requires.
func TestLiftedStringsKeepTheirMeaning(t *testing.T) {
	c := newLiteralWorld(t)
	c.must("CREATE EXTENSION citext; UPDATE v SET s = CASE id WHEN 1 THEN 'Acme' WHEN 2 THEN 'acme' END")
	text := "SELECT id FROM v WHERE s = 'Acme' ORDER BY e <-> '" + vectorText(1) + "' LIMIT 5"
	if err := c.s.Parse(t.Context(), "near", text, nil); err != nil {
		t.Fatal(err)
	}
	c.must("ALTER TABLE v ALTER s TYPE varchar(9)")
	if got := c.must("EXECUTE near"); got != "1\n" {
		t.Errorf("as varchar: got %s", got)
	}
	c.must("ALTER TABLE v ALTER s TYPE citext")
	if got := c.run("EXECUTE near"); !strings.Contains(got, "cached plan must not change") {
		t.Errorf("the prepared statement returns %s, and should be prepared again", got)
	}
	if got := c.must(text); got != "1\n2\n" {
		t.Errorf("as citext: got %s", got)
	}
}

// TestVectorLiteralsSharePlans counts allocations, of which parsing and planning would make several times as many.
func TestVectorLiteralsSharePlans(t *testing.T) {
	c := newLiteralWorld(t)
	const text = "SELECT id, s FROM v WHERE e <=> Q < 2 AND (id > 0 OR s = NAME) ORDER BY e <=> Q LIMIT 3"
	seed := 0
	allocations := func(query string) float64 {
		return testing.AllocsPerRun(50, func() {
			seed++
			named := strings.ReplaceAll(query, "NAME", fmt.Sprintf("'t%d'", seed))
			c.must(strings.ReplaceAll(named, "Q", fmt.Sprintf("'[%d, %s'", seed, vectorText(0)[5:])))
		})
	}
	c.must("PREPARE near (vector, text) AS " + strings.NewReplacer("Q", "$1", "NAME", "$2").Replace(text))
	if literal, parameter := allocations(text), allocations("EXECUTE near (Q, NAME)"); literal > 1.5*parameter {
		t.Errorf("a literal takes %.0f allocations, and a parameter %.0f", literal, parameter)
	}
}
