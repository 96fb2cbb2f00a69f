package router_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/test/vectordata"
)

func arrayLiteral(vectors [][]float32) string {
	var elems []string
	for _, v := range vectors {
		elems = append(elems, `"`+literal(v)+`"`)
	}
	return "{" + strings.Join(elems, ",") + "}"
}

// passages loads a table p with a MaxSim index, and returns queries.
func passages(tb testing.TB, c *client, rows, dims, tokens int) (queries []string) {
	tb.Helper()
	vocabulary := vectordata.Topics(5000, dims, 500, 0.5)
	c.must(fmt.Sprintf("CREATE TABLE p (id int PRIMARY KEY, kind int, tokens vector(%d)[])", dims))
	var lines strings.Builder
	for i, d := range vectordata.Passages(vocabulary, rows, tokens, 1) {
		fmt.Fprintf(&lines, "%d\t%d\t%s\n", i, i%4, arrayLiteral(d))
	}
	c.copy = lines.String()
	c.must("COPY p FROM STDIN")
	c.must("CREATE INDEX ON p USING hnsw (tokens vector_maxsim_ops)")
	for _, q := range vectordata.Passages(vocabulary, 20, 16, 2) {
		queries = append(queries, arrayLiteral(q))
	}
	return queries
}

func TestMaxSim(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	queries := passages(t, c, 1200, 32, 8)
	c.must("INSERT INTO p VALUES (-1, 9, NULL), (-2, 9, '{}'), (-3, 9, '{NULL}'); DELETE FROM p WHERE id % 10 = 3")
	c.must("UPDATE p SET tokens = tokens[1:2] WHERE id % 10 = 4")
	for _, search := range []string{
		"SELECT id FROM p ORDER BY tokens @# '%s' LIMIT 10",
		"SELECT id FROM p WHERE kind = 1 ORDER BY -(tokens @# '%s') DESC LIMIT 10",
		"SELECT id FROM p WHERE kind = 9 OR id < 8 ORDER BY tokens @# '%s' LIMIT 10",
	} {
		found := 0
		for _, q := range queries {
			got := strings.Fields(c.must(fmt.Sprintf(search, q)))
			c.must("SET helios.vector_exact = on")
			want := strings.Fields(c.must(fmt.Sprintf(search, q)))
			c.must("RESET helios.vector_exact")
			found += len(slices.DeleteFunc(got, func(id string) bool { return !slices.Contains(want, id) }))
		}
		if found < 190 {
			t.Errorf("%s: %d of 200 rows", search, found)
		}
	}
	search := fmt.Sprintf("SELECT id FROM p ORDER BY tokens @# '%s' LIMIT 1", queries[0])
	var sketches, compared int
	_, note, _ := strings.Cut(c.must("EXPLAIN ANALYZE "+search), "Vector Index p_tokens_idx: ")
	if _, err := fmt.Sscanf(note, "sketches=%d rows compared=%d", &sketches, &compared); err != nil || compared > sketches/5 {
		t.Errorf("the search reports %.60q", note)
	}
	c.must("BEGIN; INSERT INTO p VALUES (5000, 0, '" + queries[0] + "')")
	if got := c.must(search); got != "5000\n" {
		t.Errorf("the transaction finds %s instead of its own row", got)
	}
	c.must("COMMIT")
	for query, want := range map[string]string{
		`SELECT '{"[1,0]","[0,1]"}'::vector[] @# '{"[2,1]",NULL,"[0,3]"}'`: "-5\n",
		`SELECT id FROM p ORDER BY tokens @# '{"[1,2]"}' LIMIT 1`:          "22000",
		`INSERT INTO p VALUES (5001, 0, '{"[1,2]"}')`:                      "22000",
		"CREATE INDEX ON p USING hnsw (kind vector_maxsim_ops)":            "42804",
	} {
		if got := c.run(query); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
	w.sound(r)
}

// awaitLists searches until the MaxSim index of the only shard has lists.
func awaitLists(tb testing.TB, c *client, query string) {
	tb.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		plan := c.must("EXPLAIN ANALYZE SELECT id FROM p ORDER BY tokens @# '" + query + "' LIMIT 10")
		if strings.Contains(plan, "lists=") {
			return
		}
		if time.Now().After(deadline) {
			tb.Fatal(plan)
		}
	}
}

// TestMaxSimByLists holds that lists keep the recall, and follow all kinds of writes and snapshots.
func TestMaxSimByLists(t *testing.T) {
	w := newWorld(t, 1)
	r := w.newRouter(1)
	c, old := w.connect(r), w.connect(r)
	queries := passages(t, c, 4200, 32, 6)
	nearest := func(c *client, query int, want string) {
		t.Helper()
		if got := c.must("SELECT id FROM p ORDER BY tokens @# '" + queries[query] + "' LIMIT 1"); got != want+"\n" {
			t.Errorf("query %d finds %s, want %s", query, got, want)
		}
	}
	c.must("INSERT INTO p VALUES (-1, 9, NULL), (-2, 0, '" + queries[0] + "')")
	old.must("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM p")
	c.must("DELETE FROM p WHERE id = -2")
	awaitLists(t, c, queries[0])
	nearest(old, 0, "-2") // its snapshot is older than the lists

	c.must("INSERT INTO p VALUES (-3, 0, '" + queries[1] + "')")
	nearest(c, 1, "-3")
	old.must("COMMIT; BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM p")
	c.must("BEGIN; DELETE FROM p WHERE id = -3; UPDATE p SET tokens = '" + queries[1] + "' WHERE id = 7")
	nearest(c, 1, "7")
	c.must("PREPARE TRANSACTION 'swap'")
	nearest(c, 1, "-3")
	c.must("COMMIT PREPARED 'swap'")
	nearest(c, 1, "7")
	nearest(old, 1, "-3")
	old.must("COMMIT")
	if got := c.must("SELECT id FROM p ORDER BY -(tokens @# '" + queries[1] + "') DESC LIMIT 2"); got != "-1\n7\n" {
		t.Errorf("NULL does not come first: %s", got)
	}

	for _, where := range []string{"true", "kind = 1"} {
		search, found := "SELECT id FROM p WHERE "+where+" ORDER BY tokens @# '%s' LIMIT 10", 0
		for _, q := range queries {
			got := strings.Fields(c.must(fmt.Sprintf(search, q)))
			want := strings.Fields(c.must(fmt.Sprintf("SET helios.vector_exact = on; "+search+"; RESET helios.vector_exact", q)))
			found += len(slices.DeleteFunc(got, func(id string) bool { return !slices.Contains(want, id) }))
		}
		if found < 190 {
			t.Errorf("%s: %d of 200 rows", search, found)
		}
	}
	awaitLists(t, c, queries[0])
}

// BenchmarkMaxSim searches 6,000 passages of about 48 vectors, by the index and exactly.
func BenchmarkMaxSim(b *testing.B) {
	w := newWorld(b, 1)
	c := w.connect(w.newRouter(1))
	queries := passages(b, c, 6000, 128, 48)
	awaitLists(b, c, queries[0])
	for _, exact := range []string{"off", "on"} {
		b.Run("exact="+exact, func(b *testing.B) {
			c.must("SET helios.vector_exact = " + exact)
			for i := 0; b.Loop(); i++ {
				c.must(fmt.Sprintf("SELECT id FROM p ORDER BY tokens @# '%s' LIMIT 10", queries[i%len(queries)]))
			}
		})
	}
}
