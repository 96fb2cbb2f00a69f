package router_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/types"
)

// outdatedUsers creates the table users with more rows, and then changes the rules of its global index by_email.
// Rows 1 to 26 have the addresses a to z, and entries for A to Z.
func outdatedUsers(c *client, more string) {
	const canon = "CREATE OR REPLACE FUNCTION canon(s text) RETURNS text IMMUTABLE LANGUAGE sql AS $$ SELECT %s $$"
	c.must(fmt.Sprintf(canon, "upper(s)"))
	c.must("CREATE TABLE users (id int PRIMARY KEY, email text, n int DEFAULT 0); CREATE UNIQUE INDEX by_email ON users (canon(email))")
	c.must("INSERT INTO users SELECT i, chr(96 + i) FROM generate_series(1, 26) i;" + more)
	c.must(fmt.Sprintf(canon, `regexp_replace(s, '\W', '', 'g')`))
}

func rebuildByEmail(w *world, r *router.Router) error {
	x, _ := r.Catalog().In(catalog.DatabaseOID).Relation("public", "by_email")
	return router.RebuildOutdated(w.t.Context(), r, w.connect(r).s.Info(), x.OID)
}

// refusesEverywhere tries to give an address to rows on all shards.
func refusesEverywhere(c *client, email string) {
	c.t.Helper()
	for id := 20; id <= 26; id++ {
		c.expectCode(fmt.Sprintf("INSERT INTO users VALUES (%d, '%s')", 100+id, email), "23505")
		c.expectCode(fmt.Sprintf("UPDATE users SET email = '%s' WHERE id = %d", email, id), "23505")
	}
}

func TestOutdatedGlobalIndexEnforcesItsKey(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	outdatedUsers(c, "")
	refusesEverywhere(c, "a")
	c.copy = "200\tb\t0\n"
	c.expectCode("COPY users FROM STDIN", "23505")
	c.expectCode("INSERT INTO users SELECT i, CASE i WHEN 290 THEN 'c' ELSE i::text END FROM generate_series(200, 300) i", "23505")
	c.expectCode("INSERT INTO users VALUES (200, 'new'), (201, 'n-ew')", "23505")
	c.gives("INSERT INTO users VALUES (200, 'd'), (201, 'D') ON CONFLICT DO NOTHING RETURNING id", "201")
	c.gives("INSERT INTO users VALUES (202, 'e') ON CONFLICT (canon(email)) DO UPDATE SET n = 1 RETURNING id", "5")
	c.gives("INSERT INTO users VALUES (203, 'F') ON CONFLICT (canon(email)) DO UPDATE SET n = 1 RETURNING id", "203")
	c.expectCode("INSERT INTO users VALUES (7, '') ON CONFLICT (id) DO UPDATE SET email = 'h'", "23505")
	c.must("DELETE FROM users WHERE id = 9; INSERT INTO users VALUES (204, 'i'), (205, 'I')")
	c.must("UPDATE users SET email = 'J' WHERE id = 10")
	c.must("UPDATE users SET id = 206 WHERE id = 11")
	for _, email := range []string{"D", "d", "J", "k"} {
		refusesEverywhere(c, email)
	}
	if err := rebuildByEmail(w, r); err != nil {
		t.Fatal(err)
	}
	w.sound(r)
	refusesEverywhere(c, "l")
	if plan := c.must("SET enable_seqscan = off; EXPLAIN SELECT * FROM users WHERE canon(email) = 'l'"); !strings.Contains(plan, "by_email") {
		t.Errorf("the index is not used:\n%s", plan)
	}
}

func TestOutdatedGlobalIndexWithDuplicates(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	outdatedUsers(c, "INSERT INTO users SELECT 30 + i, 'a' || repeat('-', i) FROM generate_series(1, 4) i")
	for _, remedy := range []string{
		"DELETE FROM users WHERE id = 1", "UPDATE users SET email = 'other' WHERE id = 31",
		"DELETE FROM users WHERE id = 34", "DELETE FROM users WHERE id = 32",
	} {
		err := rebuildByEmail(w, r)
		if types.CodeOf(err) != "23505" || !strings.HasSuffix(types.AsError(err).Detail, "(email))=(a) is duplicated.") {
			t.Fatalf("before %s: %v", remedy, err)
		}
		c.must("UPDATE users SET n = n + 1")
		for id := 31; id <= 34; id++ { // one of them has the entry, and would pass it on
			if id != 33 || strings.HasSuffix(remedy, "= 1") {
				c.expectCode(fmt.Sprintf("UPDATE users SET email = CASE id WHEN 26 THEN 'a' ELSE 'free' END WHERE id IN (%d, 26)", id), "23505")
			}
		}
		c.must(remedy)
		refusesEverywhere(c, "a")
	}
	if err := rebuildByEmail(w, r); err != nil {
		t.Fatal(err)
	}
	w.sound(r)
	c.gives("SELECT count(*) FROM users", "27")
}

// TestOutdatedGlobalIndexUnderContention has clients of two routers compete for taken keys and for those of stale entries,
// before and during a rebuild.
func TestOutdatedGlobalIndexUnderContention(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	outdatedUsers(c, "")
	routers := []*router.Router{r, w.newRouter(2)}
	compete := func(from, to int, all *sync.WaitGroup) {
		for n := range 4 {
			writer := w.connect(routers[n%2])
			all.Go(func() {
				for i := from; i < to; i++ {
					for _, letter := range []int{'A' + i, 'a' + i} {
						text := fmt.Sprintf("INSERT INTO users VALUES (%d, chr(%d))", 1000*(n+1)+letter, letter)
						if n >= 2 {
							text += " ON CONFLICT (canon(email)) DO UPDATE SET n = users.n + 1"
						}
						if out := writer.run(text); strings.Contains(out, "ERROR") && (n >= 2 || !strings.Contains(out, "23505")) {
							t.Errorf("%s: %s", text, out)
						}
					}
				}
			})
		}
	}
	var all sync.WaitGroup
	compete(0, 13, &all)
	all.Wait()
	compete(13, 26, &all)
	if err := rebuildByEmail(w, r); err != nil {
		t.Error(err)
	}
	all.Wait()
	w.sound(r)
	c.gives("SELECT count(*), count(DISTINCT email) FROM users", "52|52")
}

// TestMovedRowGetsItsEntry holds the rule by which a probe of all shards cannot miss a row that moves between two of them.
func TestMovedRowGetsItsEntry(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	outdatedUsers(c, "")
	c.must("UPDATE users SET id = 1000 WHERE id = 1")
	var entries int64
	err := r.Check(t.Context(), func(rel *catalog.Relation, found router.TableChecks) {
		entries = found[rel.Indexes[0].Global].Rows
	})
	if err != nil || entries != 27 {
		t.Errorf("got %d entries and %v, want the 26 outdated ones and that of the row", entries, err)
	}
	refusesEverywhere(c, "a")
}

// TestRepairAfterLostRebuild gives shards the catalog of a rebuild whose entries they lack.
func TestRepairAfterLostRebuild(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	outdatedUsers(c, "DROP INDEX by_email; CREATE INDEX by_email ON users (canon(email))")
	err := r.EditCatalog(t.Context(), func(edit *catalog.Edit) {
		users, _ := r.Catalog().In(catalog.DatabaseOID).Relation("public", "users")
		users = users.Clone()
		users.Indexes[0].FixedRounding = true
		if err := edit.ReplaceRelation(users); err != nil {
			t.Error(err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	w.sound(r)
	c.gives("SET enable_seqscan = off; SELECT id FROM users WHERE canon(email) = 'b'", "2")
}
