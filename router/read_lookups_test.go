package router_test

import "testing"

// TestLookupsInGroupAreOneRequest joins rows of a spread table with several tables of a group, and compares the
// result with that of hash joins.
func TestLookupsInGroupAreOneRequest(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must(`SET helios.default_strategy = 'auto'`)
	c.must(`CREATE TABLE folder (id int PRIMARY KEY, name text); CREATE TABLE picture (id int PRIMARY KEY, file text);
		CREATE TABLE source (id int PRIMARY KEY, folder int, name text); CREATE TABLE logo (source int, picture int, PRIMARY KEY (source, picture));
		CREATE TABLE story (id int PRIMARY KEY, source int, picture int) WITH (helios.strategy = 'hash');
		INSERT INTO folder SELECT i, 'f' || i FROM generate_series(1, 1500) i; INSERT INTO picture SELECT i, 'p' || i FROM generate_series(1, 2000, 2) i;
		INSERT INTO source SELECT i, nullif(i % 1500, 3), 's' || i FROM generate_series(1, 2000) i;
		INSERT INTO logo SELECT i / 2 * 3, i FROM generate_series(1, 2000) i;
		INSERT INTO story SELECT i, nullif(i % 2000, 4), i FROM generate_series(1, 3000) i`)
	c.must("ANALYZE")
	const chain = `story t JOIN source s ON s.id = t.source JOIN folder f ON f.id = s.folder
		LEFT JOIN logo l ON l.source = s.id LEFT JOIN picture p ON p.id = l.picture`
	for _, text := range []string{
		"SELECT * FROM " + chain + " WHERE t.id = 6 ORDER BY l.picture",
		"SELECT * FROM " + chain + " WHERE t.id IN (1, 2, 3, 4, 5, 6) ORDER BY t.id, l.picture",
		"SELECT * FROM story t LEFT JOIN source s ON s.id = t.source LEFT JOIN picture p ON p.id = t.picture AND t.id > 3 WHERE t.id IN (3, 4, 5, 6) ORDER BY t.id",
		"SELECT t.id FROM story t LEFT JOIN source s ON s.id = t.source WHERE t.id IN (3, 4, 5, 6) AND s.name IS DISTINCT FROM 's5' AND " +
			"NOT EXISTS (SELECT FROM picture p WHERE p.id = t.picture) ORDER BY t.id",
		"SELECT * FROM story t LEFT JOIN source s ON s.id = t.source LEFT JOIN folder f ON f.id = s.folder ORDER BY t.id LIMIT 8",
	} {
		c.must("SET enable_nestloop = off")
		want := c.must(text)
		c.must("RESET enable_nestloop")
		got, spent := w.workOf(c, text)
		if got != want || want == "" {
			t.Errorf("%s\ngot\n%swant\n%s", text, got, want)
		}
		if spent.trips > 2 || spent.read > 200 {
			t.Errorf("%s takes %d round trips, and reads %d rows:\n%s", text, spent.trips, spent.read, c.must("EXPLAIN "+text))
		}
	}
}
