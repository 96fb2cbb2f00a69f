package router_test

import (
	"strings"
	"testing"
)

// TestBM25PerOuterRow ranks for each row of a list of questions as for each question alone, and leaves
// both the statistics and the ranking to the shards.
func TestBM25PerOuterRow(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE note (id int PRIMARY KEY, words tsvector); CREATE INDEX ON note USING gin (words)")
	c.must("INSERT INTO note SELECT g, to_tsvector('simple', repeat('w' || g % 3 || ' ', 1 + g % 7) || repeat('x ', g % 11) || 'v' || g % 50) FROM generate_series(1, 300) g")
	c.must("CREATE TABLE question (q text PRIMARY KEY); INSERT INTO question VALUES ('v7'), ('w1'), ('w2 | v3')")
	const search = "SELECT id, bm25(words, to_tsquery('simple', Q)) AS score FROM note WHERE words @@ to_tsquery('simple', Q) ORDER BY 2 DESC, id LIMIT 1"
	with := func(q string) string { return strings.ReplaceAll(search, "Q", q) }
	c.must("CREATE FUNCTION best(q text) RETURNS TABLE (id int, score float8) LANGUAGE sql STABLE AS $$" + with("q") + "$$")
	want := c.must(with("'v7'")) + c.must(with("'w1'")) + c.must(with("'w2 | v3'"))
	for _, query := range []string{
		"SELECT id, score FROM question, LATERAL (" + with("q") + ") s ORDER BY q",
		"SELECT id, score FROM question, best(q) ORDER BY q",
		"SELECT (SELECT id FROM (" + with("q") + ") s), (SELECT score FROM (" + with("q") + ") s) FROM question ORDER BY q",
	} {
		if got := c.must(query); got != want {
			t.Errorf("%s:\n%swant\n%s", query, got, want)
		}
		plan := c.must("EXPLAIN (COSTS OFF) " + query)
		for line := range strings.Lines(plan) {
			if strings.Contains(line, "Shard Query") && strings.Contains(line, "note") && !strings.Contains(line, "bm25") {
				t.Errorf("%s fetches rows:\n%s", query, plan)
				break
			}
		}
	}
}
