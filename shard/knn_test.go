package shard

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/internal/vector/vecstore"
	"github.com/heliosdb/helios/session"
)

// ready waits until an index is filled, and statements that begin now use it.
func (s *sqlShard) ready(name string) *vecindex.Index {
	s.t.Helper()
	for {
		for rel := range s.Catalog().Relations() {
			if rel.Virtual {
				continue
			}
			t, err := s.table(s.t.Context(), s.Catalog(), rel)
			if err != nil {
				s.t.Fatal(err)
			}
			for _, x := range t.Vectors {
				if x.Name != name {
					continue
				}
				ix, err := s.vectors.Index(s.t.Context(), x)
				if err != nil || ix == nil {
					s.t.Fatalf("index %s: %v", name, err)
				}
				if ix.View().Serves(uint64(s.Visible())) { // the index knows of a record before the store does
					return ix
				}
			}
		}
		select {
		case <-time.After(time.Millisecond):
		case <-s.t.Context().Done():
			s.t.Fatal(context.Cause(s.t.Context()))
		}
	}
}

// TestDroppedIndexGivesMemoryBack holds that vectors of an index that is gone leave their cache space
// to those of others.
func TestDroppedIndexGivesMemoryBack(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(3)); INSERT INTO v SELECT g, ARRAY[g, g % 7, g % 5]::vector FROM generate_series(1, 500) g")
	for _, drop := range []string{"DROP INDEX v_e_idx", "DROP TABLE v"} {
		s.run("CREATE INDEX v_e_idx ON v USING hnsw (e vector_l2_ops)")
		db.ready("v_e_idx")
		s.run("SELECT id FROM v ORDER BY e <-> '[1,2,3]' LIMIT 5")
		if got := db.vectors.Cache.Used(); got < 500*3*4 {
			t.Fatalf("the index keeps %d bytes", got)
		}
		s.run(drop)
		for db.vectors.Cache.Used() > 0 {
			select {
			case <-time.After(time.Millisecond):
			case <-t.Context().Done():
				t.Fatalf("after %s %d bytes are kept", drop, db.vectors.Cache.Used())
			}
		}
	}
}

// TestCommitKeepsItsVector holds that the index gets a new row's vector, and none that was taken back.
func TestCommitKeepsItsVector(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(3)); CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	db.ready("near")
	s.run("INSERT INTO v VALUES (1, '[2,2,2]')")
	if got := db.vectors.Cache.Used(); got != 3*4 {
		t.Errorf("the index keeps %d bytes", got)
	}
	s.run("BEGIN; INSERT INTO v VALUES (2, '[9,9,9]'); SAVEPOINT p; UPDATE v SET e = '[1,1,1]' WHERE id = 2; ROLLBACK TO p; COMMIT")
	s.expect("SELECT id FROM v ORDER BY e <-> '[1,1,1]' LIMIT 1", "1")
}

// TestStandbyHasIndexes holds that a standby has read the vector indexes and their rows before it
// leads, and anybody searches.
func TestStandbyHasIndexes(t *testing.T) {
	primary := openSQL(t, vfs.NewMem())
	defer closeShard(t, primary.Shard)
	s := primary.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(3)); INSERT INTO v SELECT g, ARRAY[g, g % 7, g % 5]::vector FROM generate_series(1, 500) g")
	s.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	primary.ready("near")
	state := exported(t, primary.Shard)
	standby := openStandby(t, syncedRoot(t))
	defer closeShard(t, standby)
	if err := standby.Import(t.Context(), state.at, state.all); err != nil {
		t.Fatal(err)
	}
	for {
		if all := standby.VectorIndexes(); len(all) == 1 && all[0].Ready && all[0].Rows == 500 && standby.vectors.Cache.Used() >= primary.vectors.Cache.Used() {
			return
		}
		select {
		case <-time.After(time.Millisecond):
		case <-t.Context().Done():
			t.Fatal(context.Cause(t.Context()))
		}
	}
}

// TestNearest compares searches by an index with the same ones over all rows, while rows come,
// change and go, whether the cache budget covers its codes or not.
func TestNearest(t *testing.T) {
	for _, room := range []int64{vecstore.CacheBytes, 1 << 12} {
		t.Run(fmt.Sprintf("room=%d", room), func(t *testing.T) { searches(t, room) })
	}
}

func searches(t *testing.T, room int64) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	db.vectors.Cache = vecindex.NewRoom(room)
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(3), k int)")
	s.run("INSERT INTO v SELECT g, ARRAY[g * 7 % 101, g * 13 % 89, g % 67]::vector, g % 10 FROM generate_series(1, 3000) g")
	for _, class := range []string{"l2", "ip", "cosine"} {
		s.run(fmt.Sprintf("CREATE INDEX v_%s ON v USING hnsw (e vector_%s_ops)", class, class))
		if ix := db.ready("v_" + class); ix.View().Lists() == 0 {
			t.Errorf("%s: 3000 rows without a list", class)
		}
	}
	for name, on := range map[string]string{"part": "(e vector_l2_ops) WHERE k < 5", "half": "((e::halfvec(3)) halfvec_cosine_ops)"} {
		s.run(fmt.Sprintf("CREATE INDEX v_%s ON v USING hnsw %s", name, on))
		if ix := db.ready("v_" + name); ix.View().Lists() == 0 {
			t.Errorf("%s: no lists", name)
		}
	}
	id := 3000
	rapid.Check(t, func(t *rapid.T) {
		vector := func() string {
			x := rapid.SliceOfN(rapid.IntRange(-5, 100), 3, 3).Draw(t, "x")
			return fmt.Sprintf("'[%d,%d,%d]'", x[0], x[1], x[2])
		}
		key := rapid.IntRange(1, id).Draw(t, "key")
		switch rapid.IntRange(0, 5).Draw(t, "change") {
		case 0:
			id++
			s.run(fmt.Sprintf("INSERT INTO v VALUES (%d, %s, %d)", id, vector(), id%10))
		case 1:
			s.run(fmt.Sprintf("UPDATE v SET e = %s WHERE id = %d", vector(), key))
		case 2:
			s.run(fmt.Sprintf("UPDATE v SET k = k + 1 WHERE id = %d", key))
		case 3:
			s.run(fmt.Sprintf("DELETE FROM v WHERE id = %d", key))
		}
		op := rapid.SampledFrom([]string{"<->", "<=>", "<#>"}).Draw(t, "op")
		distance := fmt.Sprintf("%s %s %s", rapid.SampledFrom([]string{"e", "e::halfvec(3)"}).Draw(t, "of"), op, vector())
		within := fmt.Sprintf("WHERE %s < %s AND id <> 5", distance, map[string]string{"<->": "30", "<=>": "0.05", "<#>": "-4000"}[op])
		where := rapid.SampledFrom([]string{"", "WHERE k = 3", "WHERE k < 5 AND id > 600", "WHERE k < 5", "WHERE id = 77", within}).Draw(t, "where")
		query := fmt.Sprintf("SELECT id, (%s)::text FROM v %s ORDER BY %s LIMIT %d", distance, where, distance, rapid.IntRange(1, 30).Draw(t, "limit"))
		s.run("SET helios.recall_target = 0.9999")
		got := s.run(query)
		s.run("SET helios.vector_exact = on")
		want := s.run(query)
		s.run("RESET ALL")
		if strings.Count(got, "|") != strings.Count(want, "|") {
			t.Fatalf("%s\n got %s\nwant %s", query, got, want)
		}
		if got != want {
			t.Errorf("%s\n got %s\nwant %s", query, got, want)
		}
	})
	db.sound()
	if read := strings.Contains(s.run("EXPLAIN ANALYZE SELECT id FROM v ORDER BY e <-> '[1,2,3]' LIMIT 5"), "lists read="); read != (room < vecstore.CacheBytes) {
		t.Errorf("lists are read from the store: %v", read)
	}
}

// same holds that searches by the index return what comparing all rows returns.
func (s *sqlSession) same(queries ...string) {
	s.t.Helper()
	for _, q := range queries {
		s.run("SET helios.vector_exact = on")
		want := s.run(q)
		s.run("SET helios.vector_exact = off; SET helios.recall_target = 0.9999")
		s.expect(q, want)
		s.run("RESET helios.recall_target")
	}
}

// TestNearestBy holds which index a search goes by.
func TestNearestBy(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(3), k int)")
	for name, on := range map[string]string{
		"whole": "(e vector_l2_ops)", "part": "(e vector_l2_ops) WHERE k = 3", "taxi": "(e vector_l1_ops)",
		"half": "((e::halfvec(3)) halfvec_l2_ops)", "sub": "((subvector(e, 1, 2)::vector(2)) vector_cosine_ops) WHERE k IS NOT NULL",
	} {
		s.run(fmt.Sprintf("CREATE INDEX %s ON v USING hnsw %s", name, on))
	}
	for _, c := range []struct{ where, distance, index string }{
		{"", "e <-> '[1,2,3]'", "whole"},
		{"WHERE k = 3 AND id > 5", "'[1,2,3]' <-> e", "part"},
		{"WHERE k = 4", "e <-> '[1,2,3]'", "whole"},
		{"", "e <=> '[1,2,3]'", ""},
		{"", "e <+> '[1,2,3]'", "taxi"},
		{"", "e::halfvec(3) <-> '[1,2,3]'", "half"},
		{"", "e::halfvec <-> '[1,2,3]'", ""},
		{"WHERE k = 4", "subvector(e, 1, 2)::vector(2) <=> '[1,2]'", "sub"},
		{"", "subvector(e, 1, 2)::vector(2) <=> '[1,2]'", ""},
	} {
		plan := s.run(fmt.Sprintf("EXPLAIN SELECT id FROM v %s ORDER BY %s LIMIT 3", c.where, c.distance))
		_, after, _ := strings.Cut(plan, "Nearest Scan using ")
		if got, _, _ := strings.Cut(after, " "); got != c.index {
			t.Errorf("%s ORDER BY %s goes by %q, want %q", c.where, c.distance, got, c.index)
		}
	}
}

// TestNearestOfUnion holds that a search whose condition is an OR over indexed columns finds the
// nearest rows of all its parts, and that the index stays in memory.
func TestNearestOfUnion(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(3), a int, b int)")
	s.run("INSERT INTO v SELECT g, ARRAY[g * 7919 % 1009, g * 6101 % 997, g * 5381 % 991]::vector, g % 20, g / 20 % 20 FROM generate_series(1, 20000) g")
	s.run("CREATE INDEX ON v (a); CREATE INDEX ON v (b); CREATE INDEX near ON v USING hnsw (e vector_l2_ops); ANALYZE v")
	ix := db.ready("near")
	for _, where := range []string{"a = 1 AND id % 1000 = 999 OR b = 2", "a = 1 OR b = 2"} {
		if plan := s.run("EXPLAIN SELECT id FROM v WHERE " + where); !strings.Contains(plan, "using v_a_idx, v_b_idx") {
			t.Errorf("%s does not go by both indexes: %s", where, plan)
		}
		query := "SELECT id FROM v WHERE " + where + " ORDER BY e <-> '[500,500,500]' LIMIT 10"
		s.run("SET helios.vector_exact = on")
		nearest := strings.Split(s.run(query), "|")
		s.run("RESET helios.vector_exact")
		for range 2 { // the second time by what the first has found out
			got := strings.Split(s.run(query), "|")
			wrong := slices.DeleteFunc(slices.Clone(got), func(id string) bool { return slices.Contains(nearest, id) })
			if len(got) != 10 || len(wrong) > 2 {
				t.Errorf("%s gives %v, want %v", query, got, nearest)
			}
		}
	}
	if db.ready("near") != ix {
		t.Error("the index was read anew")
	}
}

// TestNearestUndefined holds that rows whose distance is not a number come after all others, and
// before those without a vector.
func TestNearestUndefined(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	for _, c := range []struct{ class, few, many, distance string }{
		{"cosine", "[1,2,3]", "[1e-30,1e-30,1e-30]", "e <=> '[1,-1,0]'"},
		{"ip", "[1,2,3]", "[3e38,-3e38,0]", "e <#> '[3,3,0]'"},
	} {
		for _, rows := range []int{100, 3000} { // without lists, and with some
			s.run("DROP TABLE IF EXISTS v; CREATE TABLE v (id int PRIMARY KEY, e vector(3), k int)")
			s.run(fmt.Sprintf("INSERT INTO v SELECT g, CASE WHEN g %% %d < 3 THEN '%s'::vector WHEN g %% 50 > 3 THEN '%s'::vector END, g %% 5 FROM generate_series(0, %d) g",
				rows, c.few, c.many, rows-1))
			s.run(fmt.Sprintf("CREATE INDEX near ON v USING hnsw (e vector_%s_ops)", c.class))
			db.ready("near")
			for _, where := range []string{"", "WHERE k < 2"} {
				query := fmt.Sprintf("SELECT id, (%s)::text FROM v %s ORDER BY %s, id LIMIT 10", c.distance, where, c.distance)
				s.same(query)
				if got := strings.Count(s.run(query), "|"); got != 9 {
					t.Errorf("%s gives %d rows", query, got+1)
				}
			}
		}
	}
}

// TestNearestMemory holds that the rows of a search count for its statement until it has ended, and
// that those which are too many for it are found without the index.
func TestNearestMemory(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	e := NewEngine(db.Shard, EngineOptions{Alone: true})
	db.host = session.NewHost(session.Options{Engine: func() (session.Engine, error) { return e, nil }, StatementMemory: 2 << 20})
	s := db.session()
	s.run("SET work_mem = '64kB'")
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(3), x text)")
	s.run("INSERT INTO v SELECT g, ARRAY[g, 0, 0]::vector, repeat('x', 2500) FROM generate_series(1, 4000) g")
	s.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	db.ready("near")
	for _, c := range []struct {
		query, want string
		indexed     bool
	}{
		{"SELECT count(x) FROM v WHERE e <-> '[0,0,0]' < 200.5", "200", true},
		{"SELECT count(x) FROM v WHERE e <-> '[0,0,0]' < 900.5", "900", false},
		{"SELECT sum(n) FROM generate_series(1, 9) g, LATERAL (SELECT count(x) n FROM v WHERE e <-> ARRAY[0, 0, g * 0.001]::vector < 200.5) r", "1800", true},
	} {
		s.expect(c.query, c.want)
		plan := s.run("EXPLAIN ANALYZE " + c.query)
		if got := strings.Contains(plan, "Vector Index near"); got != c.indexed {
			t.Errorf("%s goes by the index: %v\n%s", c.query, got, plan)
		}
	}
}

// TestNearestSees holds that a search sees what its transaction does, whatever the index has
// heard of: own writes, undecided transactions, older snapshots, and all of it after a crash.
func TestNearestSees(t *testing.T) {
	fs := syncedRoot(t)
	db := openSQL(t, fs)
	s, other := db.session(), db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(3))")
	s.run("CREATE INDEX near ON v USING ivfflat (e) WITH (lists = 100)")
	s.run("INSERT INTO v SELECT g, ARRAY[g % 101, g % 89, g % 67]::vector FROM generate_series(1, 1500) g")
	s.run("INSERT INTO v VALUES (5000, NULL)")
	db.ready("near")
	const nearest = "SELECT id FROM v ORDER BY e <-> '[200,200,200]' LIMIT 2"
	if plan := s.run("EXPLAIN ANALYZE " + nearest); !strings.Contains(plan, "Nearest Scan using near on v") || !strings.Contains(plan, "Vector Index near: lists=") {
		t.Errorf("EXPLAIN ANALYZE: %s", plan)
	}
	s.run("BEGIN; INSERT INTO v VALUES (2001, '[200,200,200]'), (2002, '[200,200,201]')")
	s.expect(nearest, "2001|2002")
	s.run("DELETE FROM v WHERE id = 2001")
	s.same(nearest)
	s.run("ROLLBACK")

	other.run("BEGIN ISOLATION LEVEL REPEATABLE READ")
	before := other.run(nearest)
	s.run("INSERT INTO v VALUES (2001, '[200,200,200]')")
	s.run("BEGIN; INSERT INTO v VALUES (2002, '[200,200,200]'); UPDATE v SET e = '[0,0,0]' WHERE id = 2001; PREPARE TRANSACTION 'p'")
	other.expect(nearest, before)
	other.run("COMMIT")
	s.same(nearest)
	db.sound()

	crash := crashed(fs)
	closeShard(t, db.Shard)
	db = openSQL(t, crash)
	s = db.session()
	s.same(nearest)
	db.sound()
	s.run("COMMIT PREPARED 'p'")
	s.same(nearest, "SELECT count(*) FROM (SELECT 1 FROM v ORDER BY e <-> '[0,0,0]' LIMIT 300) x")

	s.run("CREATE TABLE h (id int PRIMARY KEY, e halfvec(3)); INSERT INTO h SELECT g, ARRAY[g % 101, g % 89, g % 67]::real[]::halfvec FROM generate_series(1, 1500) g")
	s.run("CREATE INDEX half ON h USING hnsw (e halfvec_cosine_ops)")
	if db.ready("half").View().Lists() == 0 {
		t.Error("halfvec: 1500 rows without a list")
	}
	s.same("SELECT id FROM h ORDER BY e <=> '[1,2,3]' LIMIT 5")

	s.run("TRUNCATE v")
	s.expect(nearest, "")
	s.run("INSERT INTO v VALUES (1, '[1,2,3]')")
	s.expect(nearest, "1")
	db.sound()
	closeShard(t, db.Shard)
}

// TestNearestMoves holds that entries go with the rows of units that leave, and come with
// those that arrive: searches then find by the index what comparing all rows finds.
func TestNearestMoves(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	a := s.session()
	a.run("CREATE TABLE v (id int PRIMARY KEY, e vector(3))")
	a.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	a.run("INSERT INTO v SELECT g, ARRAY[g % 101, g % 89, g % 67]::vector FROM generate_series(1, 2000) g")
	a.run("UPDATE v SET e = '[1,1,1]' WHERE id % 100 = 0; DELETE FROM v WHERE id % 100 = 1")
	ix := s.ready("near")

	copied := s.moveAway()
	const nearest = "SELECT id FROM v ORDER BY e <-> '[1,1,1]' LIMIT 25"
	a.expect(nearest, "")
	if err := s.Ingest(t.Context(), copied); err != nil {
		t.Fatal(err)
	}
	a.expect(nearest, "") // copied, not yet owned
	s.turnUnits(3, record.UnitOwned)
	a.same(nearest, "SELECT id FROM v ORDER BY e <-> '[50,40,30]' LIMIT 100")
	if got := ix.View().Rows(); got != 1980 {
		t.Errorf("the index has %d rows, want 1980", got)
	}
	s.sound()
}

// TestNearestSettings holds what pgvector's settings do: asked to go farther than usual, a search
// by an index finds more; asked to go less far, it still finds as much as helios.recall_target says,
// and as many rows as there are.
func TestNearestSettings(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(3), f vector(3))")
	s.run("INSERT INTO v SELECT g, e, e FROM (SELECT g, ARRAY[g * 7919 % 1009, g * 6101 % 997, g * 5381 % 991]::vector e " +
		"FROM generate_series(1, 8000) g) r")
	s.run("CREATE INDEX graph ON v USING hnsw (e vector_l2_ops)")
	s.run("CREATE INDEX lists ON v USING ivfflat (f vector_l2_ops) WITH (lists = 64)")
	db.ready("graph")
	db.ready("lists")
	rel, err := db.Catalog().Resolve([]string{"public"}, sql.Name{"v"})
	if err != nil {
		t.Fatal(err)
	}
	recall := func(index string) float64 {
		for _, x := range rel.AllIndexes() {
			if x.Name == index {
				return s.Info().Recall(x)
			}
		}
		t.Fatalf("there is no index %s", index)
		return 0
	}
	for _, c := range []struct {
		set, index string
		want       float64
	}{
		{"", "graph", 0.95},
		{"hnsw.ef_search = 10", "graph", 0.95},
		{"hnsw.ef_search = 80", "graph", 0.975},
		{"hnsw.ef_search = 1000", "graph", 0.998},
		{"hnsw.ef_search = 1000", "lists", 0.95},
		{"helios.recall_target = 0.8; SET hnsw.ef_search = 400", "graph", 0.98},
		{"ivfflat.probes = 8", "lists", 0.95},
		{"ivfflat.probes = 16", "lists", 0.975},
		{"ivfflat.probes = 63", "lists", 1 - 0.05*8/63},
		{"ivfflat.probes = 64", "lists", 1},
		{"ivfflat.probes = 64", "graph", 0.95},
		{"helios.vector_exact = on", "graph", 1},
		{"enable_indexscan = off", "graph", 1},
	} {
		if c.set != "" {
			s.run("SET " + c.set)
		}
		if got := recall(c.index); math.Abs(got-c.want) > 1e-9 {
			t.Errorf("with %q a search by %s aims at %v, want %v", c.set, c.index, got, c.want)
		}
		s.run("RESET ALL")
	}

	const nearest = "SELECT id FROM v ORDER BY %s <-> '[500,500,500]' LIMIT 50"
	byGraph, byLists := fmt.Sprintf(nearest, "e"), fmt.Sprintf(nearest, "f")
	probed := func() (lists int) {
		for at := 100; at < 1000; at += 100 {
			plan := s.run(fmt.Sprintf("EXPLAIN ANALYZE SELECT id FROM v ORDER BY e <-> '[%d,500,%d]' LIMIT 20", at, 1000-at))
			_, after, _ := strings.Cut(plan, "Vector Index graph: lists=")
			var n int
			if _, err := fmt.Sscanf(after, "%d/", &n); err != nil {
				t.Fatalf("%v in %s", err, plan)
			}
			lists += n
		}
		return lists
	}
	usual := probed()
	s.run("SET hnsw.ef_search = 1000")
	if more := probed(); more <= usual {
		t.Errorf("%d lists were searched, and %d for hnsw.ef_search = 1000", usual, more)
	}
	s.run("SET hnsw.ef_search = 1; SET ivfflat.probes = 1")
	for _, q := range []string{byGraph, byLists} {
		if got := strings.Count(s.run(q), "|") + 1; got != 50 {
			t.Errorf("%s gives %d rows", q, got)
		}
	}
	s.run("SET ivfflat.probes = 64")
	got := s.run(byLists)
	s.run("SET helios.vector_exact = on")
	s.expect(byLists, got)
}

// TestWithin holds that a search for all rows within a distance finds, by an index, what comparing
// all rows finds, whatever else the filter says, and that lists which are too far away are left out.
func TestWithin(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(3), k int)")
	s.run("INSERT INTO v SELECT g, ARRAY[g * 7919 % 1009, g * 6101 % 997, g * 5381 % 991]::vector, g % 10 FROM generate_series(1, 8000) g")
	s.run("INSERT INTO v VALUES (9001, NULL, 1), (9002, '[0,0,0]', 1), (9003, '[100,100,100]', 1), (9004, '[103,104,100]', 1)")
	for name, class := range map[string]string{"near": "vector_l2_ops", "angle": "vector_cosine_ops", "product": "vector_ip_ops"} {
		s.run(fmt.Sprintf("CREATE INDEX %s ON v USING hnsw (e %s)", name, class))
		db.ready(name)
	}
	plan := s.run("EXPLAIN ANALYZE SELECT id FROM v WHERE e <-> '[100,100,100]' < 60")
	var searched, lists, codes int
	_, after, _ := strings.Cut(plan, "Vector Index near: lists=")
	if _, err := fmt.Sscanf(after, "%d/%d codes=%d", &searched, &lists, &codes); err != nil ||
		!strings.Contains(plan, "Distance Scan using near on v") || searched > lists/3 {
		t.Errorf("%v, %d of %d lists: %s", err, searched, lists, plan)
	}
	compare := func(query string) {
		t.Helper()
		got := s.run(query)
		s.run("SET helios.vector_exact = on")
		s.expect(query, got)
		s.run("RESET helios.vector_exact")
	}
	for _, where := range []string{
		"e <-> '[100,100,100]' < 5", "e <-> '[100,100,100]' <= 5", "e <-> '[100,100,100]' <= 0", "0 >= e <-> '[100,100,100]'", "e <-> '[1,1,1]' < -1",
		"e <-> '[0,0,0]' <= 'Infinity'", "e <-> '[500,500,500]' < 2000", "e <=> '[3,2,1]' < 0.003 AND k = 3", "e <=> '[0,0,0]' < 1", "e <=> '[1,1,1]' <= 'NaN'",
		"e <#> '[1,1,1]' < -2700", "e <#> '[1,1,1]' <= 0 AND id > 8990", "e <-> '[1,2,3]' < NULL", "NOT e <-> '[1,2,3]' < 1500", "id = 9003 AND e <-> '[1,2,3]' < 500",
	} {
		compare("SELECT id FROM v WHERE " + where + " ORDER BY id")
		compare("SELECT count(*), sum(k) FROM v WHERE " + where)
	}
	compare("SELECT a.id, b.id FROM v a JOIN v b ON a.e <-> b.e < 20 WHERE a.id < 20 ORDER BY 1, 2")
	compare("SELECT a.id, n.* FROM v a, LATERAL (SELECT count(*) FROM v b WHERE a.e <-> b.e < 50) n WHERE a.id < 20 ORDER BY 1")
	s.run("CREATE TABLE place (id int PRIMARY KEY, e vector(2))") // far from zero, and near one another
	s.run("INSERT INTO place SELECT g, ARRAY[48.8 + g % 90 * 0.0001, 2.3 + g / 90 * 0.0001]::vector FROM generate_series(1, 8000) g")
	s.run("CREATE INDEX around ON place USING hnsw (e vector_l2_ops)")
	db.ready("around")
	for i := range 50 {
		compare(fmt.Sprintf("SELECT id FROM place WHERE e <-> (SELECT e FROM place WHERE id = %d) < 0.0003 ORDER BY id", 1+i*157))
	}
	for _, change := range []string{"UPDATE v SET k = k + 1, e = e", "DELETE FROM v"} {
		var got [2]string
		for i, exact := range []string{"off", "on"} {
			s.run("BEGIN; SET LOCAL helios.vector_exact = " + exact + "; INSERT INTO v VALUES (9005, '[200,200,200]', 0)")
			s.run(change + " WHERE e <-> '[200,200,200]' < 100")
			got[i] = s.run("SELECT count(*), sum(k), sum(id) FROM v")
			s.run("ROLLBACK")
		}
		if got[0] != got[1] {
			t.Errorf("%s leaves %s by the index, %s without", change, got[0], got[1])
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		at := rapid.SliceOfN(rapid.IntRange(-100, 1100), 3, 3).Draw(t, "at")
		query := fmt.Sprintf("SELECT id FROM v WHERE e <-> '[%d,%d,%d]' < %d ORDER BY id", at[0], at[1], at[2], rapid.IntRange(0, 300).Draw(t, "within"))
		got := s.run(query)
		s.run("SET helios.vector_exact = on")
		want := s.run(query)
		s.run("RESET helios.vector_exact; UPDATE v SET e = e WHERE id = " + fmt.Sprint(rapid.IntRange(1, 8000).Draw(t, "id")))
		if got != want {
			t.Fatalf("%s\n got %s\nwant %s", query, got, want)
		}
	})
}
