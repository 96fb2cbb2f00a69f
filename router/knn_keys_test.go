package router_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
)

// expectExact compares the result of a search with that of plain scans.
func expectExact(t *testing.T, c *client, search string) {
	t.Helper()
	got := c.must(search)
	c.must("SET enable_indexscan = off")
	if want := c.must(search); got != want {
		t.Errorf("%s returns\n%s\nwant\n%s", search, got, want)
	}
	c.must("RESET enable_indexscan")
}

// awaitPlan repeats a search until its analyzed plan matches a pattern.
func awaitPlan(t *testing.T, c *client, search, pattern string) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
		plan := c.must("EXPLAIN ANALYZE " + search)
		if regexp.MustCompile(pattern).MatchString(plan) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s does not come to %q:\n%s", search, pattern, plan)
		}
	}
}

// TestSearchByJoinKeys holds that a search whose owner is in a joined table scans only that owner's codes, whether
// the router or the shards join, and with or without a vector index.
func TestSearchByJoinKeys(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE team (id int PRIMARY KEY, name text UNIQUE); INSERT INTO team SELECT g, 't' || g FROM generate_series(0, 19) g")
	c.must("CREATE TABLE doc (id int PRIMARY KEY, team int); INSERT INTO doc SELECT g, g % 20 FROM generate_series(0, 399) g")
	c.must("CREATE TABLE tag (doc int, name int); INSERT INTO tag SELECT g % 400, g % 40 FROM generate_series(0, 799) g")
	c.must("CREATE TABLE apart (id int PRIMARY KEY, doc int, e vector(3))")
	c.must("CREATE TABLE beside (id int, doc int, e vector(3), PRIMARY KEY (doc, id))" +
		" WITH (helios.shard_key = 'doc', helios.colocate_with = 'doc')")
	c.must("INSERT INTO apart SELECT g, g % 400, ARRAY[g * 7919 % 1009, g * 6101 % 997, g * 5381 % 991]::vector" +
		" FROM generate_series(1, 4000) g")
	c.must("INSERT INTO beside TABLE apart; CREATE INDEX ON beside USING hnsw (e vector_l2_ops); ANALYZE;" +
		" SET helios.recall_target = 0.9999")
	for _, table := range []string{"apart", "beside"} {
		for _, from := range []string{
			"v JOIN doc d ON d.id = v.doc WHERE d.team = 3",
			"doc d JOIN v ON d.id = v.doc WHERE d.team = ANY ('{3}') AND v.id % 3 > 0",
			"v JOIN doc d ON d.id = v.doc JOIN team t ON t.id = d.team WHERE t.name = 't3'",
			"v JOIN doc d ON d.id = v.doc LEFT JOIN team t ON t.id = d.team + 17 WHERE d.team = 3 AND t.name IS NULL",
			"v JOIN doc d ON d.id = v.doc AND (v.id + d.id) % 7 = 0 WHERE d.team = 3",
			"v JOIN tag d ON d.doc = v.doc WHERE d.name = 3",
		} {
			search := "WITH v AS (TABLE " + table + ") SELECT v.id, d.* FROM " + from + " ORDER BY e <-> '[300,200,100]', v.id LIMIT 8"
			awaitPlan(t, c, search, `in the order of \S+ codes=[12]?\d?\d `)
			expectExact(t, c, search)
			expectExact(t, c, search+" OFFSET 8")
			expectExact(t, c, strings.Replace(search, "LIMIT 8", "LIMIT 900", 1))
		}
	}
	const broad = "EXPLAIN SELECT v.id FROM beside v JOIN tag d ON d.doc = v.doc WHERE d.name > 3 ORDER BY e <-> '[1,2,3]' LIMIT 8"
	if plan := c.must(broad); strings.Contains(plan, "InitPlan") {
		t.Errorf("a join that keeps most rows has become a list:\n%s", plan)
	}
}

// TestJoinKeysFromIndex holds that the keys of a few owners, given as an array parameter, come from an index alone, and
// that the join still tests the condition which that leaves out.
func TestJoinKeysFromIndex(t *testing.T) {
	w := newWorld(t, 1)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE asset (id int PRIMARY KEY, owner int, deleted date); CREATE INDEX ON asset (owner)")
	c.must("INSERT INTO asset SELECT g, g % 30 FROM generate_series(1, 6000) g")
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(2)); INSERT INTO v SELECT id, ARRAY[id, id % 7]::vector FROM asset")
	c.must("CREATE INDEX ON v USING hnsw (e vector_l2_ops); ANALYZE; UPDATE asset SET deleted = '2020-01-01' WHERE id IN (3, 33, 93)")
	c.must(`PREPARE search (int[]) AS SELECT a.id FROM asset a JOIN v USING (id) WHERE owner = ANY ($1) AND deleted IS NULL
		ORDER BY e <-> '[0,0]' LIMIT 3`)
	awaitPlan(t, c, "EXECUTE search('{3}')", `(?s)Index Only Scan using asset_owner_idx.*Round Trips: 1\n`)
	// The estimate is one asset, and each of the 200 has one vector.
	const correlated = `EXPLAIN ANALYZE SELECT a.id FROM asset a JOIN v USING (id)
		WHERE owner = 3 AND owner + 1 = 4 AND owner + 2 = 5 ORDER BY e <-> '[0,0]' LIMIT 3`
	if plan := c.must(correlated); regexp.MustCompile(`Nearest Scan.*loops=\d\d`).MatchString(plan) {
		t.Errorf("a search runs for each row:\n%s", plan)
	}
	if got, want := c.must("EXECUTE search('{3}')"), c.must("VALUES (63), (123), (153)"); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestSearchThroughMaterialized holds that conditions enter a materialized expression, which still guards the
// distance and keeps a vector index out.
func TestSearchThroughMaterialized(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE sets (id int PRIMARY KEY, name text UNIQUE); INSERT INTO sets SELECT g, 's' || g FROM generate_series(0, 19) g")
	c.must("CREATE TABLE v (id int PRIMARY KEY, set int, m json, e vector)")
	c.must(`INSERT INTO v SELECT g, g % 20, json_build_object('k', g % 3),
		(ARRAY[g * 7919 % 1009, g * 6101 % 997, g * 5381 % 991])[:2 + least(g % 7, 1)]::vector FROM generate_series(1, 4000) g; ANALYZE`)
	const with = "WITH sized AS MATERIALIZED (SELECT * FROM v WHERE vector_dims(e) = 3) "
	const nearest = " ORDER BY e <-> '[300,200,100]', sized.id LIMIT 5"
	searches := []string{
		with + "SELECT id FROM sized WHERE set = 3 AND e <-> '[300,200,100]' < 900 AND m ->> 'k' = '1'" + nearest,
		with + "SELECT sized.id FROM sized JOIN sets s ON s.id = set WHERE s.name = 's3'" + nearest,
	}
	var want []string
	for _, search := range searches {
		awaitPlan(t, c, search, `Column e: in the order of`)
		want = append(want, c.must(search))
		if twice := c.must(strings.Replace(search, " WHERE s", " WHERE (SELECT count(*) FROM sized) > 0 AND s",
			1)); twice != want[len(want)-1] {
			t.Errorf("%s returns\n%s\nand with a second reader\n%s", search, want[len(want)-1], twice)
		}
	}
	c.must("DELETE FROM v WHERE vector_dims(e) = 2; ALTER TABLE v ALTER e TYPE vector(3)")
	c.must("CREATE INDEX ON v USING hnsw (e vector_l2_ops); CREATE INDEX ON v (set); ANALYZE")
	for i, search := range searches {
		plan := c.must("EXPLAIN " + search)
		if got := c.must(search); got != want[i] || strings.Contains(plan, "Nearest Scan") || !strings.Contains(plan,
			"Index Cond: (set =") {
			t.Errorf("%s returns\n%s\nwant\n%s\nby the B-tree alone:\n%s", search, got, want[i], plan)
		}
	}
	for _, search := range []string{strings.Replace(searches[0], "= 3)", "= 3 AND random() < 2)", 1), with + "SELECT id" +
		" FROM sized WHERE set = 3"} {
		if plan := c.must("EXPLAIN " + search); strings.Contains(plan, "Index Cond") {
			t.Errorf("the condition of %s has entered the expression:\n%s", search, plan)
		}
	}
}

// TestSearchOwnOrPublic holds that a boolean column alone reaches its index.
func TestSearchOwnOrPublic(t *testing.T) {
	w := newWorld(t, 1)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE v (id int PRIMARY KEY, owner int, public bool, private bool, e vector(2))")
	c.must("INSERT INTO v SELECT g, g % 150, nullif(g % 401, 1) = 0, nullif(g % 401, 1) > 0, ARRAY[g, g % 7]::vector" +
		" FROM generate_series(1, 4000) g")
	c.must("CREATE INDEX ON v (owner); CREATE INDEX ON v (public); CREATE INDEX ON v (private); ANALYZE")
	manyRemoved := regexp.MustCompile(`Removed by Filter: \d{4}`)
	for arm, indexed := range map[string]bool{
		"public": true, "public IS TRUE": true, "NOT private": true, "private IS FALSE": true,
		"private IS NOT TRUE": false, "public IS UNKNOWN": false,
	} {
		search := "SELECT id FROM v WHERE owner = 7 OR " + arm + " ORDER BY e <-> '[400,0]' LIMIT 9"
		if plan := c.must("EXPLAIN ANALYZE " + search); manyRemoved.MatchString(plan) == indexed {
			t.Errorf("%s:\n%s", arm, plan)
		}
		expectExact(t, c, search)
	}
}

// TestSearchShapesKeepTheirIndex holds for several spellings of a search that it handles few of a table's rows.
func TestSearchShapesKeepTheirIndex(t *testing.T) {
	w := newWorld(t, 2)
	c, idle := w.connect(w.newRouter(1)), w.connect(w.newRouter(2))
	c.must(`CREATE TABLE page (id int PRIMARY KEY, changed int); INSERT INTO page SELECT g, g FROM generate_series(0, 999) g;
		CREATE TABLE chunk (id int PRIMARY KEY, page int, about jsonb, e vector(3));
		INSERT INTO chunk SELECT g, g / 5,
			(SELECT jsonb_build_object('readers', jsonb_agg('g' || (g * 31 + r * 167) % 2000)) FROM generate_series(1, 20) r),
			ARRAY[g * 7919 % 1009, g * 6101 % 997, g * 5381 % 991]::vector FROM generate_series(0, 4999) g;
		CREATE INDEX ON page (changed); CREATE INDEX ON chunk (page); SET helios.recall_target = 0.9999`)
	c.must("ANALYZE")
	c.must("CREATE INDEX ON chunk USING hnsw (e vector_l2_ops)")
	const plain = "SELECT id FROM chunk ORDER BY e <-> '[300,200,100]' LIMIT 5"
	idle.must(plain)
	awaitPlan(t, w.connectShard(1), plain, "lists=")
	awaitPlan(t, w.connectShard(2), plain, "lists=")
	if plan := idle.must("EXPLAIN ANALYZE " + plain); strings.Contains(plan, "not used") {
		t.Errorf("a router's snapshot from before the index leads to a scan:\n%s", plan)
	}
	work := regexp.MustCompile(`(?s) codes=(\d+).*Searches of all \d requests: \d+ lists, (\d+) codes`)
	if plan := c.must("EXPLAIN ANALYZE " + plain); !work.MatchString(plan) {
		t.Errorf("the plan lacks the work of all shards:\n%s", plan)
	} else if n := work.FindStringSubmatch(plan); n[1] == n[2] {
		t.Errorf("the sum of the codes is that of one shard:\n%s", plan)
	}
	for group := range 40 { // a filter that repeats is remembered instead
		c.must(fmt.Sprintf("SELECT id FROM chunk WHERE about -> 'readers' ? 'g%d' ORDER BY e <-> '[300,200,100]' LIMIT 5", group))
	}
	for search, pattern := range map[string]string{
		"SELECT id FROM chunk WHERE about -> 'readers' ?| '{g7,g57}' ORDER BY e <-> '[300,200,100]' LIMIT 5": `in the order of .* codes=\d?\d `,

		`WITH seed AS (SELECT e FROM chunk WHERE id = 77 LIMIT 1)
		SELECT id FROM (SELECT id, e FROM chunk ORDER BY e <-> (SELECT e FROM seed) LIMIT 20) wide
		ORDER BY e <=> (SELECT e FROM seed), id LIMIT 5`: "lists=",

		`WITH liked AS (SELECT id, e FROM chunk WHERE id IN (3, 4))
		SELECT id, (SELECT count(*) FROM liked) FROM chunk ORDER BY e <-> (SELECT avg(e) FROM liked) LIMIT 5`: "lists=",

		`WITH hit AS (SELECT c.id, c.page, 1 - (e <-> '[300,200,100]') AS score FROM chunk c JOIN page p ON p.id = c.page
			WHERE p.changed > 950 ORDER BY e <-> '[300,200,100]' LIMIT 20)
		SELECT * FROM (SELECT DISTINCT ON (page) * FROM hit ORDER BY page, score DESC) best ORDER BY score DESC LIMIT 5`: `= ANY \(\(InitPlan`,
	} {
		awaitPlan(t, c, search, pattern)
		expectExact(t, c, search)
	}
	const member = `SELECT id FROM chunk WHERE EXISTS (SELECT FROM jsonb_array_elements_text(about -> 'readers') r WHERE r = 'g7')
		ORDER BY e <-> '[300,200,100]' LIMIT 5`
	if plan := c.must("EXPLAIN " + member); strings.Count(plan, "Shard Query") != 1 || !strings.Contains(plan, "WHERE EXISTS") {
		t.Errorf("the shards do not test the members of a list:\n%s", plan)
	}
	expectExact(t, c, member)
}
