package router_test

import (
	"fmt"
	"testing"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
)

// TestExchange changes primary keys of tables in memory and in files. The rows travel in rounds of about
// a megabyte, and keep their values, write times and indexes.
func TestExchange(t *testing.T) {
	const rows = 12_000
	for _, c := range []struct {
		shards int
		spill  int64
	}{{3, 0}, {3, 128 << 10}, {1, 0}} {
		w := newWorld(t, c.shards)
		for _, n := range w.nodes {
			w.spill = c.spill
			n.stop()
			n.start()
		}
		r := w.newRouter(1)
		s := w.connect(r)
		s.must("CREATE TABLE t (id int, n int, tags int[], pad text); CREATE INDEX ON t (n); CREATE INDEX ON t USING gin (tags)")
		s.must(fmt.Sprintf("INSERT INTO t SELECT g, -g, ARRAY[g %% 100], repeat('x', 300) FROM generate_series(1, %d) g", rows))
		s.must("ALTER TABLE t ADD COLUMN later int NOT NULL DEFAULT 7")
		const summary = "SELECT count(*), sum(id), sum(n), sum(later), sum(length(pad)) FROM t"
		before := s.must(summary)
		written := func() (sum uint64) {
			rel, _ := r.Catalog().Relation("public", "t")
			prefix := tablecodec.TablePrefix(rel.StorageID())
			for _, n := range w.nodes {
				it := n.now().shard.ExportUnits(prefix, tablecodec.PrefixEnd(prefix))
				for it.Next() {
					sum += uint64(it.Version().WriteTime)
				}
				if err := it.Close(); err != nil {
					t.Fatal(err)
				}
			}
			return sum
		}
		writeTimes := written()

		s.must("BEGIN; UPDATE t SET id = 5 WHERE id = 6; SAVEPOINT a")
		s.gives("ALTER TABLE t ADD PRIMARY KEY (id)", `ERROR 23505: could not create unique index "t_pkey"`)
		s.must("ROLLBACK TO a; DELETE FROM t WHERE n = -5; ALTER TABLE t ADD PRIMARY KEY (later, id)")
		s.gives("SELECT n FROM t WHERE later = 7 AND id = 5", "-6\n")
		s.must("UPDATE t SET n = 1 WHERE id = 5")
		s.gives("SELECT id FROM t WHERE n = 1", "5\n")
		s.gives("SELECT count(*) FROM t", fmt.Sprintln(rows-1))
		s.gives("INSERT INTO t (id) VALUES (9)", "ERROR 23505")
		s.must("ROLLBACK")

		trips := r.Stats().RoundTrips
		s.must("ALTER TABLE t ADD PRIMARY KEY (id)")
		if trips = r.Stats().RoundTrips - trips; trips > 18 {
			t.Errorf("%+v: %d round trips", c, trips)
		}
		if s.must(summary) != before || written() != writeTimes || writeTimes == 0 {
			t.Errorf("%+v: values or write times have changed", c)
		}
		operator{client: s}.consistent()
		s.gives("SELECT id FROM t WHERE n = -77", "77\n")
		s.gives("SELECT count(*) FROM t WHERE tags @> '{3}'", fmt.Sprintln(rows/100))
		s.gives("SELECT id FROM t ORDER BY id DESC LIMIT 1", fmt.Sprintln(rows))
		s.gives("INSERT INTO t (id) VALUES (9)", "ERROR 23505")
	}
}

// TestExchangeFillsGlobalIndexes: keys that do not place the rows hold over all shards afterwards.
func TestExchangeFillsGlobalIndexes(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (tenant int, id int, email text UNIQUE) WITH (helios.shard_key = 'tenant')")
	c.must("INSERT INTO t SELECT g, g % 99, 'u' || g FROM generate_series(1, 100) g")
	c.gives("ALTER TABLE t ADD PRIMARY KEY (id)", `ERROR 23505: could not create unique index "t_pkey"`)
	c.must("UPDATE t SET id = tenant; ALTER TABLE t ADD PRIMARY KEY (id)")
	for tenant := 101; tenant < 110; tenant++ {
		c.gives(fmt.Sprintf("INSERT INTO t VALUES (%d, 7, 'new')", tenant), "ERROR 23505")
		c.gives(fmt.Sprintf("INSERT INTO t VALUES (%d, 0, 'u7')", tenant), "ERROR 23505")
	}
	operator{client: c}.consistent()
	c.gives("SELECT tenant FROM t WHERE email = 'u7'", "7\n")
}
