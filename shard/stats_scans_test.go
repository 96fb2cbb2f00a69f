package shard

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestDatabaseCounts holds that pg_stat_database counts the rows of the session's database.
func TestDatabaseCounts(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	a := s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY)")
	a.run("INSERT INTO t VALUES (1), (2), (3)")
	a.run("DELETE FROM t WHERE id = 2")
	a.expect("SELECT tup_inserted * 10 + tup_deleted FROM pg_stat_database WHERE datname = current_database()", "31")
}

// TestScansOfDropped holds that a table that was dropped leaves no counts behind.
func TestScansOfDropped(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	counted := func() (n int) {
		s.scans.Range(func(_, _ any) bool { n++; return true })
		return n
	}
	a := s.session()
	a.run("CREATE TABLE kept (id int PRIMARY KEY, v int UNIQUE)")
	a.run("SELECT * FROM kept")
	a.run("SELECT * FROM kept WHERE v = 1")
	want := counted()
	a.run("CREATE TABLE t (id int PRIMARY KEY, v int UNIQUE)")
	a.run("SELECT * FROM t")
	a.run("SELECT * FROM t WHERE v = 1")
	a.run("DROP TABLE t")
	s.forgetScans()
	if got := counted(); got != want {
		t.Errorf("%d tables and indexes are counted, want %d", got, want)
	}
}

// TestVectorScans holds that searches by a vector index count as scans of it: one that shows none
// is taken for an index that can go.
func TestVectorScans(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(2)); INSERT INTO v SELECT g, ARRAY[g, g % 7] FROM generate_series(1, 100) g")
	s.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	db.ready("near")
	s.run("SELECT id FROM v ORDER BY e <-> '[1,2]' LIMIT 3")
	s.run("SELECT id FROM v WHERE e <-> '[20,6]' < 0.5")
	s.expect("SELECT idx_scan, idx_tup_read > 3 FROM pg_stat_user_indexes WHERE indexrelname = 'near'", "2 t")
}

// TestWaitShown holds that pg_stat_activity reports who waits for a lock, and who for its client.
func TestWaitShown(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	watch := s.session()
	watch.run("CREATE TABLE t (id int PRIMARY KEY, v int)")
	watch.run("INSERT INTO t VALUES (1, 1)")
	var both [2]*sqlSession
	for i := range both {
		var err error
		if both[i], err = s.as("helios", uint32(i+2)); err != nil {
			t.Fatal(err)
		}
	}
	both[0].run("BEGIN")
	both[0].run("UPDATE t SET v = 2")
	done := make(chan error, 1)
	go func() {
		_, err := both[1].try(t.Context(), "UPDATE t SET v = 3")
		done <- err
	}()
	for watch.run("SELECT count(*) FROM pg_locks WHERE NOT granted") == "0" {
		time.Sleep(time.Millisecond)
	}
	watch.expect("SELECT wait_event_type, wait_event FROM pg_stat_activity WHERE pid IN (2, 3) ORDER BY pid", "Client ClientRead|Lock transactionid")
	both[0].run("COMMIT")
	if err := <-done; err != nil {
		t.Error(err)
	}
}
