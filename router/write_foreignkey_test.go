package router_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/heliosdb/helios/internal/test/sample"
	"github.com/heliosdb/helios/router"
)

// TestForeignKeyCosts holds that foreign keys whose two rows are on one shard are looked
// after there, within the round trip that writes.
func TestForeignKeyCosts(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE country (code text PRIMARY KEY) WITH (helios.strategy = 'reference')")
	c.must("CREATE TABLE tenant (id int PRIMARY KEY, country text REFERENCES country)")
	c.must("CREATE TABLE orders (tenant int REFERENCES tenant ON DELETE CASCADE, id int, PRIMARY KEY (tenant, id)) WITH (helios.shard_key = 'tenant')")
	c.must("CREATE TABLE item (tenant int, o int, n int, note text, PRIMARY KEY (tenant, o, n), FOREIGN KEY (tenant, o) REFERENCES orders ON DELETE CASCADE) WITH (helios.shard_key = 'tenant')")
	c.must("CREATE TABLE apart (id int PRIMARY KEY, tenant int REFERENCES tenant)")
	c.must("INSERT INTO country VALUES ('de'), ('fr')")
	c.must("INSERT INTO tenant SELECT g, 'de' FROM generate_series(1, 20) g")
	c.must("SELECT count(*) FROM tenant")
	for _, x := range []struct {
		class, sql string
		trips      int64
	}{
		{"points to a reference table", "INSERT INTO tenant VALUES (100, 'fr')", 1},
		{"points to a colocated row", "INSERT INTO orders VALUES (7, 1)", 1},
		{"several of them", "INSERT INTO item VALUES (7, 1, 1, ''), (7, 1, 2, '')", 1},
		{"no key is changed", "UPDATE item SET note = 'x' WHERE tenant = 7 AND o = 1 AND n = 1", 1},
		{"deletes what points to it", "DELETE FROM orders WHERE tenant = 7 AND id = 1", 1},
		{"a row elsewhere", "INSERT INTO apart VALUES (1, 9)", 1},
	} {
		cost(t, r, x.class, x.trips, func() { c.must(x.sql) })
	}
	for _, sql := range []string{
		"INSERT INTO tenant VALUES (101, 'xx')", "INSERT INTO orders VALUES (999, 1)", "INSERT INTO item VALUES (7, 1, 1, '')",
		"DELETE FROM country WHERE code = 'de'", "DELETE FROM tenant WHERE id = 9", "INSERT INTO apart VALUES (2, 999)",
	} {
		if out := c.run(sql); !strings.Contains(out, "23503") {
			t.Errorf("%s: %s", sql, out)
		}
	}
	if got, want := c.must("SELECT count(*) FROM item"), "0\n"; got != want {
		t.Errorf("%s items, want %s", got, want)
	}
}

// TestOrphans has sessions of two routers insert and move children while others delete and
// renumber parents, of a table apart, a colocated one and a reference table. Whatever is
// refused, no child may ever point to a parent that is not there.
func TestOrphans(t *testing.T) {
	w := newWorld(t, 3)
	a, b := w.newRouter(1), w.newRouter(2)
	setup := w.connect(a)
	setup.must("CREATE TABLE p (id int PRIMARY KEY)")
	setup.must("CREATE TABLE apart (id int PRIMARY KEY, p int REFERENCES p)")
	setup.must("CREATE TABLE beside (p int REFERENCES p ON DELETE CASCADE, id int, PRIMARY KEY (p, id)) WITH (helios.shard_key = 'p')")
	setup.must("CREATE TABLE late (id int PRIMARY KEY, p int REFERENCES p ON UPDATE CASCADE ON DELETE SET NULL DEFERRABLE INITIALLY DEFERRED)")
	setup.must("CREATE TABLE r (id int PRIMARY KEY) WITH (helios.strategy = 'reference')")
	setup.must("CREATE TABLE kind (id int PRIMARY KEY, r int REFERENCES r ON DELETE CASCADE, p int REFERENCES p ON DELETE CASCADE)")
	const parents, steps = 4, 40
	statement := func(rnd *rand.Rand) string {
		p, id := rnd.IntN(parents), rnd.IntN(1000)
		return []string{
			fmt.Sprintf("INSERT INTO p VALUES (%d)", p),
			fmt.Sprintf("INSERT INTO p VALUES (%d) ON CONFLICT DO NOTHING", p),
			fmt.Sprintf("INSERT INTO r VALUES (%d)", p),
			fmt.Sprintf("DELETE FROM p WHERE id = %d", p),
			fmt.Sprintf("DELETE FROM p WHERE id IN (%d, %d)", p, rnd.IntN(parents)),
			fmt.Sprintf("DELETE FROM r WHERE id = %d", p),
			fmt.Sprintf("UPDATE p SET id = %d WHERE id = %d", rnd.IntN(parents), p),
			fmt.Sprintf("INSERT INTO apart VALUES (%d, %d)", id, p),
			fmt.Sprintf("INSERT INTO p VALUES (%d) ON CONFLICT DO NOTHING; BEGIN; INSERT INTO apart VALUES (%d, %d); SELECT count(*) FROM late; SELECT count(*) FROM kind; COMMIT", p, id, p),
			fmt.Sprintf("BEGIN; INSERT INTO apart VALUES (%d, %d); SELECT count(*) FROM late; COMMIT", id, p),
			fmt.Sprintf("BEGIN; DELETE FROM apart WHERE p = %d; DELETE FROM p WHERE id = %d; SELECT count(*) FROM late; SELECT count(*) FROM kind; COMMIT", p, p),
			fmt.Sprintf("BEGIN ISOLATION LEVEL REPEATABLE READ; DELETE FROM apart WHERE p = %d; DELETE FROM p WHERE id = %d; COMMIT", p, p),
			fmt.Sprintf("BEGIN; DELETE FROM apart WHERE p = %d; COMMIT; DELETE FROM p WHERE id = %d", p, p),
			fmt.Sprintf("UPDATE apart SET p = %d WHERE id = %d", p, id),
			fmt.Sprintf("INSERT INTO beside VALUES (%d, %d)", p, id),
			fmt.Sprintf("INSERT INTO late VALUES (%d, %d)", id, p),
			fmt.Sprintf("BEGIN; INSERT INTO late VALUES (%d, %d); INSERT INTO p VALUES (%d) ON CONFLICT DO NOTHING; COMMIT", id, p, p),
			fmt.Sprintf("INSERT INTO kind VALUES (%d, %d, %d)", id, rnd.IntN(parents), p),
			fmt.Sprintf("DELETE FROM apart WHERE p = %d", p),
			fmt.Sprintf("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM apart; DELETE FROM p WHERE id = %d; COMMIT", p),
			fmt.Sprintf("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM apart; INSERT INTO apart VALUES (%d, %d); COMMIT", id, p),
		}[rnd.IntN(21)]
	}
	allowed := []string{"23503", "23505", "40001", "40P01", "25P02"}
	seed := sample.Number(t)
	t.Logf("seed %d", seed)
	var wg sync.WaitGroup
	for k := range 6 {
		c := w.connect([]*router.Router{a, b}[k%2])
		rnd := rand.New(rand.NewPCG(seed, uint64(k)))
		wg.Go(func() {
			for range steps {
				sql := statement(rnd)
				out := c.run(sql)
				if strings.Contains(out, "ERROR") && !containsAny(out, allowed) {
					t.Errorf("%s: %s", sql, out)
				}
				if strings.Contains(sql, "BEGIN") {
					c.run("ROLLBACK")
				}
			}
		})
	}
	wg.Wait()
	for _, x := range [][3]string{{"apart", "p", "p"}, {"beside", "p", "p"}, {"late", "p", "p"}, {"kind", "p", "p"}, {"kind", "r", "r"}} {
		sql := fmt.Sprintf("SELECT count(*) FROM %s c WHERE c.%s IS NOT NULL AND NOT EXISTS (SELECT 1 FROM %s q WHERE q.id = c.%s)", x[0], x[1], x[2], x[1])
		if got, want := setup.must(sql), "0\n"; got != want {
			t.Errorf("%s: orphans: %s", x[0], got)
		}
	}
	t.Logf("rows left: %s", strings.ReplaceAll(setup.must("SELECT (SELECT count(*) FROM p), (SELECT count(*) FROM apart), (SELECT count(*) FROM beside), (SELECT count(*) FROM late), (SELECT count(*) FROM kind)"), "\n", ""))
}

func containsAny(text string, list []string) bool {
	for _, x := range list {
		if strings.Contains(text, x) {
			return true
		}
	}
	return false
}

// TestForeignKeyValidationIsOneJoin counts the round trips of ADD FOREIGN KEY, which must not follow
// the rows, also if no two keys share their first column.
func TestForeignKeyValidationIsOneJoin(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE parent (a int, b text, PRIMARY KEY (a, b))")
	c.must("CREATE TABLE child (id int PRIMARY KEY, a bigint, b varchar(9))")
	c.must("INSERT INTO parent SELECT g, g FROM generate_series(1, 2000) g")
	c.must("INSERT INTO child SELECT g, 2002 - g, 2002 - g FROM generate_series(1, 2000) g")
	const add = "ALTER TABLE child ADD FOREIGN KEY (a, b) REFERENCES parent"
	if out := c.run(add); !strings.Contains(out, "23503") {
		t.Errorf("with an orphan: %s", out)
	}
	c.must("UPDATE child SET b = NULL WHERE id = 1")
	before := r.Stats().RoundTrips
	c.must(add)
	if trips := r.Stats().RoundTrips - before; trips > 60 {
		t.Errorf("%d round trips for 2,000 rows", trips)
	}
}
