package router_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/test/shop"
)

// shopOnThreeShards returns a client of a counting cluster with 1,000 users, 10,000 orders and 20,000 items.
func shopOnThreeShards(t *testing.T) (*world, *client) {
	w := newWorld(t, 3)
	w.counts = true
	c := w.connect(w.newRouter(1))
	for _, text := range shop.Schema(shop.Placement{}, 1000) {
		c.must(text)
	}
	c.must("SELECT count(*) FROM users, folders WHERE users.id = folders.id") // resolves the load's commits
	return w, c
}

// sameWork requires a statement to return the rows of a simpler one, with little more work.
func sameWork(t *testing.T, w *world, c *client, text, simple string) {
	t.Helper()
	want, base := w.workOf(c, simple)
	got, spent := w.workOf(c, text)
	t.Logf("%+v against %+v: %s", spent, base, text)
	if got != want {
		t.Errorf("%s returns\n%s\nwant\n%s", text, got, want)
	}
	if spent.read > 2*base.read+20 || spent.sent > 2*base.sent+20 || spent.trips > base.trips+1 {
		t.Errorf("%s takes %+v, but %s takes %+v:\n%s", text, spent, simple, base, c.must("EXPLAIN (COSTS OFF) "+text))
	}
}

// TestLimitAsParameter runs each prepared page with small and large arguments in turn.
func TestLimitAsParameter(t *testing.T) {
	w, c := shopOnThreeShards(t)
	for _, text := range []string{
		"SELECT o.id, u.name FROM orders o JOIN users u ON u.id = o.user_id ORDER BY o.created DESC, o.id LIMIT $1 OFFSET $2",
		"SELECT o.id, i.id FROM orders o JOIN items i ON i.order_id = o.id WHERE i.qty = 2 ORDER BY o.created, i.id LIMIT $1 + 1 OFFSET $2",
		"SELECT u.id, count(o.id) FROM users u LEFT JOIN orders o ON o.user_id = u.id GROUP BY u.id ORDER BY u.id LIMIT $1 OFFSET $2",
		"SELECT id, total FROM orders ORDER BY created, id LIMIT $1 OFFSET $2",
	} {
		c.must("DEALLOCATE ALL; PREPARE page(int, bigint) AS " + text)
		for _, args := range [][2]string{{"5", "0"}, {"2000", "0"}, {"6", "NULL"}, {"10", "10"}, {"10", "900"}, {"0", "0"}, {"NULL", "3"}} {
			literal := strings.NewReplacer("$1", args[0], "$2", args[1]).Replace(text)
			sameWork(t, w, c, fmt.Sprintf("EXECUTE page(%s, %s)", args[0], args[1]), literal)
		}
	}
}

// TestCursorRowBoundsPage compares pages behind a joined row with those behind its values.
func TestCursorRowBoundsPage(t *testing.T) {
	w, c := shopOnThreeShards(t)
	const cursor = "(SELECT created AS at, id AS key FROM orders WHERE id = 5000) c"
	values := strings.NewReplacer("c.at", "(SELECT created FROM orders WHERE id = 5000)", "c.key", "5000", ", CURSOR", "", "CURSOR, ", "")
	for _, text := range []string{
		"SELECT o.id FROM orders o, CURSOR WHERE o.created >= c.at ORDER BY o.created, o.id LIMIT 10 OFFSET 1",
		"SELECT o.id, c.at FROM CURSOR, orders o WHERE o.id <= c.key ORDER BY o.id DESC LIMIT 10 OFFSET 1",
		"SELECT o.id FROM orders o, CURSOR WHERE o.created = c.at AND o.id >= c.key OR o.created > c.at ORDER BY o.created, o.id LIMIT 10 OFFSET 1",
		`SELECT o.id, u.name FROM orders o LEFT JOIN users u ON u.id = o.user_id, CURSOR
			WHERE (o.created, o.id) < (c.at, c.key) ORDER BY o.created DESC, o.id DESC LIMIT 10`,
	} {
		joined := strings.Replace(text, "CURSOR", cursor, 1)
		sameWork(t, w, c, joined, values.Replace(text))
		for _, text := range []string{joined, values.Replace(text)} {
			if _, spent := w.workOf(c, text); spent.read > 400 {
				t.Errorf("%s takes %+v:\n%s", text, spent, c.must("EXPLAIN "+text))
			}
		}
	}
}

// TestMaterializedCTEStopsEarly bounds the rows read for the first rows of a CTE.
func TestMaterializedCTEStopsEarly(t *testing.T) {
	w, c := shopOnThreeShards(t)
	for text, want := range map[string]string{
		"WITH c AS MATERIALIZED (SELECT id FROM orders ORDER BY id) SELECT * FROM c LIMIT 3":                                         "1\n2\n3\n",
		"WITH c AS MATERIALIZED (SELECT id FROM orders) SELECT count(*) FROM (TABLE c LIMIT 3) s":                                    "3\n",
		"WITH c AS (SELECT id FROM orders ORDER BY id) (TABLE c LIMIT 1) UNION ALL (TABLE c LIMIT 2 OFFSET 20)":                      "1\n21\n22\n",
		"WITH c AS MATERIALIZED (SELECT id FROM orders ORDER BY id), d AS MATERIALIZED (SELECT -id FROM c) TABLE d LIMIT 2":          "-1\n-2\n",
		"WITH c AS MATERIALIZED (SELECT i.id FROM items i JOIN orders o ON o.id = i.order_id ORDER BY i.id) SELECT * FROM c LIMIT 2": "2\n3\n",
	} {
		if got, spent := w.workOf(c, text); got != want || spent.read > 600 {
			t.Errorf("%s takes %+v for\n%s%s", text, spent, got, c.must("EXPLAIN "+text))
		}
	}
	c.must("BEGIN; DECLARE c CURSOR FOR WITH c AS MATERIALIZED (SELECT id FROM orders ORDER BY id) SELECT * FROM c WHERE id + 0 > 0 LIMIT 2000")
	c.must("FETCH 1 FROM c; DELETE FROM orders WHERE id BETWEEN 1990 AND 2010; MOVE 1998 IN c")
	if got := c.must("FETCH 1 FROM c"); got != "2000\n" {
		t.Errorf("after a later DELETE, the last row of the cursor is %q", got)
	}
}
