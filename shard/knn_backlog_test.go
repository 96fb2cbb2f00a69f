package shard

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/heliosdb/helios/internal/test/vectordata"
)

// stalledOrders is a shard whose orders are built, and then resolve no note while stalled is set, because the sync of their
// first checkpoint does not end. It must run in fake time.
type stalledOrders struct {
	*sqlShard
	stalled atomic.Bool
}

func openStalledOrders(t *testing.T) *stalledOrders {
	db := new(stalledOrders)
	db.stalled.Store(true)
	db.sqlShard = openSQL(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		syncs := op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData
		for syncs && strings.Contains(op.Path, ordersDir) && db.stalled.Load() {
			time.Sleep(10 * time.Millisecond)
		}
		return nil
	})))
	return db
}

func (db *stalledOrders) close(t *testing.T) {
	db.stalled.Store(false)
	closeShard(t, db.Shard)
}

var (
	rowsRead     = regexp.MustCompile(`in the order of .* rows read=(\d+)`)
	rowsStreamed = regexp.MustCompile(`(?:Rows that the order lacks|Prepared rows): (\d+), of which read=(\d+)`)
)

// workOf returns the rows that a search through an order has streamed, and all rows that it has read.
func (s *sqlSession) workOf(search string) (streamed, read int) {
	s.t.Helper()
	plan := s.run("EXPLAIN ANALYZE " + search)
	m := rowsRead.FindStringSubmatch(plan)
	if m == nil {
		s.t.Fatalf("no order serves %.80s:\n%s", search, plan)
	}
	read, _ = strconv.Atoi(m[1])
	if m = rowsStreamed.FindStringSubmatch(plan); m != nil {
		more, _ := strconv.Atoi(m[2])
		streamed, _ = strconv.Atoi(m[1])
		read += more
	}
	return streamed, read
}

// After a bulk commit, and while it is prepared, a tenant's search considers only its own rows of it, and reads few.
func TestSearchOfOrderFarBehind(t *testing.T) {
	const rows, tenantRows = 8000, 500
	data, vectors := vectordata.NewEmbeddings(256, 1), make([]string, rows+1)
	for i := range vectors {
		vector, _ := data.At(i)
		vectors[i] = "'" + strings.ReplaceAll(fmt.Sprintf("%.3f", vector), " ", ",") + "'::vector"
	}
	search := "SELECT id, n FROM v WHERE tenant = 3 ORDER BY e <-> " + vectors[0] + " LIMIT 5"
	for _, c := range []struct {
		change   string
		streamed int
	}{
		{"INSERT INTO v SELECT -id, id / 500, n, e FROM v WHERE id % 3 = 0", 167},
		{"UPDATE v SET n = n + 1", tenantRows},
		{"UPDATE v SET e = w.e FROM v w WHERE w.id = 8001 - v.id AND v.id % 32 < 16", tenantRows / 2},
		{"UPDATE v SET tenant = (tenant + 1) % 16", tenantRows},
		{"DELETE FROM v WHERE id > 800", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			db := openStalledOrders(t)
			defer db.close(t)
			s := db.session()
			s.run("CREATE TABLE v (id int PRIMARY KEY, tenant int, n int, e vector(256)); CREATE INDEX ON v (tenant)")
			s.run("INSERT INTO v SELECT i, i % 16, 0, e FROM unnest(ARRAY[" + strings.Join(vectors[1:], ",") + "]) WITH ORDINALITY u(e, i)")
			s.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops); ANALYZE v")
			db.ready("near")
			s.awaitOrdered(search)
			db.sessionOf(RouterRole).run("BEGIN; " + c.change + "; PREPARE TRANSACTION 'hx:1:1:1'")
			logCommitted(t, db.Shard, "hx:1:1:1")
			for _, phase := range []string{"prepared", "resolved"} {
				if streamed, read := s.workOf(search); streamed != c.streamed || read > tenantRows/4 {
					t.Errorf("%s, %s: a search streams %d rows, and reads %d", c.change, phase, streamed, read)
				}
				if s.same(search); phase == "prepared" {
					db.sessionOf(RouterRole).run("COMMIT PREPARED 'hx:1:1:1'")
				}
			}
		})
	}
}

// Searches find what a scan does, at a new snapshot and an old one, while their orders are far behind drawn writes.
func TestOrdersFarBehindAgainstScan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openStalledOrders(t)
		defer db.close(t)
		s, old, random := db.session(), db.session(), rand.New(rand.NewPCG(3, 4))
		s.run("CREATE TABLE v (id int PRIMARY KEY, tenant int, m jsonb, tags int[], e vector(8))")
		s.run("INSERT INTO v SELECT g, g % 20, '{}', ARRAY[g % 19], " + scattered + " FROM generate_series(1, 3200) g")
		s.run("CREATE INDEX ON v (tenant); CREATE INDEX ON v USING gin (tags); CREATE INDEX near ON v USING hnsw (e vector_l2_ops); ANALYZE v")
		db.ready("near")
		var searches []string
		for _, op := range []string{"<->", "<=>"} { // the second has no index
			for _, where := range []string{"tenant = 3", "tenant IN (4, 5) AND m IS NOT NULL", "tags @> '{3}'", "id BETWEEN 900 AND 1200"} {
				search := fmt.Sprintf("SELECT id, tenant, m FROM v WHERE %s ORDER BY e %s '[1,0,1,0,-1,0,0.5,0]' LIMIT 10", where, op)
				s.awaitOrdered(search)
				searches = append(searches, search)
			}
		}
		s.run("UPDATE v SET m = '{\"a\": 1}' WHERE id % 4 > 0")
		old.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM v")
		for step := range 12 {
			s.run(drawnWrite(random) + fmt.Sprintf("; UPDATE v SET tags = ARRAY[id %% 7] WHERE id %% 97 = %d", step))
			s.run("BEGIN; " + drawnWrite(random))
			for _, search := range searches {
				if streamed, _ := s.workOf(search); streamed == 0 {
					t.Errorf("step %d: the order has caught up for %s", step, search)
				}
			}
			s.same(searches...)
			s.run("COMMIT")
			old.same(searches...)
		}
	})
}

// A search whose matches no index lists waits for its order instead of a scan, unless that makes no progress.
func TestSearchAwaitsOrder(t *testing.T) {
	const index = "CREATE INDEX near ON v USING hnsw (e vector_l2_ops)"
	for _, c := range []struct {
		index string
		stall time.Duration
	}{{"", time.Second}, {index, time.Second}, {"", time.Minute}, {index, time.Minute}} {
		synctest.Test(t, func(t *testing.T) {
			db := openStalledOrders(t)
			defer db.close(t)
			s := db.session()
			insert := "INSERT INTO v SELECT g, jsonb_build_object('t', g %% 100), " + scattered + " FROM generate_series(%d, %d) g"
			s.run("CREATE TABLE v (id int PRIMARY KEY, m jsonb, e vector(8)); " + fmt.Sprintf(insert, 1, 6000))
			if c.index != "" {
				s.run(c.index)
				db.ready("near")
			}
			const search = "SELECT id FROM v WHERE m->>'t' = '3' ORDER BY e <-> '[1,0,1,0,-1,0,0.5,0]' LIMIT 10"
			s.awaitOrdered(search)
			s.run(fmt.Sprintf(insert, 6001, 9000))
			defer time.AfterFunc(c.stall, func() { db.stalled.Store(false) }).Stop()
			if c.stall == time.Minute {
				if s.servedAtOnce(search) {
					t.Errorf("%v: the search has waited for a stalled order, or used it", c)
				}
			} else if streamed, read := s.workOf(search); streamed > 0 || read > 90 {
				t.Errorf("%v: a search streams %d rows, and reads %d", c, streamed, read)
			}
			s.same(search)
		})
	}
}
