package router_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/test/nestedsql"
	"github.com/heliosdb/helios/types"
)

// TestDeepNesting runs every kind of nested query, and mixtures of them, at a depth that
// exponential work cannot finish.
func TestDeepNesting(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int PRIMARY KEY, n bigint); INSERT INTO t VALUES (1, 1); SET statement_timeout = '1min'")
	check := func(name, query string) {
		if got := c.run(query); got != "1\nSELECT 1\n" {
			t.Errorf("%s: %.200s", name, got)
		}
	}
	for _, shape := range nestedsql.Shapes {
		check(shape.Name, shape.Query(50))
	}
	check("depth 200", nestedsql.Shapes[0].Query(200))
	c.must("CREATE VIEW v AS " + nestedsql.Shapes[0].Query(50))
	check("view", "SELECT id FROM v")
	rng := rand.New(rand.NewPCG(1, 1))
	for range 10 {
		query := nestedsql.Mixed(rng, 50)
		check(query, query)
	}
}

// TestNestedSearches nests nearest-neighbour searches over joins, each of which is planned in
// several tries.
func TestNestedSearches(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(2)) WITH (helios.shard_key = 'e'); SET statement_timeout = '1min'")
	c.must("INSERT INTO v SELECT g, ARRAY[g, 0]::vector FROM generate_series(1, 2000) g; ANALYZE v")
	query := "SELECT id FROM v"
	for range 30 {
		query = "SELECT v.id FROM v JOIN (" + query + ") s ON s.id = v.id ORDER BY e <-> '[0,0]' LIMIT 2"
	}
	if got := c.must(query); got != "1\n2\n" {
		t.Errorf("got %q", got)
	}
}

// TestTimeoutEndsPlanning applies statement_timeout to a Parse message, which only plans.
func TestTimeoutEndsPlanning(t *testing.T) {
	w := newWorld(t, 1)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int PRIMARY KEY, n bigint); SET statement_timeout = '1ms'")
	union := strings.Repeat("SELECT id FROM t UNION ALL ", 500) + "SELECT id FROM t"
	query := "SELECT id FROM (" + union + ") s WHERE " + strings.Repeat("id <> 1 AND ", 5000) + "true"
	err := c.s.Parse(t.Context(), "", query, nil)
	if types.CodeOf(err) != "57014" || !strings.Contains(err.Error(), "statement timeout") {
		t.Errorf("Parse returned %v", err)
	}
}
