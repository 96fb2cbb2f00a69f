package router_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/heliosdb/helios/types"
)

// TestLoad inserts enough rows for the shards to get them by COPY: all types, hidden keys,
// and errors that say nothing of how the rows came.
func TestLoad(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int PRIMARY KEY, b bool, f float8, n numeric(9, 2), s varchar(9), c char(4), j jsonb, a text[], at timestamptz, x bytea, v vector(2), twice int GENERATED ALWAYS AS (id * 2) STORED, CHECK (f < 5000))")
	c.must(`INSERT INTO t SELECT g, g % 2 = 0, g / 2.0, g * 1.25, 'n' || g, 'c', '{"k": 1}', ARRAY['a', NULL], '2024-02-29 12:00+00', '\x00ff', '[1,2]' FROM generate_series(1, 500) g`)
	c.must("INSERT INTO t (id) SELECT generate_series(1001, 1100)")
	got := c.must("SELECT count(*), count(f), sum(n), sum(twice), max(s), count(*) FILTER (WHERE c = 'c' AND j->>'k' = '1' AND a[2] IS NULL AND at = '2024-02-29 12:00+00' AND x = '\\x00ff' AND v = '[1,2]') FROM t")
	if want := "600 | 500 | 156562.50 | 460600 | n99 | 500\n"; got != want {
		t.Errorf("got %swant %s", got, want)
	}
	c.must("CREATE TABLE h (n int)")
	c.must("INSERT INTO h SELECT generate_series(1, 3000)")
	if got, want := c.must("SELECT count(*), sum(n) FROM h"), "3000 | 4501500\n"; got != want {
		t.Errorf("got %swant %s", got, want)
	}
	for text, code := range map[string]string{
		"INSERT INTO t (id) SELECT generate_series(1050, 2000)":                "23505",
		"INSERT INTO t (id, f) SELECT g, g FROM generate_series(4000, 5100) g": "23514",
	} {
		e := types.AsError(c.s.SimpleQuery(context.Background(), text, c))
		if e == nil || e.Code != code || strings.Contains(e.Where, "COPY") {
			t.Errorf("%s: %v (%s)", text, e, e.Where)
		}
	}
	if got, want := c.must("SELECT count(*) FROM t"), "600\n"; got != want {
		t.Errorf("after errors got %swant %s", got, want)
	}
}

// TestMovedDomain moves rows to other shards whose values are older than a constraint of their
// domain: it is asked for what an UPDATE sets, and for nothing else.
func TestMovedDomain(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("CREATE DOMAIN pos AS int; CREATE TABLE t (id int PRIMARY KEY, d pos)")
	c.must("INSERT INTO t SELECT g, -g FROM generate_series(1, 20) g")
	c.must("ALTER DOMAIN pos ADD CONSTRAINT above CHECK (value > 0) NOT VALID")
	c.must("UPDATE t SET id = id + 100")
	if got, want := c.must("SELECT count(*), min(id), sum(d) FROM t"), "20 | 101 | -210\n"; got != want {
		t.Errorf("got %swant %s", got, want)
	}
	for text, code := range map[string]string{
		"UPDATE t SET id = id + 100, d = d - 1": "23514",
		"INSERT INTO t VALUES (1, -1)":          "23514",
		"COPY t FROM STDIN (helios_moved)":      "42601",
	} {
		if got := types.CodeOf(c.s.SimpleQuery(context.Background(), text, c)); got != code {
			t.Errorf("%s: got %s, want %s", text, got, code)
		}
	}
}

// TestLargeMaterializedView fills a materialized view with enough rows to reach the shards by COPY,
// which clients themselves may not use on it.
func TestLargeMaterializedView(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("CREATE MATERIALIZED VIEW m AS SELECT generate_series(1, 3000) AS n; CREATE UNIQUE INDEX ON m (n)")
	for _, refresh := range []string{"", "REFRESH MATERIALIZED VIEW m", "REFRESH MATERIALIZED VIEW CONCURRENTLY m"} {
		c.must(refresh)
		if got := c.must("SELECT count(*) FROM m"); got != "3000\n" {
			t.Errorf("%s rows after %q", got, refresh)
		}
	}
	for text, want := range map[string]string{
		"COPY m FROM STDIN": "ERROR 42809",
		"ALTER MATERIALIZED VIEW m SET (helios.strategy = 'reference')": "ERROR 0A000",
	} {
		if got := c.run(text); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s", text, got)
		}
	}
}

// TestInsertSelectCost: rows that come from the shards go back in batches that fill a COPY on each.
func TestInsertSelectCost(t *testing.T) {
	const rows = 18_000
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must(fmt.Sprintf("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, %d)", rows))
	before := c.r.Stats().RoundTrips
	c.gives("INSERT INTO t SELECT -id FROM t", fmt.Sprint("INSERT 0 ", rows))
	if trips := c.r.Stats().RoundTrips - before; trips > rows/1000 {
		t.Errorf("%d round trips for %d rows", trips, rows)
	}
}
