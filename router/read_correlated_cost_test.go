package router_test

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

var rowsAndLoops = regexp.MustCompile(`actual rows=(\d+) loops=(\d+)`)

// mostRows returns the most rows that a step of a query's plan gives in all its runs, or its runs if they are more.
func mostRows(c *client, query string) (most int) {
	for _, m := range rowsAndLoops.FindAllStringSubmatch(c.must("EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF) "+query), -1) {
		rows, _ := strconv.Atoi(m[1])
		loops, _ := strconv.Atoi(m[2])
		most = max(most, max(rows, 1)*loops)
	}
	return most
}

// answersWithin requires a result, and that no step of the plan handles more than so many rows.
func answersWithin(t *testing.T, c *client, query, want string, rows int) {
	t.Helper()
	if got := c.must(query); got != want+"\n" {
		t.Errorf("%s gives %s, want %s", query, got, want)
	}
	if most := mostRows(c, query); most == 0 || most > rows {
		t.Errorf("%s handles %d rows, want at most %d", query, most, rows)
	}
}

func TestCorrelatedLimitGoesToTheShards(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE event (id int PRIMARY KEY, org int, at int) WITH (shard_key = 'org'); CREATE INDEX ON event (org, at)")
	c.must("INSERT INTO event SELECT i, i % 4, i FROM generate_series(1, 4000) i; ANALYZE")
	const outer, latest = "unnest('{2000,3001,3902}'::int[]) n (at)", "FROM event e WHERE org = n.at % 4 AND e.at <= n.at ORDER BY e.at DESC"
	for _, x := range []struct{ query, want string }{
		{"SELECT sum(gap) FROM " + outer + ", LATERAL (SELECT e.id, n.at - e.at AS gap " + latest + " LIMIT 5) x", "120"},
		{"SELECT sum(at2) FROM " + outer + ", LATERAL (SELECT n.at AS at2, e.id " + latest + " LIMIT 2 OFFSET 1) x", "17806"},
		{"SELECT sum((SELECT 2 * e.at " + latest + " LIMIT 1)) FROM " + outer, "17806"},
		{"SELECT sum((SELECT e.at / (e.at - 4) " + latest + " LIMIT 1)) FROM " + outer, "3"},
	} {
		answersWithin(t, c, x.query, x.want, 50)
	}
}

func TestCorrelatedJoinAsksForManyOuterRows(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must(`CREATE TABLE note (id int PRIMARY KEY, org int, kind int) WITH (shard_key = 'org');
		CREATE TABLE author (id int PRIMARY KEY, age int);
		CREATE TABLE mention (note int, topic int, PRIMARY KEY (note, topic)) WITH (shard_key = 'note'); CREATE INDEX ON mention (topic, note)`)
	c.must(`INSERT INTO note SELECT i, i % 2999, i % 3 FROM generate_series(1, 6000) i; INSERT INTO author SELECT i, i % 7 FROM generate_series(1, 3000) i;
		INSERT INTO mention SELECT i, i % 601 FROM generate_series(1, 6000) i; ANALYZE`)
	const topics = "unnest(ARRAY(SELECT generate_series(1, 40))) t"
	for _, x := range []struct {
		from  string // of a subquery for the topic t
		trips int64
	}{
		{"mention m WHERE EXISTS (SELECT FROM note n WHERE n.id = m.note AND n.kind = 1) AND", 4},
		{"mention m WHERE NOT EXISTS (SELECT FROM note n WHERE n.id = m.note AND n.kind = 1) AND", 4},
		{"mention m JOIN note n ON n.id = m.note JOIN author a ON a.id = n.org WHERE a.age <> n.kind AND", 6},
	} {
		want := c.must("SELECT count(*), sum(note) FROM (SELECT note, rank() OVER (PARTITION BY topic ORDER BY note DESC) FROM " + x.from +
			" topic BETWEEN 1 AND 40) x WHERE rank <= 3")
		subquery := "SELECT m.note FROM " + x.from + " m.topic = t ORDER BY m.note DESC LIMIT 3"
		for _, query := range []string{
			"SELECT count(*), sum(note) FROM " + topics + ", LATERAL (" + subquery + ") x",
			"SELECT count(*), sum(note) FROM (SELECT ARRAY(" + subquery + ") AS notes FROM " + topics + " OFFSET 0) x, unnest(notes) note",
		} {
			before := r.Stats().RoundTrips
			got := c.must(query)
			if trips := r.Stats().RoundTrips - before; got != want || trips > x.trips {
				t.Errorf("%s gives %s in %d round trips, want %s in %d", query, got, trips, want, x.trips)
			}
		}
	}
}

func TestJoinOnLateralValuesIsLinear(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE transfer (id int PRIMARY KEY, payer int, payee int); CREATE TABLE party (id int PRIMARY KEY, code int)")
	c.must("INSERT INTO transfer SELECT i, i, i + 7 FROM generate_series(1, 300) i; INSERT INTO party SELECT i, i FROM generate_series(1, 300) i; ANALYZE")
	const values = "LATERAL (VALUES (t.payer), (t.payee)) side (code)"
	for _, x := range []struct{ from, want string }{
		{"party p JOIN " + values + " ON p.code = side.code", "593 | 2051"},
		{"party p JOIN LATERAL unnest(ARRAY[t.payer, t.payee]) side (code) ON p.code = side.code AND p.id > t.id", "293 | 2051"},
		{values + " JOIN party p ON p.code = side.code", "593 | 2051"},
		{values + " LEFT JOIN party p ON p.code = side.code", "600 | 2051"},
		{"party p JOIN " + values + " ON p.code = side.code JOIN party q ON q.id = p.code + 1", "591 | 2044"},
	} {
		answersWithin(t, c, "SELECT count(*), sum(p.id - t.id) FROM transfer t, "+x.from, x.want, 1200)
	}
}

func TestClaimWithSubqueryReadsFewJobs(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c, other := w.connect(r), w.connect(r)
	c.must("CREATE TABLE task (id int PRIMARY KEY, org int, lane int, state text) WITH (shard_key = 'org')")
	c.must("CREATE INDEX ON task (state, id); CREATE INDEX ON task (org, lane)")
	c.must(`INSERT INTO task SELECT i, i % 40, nullif(i % 97, 0), CASE WHEN i = 2 THEN 'busy' WHEN i > 3880 THEN 'new' ELSE 'done' END
		FROM generate_series(1, 7000) i; ANALYZE`)
	const claim = `SELECT string_agg(id::text, ' ') FROM (SELECT id FROM task t WHERE state = 'new' AND (lane IS NULL OR NOT EXISTS (
		SELECT FROM task p WHERE p.org = t.org AND p.lane = t.lane AND (p.state = 'busy' OR p.state = 'new' AND p.id < t.id)))
		ORDER BY id LIMIT 3 FOR UPDATE SKIP LOCKED) x`
	answersWithin(t, c, claim, "3881 3883 3884", 200)
	other.must("BEGIN; " + claim)
	answersWithin(t, c, claim, "3885 3886 3887", 200)
	other.must("COMMIT")
}

// Drivers look types up with such queries on each connection.
func TestCatalogSubqueriesCostByTheirAnswer(t *testing.T) {
	w := newWorld(t, 1)
	c := w.connect(w.newRouter(1))
	var schema strings.Builder
	for i := range 40 {
		fmt.Fprintf(&schema, "CREATE TYPE pair%d AS (a%[1]d int, b text);", i)
	}
	c.must(schema.String())
	const fields = `(SELECT string_agg(attname, ' ' ORDER BY attnum) FROM pg_attribute a JOIN pg_class c ON a.attrelid = c.oid
		WHERE attnum > 0 AND c.reltype = t.oid)`
	answersWithin(t, c, "SELECT count(DISTINCT "+fields+") FROM pg_type t WHERE typname LIKE 'pair%'", "40", 200)

	byElement := "SELECT fields FROM (SELECT oid, " + fields + ` AS fields FROM pg_type t) x, pg_type list
		WHERE list.typname = '_pair7' AND (x.oid = list.typelem OR x.oid = list.typbasetype)`
	c.gives(byElement, "a7 b\n")
	if plan := c.must("EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF) " + byElement); !strings.Contains(plan, "Aggregate (actual rows=1 loops=1)") {
		t.Errorf("the subquery runs for other types:\n%s", plan)
	}
}
