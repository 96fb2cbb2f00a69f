package shard

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
)

// awaitOrdered repeats a search until an order serves it, and returns its plan.
func (s *sqlSession) awaitOrdered(search string) string {
	s.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(2 * time.Millisecond) {
		plan := s.run("EXPLAIN ANALYZE " + search)
		if strings.Contains(plan, "in the order of") {
			return plan
		}
		if time.Now().After(deadline) {
			s.t.Fatalf("no order serves %s:\n%s", search, plan)
		}
	}
}

// orderFiles returns the names of the files of the shard's orders.
func (db *sqlShard) orderFiles() []string {
	names, _ := db.opts.FS.List(db.opts.FS.PathJoin(db.opts.Dir, ordersDir)) // the first file makes the directory
	return names
}

// tempFiles returns the names of the shard's temporary files.
func (db *sqlShard) tempFiles() []string {
	names, _ := db.opts.FS.List(db.opts.FS.PathJoin(db.opts.Dir, spillDir)) // the first file makes the directory
	return names
}

var orderedCounts = regexp.MustCompile(`in the order of (\w+): codes=(\d+) rows compared=(\d+)`)

// scattered is a vector of 8 dimensions for each number g.
const scattered = "ARRAY[sin(g), sin(g * 1.7), sin(g * 2.9), sin(g * 4.3), sin(g * 5.1), sin(g * 6.7), sin(g * 7.9), sin(g * 9.1)]::vector"

// TestOrderServesFilters holds that each form of a filter scans the codes of its matches and no list, from the
// first search for a value on.
func TestOrderServesFilters(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run(`CREATE TABLE v (id int PRIMARY KEY, tenant int, u uuid, meta jsonb, tags int[], e vector(8));
		INSERT INTO v SELECT g, g % 40, md5((g % 40)::text)::uuid, jsonb_build_object('t', 't' || g % 40), ARRAY[g % 40], ` + scattered + ` FROM generate_series(0, 5999) g;
		CREATE TABLE collection (id uuid PRIMARY KEY, name text UNIQUE); INSERT INTO collection SELECT md5(g::text)::uuid, 'c' || g FROM generate_series(0, 39) g`)
	s.run(`CREATE INDEX by_tenant ON v (tenant, id); CREATE INDEX by_u ON v (u DESC); CREATE INDEX by_meta ON v ((meta->>'t')); CREATE INDEX ON v USING gin (tags);
		CREATE INDEX near ON v USING hnsw (e vector_l2_ops); ANALYZE;
		CREATE ROLE reader; GRANT SELECT ON v TO reader; ALTER TABLE v ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON v USING (tenant = current_setting('app.t')::int)`)
	db.ready("near")
	s.run("SELECT id FROM v ORDER BY e <-> '[0,0,0,0,0,0,0,0]' LIMIT 10")
	if got := db.VectorIndexes()[0]; got.OrderedBy != "" || got.OrderedBytes != 0 {
		t.Errorf("without a filtered search: %+v", got)
	}
	for _, c := range []struct {
		before, filter, order string
		codes                 int
	}{
		{"", "WHERE tenant = %d", "by_tenant", 150},
		{"", "WHERE tenant IN (%d, 39)", "by_tenant", 300},
		{"", "WHERE tenant = ANY ('{%d,38,39}')", "by_tenant", 450},
		{"", "WHERE tenant BETWEEN %d AND %[1]d + 3", "by_tenant", 600},
		{"", "WHERE tenant = %d AND id %% 3 > 0", "by_tenant", 150},
		{"SET app.t = %d; SET ROLE reader", "WHERE %d >= 0", "by_tenant", 150},
		{"", "WHERE u = md5('%d')::uuid", "by_u", 150},
		{"", "JOIN collection c ON c.id = u WHERE c.name = 'c%d'", "by_u", 150},
		{"", "WHERE meta->>'t' = 't%d'", "by_meta", 150},
		{"", "WHERE tags @> ARRAY[%d]", "v_pkey", 150},
		{"", "WHERE v.id >= %d * 100 AND v.id < %[1]d * 100 + 200", "v_pkey", 200},
		{"", "WHERE tenant = %d OR u = md5('39')::uuid", "v_pkey", 300},
	} {
		for tenant := range 4 {
			search := fmt.Sprintf("SELECT v.id FROM v "+c.filter+" ORDER BY e <-> '[0.%[1]d,0,1,0,-1,0,0.5,0]' LIMIT 10", tenant)
			if c.before != "" {
				s.run(fmt.Sprintf(c.before, tenant))
			}
			if tenant == 0 {
				s.awaitOrdered(search)
			}
			plan := s.run("EXPLAIN ANALYZE " + search)
			m := orderedCounts.FindStringSubmatch(plan)
			if m == nil {
				t.Fatalf("%s:\n%s", search, plan)
			}
			codes, _ := strconv.Atoi(m[2])
			if compared, _ := strconv.Atoi(m[3]); m[1] != c.order || codes < c.codes || codes > c.codes+chunkSlack || compared > 40 {
				t.Errorf("%s: want %d codes by %s:\n%s", search, c.codes, c.order, plan)
			}
			s.same(search)
			s.run("RESET ROLE")
		}
	}
	if got := db.VectorIndexes()[0]; got.OrderedBy != "by_meta, by_tenant, by_u, v_pkey" || got.OrderedBytes == 0 {
		t.Errorf("the status is %+v", got)
	}

	s.run("DROP INDEX by_u; DROP INDEX by_meta")
	for db.VectorIndexes()[0].OrderedBy != "by_tenant, v_pkey" {
		time.Sleep(10 * time.Millisecond)
	}
	s.run("DROP INDEX near")
	for db.vectors.Cache.Used() > 0 {
		time.Sleep(10 * time.Millisecond)
	}
}

// TestOrderBesideInvertedIndex filters by a tenant and by a tag, whose share the planner cannot know. The search
// scans the codes of whichever has fewer rows.
func TestOrderBesideInvertedIndex(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, tenant int, meta jsonb, e vector(8))")
	s.run("INSERT INTO v SELECT g, g % 5, jsonb_build_object('half', g % 2, 'some', g % 37, 'few', g % 199), " + scattered + " FROM generate_series(1, 4000) g")
	s.run("CREATE INDEX ON v (tenant); CREATE INDEX ON v USING gin (meta jsonb_path_ops); CREATE INDEX near ON v USING hnsw (e vector_l2_ops); ANALYZE v")
	db.ready("near")
	for _, c := range [][2]string{{"half", "v_tenant_idx"}, {"few", "v_pkey"}, {"some", "v_pkey"}, {"half", "v_tenant_idx"}} {
		search := `SELECT id FROM v WHERE tenant = 1 AND meta @> '{"` + c[0] + `": 1}' ORDER BY e <-> '[1,1,1,1,1,1,1,1]' LIMIT 5`
		m := orderedCounts.FindStringSubmatch(s.awaitOrdered(search))
		if compared, _ := strconv.Atoi(m[3]); m[1] != c[1] || compared > 60 {
			t.Errorf("%s: %s", search, m[0])
		}
		s.same(search)
	}
}

// TestFurtherTreeBesideInvertedIndex filters by a B-tree beyond the limit of orders, and by a rarer tag that none of
// its rows has. The search goes through the tag's rows.
func TestFurtherTreeBesideInvertedIndex(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, c0 int, c1 int, c2 int, c3 int, meta jsonb, e vector(8))")
	s.run("INSERT INTO v SELECT g, g % 5, g % 5, g % 5, g % 5, jsonb_build_object('tag', g % 40), " + scattered + " FROM generate_series(1, 4000) g")
	s.run("CREATE INDEX ON v USING gin (meta jsonb_path_ops); CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	db.ready("near")
	const nearest = " ORDER BY e <-> '[1,1,1,1,1,1,1,1]' LIMIT 5"
	for c := range 4 {
		s.run(fmt.Sprintf("CREATE INDEX ON v (c%d); ANALYZE v", c))
		s.awaitOrdered(fmt.Sprintf("SELECT id FROM v WHERE c%d = 1"+nearest, c))
	}
	if m := orderedCounts.FindStringSubmatch(s.awaitOrdered(`SELECT id FROM v WHERE c3 = 1 AND meta @> '{"tag": 2}'` + nearest)); m[2] != "100" {
		t.Errorf("%s, want the tag's 100 codes", m[0])
	}
}

// TestOrderOfPrimaryKey searches tables whose primary key begins with the tenant, hashed by that or by the rest.
func TestOrderOfPrimaryKey(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	for _, key := range []string{"tenant", "id"} {
		s.run("CREATE TABLE v (tenant text, id int, e vector(8), PRIMARY KEY (tenant, id)) WITH (helios.shard_key = '" + key + "')")
		s.run("INSERT INTO v SELECT 't' || g % 20, g, " + scattered + " FROM generate_series(1, 3000) g")
		s.run("CREATE INDEX near ON v USING hnsw (e vector_ip_ops); ANALYZE v")
		db.ready("near")
		for tenant := range 3 {
			search := fmt.Sprintf("SELECT id FROM v WHERE tenant = 't%d' ORDER BY e <#> '[1,1,1,1,1,1,1,1]' LIMIT 10", tenant)
			if m := orderedCounts.FindStringSubmatch(s.awaitOrdered(search)); m[1] != "v_pkey" {
				t.Errorf("by %s: %s", key, m[0])
			} else if codes, _ := strconv.Atoi(m[2]); codes > 150+chunkSlack {
				t.Errorf("by %s: %s", key, m[0])
			}
			s.run(fmt.Sprintf("UPDATE v SET tenant = 't%d' WHERE id %% 300 = 7 + %[1]d", tenant))
			s.same(search)
		}
		s.run("DROP TABLE v")
	}
}

// chunkSlack is how many codes of other rows a search may scan beside the ends of its ranges, until those are packed.
const chunkSlack = 128

// TestOrderAgainstScan compares searches by an order with a scan over random changes of tenants and vectors, own
// and prepared writes, old snapshots, moves and crashes, with a cache from which most codes are spilled.
func TestOrderAgainstScan(t *testing.T) {
	fs, random := syncedRoot(t), rand.New(rand.NewPCG(1, 2))
	db := openWithCache(t, fs)
	defer func() { closeShard(t, db.Shard) }()
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, tenant int, e vector(8)); INSERT INTO v SELECT g, g % 20, " + scattered + " FROM generate_series(1, 3000) g")
	s.run("CREATE INDEX ON v (tenant); CREATE INDEX near ON v USING hnsw (e vector_cosine_ops); ANALYZE v")
	db.ready("near")
	write := func() string {
		first := random.IntN(3500)
		where := fmt.Sprintf(" WHERE id BETWEEN %d AND %d", first, first+random.IntN(200))
		return []string{
			"DELETE FROM v" + where, "UPDATE v SET tenant = (tenant + id) % 20" + where, "UPDATE v SET e = e * '[1,-1,2,1,1,-2,1,1]'" + where,
			fmt.Sprintf(`INSERT INTO v SELECT id, id %% 7, CASE WHEN id %% 30 > 0 THEN %s END FROM generate_series(%d, %d) id, LATERAL (SELECT id + %f AS g) x
				ON CONFLICT (id) DO UPDATE SET e = excluded.e, tenant = excluded.tenant`, scattered, first, first+150, random.Float64()),
			"UPDATE v SET tenant = tenant + id % 5 / 4 WHERE id % 4 > 0",
		}[random.IntN(5)]
	}
	search := func() string {
		return fmt.Sprintf("SELECT id FROM v WHERE tenant IN (%d, %d) ORDER BY e <=> '[%f,1,0,%f,0,0,1,0]', id LIMIT %d",
			random.IntN(7), random.IntN(20), random.NormFloat64(), random.NormFloat64(), []int{5, 40, 700}[random.IntN(3)])
	}
	compared, ordered := 0, 0
	compare := func(s *sqlSession) {
		t.Helper()
		text := search()
		if compared++; strings.Contains(s.run("EXPLAIN ANALYZE "+text), "in the order of") {
			ordered++
		}
		s.same(text)
	}
	const first = "SELECT id FROM v WHERE tenant = 1 ORDER BY e <=> '[1,1,1,1,1,1,1,1]' LIMIT 3"
	for round := range 6 {
		s.awaitOrdered(first)
		old := db.session()
		old.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM v")
		for range 6 {
			s.run(write())
			compare(s)
			compare(old)
		}
		old.run("COMMIT")
		s.run("BEGIN; " + write())
		compare(s)
		s.run("PREPARE TRANSACTION 'p'")
		if compare(s); round == 0 && len(db.orderFiles()) == 0 {
			t.Error("no codes are spilled")
		}
		if round%3 == 1 {
			crash := crashed(fs)
			closeShard(t, db.Shard)
			fs, db = crash, openWithCache(t, crash)
			s = db.session()
		}
		if s.run("COMMIT PREPARED 'p'"); round == 2 {
			if err := db.Ingest(t.Context(), db.moveAway()); err != nil {
				t.Fatal(err)
			}
			db.turnUnits(3, record.UnitOwned)
		}
		compare(s)
	}
	if t.Log(ordered, compared); 2*ordered < compared {
		t.Errorf("an order has served %d of %d searches", ordered, compared)
	}
}

// TestOrderBesideWriters builds and searches an order while another session changes the rows that it is read for.
func TestOrderBesideWriters(t *testing.T) {
	db := openWithCache(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s, writer := db.session(), db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, tenant int, e vector(8)); INSERT INTO v SELECT g, g % 10, " + scattered + " FROM generate_series(1, 2000) g")
	s.run("CREATE INDEX ON v (tenant); CREATE INDEX near ON v USING hnsw (e vector_l2_ops); ANALYZE v")
	db.ready("near")
	turns, failed := make(chan int, 4), make(chan error, 1)
	go func() {
		var err error
		for n := range turns {
			write := fmt.Sprintf("UPDATE v SET tenant = (tenant + id %% 2) %% 10, e = e * '[1,-1,1,1,-1,1,1,1]' WHERE id BETWEEN %d AND %[1]d + 30", n*97%2000)
			for _, text := range [][]string{{write}, {"BEGIN; " + write + "; PREPARE TRANSACTION 'p'", "COMMIT PREPARED 'p'"}}[n%2] {
				if err == nil {
					_, err = writer.try(t.Context(), text)
				}
			}
		}
		failed <- err
	}()
	search := func(n int) string {
		return fmt.Sprintf("SELECT id FROM v WHERE tenant = %d ORDER BY e <-> '[1,1,1,1,1,1,1,1]' LIMIT 100", n%10)
	}
	for n := range 120 {
		if turns <- n; n == 40 {
			s.awaitOrdered(search(n))
		}
		s.run("BEGIN ISOLATION LEVEL REPEATABLE READ")
		s.same(search(n))
		s.run("COMMIT")
	}
	close(turns)
	if err := <-failed; err != nil {
		t.Error(err)
	}
}

// TestOrderGetsArrivingRows moves a few units away before an order is built, and back afterwards.
func TestOrderGetsArrivingRows(t *testing.T) {
	db := openSQL(t, syncedRoot(t))
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, tenant int, e vector(8)); INSERT INTO v SELECT g, g % 20, " + scattered + " FROM generate_series(1, 3000) g")
	s.run("CREATE INDEX ON v (tenant); CREATE INDEX near ON v USING hnsw (e vector_l2_ops); ANALYZE v")
	db.ready("near")
	s.run("UPDATE v SET tenant = 3 WHERE id % 50 = 0; DELETE FROM v WHERE id % 7 = 0")
	const search = "SELECT id FROM v WHERE tenant IN (0, 3) ORDER BY e <-> '[1,1,1,1,1,1,1,1]' LIMIT 100"
	want, leaving := s.run("SET helios.vector_exact = on; "+search+"; RESET ALL"), slots()[:len(slots())/4]
	var copied []storage.Version
	for _, v := range db.versions() {
		if v.Key[0] == tablecodec.RowTag && tablecodec.UnitOfRowKey(v.Key) <= leaving[len(leaving)-1].N {
			copied = append(copied, v)
		}
	}
	db.turnUnits(2, record.UnitGone, leaving...)
	if err := db.DropUnits(t.Context(), leaving); err != nil {
		t.Fatal(err)
	}
	s.awaitOrdered(search)
	if s.same(search); s.run(search) == want {
		t.Fatal("no row of the result has left")
	}
	if err := db.Ingest(t.Context(), copied); err != nil {
		t.Fatal(err)
	}
	db.turnUnits(3, record.UnitOwned, leaving...)
	s.awaitOrdered(search)
	s.run("SET helios.recall_target = 0.9999")
	s.expect(search, want)
}

// TestOrderAfterDefinitions changes what an order's keys and vectors were computed from.
func TestOrderAfterDefinitions(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	const fill = "INSERT INTO v SELECT g, g % 20, " + scattered + " FROM generate_series(1, 2000) g"
	const function = "CREATE OR REPLACE FUNCTION team(int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT ($1 + %d) %% 30'"
	s.run("CREATE TABLE v (id int PRIMARY KEY, tenant int, e vector(8)); " + fill + "; " + fmt.Sprintf(function, 0))
	s.run("CREATE INDEX ON v (tenant); CREATE INDEX teams ON v (team(id)); CREATE INDEX near ON v USING hnsw (e vector_l2_ops); ANALYZE v")
	const order = " ORDER BY e <-> '[1,1,1,1,1,1,1,1]' LIMIT 10"
	searches := []string{"SELECT id FROM v WHERE tenant = 3" + order, "SELECT id FROM v WHERE team(id) = 3" + order}
	for _, changes := range [][]string{
		{"ALTER TABLE v ALTER tenant TYPE int USING (tenant + 1) % 20"},
		{"ALTER TABLE v ALTER e TYPE vector(8) USING e * '[1,-1,1,-1,1,-1,1,-1]'"},
		{"ALTER TABLE v ALTER tenant TYPE bigint"},
		{"ALTER TABLE v ADD extra float DEFAULT random()", "UPDATE v SET tenant = 3 WHERE id % 9 = 0"},
		{fmt.Sprintf(function, 1), "REINDEX INDEX teams"},
		{fmt.Sprintf(function, 2), "REINDEX INDEX CONCURRENTLY teams"},
		{"BEGIN; TRUNCATE v; " + strings.Replace(fill, "g % 20", "g % 19", 1) + "; COMMIT"},
	} {
		db.ready("near")
		for _, search := range searches {
			s.awaitOrdered(search)
		}
		for _, change := range changes {
			s.run(change)
		}
		db.ready("near")
		s.same(searches...)
	}
}

// TestOrdersAreLimited filters by more B-trees than an index may have orders for. The order of row keys serves
// the others.
func TestOrdersAreLimited(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, c0 int, c1 int, c2 int, c3 int, c4 int, e vector(8))")
	s.run("INSERT INTO v SELECT g, g % 20, g % 21, g % 22, g % 23, g % 24, " + scattered + " FROM generate_series(1, 2000) g")
	s.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	db.ready("near")
	for c := range 5 {
		s.run(fmt.Sprintf("CREATE INDEX ON v (c%d); ANALYZE v", c))
		search := fmt.Sprintf("SELECT id FROM v WHERE c%d = 1 ORDER BY e <-> '[1,1,1,1,1,1,1,1]' LIMIT 5", c)
		s.awaitOrdered(search)
		s.same(search)
	}
	if got := db.VectorIndexes()[0].OrderedBy; got != "v_c0_idx, v_c1_idx, v_c2_idx, v_pkey" {
		t.Errorf("the index has orders by %s", got)
	}
}

// TestSearchAfterManyOwnWrites holds that the index serves a transaction that has written more rows than a search
// holds, and that its rows count as its statement sees them.
func TestSearchAfterManyOwnWrites(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, tenant int, e vector(8)); INSERT INTO v SELECT g, g % 20, " + scattered + " FROM generate_series(1, 8000) g")
	s.run("CREATE INDEX ON v (tenant); CREATE INDEX near ON v USING hnsw (e vector_l2_ops); ANALYZE v")
	db.ready("near")
	const order = " ORDER BY e <-> '[1,0,1,0,1,0,1,0]', id LIMIT 20"
	searches := []string{"SELECT id, tenant FROM v" + order, "SELECT id FROM v WHERE tenant = 3" + order, "SELECT id FROM v WHERE id % 3 = 0" + order}
	s.awaitOrdered(searches[1])
	for _, write := range []string{
		"INSERT INTO v SELECT g, g % 20, " + scattered + " FROM generate_series(8001, 13000) g", "DELETE FROM v WHERE id % 8 < 5",
		"UPDATE v SET tenant = tenant + 1, e = CASE WHEN id % 9 > 0 THEN e + e END WHERE id > 3000",
	} {
		s.run("BEGIN; " + write)
		for _, search := range searches {
			if plan := s.run("EXPLAIN ANALYZE " + search); !strings.Contains(plan, "Vector Index near:") {
				t.Errorf("after %s:\n%s", write, plan)
			}
		}
		s.same(searches...)
		s.run("ROLLBACK")
	}
}
