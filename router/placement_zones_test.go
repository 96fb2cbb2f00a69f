package router_test

import (
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/router"
)

const byZone = " WITH (helios.strategy = 'geo', helios.zone_column = 'country', helios.zones = 'eu = de; us = us')"

func TestZoneOfAnotherSpelling(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("CREATE EXTENSION citext")
	for _, x := range []struct{ typ, eu, us, other string }{
		{"citext", "de", "us", "US"}, {"numeric", "1", "2", "2.0"}, {"interval", "1h", "1day", "24h"},
	} {
		fill := strings.NewReplacer("<type>", x.typ, "<eu>", x.eu, "<us>", x.us, "<other>", x.other).Replace
		create := "CREATE TABLE t (z <type>, id int, PRIMARY KEY (z, id)) WITH (strategy = 'geo', zone_column = 'z', zones = "
		c.gives(fill(create+"'eu = <other>; us = <us>')"), "ERROR 22023")
		c.must(fill(create + "'eu = <eu>; us = <us>'); INSERT INTO t VALUES ('<eu>', 1), ('<us>', 1), ('<us>', 2)"))
		c.gives(fill("SELECT 'rows', count(*) FROM t WHERE z = '<other>'"), "rows|2\n")
		c.gives(fill("DELETE FROM t WHERE z = '<other>' AND id = 2"), "DELETE 1")
		c.gives(fill("INSERT INTO t VALUES ('<other>', 1)"), "ERROR 23505")
		c.gives(fill("INSERT INTO t VALUES ('<other>', 3)"), "INSERT 0 1")
		c.must("DROP TABLE t")
	}
}

// TestDigestKeys requires that unique keys behave the same with digests as with values.
func TestDigestKeys(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	const columns = ` (id int PRIMARY KEY, country text, email text UNIQUE, turn numeric UNIQUE DEFERRABLE, a int, b text, UNIQUE NULLS NOT DISTINCT (a, b))`
	var want []string
	for _, table := range []string{columns, columns + byZone} {
		c.must("CREATE TABLE t" + table + "; CREATE TABLE child (email text REFERENCES t (email) ON UPDATE CASCADE)")
		c.must("INSERT INTO t SELECT i, (ARRAY['de', 'us'])[1 + i % 2], 'e' || i, i, i, NULL FROM generate_series(1, 20) i")
		for i, text := range []string{
			"INSERT INTO t VALUES (1, 'de', 'new', 99, 99)",
			"INSERT INTO t VALUES (30, 'de', 'e1', 99, 99)",
			"INSERT INTO t VALUES (30, 'de', 'new', 1.00, 99)",
			"INSERT INTO t VALUES (30, 'de', 'new', 99, 1)",
			"INSERT INTO t VALUES (30, 'de', 'e1', 99, 99) ON CONFLICT (email) DO UPDATE SET b = 'met' RETURNING id, b",
			"INSERT INTO t VALUES (3, 'de', 'new', 99, 99) ON CONFLICT DO NOTHING",
			"UPDATE t SET turn = 21 - turn",
			"BEGIN; SET CONSTRAINTS ALL DEFERRED; UPDATE t SET turn = 1 WHERE id = 5; COMMIT",
			"INSERT INTO child VALUES ('e2')",
			"INSERT INTO child VALUES ('nobody')",
			"UPDATE t SET country = 'us', id = 102, email = 'moved' WHERE email = 'e2'",
			"SELECT id, country FROM t JOIN child USING (email) WHERE email = 'moved'",
			"SELECT id FROM t WHERE email IN ('e2', 'e3', 'e4') ORDER BY id",
			"SELECT email FROM t WHERE id = 102::bigint",
			"DELETE FROM t WHERE id = 7; INSERT INTO t VALUES (40, 'de', 'e7', 14, 7)",
			"CREATE UNIQUE INDEX ON t (length(email))",
			"CREATE UNIQUE INDEX CONCURRENTLY upper_email ON t (upper(email))",
			"INSERT INTO t VALUES (50, 'us', 'E7', 50, 50)",
			"REINDEX TABLE t",
		} {
			got := c.run(text)
			if strings.Contains(text, "length(") || strings.Contains(text, "1.00") { // either of two keys may be named
				got, _, _ = strings.Cut(got, "Key")
			}
			if table == columns {
				want = append(want, got)
			} else if got != want[i] {
				t.Errorf("%s\nwith digests:\n%s\nwith values:\n%s", text, got, want[i])
			}
		}
		w.sound(r)
		c.must("DROP TABLE child, t")
	}
}

// createWithoutDigests creates a zoned table t whose global indexes hold values, as those of releases up to 0.3.0 do.
func createWithoutDigests(t *testing.T, c *client, r *router.Router, zones string) {
	const columns = "(id int PRIMARY KEY, country text, email text UNIQUE)"
	c.must("CREATE TABLE t " + columns + zones + "; CREATE TABLE model " + columns + " WITH (helios.shard_key = 'country')")
	err := r.EditCatalog(t.Context(), func(edit *catalog.Edit) {
		zoned, _ := edit.Catalog().Relation("public", "t")
		model, _ := edit.Catalog().Relation("public", "model")
		for i, x := range zoned.AllIndexes() {
			digests, _ := edit.Catalog().ByOID(x.Global)
			values, _ := edit.Catalog().ByOID(model.AllIndexes()[i].Global)
			next := digests.Clone()
			next.DigestKey, next.Columns, next.PrimaryKey.Keys, next.Placement = nil, values.Columns, values.PrimaryKey.Keys, values.Placement
			if err := edit.ReplaceRelation(next); err != nil {
				t.Fatal(err)
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	c.must("DROP TABLE model")
	c.must("INSERT INTO t SELECT i, 'de', 'e' || i FROM generate_series(1, 50) i")
	if n := indexesWithValues(r); n != 2 {
		t.Fatalf("%d global indexes hold values", n)
	}
}

func TestZonedTableIsConverted(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	early := w.newRouter(1)
	createWithoutDigests(t, w.connect(early), early, byZone)
	r := w.newRouter(2)
	c := w.connect(r)
	for round := range 6 {
		if err := router.NewPlacements(r).WithoutDelay().Upkeep(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.must("UPDATE t SET email = email || 'x' WHERE id = 1")
		if round == 5 && indexesWithValues(r) > 0 {
			t.Errorf("%d global indexes still hold values", indexesWithValues(r))
		}
	}
	c.expectCode("INSERT INTO t VALUES (99, 'us', 'e2')", "23505")
	w.sound(r)
}

// indexesWithValues counts the global indexes that hold no digests.
func indexesWithValues(r *router.Router) (n int) {
	for rel := range r.Catalog().Relations() {
		for _, x := range rel.AllIndexes() {
			if keys, ok := r.Catalog().ByOID(x.Global); ok && keys.DigestKey == nil {
				n++
			}
		}
	}
	return n
}

// TestStrictZonesAllowConversion converts a table whose rows are outside their zone already.
func TestStrictZonesAllowConversion(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	early, strict := w.newRouter(1), w.newRouter(2)
	early.SetLooseZones()
	strict.SetStrictZones()
	createWithoutDigests(t, w.connect(early), early, strings.Replace(byZone, "eu", "asia", 1))
	c := w.connect(strict)
	c.expectCode("INSERT INTO t VALUES (99, 'de', 'new')", "23514")
	for range 6 {
		if err := router.NewPlacements(strict).WithoutDelay().Upkeep(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if n := indexesWithValues(strict); n > 0 {
		t.Errorf("%d global indexes still hold values", n)
	}
	w.sound(strict)
}

// TestSecondShardGetsDigests makes the global indexes of a zoned table when the cluster outgrows one shard.
func TestSecondShardGetsDigests(t *testing.T) {
	w := newWorld(t, 1)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE t (id int PRIMARY KEY, country text, email text UNIQUE)" + byZone)
	c.must("INSERT INTO t SELECT i, 'de', 'e' || i FROM generate_series(1, 50) i")
	if err := r.SpreadKeys(t.Context()); err != nil {
		t.Fatal(err)
	}
	if n := indexesWithValues(r); n > 0 || r.Catalog().OneShard() {
		t.Errorf("%d global indexes hold values", n)
	}
	c.expectCode("INSERT INTO t VALUES (99, 'de', 'e2')", "23505")
	w.sound(r)
}
