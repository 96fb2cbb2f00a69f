package router_test

import (
	"encoding/binary"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/test/shop"
)

// dataRows counts the DataRow messages in the bytes that a shard sends.
type dataRows struct {
	header []byte
	body   int // bytes left of the current message
}

func (c *dataRows) count(b []byte) (rows int64) {
	for len(b) > 0 {
		if n := min(c.body, len(b)); n > 0 {
			c.body, b = c.body-n, b[n:]
			continue
		}
		if c.header, b = append(c.header, b[0]), b[1:]; len(c.header) == 5 {
			if c.header[0] == 'D' {
				rows++
			}
			c.body, c.header = int(binary.BigEndian.Uint32(c.header[1:]))-4, c.header[:0]
		}
	}
	return rows
}

// work is what a statement has cost. Each request adds one row to sent, for the statement context.
type work struct{ read, sent, trips int64 }

func (w *world) workOf(c *client, text string) (result string, spent work) {
	read := func() (rows int64) {
		counts, err := c.r.Scans(w.t.Context())
		if err != nil {
			w.t.Fatal(err)
		}
		for _, n := range counts {
			rows += n.Rows
		}
		return rows
	}
	before := work{read(), w.rowsSent.Load(), c.r.Stats().RoundTrips}
	result = c.must(text)
	spent.sent, spent.trips = w.rowsSent.Load()-before.sent, c.r.Stats().RoundTrips-before.trips
	spent.read = read() - before.read
	return result, spent
}

// everyday are statements over 1,000 users, 10,000 orders and 20,000 items, with the most that they may
// read on shards, send to the router, and wait for.
var everyday = []struct {
	text string
	most work
}{
	{"SELECT name FROM users WHERE email = 'u77@example.com'", work{2, 4, 2}},
	{"SELECT id FROM orders WHERE user_id IS NULL ORDER BY id", work{100, 110, 1}},
	{"SELECT total FROM orders WHERE (status, id) IN (('new', 50), ('paid', 7), ('done', 3)) ORDER BY 1", work{20, 20, 1}},
	{"SELECT o.id FROM orders o LEFT JOIN users u ON u.id = o.user_id WHERE o.user_id = 7 ORDER BY 1", work{20, 20, 1}},
	{"SELECT o.id, u.name FROM orders o JOIN users u ON u.id = o.user_id ORDER BY o.created DESC, o.id LIMIT 20", work{300, 150, 2}},
	{"SELECT o.id, u.name FROM orders o LEFT JOIN users u ON u.id = o.user_id ORDER BY o.id DESC LIMIT 20", work{600, 100, 2}},
	{"SELECT o.id FROM orders o JOIN users u ON u.id = o.user_id WHERE u.country = 'c3' ORDER BY o.created DESC, o.id LIMIT 20", work{3000, 2000, 4}},
	{"SELECT u.id, count(o.id) FROM users u LEFT JOIN orders o ON o.user_id = u.id GROUP BY u.id ORDER BY u.id LIMIT 20", work{2000, 1500, 4}},
	{"SELECT u.id, (SELECT count(*) FROM orders o WHERE o.user_id = u.id) FROM users u ORDER BY u.id LIMIT 20", work{600, 150, 3}},
	{"SELECT id FROM users u WHERE EXISTS (SELECT FROM orders o WHERE o.user_id = u.id AND status = 'paid' LIMIT 1) ORDER BY id LIMIT 20", work{1500, 300, 2}},
	{"SELECT DISTINCT o.id FROM orders o JOIN items i ON i.order_id = o.id WHERE i.qty = 2 ORDER BY o.id LIMIT 20", work{2500, 600, 2}},
	{"SELECT * FROM (SELECT id, created FROM orders UNION ALL SELECT id, created FROM users) s ORDER BY created DESC, id LIMIT 10", work{200, 40, 1}},
	{"SELECT EXISTS (SELECT FROM orders o JOIN items i ON i.order_id = o.id)", work{200, 150, 2}},
	{"SELECT count(*) FROM orders WHERE id IN (SELECT order_id FROM items WHERE product_id = 7)", work{250, 250, 2}},
	{"SELECT id, lead(id) OVER (ORDER BY created, id) FROM orders ORDER BY created, id LIMIT 20", work{600, 500, 2}},
	{`SELECT o.id, (SELECT sum(p.price) FROM items i JOIN products p ON p.id = i.product_id WHERE i.order_id = o.id)
		FROM orders o WHERE o.user_id = 77 ORDER BY o.id`, work{300, 100, 3}},
	{`SELECT u.id, g.n FROM users u JOIN (SELECT user_id, count(*) n FROM orders GROUP BY 1) g ON g.user_id = u.id
		WHERE u.id IN (3, 5) ORDER BY 1`, work{50, 20, 2}},
	{`SELECT s.id FROM users u JOIN (SELECT id, user_id FROM orders UNION ALL SELECT id, user_id FROM folders) s ON s.user_id = u.id
		WHERE u.email = 'u77@example.com' ORDER BY 1`, work{50, 50, 3}},
	{`SELECT count(*) FROM items i, products p
		WHERE p.id = i.product_id AND p.id = 7 AND i.qty = 1 OR p.id = i.product_id AND p.id = 9 AND i.qty = 2`, work{300, 300, 2}},
	{`SELECT count(*) FROM orders o, users u WHERE u.id = o.user_id AND u.id IN (3, 5)
		AND o.total < (SELECT avg(total) FROM orders p WHERE p.user_id = u.id)`, work{100, 100, 3}},
	{"SELECT u.country, sum(o.total) FROM orders o JOIN users u ON u.id = o.user_id GROUP BY 1 ORDER BY 1", work{11_000, 1100, 2}},
	{"SELECT id, total FROM orders ORDER BY created, id OFFSET 3000 LIMIT 20", work{4500, 3600, 2}},
	{"SELECT count(*) FROM orders WHERE created > '2025-01-03 07:00Z'::timestamptz - interval '1 hour'", work{400, 10, 1}},
	{"SELECT count(*) FROM orders o JOIN users u ON u.id = o.user_id JOIN folders f ON f.user_id = u.id WHERE f.user_id IN (3, 5)", work{50, 50, 3}},
	{"SELECT count(*) FROM folders f, orders o, users u WHERE f.user_id = o.user_id AND o.user_id = u.id AND f.parent = 9 AND u.country = 'c3'", work{100, 50, 3}},
	{"SELECT p.id, i.qty FROM products p JOIN items i ON i.product_id = p.id ORDER BY p.id, i.id LIMIT 20", work{700, 700, 3}},
	{"SELECT total FROM orders WHERE status = 'paid' ORDER BY id DESC LIMIT 25 OFFSET 50", work{300, 250, 1}},
	{"SELECT * FROM (SELECT id, row_number() OVER (ORDER BY id) n FROM orders) s WHERE n BETWEEN 21 AND 40 ORDER BY n", work{200, 150, 1}},
	{"SELECT user_id FROM orders UNION SELECT id FROM users ORDER BY 1 LIMIT 20", work{1500, 1000, 5}},
	{"SELECT u.id FROM users u LEFT JOIN orders o ON o.user_id = u.id AND o.total > 990 WHERE o.id IS NULL ORDER BY 1 LIMIT 20", work{1500, 200, 3}},
	{"SELECT count(*) FROM orders WHERE id = 5 OR user_id IN (SELECT id FROM users WHERE email = 'u77@example.com')", work{30, 20, 3}},
	{"SELECT o.id, i.id FROM orders o JOIN items i ON i.order_id = o.id OR i.id = o.id WHERE o.id < 9 ORDER BY 1, 2", work{100, 100, 2}},
	{"SELECT o.id FROM orders o JOIN users u ON u.id = o.user_id WHERE u.email = 'u77@example.com' OR o.id = 5 ORDER BY 1", work{11_000, 1100, 2}},
	{"SELECT o.id, u.id FROM orders o JOIN users u ON u.id = o.user_id OR u.id = o.id WHERE o.id < 9 ORDER BY 1, 2", work{100, 100, 2}},
	{"SELECT status, count(*) FROM orders GROUP BY ROLLUP (1) ORDER BY 1", work{10_000, 20, 1}},
	{`SELECT o.id, i.id FROM orders o JOIN items i ON i.order_id = o.id
		WHERE o.user_id IN (SELECT user_id FROM orders GROUP BY 1 HAVING sum(total) > 12000 OR user_id = 7) ORDER BY o.created, 2 LIMIT 100`, work{11_000, 3200, 3}},
	// A page whose subquery returns almost nothing changes to the plan for all rows.
	{`SELECT ARRAY(SELECT id FROM items WHERE order_id IN (SELECT user_id FROM orders GROUP BY 1 HAVING max(total) - min(total) < 0)
		ORDER BY id LIMIT 20)`, work{20_000, 6000, 8}},
	{`SELECT id FROM items WHERE order_id IN (SELECT user_id FROM orders GROUP BY 1 HAVING max(id) - min(id) < 8000)
		ORDER BY id DESC LIMIT 20`, work{26_000, 12_000, 6}},
	{"SELECT count(*) FROM orders WHERE NOT (user_id <> 7 OR total IS NULL)", work{20, 10, 1}},
	{"SELECT count(*) FROM orders o LEFT JOIN items i ON false WHERE (o.user_id = 7) = true", work{20, 20, 2}},
	{"SELECT rank() OVER w, lead(o.id) OVER w FROM orders o JOIN items i ON i.order_id = o.id WINDOW w AS (ORDER BY i.id DESC) LIMIT 20", work{400, 400, 3}},
	{"SELECT count(*) FROM orders WHERE 1 = 0", work{0, 10, 1}},
	{"SELECT count(*) FROM items WHERE order_id NOT IN (SELECT id FROM orders WHERE total > 800)", work{30_000, 2100, 2}},
	{"SELECT count(*) FROM orders WHERE user_id NOT IN (SELECT order_id FROM items WHERE product_id < 20)", work{12_100, 2100, 3}},
	{"SELECT id FROM orders WHERE user_id = 7 AND id <> ALL (SELECT order_id FROM items WHERE qty = 2) ORDER BY 1", work{100, 50, 2}},
	{`SELECT o.id FROM orders o JOIN LATERAL (SELECT name FROM users u WHERE u.id = o.user_id AND email = 'u77@example.com') u ON true
		ORDER BY o.id LIMIT 20`, work{50, 50, 3}},
	{"SELECT sum((SELECT count(*) FROM items WHERE order_id = o.id)) FROM orders o WHERE user_id = 7", work{100, 100, 2}},
	{"SELECT rank() OVER (ORDER BY (SELECT count(*) FROM items WHERE order_id = o.id)) FROM orders o WHERE id < 4 ORDER BY 1", work{100, 50, 4}},
	{"SELECT (SELECT count(*) FROM items WHERE order_id = o.id + 1) FROM orders o WHERE user_id = 7 ORDER BY id", work{100, 100, 2}},
	{`SELECT (SELECT id FROM orders n WHERE (n.created, n.id) > (o.created, o.id) ORDER BY created, id LIMIT 1) FROM orders o
		WHERE user_id = 7 ORDER BY id`, work{1000, 100, 2}},
	{"SELECT i.qty FROM orders o LEFT JOIN items i ON i.id = (SELECT max(id) FROM items WHERE order_id = o.id) WHERE user_id = 7 ORDER BY o.id", work{100, 100, 3}},
	{"UPDATE orders SET total = total WHERE id = 5 RETURNING (SELECT count(*) FROM items WHERE order_id = orders.id)", work{20, 20, 6}},
	{`SELECT count(o.id) FROM generate_series('2025-01-02Z'::timestamptz, '2025-01-02 00:30Z', '10 min') d
		LEFT JOIN orders o ON o.created >= d AND o.created < d + interval '10 min' GROUP BY d ORDER BY d`, work{200, 200, 1}},
	{"SELECT count(*) FROM orders WHERE id = 5 OR user_id = (SELECT user_id FROM orders WHERE id = 9)", work{30, 20, 2}},
	{"SELECT * FROM (SELECT id, dense_rank() OVER (ORDER BY created) n FROM orders) s WHERE n <= 5 ORDER BY id", work{200, 150, 2}},
	{"SELECT id FROM (SELECT *, row_number() OVER (PARTITION BY order_id ORDER BY id) n FROM items) s WHERE n = 1 ORDER BY order_id LIMIT 20", work{1000, 1000, 2}},
	{"PREPARE optional(bigint, text) AS SELECT count(*) FROM orders WHERE ($1 IS NULL OR user_id = $1) AND status = coalesce($2, status); EXECUTE optional(7, NULL)", work{20, 10, 1}},
	{"EXECUTE optional(NULL, 'new')", work{250, 10, 1}},
	{"EXECUTE optional(NULL, 'done')", work{10_000, 10, 1}},
	{"PREPARE sorted(text) AS SELECT id FROM orders ORDER BY CASE WHEN $1 = 'total' THEN total END, id LIMIT 5; EXECUTE sorted('id')", work{100, 30, 1}},
	{"PREPARE rare(text) AS SELECT sum(total) FROM orders o JOIN items i ON i.order_id = o.id WHERE status = $1; EXECUTE rare('new')", work{700, 700, 2}},
	{"SELECT count(DISTINCT user_id) FROM orders", work{10_000, 3000, 1}},
	{"SELECT sum(total) FROM (SELECT DISTINCT ON (user_id) total FROM orders ORDER BY user_id, created DESC) s", work{10_000, 3000, 1}},
}

// TestEverydayWork bounds the work of ordinary statements, and compares their results with those of plans
// that use no index.
func TestEverydayWork(t *testing.T) {
	w := newWorld(t, 3)
	w.counts = true
	c, plain := w.connect(w.newRouter(1)), w.connect(w.newRouter(2))
	for _, text := range shop.Schema(shop.Placement{}, 1000) {
		c.must(text)
	}
	c.must("SELECT count(*) FROM users, folders WHERE users.id = folders.id") // resolves the load's commits
	plain.must("SET enable_indexscan = off; SET enable_nestloop = off")
	for _, x := range everyday {
		got, spent := w.workOf(c, x.text)
		for try := 0; try < 2 && spent.sent > x.most.sent; try++ { // once a second the routers' own calls return rows too
			_, again := w.workOf(c, x.text)
			spent.sent = min(spent.sent, again.sent)
		}
		if spent.read > x.most.read || spent.sent > x.most.sent || spent.trips > x.most.trips {
			t.Errorf("%s\ntakes %+v, at most %+v:\n%s", x.text, spent, x.most, c.must("EXPLAIN (COSTS OFF) "+x.text))
		}
		if want := plain.must(x.text); got != want || got == "" {
			t.Errorf("%s returns\n%s\nwant\n%s", x.text, got, want)
		}
	}
}

// TestPagesIgnoreTableSize has pages do little more work at ten times the rows.
func TestPagesIgnoreTableSize(t *testing.T) {
	w := newWorld(t, 3)
	w.counts = true
	c := w.connect(w.newRouter(1))
	// compare leaves out the statements of the schema that match omitted.
	compare := func(users int, pages []shop.Statement, omitted string, within func(now, was work) bool) {
		var small []work
		for _, users := range []int{users, 10 * users} {
			c.must("DROP TABLE IF EXISTS users, products, orders, items, folders")
			for _, text := range slices.DeleteFunc(shop.Schema(shop.Placement{}, users), regexp.MustCompile(omitted).MatchString) {
				c.must(text)
			}
			for i, page := range pages {
				c.must(page.Text) // resolves the load's commits
				_, spent := w.workOf(c, page.Text)
				if len(small) == i {
					small = append(small, spent)
				} else if was := small[i]; spent.read > was.read*3/2+50 || spent.trips > was.trips+2 || !within(spent, was) {
					t.Errorf("%s takes %+v, and %+v at a tenth of the rows:\n%s", page.Name, spent, was, c.must("EXPLAIN (COSTS OFF) "+page.Text))
				}
			}
		}
	}
	selective := func(s shop.Statement) bool { return s.Name == "newest of a country" }
	compare(200, slices.DeleteFunc(slices.Clone(shop.Pages), selective), "^$", func(now, was work) bool { return now.sent <= was.sent*3/2+50 })
	// This page needs the users of 400 orders, so its work grows until there are more users than that. Its plan
	// then changes from one that reads more to one that sends more.
	compare(1000, shop.Pages[slices.IndexFunc(shop.Pages, selective):][:1], `^INSERT INTO (items|folders)|ON orders \(status`,
		func(now, was work) bool { return now.read+now.sent <= (was.read+was.sent)*3/2+50 })
}

// TestSmallBroadcastUsesIndex searches the chunks of one owner's documents. The shards must know how few
// documents they are sent, or they scan all chunks.
func TestSmallBroadcastUsesIndex(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must(`CREATE EXTENSION IF NOT EXISTS vector; CREATE TABLE document (id int PRIMARY KEY, owner int); CREATE INDEX ON document (owner);
		CREATE TABLE chunk (id int PRIMARY KEY, document int, embedding vector(3)); CREATE INDEX ON chunk (document);
		INSERT INTO document SELECT i, i / 20 FROM generate_series(0, 999) i;
		INSERT INTO chunk SELECT i, i / 12, ARRAY[i / 12, i % 37, i % 41]::vector FROM generate_series(0, 11999) i`)
	c.must("CREATE INDEX ON chunk USING hnsw (embedding vector_l2_ops)")
	c.must("ANALYZE")
	const search = "SELECT c.id FROM chunk c JOIN document d ON d.id = c.document WHERE d.owner = 40 ORDER BY c.embedding <-> '[1,2,3]', c.id LIMIT 10"
	if got, spent := w.workOf(c, search); !strings.HasPrefix(got, "9600\n") || spent.read > 1000 {
		t.Errorf("the search finds %q, and takes %+v:\n%s", got, spent, c.must("EXPLAIN (COSTS OFF) "+search))
	}
}

// TestWrongEstimates changes the data after ANALYZE, so that pages run out and broadcasts overflow.
func TestWrongEstimates(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must(`CREATE TABLE big (id int PRIMARY KEY, small int, peer int); CREATE INDEX ON big (peer); CREATE TABLE small (id int PRIMARY KEY, tag int);
		INSERT INTO big SELECT i, i % 50, i / 700 FROM generate_series(1, 6000) i; INSERT INTO small SELECT i, i % 2 FROM generate_series(0, 49) i`)
	c.must("ANALYZE")
	c.must("UPDATE big SET small = -1 WHERE id <= 5990; INSERT INTO small SELECT i, 0 FROM generate_series(100, 2000) i")
	for _, x := range []struct{ text, plan, want string }{
		{"SELECT b.id FROM big b JOIN small s ON s.id = b.small ORDER BY b.peer, b.id LIMIT 3", "Paged Scan", "5991\n5992\n5993\n"},
		{"SELECT count(*) FROM (SELECT FROM big b JOIN small s ON s.id = b.small LIMIT 20) s", "Paged Scan", "10\n"},
		{"SELECT tag, count(*) FROM big b JOIN small s ON s.id = b.small GROUP BY 1 ORDER BY 1", "Broadcast Join", "0 | 5\n1 | 5\n"},
	} {
		if plan := c.must("EXPLAIN " + x.text); !strings.Contains(plan, x.plan) {
			t.Errorf("%s has no %s:\n%s", x.text, x.plan, plan)
		}
		if got := c.must(x.text); got != x.want {
			t.Errorf("%s returns\n%s\nwant\n%s", x.text, got, x.want)
		}
	}
}

// TestFallbackReturnsEachRowOnce has a pipeline find some rows of a page, all with one key or in no order, before
// it gives up.
func TestFallbackReturnsEachRowOnce(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must(`CREATE TABLE big (id int PRIMARY KEY, small int, peer int); CREATE INDEX ON big (peer); CREATE INDEX ON big (small);
		CREATE TABLE small (id int PRIMARY KEY, tag int);
		INSERT INTO big SELECT i, i % 1000, i / 100 FROM generate_series(1, 10000) i; INSERT INTO small SELECT i, i FROM generate_series(0, 999) i`)
	c.must("ANALYZE")
	const rare = " FROM big b JOIN small s ON s.id = b.small WHERE s.tag % 500 < 1 "
	for text, want := range map[string]string{
		"SELECT string_agg(id::text, ' ') FROM (SELECT b.id" + rare + "ORDER BY peer, b.id LIMIT 9) s":  "500 1000 1500 2000 2500 3000 3500 4000 4500\n",
		"SELECT string_agg(peer::text, ' ') FROM (SELECT peer" + rare + "ORDER BY peer DESC LIMIT 9) s": "100 95 90 85 80 75 70 65 60\n",
		"SELECT count(*), count(DISTINCT id) FROM (SELECT b.id" + rare + "LIMIT 30) s":                  "20 | 20\n",
	} {
		plan := c.must("EXPLAIN ANALYZE " + text)
		if got := c.must(text); got != want || !strings.Contains(plan, "Adaptive Join") {
			t.Errorf("%s returns %q, want %q:\n%s", text, got, want, plan)
		}
	}
}

// TestCursorIgnoresLaterWrites has a transaction write while its cursor still has pages to read.
func TestCursorIgnoresLaterWrites(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT i, i FROM generate_series(1, 2000) i")
	c.must("BEGIN ISOLATION LEVEL REPEATABLE READ; DECLARE c CURSOR FOR SELECT id, (SELECT n FROM t u WHERE u.id = t.n) FROM t ORDER BY id")
	c.must("FETCH 1 FROM c; UPDATE t SET n = 0; MOVE 1998 IN c")
	if got := c.must("FETCH 1 FROM c"); got != "2000 | 2000\n" {
		t.Errorf("the last row is %q", got)
	}
}

// TestCursorWithCallsIgnoresLaterWrites is the same for a cursor that calls a volatile function, which must
// not run before its row is fetched.
func TestCursorWithCallsIgnoresLaterWrites(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT i, i FROM generate_series(1, 2000) i")
	c.must("ANALYZE t")
	c.must("BEGIN ISOLATION LEVEL REPEATABLE READ")
	c.must("DECLARE c CURSOR FOR SELECT t.id, u.n, set_config('app.last', t.id::text, true) FROM t JOIN t u ON u.id = t.n ORDER BY t.id")
	c.must("FETCH 1 FROM c; UPDATE t SET n = 0")
	if got := c.must("SELECT current_setting('app.last')::int < 2000"); got != "t\n" {
		t.Errorf("the function has run for rows that were not fetched: %q", got)
	}
	if got := c.must("FETCH ABSOLUTE 2000 FROM c"); got != "2000 | 2000 | 2000\n" {
		t.Errorf("the last row is %q", got)
	}
}

// TestOrderOfColocatedJoin orders by one side's key of a join that the shards return in the order of the other.
func TestOrderOfColocatedJoin(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	for _, text := range shop.Schema(shop.Placements[1], 300) {
		c.must(text)
	}
	for _, key := range []string{"o.user_id", "u.id"} {
		text := "SELECT o.id FROM orders o JOIN items i ON i.order_id = o.id JOIN users u ON u.id = o.user_id ORDER BY " + key + ", i.id LIMIT 10"
		if plan := c.must("EXPLAIN " + text); !strings.Contains(plan, "Incremental Sort") {
			t.Errorf("%s sorts all rows:\n%s", text, plan)
		}
	}
}

// TestDistanceIsAnOrder checks which consumers of the nearest rows use vector indexes.
func TestDistanceIsAnOrder(t *testing.T) {
	w := newWorld(t, 3)
	w.counts = true
	c := w.connect(w.newRouter(1))
	for _, table := range []string{"mail", "memo"} {
		c.must(strings.ReplaceAll(`CREATE TABLE @ (id int PRIMARY KEY, owner int, e vector(3));
			INSERT INTO @ SELECT i, i / 12, ARRAY[i % 31, i % 37, i % 41]::vector FROM generate_series(1, 6000) i`, "@", table))
		c.must(strings.ReplaceAll("CREATE INDEX @_near ON @ USING hnsw (e vector_l2_ops); CREATE INDEX ON @ (owner)", "@", table))
	}
	c.must("CREATE TABLE owner (id int PRIMARY KEY, team int); INSERT INTO owner SELECT i, i / 10 FROM generate_series(0, 500) i")
	c.must("ANALYZE")
	for text, want := range map[string]int{
		"SELECT id FROM (TABLE mail UNION ALL TABLE memo) s ORDER BY e <-> '[1,2,3]' LIMIT 5":                     2,
		"SELECT rank() OVER (ORDER BY e <-> '[1,2,3]') FROM mail LIMIT 5":                                         1,
		"SELECT lag(id) OVER (ORDER BY e <-> '[1,2,3]') FROM mail LIMIT 5":                                        1,
		"SELECT min(e <-> '[1,2,3]') FROM mail":                                                                   1,
		"SELECT id FROM mail ORDER BY e <-> '[1,2,3]' LIMIT (SELECT 5)":                                           1,
		"DECLARE c CURSOR FOR SELECT id FROM mail ORDER BY e <-> '[1,2,3]'":                                       1,
		"SELECT m.id FROM mail m JOIN owner o ON o.id = m.owner WHERE team = 7 ORDER BY e <-> '[1,2,3]' LIMIT 10": 1,
	} {
		plan, got := c.must("EXPLAIN "+text), 0
		for _, index := range []string{"mail_near", "memo_near"} {
			if strings.Contains(plan, index) {
				got++
			}
		}
		if got != want {
			t.Errorf("%s uses %d vector indexes, want %d:\n%s", text, got, want, plan)
		}
	}
	c.must("SET helios.recall_target = 1")
	plain := w.connect(w.newRouter(2))
	plain.must("SET enable_indexscan = off")
	for _, text := range []string{
		"SELECT * FROM (SELECT id, rank() OVER (ORDER BY DISTANCE) n FROM mail) s WHERE n <= 5 ORDER BY id",
		"SELECT * FROM (SELECT id, dense_rank() OVER (ORDER BY DISTANCE) n FROM mail) s WHERE n <= 5 ORDER BY id",
		"SELECT n FROM (SELECT row_number() OVER (ORDER BY DISTANCE) n FROM mail m JOIN owner o ON o.id = m.owner) s WHERE n <= 5",
		"SELECT * FROM (SELECT id FROM mail ORDER BY DISTANCE FETCH FIRST 5 ROWS WITH TIES) s ORDER BY id",
		"SELECT owner, DISTANCE d FROM mail UNION SELECT owner, DISTANCE FROM memo ORDER BY d, owner LIMIT 5",
		"SELECT s.id FROM (TABLE mail UNION ALL TABLE memo) s JOIN owner o ON o.id = s.owner ORDER BY DISTANCE, s.id LIMIT 5",
		"SELECT m.id FROM mail m JOIN owner o ON o.id = m.owner WHERE team = 7 ORDER BY DISTANCE, m.id LIMIT 10",
		"SELECT s.id FROM (TABLE mail UNION ALL TABLE memo) s, memo q WHERE q.id = 7 ORDER BY s.e <-> q.e, s.id LIMIT 5",
	} {
		text = strings.ReplaceAll(text, "DISTANCE", "e <-> '[1,2,3]'")
		plan := c.must("EXPLAIN " + text)
		if got, spent := w.workOf(c, text); got != plain.must(text) || spent.sent > 700 || !strings.Contains(plan, "mail_near") {
			t.Errorf("%s takes %+v for\n%s%s", text, spent, got, plan)
		}
	}
	for _, from := range []string{
		"mail s",
		"mail s JOIN owner o ON o.id = s.owner WHERE o.team > 0",
		"mail s WHERE EXISTS (SELECT FROM owner o WHERE o.id = s.owner AND o.team > 0)",
		"(TABLE mail UNION ALL TABLE memo) s",
	} {
		declare := "BEGIN; DECLARE c CURSOR FOR SELECT s.id FROM " + from + " ORDER BY e <-> '[1,2,3]', s.id; "
		first, all := declare+"FETCH 8 FROM c; COMMIT", declare+"FETCH ALL FROM c; COMMIT"
		if got, spent := w.workOf(c, first); got != plain.must(first) || spent.sent > 2000 {
			t.Errorf("a cursor over %s takes %+v for\n%s%s", from, spent, got, c.must("EXPLAIN "+declare[len("BEGIN; "):]))
		}
		if c.must(all) != plain.must(all) {
			t.Errorf("a cursor over %s returns other rows than a sort", from)
		}
	}
}

// TestCursorOverSparseVectors holds that a cursor also pages through the inverted index of a sparsevec.
func TestCursorOverSparseVectors(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must(`CREATE TABLE d (id int PRIMARY KEY, s sparsevec(100));
		INSERT INTO d SELECT i, format('{%s:%s}/100', 1 + i % 100, i)::sparsevec FROM generate_series(1, 3000) i`)
	c.must("CREATE INDEX ON d USING hnsw (s sparsevec_ip_ops); ANALYZE d")
	const query = "SELECT id FROM d ORDER BY s <#> '{3:1}/100', id"
	if plan := c.must("EXPLAIN DECLARE c CURSOR FOR " + query); !strings.Contains(plan, "Paged Scan") {
		t.Errorf("the cursor sorts all rows:\n%s", plan)
	}
	got := c.must("BEGIN; DECLARE c CURSOR FOR " + query + "; FETCH ALL FROM c; COMMIT")
	if want := c.must(query); !strings.Contains(got, want) {
		t.Errorf("the cursor returns %.200q, want %.200q", got, want)
	}
}

// TestLookupInColumnOfFewValues has shards find the partners of one row, among few distinct values.
func TestLookupInColumnOfFewValues(t *testing.T) {
	w := newWorld(t, 3)
	w.counts = true
	c := w.connect(w.newRouter(1))
	for _, text := range shop.Schema(shop.Placement{}, 300) {
		c.must(text)
	}
	text := "SELECT count(*) FROM products p JOIN items i ON i.product_id = p.id WHERE p.title = (SELECT title FROM products WHERE id = 7)"
	if _, spent := w.workOf(c, text); spent.read > 1000 {
		t.Errorf("it takes %+v:\n%s", spent, c.must("EXPLAIN ANALYZE "+text))
	}
}

// TestListsOnTwoKeyColumns bounds the seeks for two long lists, which have a quarter of a million combinations.
func TestListsOnTwoKeyColumns(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (a int, b int, PRIMARY KEY (a, b)); INSERT INTO t SELECT g, g * 2 FROM generate_series(1, 1000) g")
	const list = "ANY (ARRAY(SELECT generate_series(1, 500)))"
	if got, seeks := w.seeks(c, "SELECT count(*) FROM t WHERE a = "+list+" AND b = "+list); got != "250\n" || seeks > 2000 {
		t.Errorf("%d seeks for %s", seeks, got)
	}
}

// TestSubtreeAndOffsetWork counts the rows that a recursion by an index and a late page read. The last round of
// the recursion seeks 1,024 leaves, which must not read the table.
func TestSubtreeAndOffsetWork(t *testing.T) {
	for _, shards := range []int{1, 3} {
		w := newWorld(t, shards)
		w.counts = true
		c := w.connect(w.newRouter(1))
		c.must(`CREATE TABLE folders (id bigint PRIMARY KEY, parent bigint);
			INSERT INTO folders SELECT i, nullif(i / 4, 0) FROM generate_series(1, 50000) i; CREATE INDEX ON folders (parent)`)
		c.must("ANALYZE")
		for _, x := range []struct {
			text, want string
			most       work
		}{
			{`WITH RECURSIVE t AS (SELECT id FROM folders WHERE id = 40 UNION ALL SELECT f.id FROM folders f JOIN t ON f.parent = t.id)
				SELECT count(*) FROM t`, "1365", work{read: 1400, trips: 7}},
			{"SELECT parent FROM folders ORDER BY parent OFFSET 5000 LIMIT 1", "1251", work{read: 6500, trips: 2}},
		} {
			got, spent := w.workOf(c, x.text)
			if got != x.want+"\n" || spent.read > x.most.read || spent.trips > x.most.trips {
				t.Errorf("on %d shards %s\nreturns %q and takes %+v, want %s and at most %+v", shards, x.text, got, spent, x.want, x.most)
			}
		}
	}
}
