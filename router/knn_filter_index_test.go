package router_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// photosAndCaptions returns photos, which lie in tight groups in a subspace, and then captions, which are
// spread widely. A caption's nearest photos are not in the cells of its nearest rows.
func photosAndCaptions(photos, captions, dims int) (rows [][]float32) {
	rng := rand.New(rand.NewPCG(5, 1))
	basis := cloud(rng, 9, dims)
	mix := func(v []float32, by float32) []float32 {
		v = slices.Clone(v)
		for _, b := range basis[:8] {
			weight := by * float32(rng.NormFloat64())
			for i := range v {
				v[i] += weight * b[i]
			}
		}
		return v
	}
	scenes := make([][]float32, 100)
	for i := range scenes {
		scenes[i] = mix(make([]float32, dims), 0.4)
	}
	for i := range photos {
		rows = append(rows, mix(scenes[i%len(scenes)], 0.1))
	}
	for _, v := range cloud(rng, captions, dims) {
		for i := range v {
			v[i] += 0.45 * basis[8][i]
		}
		rows = append(rows, v)
	}
	return rows
}

// recallOf runs a search, whose %s is the query, for each of some queries, and compares it with an exact one.
func (c *client) recallOf(search string, queries [][]float32) (recall float64) {
	c.t.Helper()
	for _, q := range queries {
		text := fmt.Sprintf(search, literal(q))
		got := strings.Fields(c.must(text))
		c.must("SET helios.vector_exact = on")
		want := strings.Fields(c.must(text))
		c.must("RESET helios.vector_exact")
		if len(got) != len(want) {
			c.t.Fatalf("%s: got %v, want %v", search, got, want)
		}
		for _, id := range want {
			if slices.Contains(got, id) {
				recall += 1 / float64(len(queries)*len(want))
			}
		}
	}
	return recall
}

// TestFilterForAnotherKind searches the photos with captions, by each way to write the filter.
func TestFilterForAnotherKind(t *testing.T) {
	if raced {
		t.Skip("it counts recall, which the race detector only slows")
	}
	const photos, captions = 3200, 400
	data := photosAndCaptions(photos, captions+20, 48)
	for _, placement := range []string{"WITH (helios.shard_key = 'e', helios.metric = 'cosine')", ""} {
		w := newWorld(t, 4)
		r := w.newRouter(1)
		c := w.connect(r)
		c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(48), kind int) " + placement)
		c.load("v", data[:photos+captions], func(i int) string { return fmt.Sprintf("\t%d", i/photos) })
		if placement != "" {
			if err := r.Train(t.Context(), c.s.Info(), "v", 0); err != nil {
				t.Fatal(err)
			}
		}
		c.must(`CREATE TABLE kinds (id int PRIMARY KEY, shown bool); INSERT INTO kinds SELECT g, g <> 1 FROM generate_series(0, 9) g;
			CREATE FUNCTION shown(k int) RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN k = 0; END'; ANALYZE`)
		const plain = "SELECT id FROM v WHERE kind = 0 ORDER BY e <=> '%s' LIMIT 10"
		if got := c.recallOf(plain, data[photos+captions:]); got < 0.95 {
			t.Errorf("%q without an index: recall %.3f", placement, got)
		}
		c.must("CREATE INDEX ON v USING hnsw (e vector_cosine_ops)")
		w.filled()
		for _, search := range []string{
			plain,
			plain, // its verdicts are remembered
			"SELECT n.id FROM (VALUES (1), (2)) x (i), LATERAL (SELECT id FROM v WHERE kind = 0 * i ORDER BY e <=> '%s' LIMIT 10) n",
			"SELECT id FROM v WHERE kind IN (SELECT id FROM kinds WHERE shown) ORDER BY e <=> '%s' LIMIT 10",
			"SELECT v.id FROM v JOIN kinds k ON k.id = kind WHERE shown ORDER BY e <=> '%s' LIMIT 10",
			"SELECT id FROM v WHERE shown(kind) ORDER BY e <=> '%s' LIMIT 10",
		} {
			if got := c.recallOf(search, data[photos+captions:]); got < 0.95 {
				t.Errorf("%q, %s: recall %.3f", placement, search, got)
			}
		}
	}
}

var actualRows = regexp.MustCompile(`actual rows=(\d+)`)

// widestStep returns the most rows that a step of a query's plan yields, and the plan.
func (c *client) widestStep(query string) (rows int, plan string) {
	c.t.Helper()
	plan = c.must("EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF) " + query)
	for _, m := range actualRows.FindAllStringSubmatch(plan, -1) {
		n, _ := strconv.Atoi(m[1])
		rows = max(rows, n)
	}
	return rows, plan
}

// searchesFew checks that a query returns what it does without indexes, and that no step yields many rows.
func (c *client) searchesFew(what, query string, most int) {
	c.t.Helper()
	if rows, plan := c.widestStep(query); rows > most {
		c.t.Errorf("%s: a step of %s yields %d rows, want at most %d:\n%s", what, query, rows, most, plan)
	}
	got := c.must(query)
	c.must("SET enable_indexscan = off; SET enable_bitmapscan = off")
	if want := c.must(query); got != want || got == "" {
		c.t.Errorf("%s: %s returns\n%swant\n%s", what, query, got, want)
	}
	c.must("RESET enable_indexscan; RESET enable_bitmapscan")
}

// TestPoliciesKeepTheIndex writes the usual access checks as policies and as filters.
func TestPoliciesKeepTheIndex(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must(`CREATE TABLE member (person int, team int, PRIMARY KEY (person, team));
		CREATE TABLE fresh (LIKE member INCLUDING ALL); CREATE TABLE team (id int PRIMARY KEY, open bool);
		CREATE TABLE chunk (id int PRIMARY KEY, team int, e vector(3));
		INSERT INTO member SELECT p, t FROM generate_series(0, 9) p, generate_series(0, 11) t WHERE (p + t) % 3 = 0;
		INSERT INTO team SELECT t, t < 10 FROM generate_series(0, 11) t;
		INSERT INTO chunk SELECT i, nullif(i % 13, 12), ARRAY[i * 7919 % 1009, i * 6101 % 997, i * 5381 % 991]::vector FROM generate_series(0, 2399) i`)
	c.must("CREATE INDEX ON chunk USING hnsw (e vector_l2_ops); ANALYZE member, chunk, team; INSERT INTO fresh TABLE member")
	w.filled()
	c.must(`CREATE FUNCTION me() RETURNS int LANGUAGE sql STABLE AS $$SELECT current_setting('app.person')::int$$;
		CREATE FUNCTION my_teams() RETURNS SETOF int LANGUAGE plpgsql STABLE AS 'BEGIN RETURN QUERY SELECT team FROM member WHERE person = me(); END';
		CREATE FUNCTION may_read(t int) RETURNS bool LANGUAGE plpgsql STABLE AS 'BEGIN RETURN EXISTS (SELECT FROM member WHERE person = me() AND team = t); END';
		CREATE FUNCTION is_mine(t int) RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN t % 3 = 2; END';
		CREATE ROLE reader; GRANT SELECT ON member, fresh, chunk, team TO reader;
		ALTER TABLE chunk ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON chunk USING (true); SET app.person = 1`)
	for cond, most := range map[string]int{
		"team IN (SELECT team FROM member WHERE person = me())":                                                         15,
		"team IN (SELECT my_teams())":                                                                                   15,
		"id = -1 OR team IN (SELECT team FROM member WHERE person = (SELECT me()))":                                     15,
		"EXISTS (SELECT FROM member m WHERE m.team = chunk.team AND person = me())":                                     15,
		"EXISTS (SELECT FROM member m JOIN team t ON t.id = m.team WHERE chunk.team = t.id AND open AND person = me())": 15,
		"team IN (SELECT team FROM fresh WHERE person = me())":                                                          300,
		"NOT EXISTS (SELECT FROM member m WHERE m.team = chunk.team AND person = me())":                                 300,
		"may_read(team)": 400,
		"is_mine(team)":  400,
	} {
		c.searchesFew("filter", "SELECT id FROM chunk WHERE "+cond+" ORDER BY e <-> '[300,200,100]' LIMIT 5", most)
		c.must("ALTER POLICY p ON chunk USING (" + cond + "); SET ROLE reader")
		c.searchesFew(cond, "SELECT id FROM chunk WHERE id / 2 > 0 ORDER BY 1 - (e <-> '[300,200,100]') DESC, id LIMIT 5", most)
		c.must("RESET ROLE")
	}

	// A sort key that can fail must not see the hidden rows: the nearest one is at distance 0.
	for _, cond := range []string{"is_mine(team)", "team IN (SELECT team FROM fresh WHERE person = me())"} {
		c.must("ALTER POLICY p ON chunk USING (" + cond + "); SET ROLE reader")
		const query = "SELECT id FROM chunk ORDER BY (e <-> '[0,0,0]') * 1e-300 LIMIT 1"
		if plan := c.must("EXPLAIN " + query); strings.Contains(plan, "Nearest Scan") {
			t.Errorf("with the policy %s, a product is computed for hidden rows:\n%s", cond, plan)
		}
		c.must("RESET ROLE")
	}

	// A function that passes few rows is called once for each row, and finds them all.
	c.must("CREATE SEQUENCE calls; CREATE FUNCTION rare(i int) RETURNS bool LANGUAGE plpgsql AS $$BEGIN PERFORM nextval('calls'); RETURN i % 1000 = 0; END$$")
	c.gives("SELECT count(*) FROM (SELECT FROM chunk WHERE rare(id) ORDER BY e <-> '[1,2,3]' LIMIT 5) s", "3\n")
	c.gives("SELECT currval('calls')", "2400\n")
	c.must("SELECT FROM chunk WHERE rare(id * 200) ORDER BY e <-> '[1,2,3]' LIMIT 5")
	c.gives("SELECT currval('calls') - 2400 <= 64", "t\n")
}

// TestSearchesOfPartitions counts the Gathers of searches whose query comes from another row, and the rows
// that bm25 reads for its statistics.
func TestSearchesOfPartitions(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE clip (id int, month int, e vector(3), words tsvector, PRIMARY KEY (id, month)) PARTITION BY LIST (month)")
	for m := range 5 {
		c.must(fmt.Sprintf("CREATE TABLE clip_%d PARTITION OF clip FOR VALUES IN (%[1]d)", m))
	}
	c.must(`CREATE INDEX ON clip USING hnsw (e vector_l2_ops); CREATE INDEX ON clip USING gin (words);
		INSERT INTO clip SELECT i, i % 4, ARRAY[i * 7919 % 1009, i * 6101 % 997, i * 5381 % 991]::vector,
			to_tsvector('simple', format('a%s c%s %s', i % 7, i % 97, repeat('x ', i % 5))) FROM generate_series(1, 1200) i;
		CREATE TABLE wish (id int PRIMARY KEY, e vector(3)); INSERT INTO wish VALUES (1, '[5,6,7]'), (2, '[200,300,1]'); ANALYZE`)
	w.filled()
	c.must("UPDATE wish SET e = e") // the router's next snapshot is above the indexes' builds
	for _, query := range []string{
		"WITH w AS (SELECT e FROM wish WHERE id = 1) SELECT c.id FROM clip c, w ORDER BY c.e <-> w.e LIMIT 5",
		"SELECT w.id, c.id FROM wish w, LATERAL (SELECT id FROM clip WHERE month <> w.id ORDER BY clip.e <-> w.e LIMIT 5) c ORDER BY 1, 2",
		"SELECT id, bm25(words, q) FROM clip, to_tsquery('simple', 'c17') q WHERE words @@ q ORDER BY 2 DESC, 1 LIMIT 5",
		"SELECT id, bm25(words, q) FROM clip, to_tsquery('simple', 'c17') q WHERE words @@ q AND month = 1 ORDER BY 2 DESC, 1 LIMIT 5",
	} {
		c.searchesFew("partitions", query, 30)
		if plan := c.must("EXPLAIN " + query); strings.Count(plan, "Gather") > 2 {
			t.Errorf("%s has too many Gathers:\n%s", query, plan)
		}
	}
}

// TestShapesOfSparseSearches ranks and joins the nearest rows by an inverted index.
func TestShapesOfSparseSearches(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must(`CREATE TABLE book (id int PRIMARY KEY, public bool); INSERT INTO book SELECT i, i % 4 > 0 FROM generate_series(0, 99) i;
		CREATE TABLE page (id int PRIMARY KEY, book int, terms sparsevec(1000)); CREATE INDEX ON page USING hnsw (terms sparsevec_ip_ops);
		INSERT INTO page SELECT i, i % 100, format('{%s:%s,%s:%s}/1000', 1 + i % 11, i + 1, 200 + i % 13, 1 + i % 83)::sparsevec FROM generate_series(0, 1799) i;
		ANALYZE`)
	const by = " ORDER BY terms <#> '{7:1,210:0.37}/1000'"
	for _, query := range []string{
		"SELECT id, rank() OVER (" + by + ") FROM page" + by + " LIMIT 10",
		"SELECT p.id FROM page p JOIN book b ON b.id = p.book WHERE b.public" + by + " LIMIT 10",
		"SELECT id FROM page WHERE book IN (SELECT id FROM book WHERE public)" + by + " LIMIT 10",
	} {
		c.searchesFew("sparse", query, 200)
	}
}
