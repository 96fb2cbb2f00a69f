package router_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
)

// tenantStatements generates statements over tenantSchema. Most of their parts keep to one tenant, and some do not.
type tenantStatements struct {
	*rand.Rand
	org int
}

func (g *tenantStatements) pick(list ...string) string { return list[g.IntN(len(list))] }

// restriction returns a condition on the tenant of a relation.
func (g *tenantStatements) restriction(alias string) string {
	text := "@.org = #"
	if g.IntN(3) == 0 {
		text = g.pick("@.org IN (#, ?)", "@.org = ?", "(@.org = # OR @.n = 1)", "(@.org = # OR @.org IS NULL)", "@.org >= #", "@.n < 3",
			"@.org = tenant()", "@.org = (SELECT #)", "@.org = ANY ('{#}')", "@.org IN (SELECT org FROM project WHERE org = #)",
			"@.org = (SELECT max(n) FROM project WHERE org = #)", "@.id IN (SELECT id FROM task WHERE org = #)",
			"(@.org = # AND @.n = 1 OR @.org = ? AND @.n = 2)", "@.org::numeric = #")
	}
	return strings.NewReplacer("@", alias, "#", fmt.Sprint(g.org), "?", fmt.Sprint(1+g.IntN(6))).Replace(text)
}

// link returns a condition between the relations a and b.
func (g *tenantStatements) link() string {
	if g.IntN(4) == 0 {
		return g.pick("a.id = b.id", "a.n = b.org", "a.id = b.id AND "+g.restriction("b"), "a.id = b.id AND "+g.restriction("a"))
	}
	return "a.org = b.org AND " + g.pick("a.id = b.id", "a.n = b.n", "a.id = b.n + 1")
}

// tenantShapes are queries over the relations <a> and <b>. All have the columns org, id and n.
var tenantShapes = []string{
	"SELECT a.org, b.id, a.n FROM <a> a JOIN <b> b ON <link>",
	"SELECT a.org, a.id, b.n FROM <a> a LEFT JOIN <b> b ON <link>",
	"SELECT b.org, a.id, b.n FROM <a> a LEFT JOIN <b> b ON <link>",
	"SELECT a.org, b.id, b.n FROM <b> b RIGHT JOIN <a> a ON <link>",
	"SELECT a.org, b.id, a.n FROM <a> a FULL JOIN <b> b ON a.org = b.org AND a.id = b.id",
	"SELECT * FROM <a> a WHERE EXISTS (SELECT FROM <b> b WHERE <link>)",
	"SELECT * FROM <a> a WHERE NOT EXISTS (SELECT FROM <b> b WHERE <link>)",
	"SELECT * FROM <a> a WHERE a.n = 0 OR NOT EXISTS (SELECT FROM <b> b WHERE <link>)",
	"SELECT * FROM <a> a WHERE a.org NOT IN (SELECT org FROM <b> b WHERE n = 3)",
	"SELECT org, id, (SELECT count(*)::int FROM <b> b WHERE <link>) AS n FROM <a> a",
	"SELECT b.* FROM <a> a, LATERAL (SELECT * FROM <b> b WHERE <link> ORDER BY 1, 2, 3 LIMIT 2) b",
	"SELECT a.org, a.id, b.n FROM <a> a LEFT JOIN LATERAL (SELECT a.n - b.n AS n FROM <b> b WHERE <link> ORDER BY b.n LIMIT 1) b ON true",
	"SELECT * FROM <a> a UNION ALL SELECT * FROM <a> b",
	"SELECT * FROM <a> a EXCEPT SELECT * FROM <b> b",
	"SELECT * FROM <b> b INTERSECT SELECT * FROM <a> a",
	"SELECT org, count(*)::int AS id, n FROM <a> a GROUP BY org, n",
	"SELECT min(org) AS org, count(*)::int AS id, n FROM <a> a GROUP BY n",
	"SELECT org, count(*)::int AS id, n FROM <a> a GROUP BY ROLLUP (n, org)",
	"SELECT DISTINCT ON (n) * FROM <a> a ORDER BY n, org, id",
	"SELECT DISTINCT ON (org) * FROM <a> a ORDER BY org, n, id",
	"SELECT org, id, (rank() OVER (PARTITION BY org ORDER BY n))::int AS n FROM <a> a",
	"SELECT org, id, (count(*) OVER (PARTITION BY n))::int AS n FROM <a> a",
	"SELECT * FROM <a> a ORDER BY n, id, org LIMIT 9",
	"SELECT n AS org, id, org::int AS n FROM <a> a",
	"WITH c AS MATERIALIZED (SELECT * FROM <a> a) SELECT b.* FROM c a JOIN <b> b ON <link>",
	`WITH RECURSIVE c AS (SELECT org::int, id, n FROM <a> a UNION SELECT b.org::int, b.id, b.n FROM c a JOIN <b> b ON <link>) SELECT * FROM c`,
	`WITH RECURSIVE c AS (SELECT org::int, id, n FROM <a> a UNION SELECT b.n, b.id, b.org::int FROM c a JOIN <b> b ON <link>) SELECT * FROM c`,
}

// relation returns a subquery with the columns org, id and n. With restricted, it has a condition on the tenant somewhere.
func (g *tenantStatements) relation(depth int, restricted bool) string {
	here := restricted && (depth == 0 || g.IntN(3) == 0)
	text := "SELECT org, id, n FROM " + g.pick("project", "note", "task")
	if depth > 0 {
		a, b := g.relation(depth-1, restricted && !here), g.relation(g.IntN(depth), g.IntN(4) == 0)
		text = strings.NewReplacer("<a>", a, "<b>", b, "<link>", g.link()).Replace(g.pick(tenantShapes...))
	}
	if here {
		text = "SELECT * FROM (" + text + ") x WHERE " + g.restriction("x")
	}
	return "(" + text + ")"
}

func (g *tenantStatements) read() string {
	return "SELECT string_agg(concat(org, '/', id, '/', n), ' ' ORDER BY org, id, n) FROM " + g.relation(1+g.IntN(2), true) + " r"
}

func (g *tenantStatements) write() string {
	text := g.pick(
		"UPDATE project a SET n = <n> WHERE <a> AND id = <id>",
		"UPDATE task a SET n = <n> WHERE <a> AND id = (SELECT min(id) FROM task b WHERE b.org = a.org AND b.n <> <n>)",
		"UPDATE task a SET n = <n> WHERE id IN (SELECT id FROM task a WHERE <a> ORDER BY n, id LIMIT 1 FOR UPDATE)",
		"UPDATE task a SET code = 100 + <id>, n = 1 WHERE id = (SELECT max(id) FROM task a WHERE <a>)",
		"UPDATE task a SET org = 1 + <n> % 6 WHERE <a> AND id = (SELECT max(id) FROM task a WHERE <a>)",
		"UPDATE note a SET n = <n> WHERE <a> AND EXISTS (SELECT FROM <b> b WHERE <link>)",
		"UPDATE note a SET org = 1 + <n> % 6, id = id + 10 WHERE <a> AND id = <id>",
		"DELETE FROM project a WHERE <a> AND id = 1 + <id> AND EXISTS (SELECT FROM <b> b WHERE <link>)",
		"DELETE FROM task a WHERE <a> AND id = (SELECT min(id) FROM task b WHERE b.org = a.org AND b.n = <n>)",
		"INSERT INTO project SELECT DISTINCT org, 1 + <id>, <n> FROM note a WHERE <a> ON CONFLICT (org, id) DO UPDATE SET n = excluded.n",
		"INSERT INTO note SELECT org, 10 * <n> + id, n, id, <n> % 2 FROM project a WHERE <a> ON CONFLICT DO NOTHING",
		"INSERT INTO task SELECT 50 + <n> + 10 * <id>, org, n, 100 + <n> FROM project a WHERE <a> ORDER BY org, id LIMIT 1",
	)
	return strings.NewReplacer("<a>", g.restriction("a"), "<b>", g.relation(0, false), "<link>", g.link(),
		"<n>", fmt.Sprint(g.IntN(8)), "<id>", fmt.Sprint(1+g.IntN(4))).Replace(text) + " RETURNING n"
}

// statement returns a statement with a result in a fixed order. Some hide their work in a function, so that only the
// shard can judge it. Each of those has its own shape, since a router gives up on one that was handed back.
func (g *tenantStatements) statement(number int) string {
	text := g.read()
	if g.IntN(4) == 0 {
		text = "WITH w AS (" + g.write() + ") SELECT concat(count(*), '/', sum(n)) FROM w"
	}
	switch g.IntN(9) {
	case 0, 1:
		return fmt.Sprintf("SELECT answer($q$%s$q$) AS answer%d", text, number)
	case 2:
		return fmt.Sprintf("DO $d$ BEGIN INSERT INTO answered VALUES (%d, %d, answer($q$%s$q$)); END $d$", g.org, number, text)
	}
	return text
}

// withoutMessage keeps only the SQLSTATE of an error: which of several rows fails first is not defined.
func withoutMessage(out string) string {
	if at := strings.Index(out, "ERROR"); at >= 0 {
		return out[at : at+len("ERROR 12345")]
	}
	return out
}

// TestRelayedAgreesWithSplit runs generated statements through a router that relays them, while their tenants move, and
// through one that splits them.
func TestRelayedAgreesWithSplit(t *testing.T) {
	w, r, owner := tenants(t)
	other := newWorld(t, 3)
	split := other.loadTenants(other.newSplittingRouter(1))
	c, reader := w.connect(r), w.connect(w.newRouter(2))
	g := &tenantStatements{Rand: rand.New(rand.NewPCG(1, 90))}
	count, single, failed := 0, 0, 0
	compare := func() {
		text := g.statement(count)
		if count++; g.IntN(5) == 0 {
			begin := g.pick("BEGIN", "BEGIN ISOLATION LEVEL REPEATABLE READ", "BEGIN ISOLATION LEVEL SERIALIZABLE")
			text = fmt.Sprintf("%s; UPDATE note SET n = (n + 1) %% 5 WHERE org = %d AND id = 1; %s; COMMIT", begin, g.org, text)
		}
		before := r.Stats().RoundTrips
		got, want := withoutMessage(c.run(text)), withoutMessage(split.run(text))
		if got != want {
			t.Fatalf("%s\nrelayed: %s\nsplit: %s", text, got, want)
		}
		if strings.HasPrefix(want, "ERROR") {
			failed++
			c.must("ROLLBACK")
			split.must("ROLLBACK")
		} else if r.Stats().RoundTrips == before+1 {
			single++
		}
	}
	for round := range 18 {
		g.org = 1 + round%6
		settings := fmt.Sprintf("SET ROLE %s; SET app.org = %d", []string{"NONE", "NONE", "app"}[(round+round/6)%3], g.org)
		for _, each := range []*client{c, reader, split} {
			each.must(settings)
		}
		for range 40 {
			compare()
		}
		moveBesideReads(w, slotOfTenant(owner, g.org), reader, split, g)
		for range 10 { // the first of them has an old map
			compare()
		}
	}
	split.must("RESET ROLE")
	for _, table := range []string{"project", "note", "task", "history", "answered"} {
		text := "SELECT t::text FROM " + table + " t ORDER BY 1"
		if got, want := owner.must(text), split.must(text); got != want {
			t.Errorf("%s has\n%s\nwant\n%s", table, got, want)
		}
	}
	for i := range 140 { // the global indexes have the same entries
		text := fmt.Sprintf("INSERT INTO task VALUES (%d, 1, 0, NULL) ON CONFLICT DO NOTHING; INSERT INTO task VALUES (-1 - %[1]d, 2, 0, %[1]d)", i)
		if got, want := withoutMessage(owner.run(text)), withoutMessage(split.run(text)); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
	if t.Logf("%d statements: %d in one round trip, %d failed", count, single, failed); single < count/4 || failed > count/8 {
		t.Error("too few statements were relayed")
	}
}

// moveBesideReads moves a slot while reader repeats some queries, which must give what they give to split.
func moveBesideReads(w *world, slot int, reader, split *client, g *tenantStatements) {
	wanted := map[string]string{}
	for range 4 {
		text := g.read()
		wanted[text] = split.run(text)
	}
	check := func() {
		for text, want := range wanted {
			if got := reader.run(text); got != want {
				w.t.Errorf("during a move: %s\nrelayed: %s\nsplit: %s", text, got, want)
			}
		}
	}
	var reads sync.WaitGroup
	defer reads.Wait()
	w.moveSlotOn(slot, func() {
		check()
		reads.Go(func() { check(); check() })
	})
}
