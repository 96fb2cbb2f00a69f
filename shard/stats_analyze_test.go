package shard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/test/slowdisk"
	"github.com/heliosdb/helios/session"
)

// plan returns the lines of EXPLAIN (COSTS OFF), trimmed, with semicolons between.
func (s *sqlSession) plan(query string) string {
	s.t.Helper()
	lines := strings.Split(s.run("EXPLAIN (COSTS OFF) "+query), "|")
	for i := range lines {
		lines[i] = strings.TrimSpace(lines[i])
	}
	return strings.Join(lines, "; ")
}

// TestAnalyze holds that ANALYZE finds what is in a table, that it lasts, and that plans
// follow it.
func TestAnalyze(t *testing.T) {
	fs := vfs.NewMem()
	s := openSQL(t, fs)
	c := s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY, often int, seldom int, half text, pad text); CREATE INDEX ON t (often); CREATE INDEX ON t (seldom)")
	c.run("CREATE TABLE small (id int PRIMARY KEY, often int)")
	c.run("INSERT INTO t SELECT i, i % 4, i / 2, CASE WHEN i % 2 = 0 THEN 'x' END, repeat('p', 50) FROM generate_series(1, 5000) i")
	c.run("INSERT INTO small SELECT i, i FROM generate_series(1, 3) i")
	c.expect("SELECT reltuples FROM pg_class WHERE relname = 't'", "-1")
	before := c.plan("SELECT * FROM t WHERE often = 1")
	if !strings.Contains(before, "t_often_idx") {
		t.Errorf("nothing is known, and the plan is %s", before)
	}
	c.run("ANALYZE")
	c.expect("SELECT reltuples, relpages > 20 FROM pg_class WHERE relname = 't'", "5000 t")
	c.expect("SELECT attname, null_frac, avg_width, n_distinct FROM pg_stats WHERE tablename = 't' ORDER BY attname",
		"half 0.5 1 1|id 0 4 -1|often 0 4 4|pad 0 50 1|seldom 0 4 -0.5002")
	c.expect("SELECT array_length(most_common_vals, 1), array_length(histogram_bounds, 1) FROM pg_stats WHERE tablename = 't' AND attname IN ('id', 'often') ORDER BY attname", "- 101|4 -")
	c.expect("SELECT n_live_tup, n_mod_since_analyze, last_analyze IS NOT NULL FROM pg_stat_user_tables WHERE relname = 't'", "5000 0 t")
	for query, want := range map[string]string{
		"SELECT * FROM t WHERE often = 1":                              "Seq Scan on t; Filter: (often = 1)",
		"SELECT * FROM t WHERE seldom = 1":                             "Index Scan using t_seldom_idx on t; Index Cond: (seldom = 1)",
		"SELECT * FROM t WHERE often = 1 AND seldom = 1":               "Index Scan using t_seldom_idx on t; Index Cond: (seldom = 1); Filter: (often = 1)",
		"SELECT * FROM t WHERE seldom > 10":                            "Seq Scan on t; Filter: (seldom > 10)",
		"SELECT * FROM t WHERE seldom < 10":                            "Index Scan using t_seldom_idx on t; Index Cond: (seldom < 10)",
		"SELECT * FROM t WHERE seldom = 1 OR id < 9":                   "Index Scan using t_seldom_idx, t_pkey on t; Index Cond: ((seldom = 1)) OR ((id < 9)); Filter: ((seldom = 1) OR (id < 9))",
		"SELECT * FROM t WHERE seldom = 1 OR often = 9":                "Index Scan using t_seldom_idx, t_often_idx on t; Index Cond: ((seldom = 1)) OR ((often = 9)); Filter: ((seldom = 1) OR (often = 9))",
		"SELECT * FROM t WHERE seldom = 1 OR often = 1":                "Seq Scan on t; Filter: ((seldom = 1) OR (often = 1))",
		"SELECT * FROM small WHERE id = 2":                             "Index Scan using small_pkey on small; Index Cond: (id = 2)",
		"SELECT count(*) FROM small s JOIN t ON t.pad = s.often::text": "Aggregate; ->  Hash Join; Hash Cond: (pad = (often)::text); ->  Seq Scan on t; ->  Seq Scan on small s",
	} {
		if got := c.plan(query); got != want {
			t.Errorf("%s\n got %s\nwant %s", query, got, want)
		}
	}
	c.expect("SELECT count(*), sum(id) FROM t WHERE seldom = 1 OR id < 9 OR seldom BETWEEN 3 AND 6", "13 91")
	c.run("DELETE FROM t WHERE id > 100; ANALYZE t (id)")
	c.expect("SELECT reltuples FROM pg_class WHERE relname = 't'", "100")
	c.expect("SELECT count(*) FROM pg_stats WHERE tablename = 't'", "5")
	c.refused("ANALYZE t (nothing)", "42703")
	c.refused("ANALYZE nothing", "42P01")
	c.run("BEGIN; DROP TABLE small; COMMIT")
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	c = openSQL(t, fs).session()
	c.expect("SELECT relname, reltuples FROM pg_class WHERE relname IN ('t', 'small')", "t 100")
	c.expect("SELECT count(*) FROM pg_statistic", "5")
}

// TestSamplePart holds that a part of a large table is a fair one: its size is known from it,
// and its rows come from everywhere. That includes rows which the store has only in memory.
func TestSamplePart(t *testing.T) {
	t.Run("in files", func(t *testing.T) { checkSamplePart(t, 60_000, 60_000) })
	t.Run("in memory", func(t *testing.T) { checkSamplePart(t, 8_000, 0) })
	t.Run("in both", func(t *testing.T) { checkSamplePart(t, 9_000, 6_000) })
	t.Run("half in memory", func(t *testing.T) { checkSamplePart(t, 24_000, 13_000) })
}

func checkSamplePart(t *testing.T, rows, flushed int64) {
	s := sqlOn(t, openSlots(t, vfs.NewMem(), 0))
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY, pad text)")
	for first := int64(0); first < rows; first += 1000 { // the store would ingest a larger batch as a file
		c.run(fmt.Sprintf("INSERT INTO t SELECT i, md5(i::text) || md5((-i)::text) FROM generate_series(%d, %[1]d + 999) i", first))
		if first+1000 == flushed {
			if err := s.store().Flush(); err != nil {
				t.Fatal(err)
			}
		}
	}
	rel, _ := s.Catalog().Relation("public", "t")
	e := NewEngine(s.Shard, EngineOptions{Alone: true})
	tx, err := e.Begin(t.Context(), session.TxOptions{Info: c.Info()})
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Rollback(t.Context()) //nolint:errcheck // nothing was written
	got, err := tx.(*Tx).sample(t.Context(), rel, 500)
	if err != nil {
		t.Fatal(err)
	}
	if got.Total < 0.75*float64(rows) || got.Total > 1.25*float64(rows) || len(got.Rows) != 500 {
		t.Errorf("%d rows of %g", len(got.Rows), got.Total)
	}
	quarter := make([]int, 4)
	for _, row := range got.Rows {
		quarter[4*row[0].AsInt()/rows]++
	}
	if slices.Min(quarter) < 60 {
		t.Errorf("the quarters of the table have %v rows of the sample", quarter)
	}
}

// TestSampleOfBranch holds that a sample reads only a part of a large unit that a branch inherits, and does
// not count the rows that the parent has appended since.
func TestSampleOfBranch(t *testing.T) { synctest.Test(t, checkSampleOfBranch) }

// checkSampleOfBranch needs fake time: the collector would remove its overlay, which the catalog does not know.
func checkSampleOfBranch(t *testing.T) {
	const rows = 30_000
	s := sqlOn(t, openSlots(t, vfs.NewMem(), 0))
	defer closeShard(t, s.Shard)
	s.session().run(fmt.Sprintf(`CREATE TABLE parent (id int PRIMARY KEY, pad text); CREATE TABLE branch (id int PRIMARY KEY, pad text);
		INSERT INTO parent SELECT i, md5(i::text) || md5((-i)::text) FROM generate_series(1, %d) i`, rows))
	parent, _ := s.Catalog().Relation("public", "parent")
	branch, _ := s.Catalog().Relation("public", "branch")
	tb, err := s.table(t.Context(), s.Catalog(), branch)
	if err = errors.Join(err, s.store().Flush()); err != nil {
		t.Fatal(err)
	}
	lo, base := tablecodec.UnitPrefix(branch.StorageID(), 0), storage.OverlayPrefix(tablecodec.TablePrefix(parent.StorageID()))
	s.store().UpdateOverlays(map[storage.OverlayPrefix]storage.Overlay{storage.OverlayPrefix(lo): {Base: base, At: s.Visible()}}, nil)
	s.session().run(fmt.Sprintf("INSERT INTO parent SELECT id + %d, pad FROM parent", rows))
	if err := s.store().Flush(); err != nil {
		t.Fatal(err)
	}
	sn := s.store().Snapshot(s.Visible(), skipIntents)
	defer sn.Close()
	got := &sampling{t: tb, view: txn.View{Snapshot: sn}, flush: s.store().Flush, want: 500, most: 5000, out: &catalog.Sample{}}
	if err := got.sampleUnit(t.Context(), s.store(), lo, tablecodec.PrefixEnd(lo), true); err != nil {
		t.Fatal(err)
	}
	if got.seen > got.most || got.rows < 0.75*rows || got.rows > 1.25*rows {
		t.Errorf("%d of %d rows were read, and count as %g", got.seen, rows, got.rows)
	}
}

// TestAnalyzeReadsNoVectors: ANALYZE learns the widths and NULLs of large vectors from the rows' stubs.
func TestAnalyzeReadsNoVectors(t *testing.T) {
	disk := &slowdisk.Disk{FS: vfs.NewMem()}
	s := sqlOn(t, openSlots(t, disk, testSlots))
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY, a vector(768), b vector, h halfvec(600))")
	c.run(`INSERT INTO t SELECT i, v, v[:300], CASE WHEN i % 2 = 0 THEN v[:600] END
		FROM generate_series(1, 1000) i, LATERAL (SELECT array_agg(sin(i * j)) v FROM generate_series(1, 768) j) r`)
	mustFlush(t, s)
	disk.Bytes.Store(0)
	c.run("ANALYZE t")
	if got := disk.Bytes.Load(); got > 500_000 {
		t.Errorf("ANALYZE read %d bytes for 1,000 rows", got)
	}
	c.expect("SELECT string_agg(concat_ws(' ', attname, null_frac, avg_width / 10), ', ' ORDER BY attname) FROM pg_stats WHERE tablename = 't'",
		"a 0 307, b 0 120, h 0.5 240, id 0 0")
}

// TestAnalyzeRests: a table that grows steadily is analysed once a minute; one that has doubled at once.
func TestAnalyzeRests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openSQL(t, vfs.NewMem())
		defer closeShard(t, s.Shard)
		c := s.session()
		c.run("CREATE TABLE t (n int)")
		for _, step := range []struct {
			add  string
			wait time.Duration
			want string
		}{{"1000", 15 * time.Second, "1000"}, {"500", 15 * time.Second, "1000"}, {"0", time.Minute, "1500"}, {"1500", 15 * time.Second, "3000"}} {
			c.run("INSERT INTO t SELECT generate_series(1, " + step.add + ")")
			ctx, cancel := context.WithTimeout(t.Context(), step.wait)
			s.host.KeepStatistics(ctx)
			cancel()
			c.expect("SELECT reltuples FROM pg_class WHERE relname = 't'", step.want)
		}
		before := chargedBytes(s.Shard, "automatic analyze")
		if c.run("ANALYZE t"); before < 10*5500 || chargedBytes(s.Shard, "automatic analyze") != before {
			t.Errorf("the scheduler has %d bytes for 5,500 rows, or has counted a client's ANALYZE", before)
		}
	})
}

// TestAnalyzeByItself: tables are analysed though their database's owner may not log in, or has no
// session left.
func TestAnalyzeByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openSQL(t, vfs.NewMem())
		defer closeShard(t, s.Shard)
		c := s.session()
		for _, options := range []string{"NOLOGIN", "LOGIN CONNECTION LIMIT 0"} {
			c.run("DROP TABLE IF EXISTS t; CREATE TABLE t (id int PRIMARY KEY)")
			c.run("CREATE ROLE app; ALTER DATABASE heliosdb OWNER TO app; ALTER ROLE app " + options)
			c.run("INSERT INTO t SELECT generate_series(1, 100)")
			ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
			s.host.KeepStatistics(ctx)
			cancel()
			c.expect("SELECT reltuples FROM pg_class WHERE relname = 't'", "100")
			c.run("ALTER DATABASE heliosdb OWNER TO helios; DROP ROLE app")
		}
	})
}

// TestAnalyzeAfterLongLoad: an ANALYZE beside an open load sees no rows, so the load must still cause one
// when it commits.
func TestAnalyzeAfterLongLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openSQL(t, vfs.NewMem())
		defer closeShard(t, s.Shard)
		c := s.session()
		c.run("CREATE TABLE t (n int)")
		for _, text := range []string{"BEGIN; INSERT INTO t SELECT generate_series(1, 1000)", "COMMIT"} {
			c.run(text)
			ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
			s.host.KeepStatistics(ctx)
			cancel()
		}
		c.expect("SELECT reltuples FROM pg_class WHERE relname = 't'", "1000")
	})
}
