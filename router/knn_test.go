package router_test

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/shard"
)

// TestNearest compares searches over cells with the same search over all rows: exact ones
// give the same rows in the same order, with any filter, and never fewer than asked for.
func TestNearest(t *testing.T) {
	fewer(t, "30")
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(3), k int) WITH (helios.shard_key='e', helios.num_centroids=9)")
	c.must("CREATE TABLE plain (id int PRIMARY KEY, e vector(3), k int)")
	c.must("INSERT INTO plain SELECT g, ARRAY[g * 7 % 31, g * 13 % 29, g % 17]::vector, g % 10 FROM generate_series(1, 700) g")
	c.must("INSERT INTO v SELECT * FROM plain")
	compare := func(t *rapid.T, exact bool) {
		q := fmt.Sprintf("[%d,%d,%d]", rapid.IntRange(-5, 40).Draw(t, "x"), rapid.IntRange(-5, 40).Draw(t, "y"), rapid.IntRange(-5, 20).Draw(t, "z"))
		limit := rapid.IntRange(1, 30).Draw(t, "limit")
		op := rapid.SampledFrom([]string{"<->", "<=>", "<#>"}).Draw(t, "op")
		where := rapid.SampledFrom([]string{"", "WHERE k = 3", "WHERE k < 5 AND id > 600", "WHERE id = 77"}).Draw(t, "where")
		query := func(table string) string {
			return c.must(fmt.Sprintf("SELECT id FROM %s %s ORDER BY e %s '%s', id LIMIT %d", table, where, op, q, limit))
		}
		nearest := func(table string) string {
			return c.must(fmt.Sprintf("SELECT id, e %s '%s' AS d FROM %s %s ORDER BY d LIMIT %d", op, q, table, where, limit))
		}
		want, got := query("plain"), query("v")
		if exact && got != want {
			t.Fatalf("%s %s %s LIMIT %d\n got %s\nwant %s", where, op, q, limit, got, want)
		}
		all, some := nearest("plain"), nearest("v")
		if strings.Count(all, "\n") != strings.Count(some, "\n") {
			t.Fatalf("%s %s %s LIMIT %d: %d rows instead of %d", where, op, q, limit, strings.Count(some, "\n"), strings.Count(all, "\n"))
		}
		if exact && distances(all) != distances(some) {
			t.Fatalf("%s %s %s LIMIT %d\n got %s\nwant %s", where, op, q, limit, some, all)
		}
	}
	t.Run("untrained", func(t *testing.T) { rapid.Check(t, func(t *rapid.T) { compare(t, true) }) })
	if err := r.Train(t.Context(), c.s.Info(), "v", 0); err != nil {
		t.Fatal(err)
	}
	t.Run("trained", func(t *testing.T) { rapid.Check(t, func(t *rapid.T) { compare(t, false) }) })
	c.must("SET helios.vector_exact = on")
	t.Run("exact", func(t *testing.T) { rapid.Check(t, func(t *rapid.T) { compare(t, true) }) })
	w.sound(r)
}

// TestNearestByScore holds that a descending order begins with the rows that have no distance, which
// lie in none of the cells near the query.
func TestNearestByScore(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(3)) WITH (helios.shard_key='e', helios.num_centroids=9, helios.metric='cosine')")
	c.must("INSERT INTO v SELECT g, ARRAY[g * 7 % 31 + 1, g * 13 % 29, g % 17]::vector FROM generate_series(1, 700) g")
	if err := r.Train(t.Context(), c.s.Info(), "v", 0); err != nil {
		t.Fatal(err)
	}
	c.must("INSERT INTO v VALUES (-1, NULL), (-2, '[0,0,0]')")
	want := "-1\n-2\n" + c.must("SELECT id FROM v ORDER BY cosine_distance(e, '[3,2,1]'), id LIMIT 3")
	for _, order := range []string{"1 - (e <=> '[3,2,1]') DESC", "-(e <=> '[3,2,1]') DESC, id"} {
		if got := c.must("SELECT id FROM v ORDER BY " + order + " LIMIT 5"); got != want {
			t.Errorf("ORDER BY %s gives\n%s\nwant\n%s", order, got, want)
		}
	}
}

// fewer sets the number of checks of each property: a check here is four statements.
func fewer(t *testing.T, checks string) {
	t.Helper()
	f := flag.Lookup("rapid.checks")
	before := f.Value.String()
	if err := flag.Set(f.Name, checks); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := flag.Set(f.Name, before); err != nil {
			t.Error(err)
		}
	})
}

// sound holds that all indexes and global indexes say what the rows do.
func (w *world) sound(r *router.Router) {
	w.t.Helper()
	err := r.Check(w.t.Context(), func(rel *catalog.Relation, found router.TableChecks) {
		for _, x := range rel.AllIndexes() {
			for _, f := range found[rel.OID].Index(x.OID).Faults(found[x.Global]) {
				w.t.Errorf("index %s of %s: %s", x.Name, rel.Name, f)
			}
		}
		if c := found[rel.OID].Copies; c != nil && len(c.Faults()) > 0 {
			w.t.Errorf("copies of %s: %s", rel.Name, c.Faults())
		}
	})
	if err != nil {
		w.t.Error(err)
	}
}

// distances drops the ids: rows at equal distances may come in any order.
func distances(out string) string {
	var b strings.Builder
	for line := range strings.Lines(out) {
		_, d, _ := strings.Cut(line, " | ")
		b.WriteString(d)
	}
	return b.String()
}

// TestNearestOfRow searches with the vector of a row: the search asks the same cells as one
// with that vector written out, and finds the same.
func TestNearestOfRow(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(2)) WITH (helios.shard_key='e', helios.num_centroids=12)")
	c.must("INSERT INTO v SELECT g, ARRAY[g * 7 % 97, g * 13 % 89]::vector FROM generate_series(1, 600) g")
	if err := r.Train(t.Context(), c.s.Info(), "v", 0); err != nil {
		t.Fatal(err)
	}
	asked := func(query string) string {
		for line := range strings.Lines(c.must("EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF) " + query)) {
			if _, rest, ok := strings.Cut(line, "Gather Nearest ("); ok {
				return rest
			}
		}
		t.Fatalf("%s is no nearest-neighbour search", query)
		return ""
	}
	for id := 1; id <= 600; id += 97 {
		e := strings.TrimSpace(c.must(fmt.Sprintf("SELECT e FROM v WHERE id = %d", id)))
		written := fmt.Sprintf("SELECT id FROM v ORDER BY e <-> '%s' LIMIT 4", e)
		looked := fmt.Sprintf("SELECT id FROM v ORDER BY e <-> (SELECT e FROM v WHERE id = %d) LIMIT 4", id)
		if got, want := c.must(looked), c.must(written); got != want {
			t.Errorf("row %d: got %q, want %q", id, got, want)
		}
		if got, want := asked(looked), asked(written); got != want || strings.Contains(got, "cells=12/12") {
			t.Errorf("row %d: asked %s, want %s", id, got, want)
		}
	}
}

// TestNearestOther searches by a column, and by an expression, that the cells were not made for. Rows
// without a vector for the cells count as all others.
func TestNearestOther(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(2), f vector(2), g vector(3)) WITH (helios.shard_key='e', helios.num_centroids=12)")
	c.must("INSERT INTO v SELECT n, ARRAY[n * 7 % 97, n * 13 % 89]::vector, ARRAY[n * 5 % 83, n * 11 % 79]::vector, ARRAY[n, n, n]::vector FROM generate_series(1, 600) n")
	if err := r.Train(t.Context(), c.s.Info(), "v", 0); err != nil {
		t.Fatal(err)
	}
	c.must("INSERT INTO v SELECT n, NULL, ARRAY[40, n - 600]::vector, ARRAY[300, 300, n - 330]::vector FROM generate_series(601, 650) n")
	c.must("ALTER TABLE v ADD b bit(8), ADD s sparsevec(3); UPDATE v SET b = (CASE WHEN e IS NULL THEN 177 ELSE id * 37 % 256 END)::bit(8), s = g::sparsevec")
	for _, op := range []string{"<~>", "<%>"} { // many rows are equally far
		if got, want := c.must("SELECT id FROM v ORDER BY b "+op+" B'10110001' LIMIT 20"), c.must("SELECT id FROM v ORDER BY b "+op+" B'10110001', id LIMIT 20"); got != want {
			t.Errorf("%s\n got %q\nwant %q", op, got, want)
		}
	}
	for _, distance := range []string{"f <-> '[40,40]'", "g <-> '[300,300,300]'", "e::halfvec(2) <-> '[40,40]'", "subvector(g, 1, 2) <-> '[300,300]'", "b <~> B'10110001'", "s <-> '{1:300,2:300,3:300}/3'"} {
		got := c.must("SELECT id FROM v ORDER BY " + distance + ", id LIMIT 5")
		c.must("CREATE TEMP TABLE d AS SELECT id, " + distance + " AS d FROM v")
		if want := c.must("SELECT id FROM d ORDER BY d, id LIMIT 5"); got != want {
			t.Errorf("%s\n got %q\nwant %q", distance, got, want)
		}
		c.must("DROP TABLE d")
	}
}

// TestNearestSnapshot searches with the vector of a row that another router keeps changing:
// both reads are of one snapshot, so the row is always found at distance 0.
func TestNearestSnapshot(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(2)) WITH (helios.shard_key='e', helios.num_centroids=6)")
	c.must("INSERT INTO v SELECT g, ARRAY[g * 7 % 97 + 1, g * 13 % 89]::vector FROM generate_series(1, 60) g")
	if err := r.Train(t.Context(), c.s.Info(), "v", 0); err != nil {
		t.Fatal(err)
	}
	writer, stop, done := w.connect(w.newRouter(2)), make(chan struct{}), make(chan string)
	go func() {
		var failed string
		for i := 0; ; i++ {
			select {
			case <-stop:
				done <- failed
				return
			default:
			}
			out := writer.run(fmt.Sprintf("UPDATE v SET e = '[%d.5,%d.5]' WHERE id = 7", i*31%97, i*17%89))
			if strings.Contains(out, "ERROR") && !strings.Contains(out, "40001") {
				failed = out
			}
		}
	}()
	for range 100 {
		out := c.run("SELECT id, e <-> (SELECT e FROM v WHERE id = 7) AS d FROM v ORDER BY d LIMIT 1")
		if out != "7 | 0\nSELECT 1\n" {
			t.Errorf("got %q", out)
			break
		}
	}
	close(stop)
	if failed := <-done; failed != "" {
		t.Error(failed)
	}
	w.sound(r)
}

// TestNearestIndexed compares searches over shards that have vector indexes with the same over
// all rows, while the indexes fill and rows change.
func TestNearestIndexed(t *testing.T) {
	fewer(t, "60")
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(3), k int)")
	c.must("INSERT INTO v SELECT g, ARRAY[g * 7 % 101, g * 13 % 89, g % 67]::vector, g % 10 FROM generate_series(1, 4000) g")
	c.must("CREATE INDEX ON v USING hnsw (e vector_l2_ops)")
	c.must("CREATE INDEX ON v USING hnsw (e vector_cosine_ops)")
	c.must("SET helios.recall_target = 0.9999")
	rapid.Check(t, func(t *rapid.T) {
		number := rapid.IntRange(-5, 100)
		vector := func() string {
			return fmt.Sprintf("'[%d,%d,%d]'", number.Draw(t, "x"), number.Draw(t, "y"), number.Draw(t, "z"))
		}
		c.must(fmt.Sprintf("UPDATE v SET e = %s, k = k + 1 WHERE id = %d", vector(), rapid.IntRange(1, 4000).Draw(t, "id")))
		where := rapid.SampledFrom([]string{"", "WHERE k = 3", "WHERE id = 77"}).Draw(t, "where")
		distance := "e " + rapid.SampledFrom([]string{"<->", "<=>"}).Draw(t, "op") + " " + vector()
		query := fmt.Sprintf("SELECT id FROM v %s ORDER BY %s, id LIMIT %d", where, distance, rapid.IntRange(1, 20).Draw(t, "limit"))
		got := c.must(query)
		c.must("SET helios.vector_exact = on")
		want := c.must(query)
		c.must("SET helios.vector_exact = off")
		if got != want {
			t.Fatalf("%s\n got %s\nwant %s", query, got, want)
		}
	})
	w.sound(r)
}

// TestCheck holds that a check over shards finds a key that has no row, and a row that has
// none, whichever shards they lie on.
func TestCheck(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(2), name text UNIQUE, note text) WITH (helios.shard_key='e')")
	c.must("CREATE UNIQUE INDEX folded ON v (lower(note)) WHERE id > 50")
	c.must("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	c.must("INSERT INTO v SELECT g, ARRAY[g, -g]::vector, 'n' || g, 'Note ' || g FROM generate_series(1, 100) g")
	c.must("INSERT INTO v VALUES (101, NULL, NULL, NULL); UPDATE v SET e = '[5,5]', name = 'm' WHERE id = 7; DELETE FROM v WHERE id = 8")
	w.sound(r)
	faults := func() string {
		var out []string
		err := r.Check(t.Context(), func(rel *catalog.Relation, found router.TableChecks) {
			for _, x := range rel.AllIndexes() {
				out = append(out, found[rel.OID].Index(x.OID).Faults(found[x.Global])...)
			}
		})
		if err != nil {
			t.Error(err)
		}
		return strings.Join(out, "\n")
	}
	rel, err := r.Catalog().Resolve([]string{"public"}, []string{"v"})
	if err != nil {
		t.Fatal(err)
	}
	keys := fmt.Sprintf("helios.key_%d", rel.PrimaryKey.OID)
	c = w.open(r, &pgwire.ConnInfo{User: shard.RouterRole}) // no client may write it
	c.must("DELETE FROM " + keys + " WHERE helios_key1 = 12")
	if got, want := faults(), "the global index has 99 keys where the table has 100"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	c.must("INSERT INTO " + keys + " VALUES (1200, 3)")
	if got, want := faults(), "the global index has different keys than the table"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestNearestEach searches for the neighbours of each row of another table: as many rows as
// when all are compared, and no vector but the queries' travels.
func TestNearestEach(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(2), k int) WITH (helios.shard_key='e', helios.num_centroids=12)")
	c.must("CREATE TABLE h (id int PRIMARY KEY, e vector(2), k int)")
	c.must("CREATE TABLE q (id int PRIMARY KEY, e vector(2), k int)")
	c.must("INSERT INTO v SELECT g, ARRAY[g * 7 % 97, g * 13 % 89]::vector, g % 10 FROM generate_series(1, 600) g; INSERT INTO h SELECT * FROM v")
	c.must("INSERT INTO q SELECT g, ARRAY[g * 5 % 97, g * 3 % 89]::vector, g % 10 FROM generate_series(1, 100) g; INSERT INTO q VALUES (101, NULL, 1)")
	if err := r.Train(t.Context(), c.s.Info(), "v", 0); err != nil {
		t.Fatal(err)
	}
	c.must("CREATE TEMP TABLE near AS SELECT q.id, n.id AS n, n.k, q.k AS own, q.e <-> n.e AS d FROM q, v n")
	for _, table := range []string{"v", "h"} {
		for _, x := range []struct{ query, want string }{
			{
				"SELECT q.id, n.id FROM q, LATERAL (SELECT id FROM %s v ORDER BY v.e <-> q.e, v.id LIMIT 3) n WHERE q.id <= 100 ORDER BY 1, 2",
				"SELECT id, n FROM (SELECT id, n, row_number() OVER (PARTITION BY id ORDER BY d, n) AS i FROM near WHERE id <= 100) x WHERE i <= 3 ORDER BY 1, 2",
			},
			{
				"SELECT q.id, n.d FROM q LEFT JOIN LATERAL (SELECT v.e <-> q.e AS d FROM %s v WHERE v.k = q.k ORDER BY d LIMIT 2 OFFSET 1) n ON true ORDER BY 1, 2",
				"SELECT id, d FROM (SELECT id, d, row_number() OVER (PARTITION BY id ORDER BY d) AS i FROM near WHERE k = own) x WHERE i IN (2, 3) ORDER BY 1, 2",
			},
			{
				"SELECT id, (SELECT v.e <-> q.e FROM %s v ORDER BY v.e <-> q.e LIMIT 1) AS d FROM q WHERE id <= 20 ORDER BY 1",
				"SELECT id, min(d) FROM near WHERE id <= 20 GROUP BY 1 ORDER BY 1",
			},
			{
				"SELECT q.id, n.id FROM q, LATERAL (SELECT id FROM %s v ORDER BY v.e <-> q.e LIMIT q.id) n WHERE q.id < 3 ORDER BY q.id, n.id LIMIT 0",
				"SELECT 1 LIMIT 0",
			},
		} {
			c.must("SET helios.vector_exact = on")
			query := fmt.Sprintf(x.query, table)
			if got, want := c.must(query), c.must(x.want); got != want {
				t.Errorf("%s\n got %s\nwant %s", query, got, want)
			}
			c.must("RESET helios.vector_exact")
		}
		query := fmt.Sprintf("SELECT count(*) FROM q, LATERAL (SELECT id FROM %s v ORDER BY v.e <-> q.e LIMIT 3) n", table)
		before := r.Stats().RoundTrips
		if got := c.must(query); got != "303\n" {
			t.Errorf("%s: %s", query, got)
		}
		if trips := r.Stats().RoundTrips - before; trips > 12 {
			t.Errorf("%s: %d round trips", query, trips)
		}
		if plan := c.must("EXPLAIN " + query); !strings.Contains(plan, "Helios Gather Nearest") {
			t.Errorf("%s\n%s", query, plan)
		}
	}
}

// TestIndexOfExpression makes a vector index over an expression while another client is writing on
// all shards, and searches by it for the nearest rows and for those within a distance.
func TestIndexOfExpression(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c, writer := w.connect(r), w.connect(r)
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(3), n int)")
	c.must("INSERT INTO v SELECT g, ARRAY[g * 7 % 101, g * 13 % 89, g % 67]::vector, 2 FROM generate_series(1, 900) g")
	writer.must("BEGIN")
	writer.must("INSERT INTO v SELECT g, ARRAY[g % 101, g % 89, g % 67]::vector, 2 FROM generate_series(1001, 1100) g")
	c.must("SET lock_timeout = '1s'")
	c.must("UPDATE v SET n = 7 WHERE id = 77")
	const create = "CREATE INDEX near ON v USING hnsw ((subvector(e, 1, n)::vector(2)) vector_l2_ops)"
	if out := c.run(create); !strings.Contains(out, "ERROR 22000") {
		t.Errorf("an expression that fails for a row: %s", out)
	}
	c.must("UPDATE v SET n = 2 WHERE id = 77")
	c.must(create)
	writer.must("COMMIT")
	w.filled()
	c.must("UPDATE v SET n = 2") // the router hears of a time at which the index is there
	for _, query := range []string{
		"SELECT id FROM v ORDER BY subvector(e, 1, n)::vector(2) <-> '[50,50]', id LIMIT 9",
		"SELECT id FROM v WHERE subvector(e, 1, n)::vector(2) <-> '[50,50]' < 9 ORDER BY id",
	} {
		c.must("SET helios.recall_target = 0.9999")
		if plan := c.must("EXPLAIN ANALYZE " + query); !strings.Contains(plan, "Vector Searches: Vector Index near: lists=") {
			t.Errorf("EXPLAIN ANALYZE does not tell what the index did:\n%s", plan)
		}
		got := c.must(query)
		c.must("SET helios.vector_exact = on")
		if want := c.must(query); got != want || !strings.Contains(got, "\n") {
			t.Errorf("%s\n got %s\nwant %s", query, got, want)
		}
		c.must("SET helios.vector_exact = off")
	}
	w.sound(r)
}

// filled waits until every shard has filled its vector indexes.
func (w *world) filled() {
	w.t.Helper()
	for _, n := range w.nodes {
		ready := func() bool {
			all := n.now().shard.VectorIndexes()
			return len(all) > 0 && !slices.ContainsFunc(all, func(x shard.VectorStatus) bool { return !x.Ready })
		}
		for !ready() {
			select {
			case <-time.After(time.Millisecond):
			case <-w.t.Context().Done():
				w.t.Fatal(context.Cause(w.t.Context()))
			}
		}
	}
}

// TestNearestJoined holds that a join which the router computes fetches the nearest rows alone, and
// that one which shards compute is left to them.
func TestNearestJoined(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE doc (k int PRIMARY KEY, kind int); INSERT INTO doc SELECT g, g % 4 FROM generate_series(0, 99) g")
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(3), k int) WITH (helios.shard_key='e', helios.num_centroids=9)")
	c.must("INSERT INTO v SELECT g, ARRAY[g * 7 % 31, g * 13 % 29, g % 17]::vector, g % 100 FROM generate_series(1, 700) g")
	c.must("CREATE TABLE beside (id int, e vector(3), k int, PRIMARY KEY (k, id)) WITH (helios.shard_key='k')")
	c.must("INSERT INTO beside SELECT * FROM v; CREATE INDEX ON beside USING hnsw (e vector_l2_ops); ANALYZE")
	if err := r.Train(t.Context(), c.s.Info(), "v", 0); err != nil {
		t.Fatal(err)
	}
	c.must("SET helios.recall_target = 1")
	for _, q := range []struct{ text, plan string }{
		{"SELECT id FROM v JOIN doc USING (k) WHERE kind = 2 ORDER BY %s, id LIMIT 5", "Gather Nearest"},
		{"SELECT id FROM v WHERE k IN (SELECT k FROM doc WHERE kind = 2) ORDER BY %s, id LIMIT 5", "Gather Nearest"},
		{"SELECT * FROM (SELECT DISTINCT ON (k) id, %s d FROM v ORDER BY k, d, id) best ORDER BY d, id LIMIT 5", "Gather Nearest"},
		{"SELECT id, rank() OVER (ORDER BY %s) n FROM beside ORDER BY n, id LIMIT 5", "Gather Nearest"},
		{"SELECT id FROM beside JOIN doc USING (k) WHERE kind = 2 ORDER BY %s, id LIMIT 5", "Gather Merge"},
	} {
		query := fmt.Sprintf(q.text, "e <-> '[9,9,9]'")
		if got, want := c.must(query), c.must(fmt.Sprintf(q.text, "l2_distance(e, '[9,9,9]')")); got != want {
			t.Errorf("%s\n got %s\nwant %s", query, got, want)
		}
		plan := c.must("EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF) " + query)
		if !strings.Contains(plan, q.plan) || strings.Contains(plan, "rows=700") {
			t.Errorf("%s has no %s, or fetches all rows:\n%s", query, q.plan, plan)
		}
	}
}
