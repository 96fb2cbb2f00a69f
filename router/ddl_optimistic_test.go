package router_test

import "testing"

// TestDefinitionCosts counts the definition, the PREPARE and the commit. The client waits for a fourth round
// trip, in which the participants hear the outcome and the router reads the catalog.
func TestDefinitionCosts(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	for _, text := range []string{
		"CREATE TABLE t (id serial PRIMARY KEY, a text UNIQUE)",
		"CREATE TABLE u (id int PRIMARY KEY, t int REFERENCES t)",
		"ALTER TABLE t ADD b int",
		"CREATE VIEW v AS SELECT * FROM t",
		"CREATE SCHEMA s",
		"TRUNCATE u",
		"DROP TABLE u",
	} {
		cost(t, r, text, 3, func() { c.must(text) })
	}
}

// TestOptimisticDefinitionChecksItsNumbers lets a router define with an outdated catalog. Its first attempt draws
// the number of a sequence that is in use, and must not restart that on any shard.
func TestOptimisticDefinitionChecksItsNumbers(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	a, b := w.connect(w.newRouter(1)), w.connect(w.newRouter(2))
	for _, name := range []string{"p", "q", "r"} {
		a.must("CREATE SEQUENCE " + name + "; SELECT setval('" + name + "', 100)")
		yields := b.r.Stats().Yields
		if b.must("CREATE SEQUENCE other_" + name); b.r.Stats().Yields == yields {
			t.Errorf("the definition after %s was not refused", name)
		}
		b.gives("SELECT nextval('"+name+"') > 100, nextval('other_"+name+"')", "t|1\n")
	}
}
