package shard

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"
)

var termCounts = regexp.MustCompile(`in the order of (.+): codes=(\d+)`)

// expectOrder repeats a search until an order serves it, and checks that order, the codes scanned and the result.
func (s *sqlSession) expectOrder(search, order string, codesMax int) {
	s.t.Helper()
	m := termCounts.FindStringSubmatch(s.awaitOrdered(search))
	if codes, _ := strconv.Atoi(m[2]); m[1] != order || codes > codesMax+chunkSlack {
		s.t.Errorf("%s: %s; want %d codes by %s", search, m[0], codesMax, order)
	}
	s.same(search)
}

// orders lists what the shard's orders are sorted by.
func (db *sqlShard) orders() string {
	var all []string
	for _, status := range db.VectorOrders() {
		all = append(all, status.OrderedBy)
	}
	return strings.Join(all, "; ")
}

const (
	nearOnes = " ORDER BY e <=> '[1,1,1,1,1,1,1,1]' LIMIT 5"
	// tenants makes a table v of 3,000 rows without an index, in which each tenant has 50.
	tenants = `CREATE TABLE v (id int PRIMARY KEY, tenant int, m jsonb, j json, e vector(8));
		INSERT INTO v SELECT g, g % 60, m, m::json, ` + scattered + `
		FROM generate_series(1, 3000) g, jsonb_build_object('t', 't' || g % 60, 'n', g % 60, 'kind', g % 7) m`
)

// TestOrderServesSpellings holds that one order serves all spellings of a filter, with and without a vector index.
func TestOrderServesSpellings(t *testing.T) {
	for _, indexed := range []bool{true, false} {
		db := openSQL(t, vfs.NewMem())
		s := db.session()
		if s.run(tenants); indexed {
			s.run("CREATE INDEX near ON v USING hnsw (e vector_cosine_ops)")
			db.ready("near")
		}
		s.run(`PREPARE by_key (text, text) AS SELECT id FROM v WHERE CASE WHEN $2 IS NULL THEN m ->> $1 IS NULL
			ELSE m ->> $1 = $2 END` + nearOnes)
		// The index remembers the results of a filter, so other values cost enough for an order much sooner.
		for n, c := range []struct{ order, filter string }{
			{"(m ->> 't')", `m ->> 't' = 't%d'`},
			{"(m ->> 't')", `m @> '{"t": "t%d"}' AND id > 7`},
			{"(m ->> 't')", `jsonb_path_match(m, '$.t == $v', '{"v": "t%d"}')`},
			{"(m ->> 't')", `m ->> 't' IN ('t%d', 'none')`},
			{"(j ->> 't')", `j::jsonb @@ '$.t == "t%d"'`},
			{"(j ->> 't')", `j ->> 't' = 't%d'`},
			{"((m ->> 'n')::integer)", `(m ->> 'n')::int = %d`},
			{"(tenant)", `tenant = %d`},
		} {
			for tenant := 0; tenant < 60 && !strings.Contains(db.orders(), c.order); tenant++ {
				s.run("SELECT id FROM v WHERE " + fmt.Sprintf(c.filter, tenant) + nearOnes)
			}
			s.expectOrder("SELECT id FROM v WHERE "+fmt.Sprintf(c.filter, 50+n)+nearOnes, c.order, 50)
		}
		s.expectOrder("EXECUTE by_key ('t', 't3')", "(m ->> 't')", 50)
		s.run("CREATE ROLE reader; GRANT SELECT ON v TO reader; COMMENT ON TABLE v IS 'c'; ALTER TABLE v ENABLE ROW LEVEL SECURITY")
		s.run("CREATE POLICY p ON v USING (id % 120 < 60); SET ROLE reader")
		const hidden = `SELECT id FROM v WHERE j::jsonb @@ '$.t == "t3"' AND 1 / (id % 120 - 63) < 9` + nearOnes
		if plan := s.run("EXPLAIN ANALYZE " + hidden); !strings.Contains(plan, "in the order of (j ->> 't')") {
			t.Errorf("after GRANT, and under a policy:\n%s", plan)
		}
		s.same(hidden)
		closeShard(t, db.Shard)
	}
}

// TestRepeatedFilterGetsOrder repeats one value. The index remembers its results, but still scans the codes of all tenants.
func TestRepeatedFilterGetsOrder(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run(tenants + "; CREATE INDEX near ON v USING hnsw (e vector_cosine_ops)")
	db.ready("near")
	const search = "SELECT id FROM v WHERE m ->> 't' = 't7'" + nearOnes + "0"
	for range 512 { // 256 remembered rows count as one that is read
		s.run(search)
	}
	s.expectOrder(search, "(m ->> 't')", 50)
}

// TestOrderOfTwoConditions holds that the evidence chooses the fields: those that reject rows, and no others.
func TestOrderOfTwoConditions(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run(tenants + "; ALTER TABLE v ADD everyone int DEFAULT 1")
	s.expectOrder("SELECT id FROM v WHERE everyone = 1 AND m ->> 'kind' = '3'"+nearOnes, "(m ->> 'kind')", 430)
	both := "SELECT id FROM v WHERE tenant = 4 AND m ->> 'kind' = '3'" + nearOnes
	for db.orders() != "(m ->> 'kind', tenant)" { // it replaces the first
		s.run(both)
	}
	s.expectOrder(both, "(m ->> 'kind', tenant)", 8)
	s.expectOrder("SELECT id FROM v WHERE m ->> 'kind' = '2'"+nearOnes, "(m ->> 'kind', tenant)", 430)
	s.expectOrder(`SELECT id FROM v WHERE j::jsonb @> '{"kind": 3, "t": "t4"}'`+nearOnes, "(j ->> 't', j ->> 'kind')", 8)
}

// TestUnindexedSearchIsExact searches a column without an index or declared dimensions, by each distance.
func TestUnindexedSearchIsExact(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s, random := db.session(), rand.New(rand.NewPCG(1, 2))
	s.run(`CREATE TABLE v (id int PRIMARY KEY, tenant int, e vector); CREATE INDEX ON v (tenant);
		INSERT INTO v SELECT g, g % 10, CASE WHEN g % 500 = 1 THEN NULL WHEN g % 500 = 2 THEN array_fill(0, '{70}')
		ELSE ARRAY(SELECT 3 + sin(g * d * 0.37 + d * d) * (1 + g % 3) FROM generate_series(1,
			70) d) END::vector FROM generate_series(1, 2000) g;
		ANALYZE v; SET helios.recall_target = 0.01`)
	search := func(where, op string) string {
		query := make([]string, 70)
		for i := range query {
			query[i] = fmt.Sprintf("%.3f", 3+random.NormFloat64())
		}
		return fmt.Sprintf("SELECT id FROM v %s ORDER BY e %s '[%s]', id LIMIT 10", where, op, strings.Join(query, ","))
	}
	for _, op := range []string{"<->", "<=>", "<#>"} {
		s.expectOrder(search("", op), "v_pkey", 2000)
		s.expectOrder(search("WHERE tenant = 1", op), "v_tenant_idx", 200)
		for range 10 {
			text := search("", op)
			got := s.run("SET helios.recall_target = 0.01; " + text)
			s.expect("SET helios.vector_orders = off; "+text+"; RESET ALL", got)
		}
	}
	s.same(strings.Replace(search("WHERE tenant < 3", "<=>"), "LIMIT 10", "LIMIT 600", 1))
	s.run("INSERT INTO v VALUES (0, 2, '[1,2,3]')")
	s.refused(search("", "<->"), "22000")
	s.refused(search("WHERE tenant = 2", "<->"), "22000")
	s.expectOrder(search("WHERE tenant = 2 AND vector_dims(e) = 70", "<->"), "v_tenant_idx", 201)
	s.expectOrder(search("WHERE tenant = 3", "<->"), "v_tenant_idx", 200)
}

// TestTermOrderAgainstScan draws JSON values, writes and filters, and compares searches through orders with scans.
func TestTermOrderAgainstScan(t *testing.T) {
	db := openWithCache(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s, old := db.session(), db.session()
	s.run(tenants)
	for _, filter := range []string{"m ->> 't' = 't1'", "j ->> 't' = 't1'", "(j ->> 'n')::numeric = 1"} {
		s.awaitOrdered("SELECT id FROM v WHERE " + filter + nearOnes)
	}
	scalar := rapid.SampledFrom([]string{`"x"`, `"\u0078"`, `"y"`, `70`, `70.0`, `7e1`, `"70"`, `true`, `"true"`, `null`})
	value := rapid.Custom(func(t *rapid.T) string {
		form := rapid.SampledFrom([]string{
			"%[1]s", "%[1]s", "[%s, %s]", "[[%s], %s]", `{"x": %[1]s}`,
			"[1,2,3,4,5,6,7,8,%[1]s]",
		}).Draw(t, "form")
		return fmt.Sprintf(form, scalar.Draw(t, "scalar"), scalar.Draw(t, "scalar"))
	})
	filters := rapid.SampledFrom([]string{
		`m ->> 't' = '%s'::jsonb #>> '{}'`, `j ->> 't' IN ('%s'::json #>> '{}', 't2')`, `m -> 't' = '%s'`, `m @> '{"t": %s}'`,
		`m @> '{"t": [%s]}'`,
		`j::jsonb @@ '$.t == %s'`, `m @? 'strict $.t ? (@ == %s)'`, `jsonb_path_match(m, '$.t[*] == $v', '{"v": %s}')`,
		`m -> 't' ? ('%s'::jsonb #>> '{}')`,
		`CASE WHEN json_typeof(j -> 'n') = 'number' THEN (j ->> 'n')::numeric = 70 AND m @@ '$.n == %s' END`,
	})
	searches, ordered := 0, 0
	rapid.Check(t, func(t *rapid.T) {
		old.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM v WHERE id = 1")
		defer old.run("COMMIT")
		document := fmt.Sprintf(`{"t": %s, "n": %s}`, value.Draw(t, "t"), value.Draw(t, "n"))
		first := rapid.IntRange(0, 300).Draw(t, "first")
		write := fmt.Sprintf("UPDATE v SET m = '%s', j = '%[1]s', e = e * '[1,-1,1,1,-1,1,1,1]'", document)
		if rapid.IntRange(0, 7).Draw(t, "delete") == 7 {
			write = "DELETE FROM v"
		}
		search := "SELECT id FROM v WHERE " + fmt.Sprintf(filters.Draw(t, "filter"), scalar.Draw(t, "wanted")) + "" +
			" ORDER BY e <=> '[1,1,1,1,1,1,1,1]', id LIMIT 30"
		s.run(fmt.Sprintf("BEGIN; %s WHERE id BETWEEN %d AND %[2]d + 5", write, first))
		end := rapid.SampledFrom([][]string{{"COMMIT"}, {"PREPARE TRANSACTION 'p'", "COMMIT PREPARED 'p'"}}).Draw(t, "end")
		if len(end) == 1 {
			s.same(search)
		}
		for _, step := range end {
			s.run(step)
		}
		s.same(search)
		old.same(search)
		if searches++; strings.Contains(s.run("EXPLAIN ANALYZE "+search), "in the order of") {
			ordered++
		}
	})
	if 2*ordered < searches {
		t.Errorf("an order has served %d of %d searches", ordered, searches)
	}
}

// TestTermOrdersComeAndGo holds that orders need evidence, are limited in number, and go when unused or turned off.
func TestTermOrdersComeAndGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openSQL(t, vfs.NewMem())
		defer closeShard(t, db.Shard)
		s := db.session()
		s.run(tenants)
		expect := func(when string, want int, searches int, keys ...string) {
			t.Helper()
			for _, key := range keys {
				for range searches {
					s.run("SELECT id FROM v WHERE m ->> '" + key + "' = 'x'" + nearOnes)
				}
				time.Sleep(2 * time.Second)
			}
			if got := db.orders(); strings.Count(got, "->>") != want {
				t.Fatalf("%s: the orders are %q, want %d", when, got, want)
			}
		}
		expect("after three searches", 0, 3, "a")
		s.run("SET helios.vector_orders = off")
		expect("while they are off", 0, 6, "a")
		s.run("RESET ALL")
		expect("for seven fields", 6, 5, "a", "b", "c", "d", "e", "f", "g")
		expect("while one is searched", 6, 1, "a")
		time.Sleep(6 * time.Minute)
		expect("after the others have made way", 2, 5, "g")
		time.Sleep(time.Hour)
		expect("after an hour", 2, 1, "a")
		s.run("SET helios.vector_orders = off")
		expect("just after they were turned off", 1, 1, "a")
		time.Sleep(6 * time.Minute)
		if got := db.orders(); got != "" || db.vectors.Cache.Used() != 0 {
			t.Errorf("the orders are %q, with %d bytes", got, db.vectors.Cache.Used())
		}
	})
}

// TestExpressionOrderSurvivesGrant changes a table's definition in ways that leave its rows alone.
func TestExpressionOrderSurvivesGrant(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run(tenants + "; CREATE INDEX by_t ON v ((m ->> 't')); ANALYZE v")
	const search = "SELECT id FROM v WHERE m ->> 't' = 't1' ORDER BY e <=> '[1,1,1,1,1,1,1,1]' LIMIT 1"
	s.run("UPDATE v SET m = '{\"t\": \"t1\"}' WHERE tenant = 2")
	s.awaitOrdered(search)
	s.run("GRANT SELECT ON v TO PUBLIC; COMMENT ON INDEX by_t IS 'c'; ALTER TABLE v ADD extra int; ALTER TABLE v RENAME e TO f;" +
		" ALTER TABLE v RENAME f TO e")
	if plan := s.run("EXPLAIN ANALYZE " + search); !strings.Contains(plan, "Column e: in the order of by_t") {
		t.Error(plan)
	}
}

// TestOrderIsBuiltUnderLoad holds that a build takes in the rows that are written while it waits or scans, and ends
// their former versions.
func TestOrderIsBuiltUnderLoad(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run(tenants + "; INSERT INTO v SELECT g, g % 60, NULL, NULL, " + scattered + " FROM generate_series(3001, 21000) g")
	const search = "SELECT id FROM v WHERE tenant = 1" + nearOnes
	s.run("BEGIN; INSERT INTO v VALUES (-1, 1); PREPARE TRANSACTION 'p'")
	for db.orders() != "(tenant) (building)" {
		s.run(search)
	}
	for n := 0; strings.Contains(db.orders(), "building"); n++ {
		s.run(fmt.Sprintf("UPDATE v SET tenant = (tenant + 1) %% 60 WHERE id BETWEEN %d AND %[1]d + 200", n*997%21000))
		s.run(fmt.Sprintf("INSERT INTO v SELECT g, g %% 60, NULL, NULL, %s FROM generate_series(%d, %[2]d + 99) g", scattered, 30000+100*n))
		if n == 3 {
			s.run("COMMIT PREPARED 'p'")
		}
	}
	if got := db.orders(); got != "(tenant)" {
		t.Fatalf("the build has ended with the orders %q", got)
	}
	for tenant := range 10 {
		s.same(fmt.Sprintf("SELECT id FROM v WHERE tenant = %d ORDER BY e <=> '[1,1,1,1,1,1,1,1]', id LIMIT 500", tenant))
	}
}

// TestOrderOfLongLists holds that a row with any number of values is found by each of them, and is coded once.
func TestOrderOfLongLists(t *testing.T) {
	const rows, matches = 1200, 20
	fs := syncedRoot(t)
	db := openWithCache(t, fs)
	defer func() { closeShard(t, db.Shard) }()
	s := db.session()
	s.run(fmt.Sprintf(`CREATE TABLE v (id int PRIMARY KEY, n int, readers int[], e vector(8));
		INSERT INTO v SELECT g, 0, ARRAY(SELECT (g * 31 + i * 167) %% 10000 FROM generate_series(1, CASE WHEN g %% 9 = 0 THEN 3 ELSE 70 END) i), %s
		FROM generate_series(1, %d) g`, scattered, rows))
	search := func(reader int) string {
		return fmt.Sprintf("SELECT id FROM v WHERE readers && '{%d, %d}' ORDER BY e <=> '[1,1,1,1,1,1,1,1]', id LIMIT 20", reader, reader+5000)
	}
	s.expectOrder(search(7), "(readers)", matches)
	old := db.session()
	old.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM v WHERE id = 1")
	for reader, write := range []string{
		"UPDATE v SET n = 1 WHERE id % 3 = 0",
		"UPDATE v SET readers = readers[:2] WHERE id % 5 = 0",
		"UPDATE v SET readers = readers || ARRAY(SELECT generate_series(id, id + 70)) WHERE id < 30",
		"UPDATE v SET e = CASE WHEN id % 2 = 0 THEN e * '[1,-1,1,1,-1,1,1,1]' END WHERE id % 7 = 0",
		"DELETE FROM v WHERE id % 11 = 0",
	} {
		s.run(write)
		s.awaitOrdered(search(reader))
		s.same(search(reader))
		old.same(search(reader))
	}
	old.run("COMMIT")
	s.run("UPDATE v SET readers = readers || 20 WHERE id % 4 > 0") // too many postings to look up
	closeShard(t, db.Shard)
	db = openWithCache(t, fs)
	s = db.session()
	s.awaitOrdered(search(20))
	s.same(search(20))
	s.same("SELECT id FROM v ORDER BY e <=> '[1,1,1,1,1,1,1,1]', id LIMIT 20")
}
