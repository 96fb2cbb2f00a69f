package shard

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestAppliedTakesNoLock guards the lease: the loop that renews it asks for the applied position.
func TestAppliedTakesNoLock(t *testing.T) {
	s := openShard(t, syncedRoot(t))
	defer closeShard(t, s)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.Applied() == 0 {
		t.Error("nothing is applied")
	}
}

// TestBulkLoadedIndex ends a bulk load in each way. The next index gets the same OID, and must
// not inherit its entries.
func TestBulkLoadedIndex(t *testing.T) {
	const create, count = "CREATE INDEX ON t USING gin (a)", "SELECT count(*) FROM t WHERE a @> '{3}'"
	for _, end := range []string{"commit", "rollback", "savepoint", "collector", "crash", "prepared", "repeatable read"} {
		t.Run(end, func(t *testing.T) {
			fs := syncedRoot(t)
			s := openSpilling(t, fs)
			defer func() { closeShard(t, s.Shard) }()
			wantUncommitted := func(want bool) {
				t.Helper()
				if prefix, err := firstOrphan(s.Shard, s.Catalog()); err != nil || (prefix != nil) != want {
					t.Fatalf("entries beyond the catalog: %x, %v; want any: %v", prefix, err, want)
				}
			}
			a := s.session()
			a.run("CREATE TABLE t (id int PRIMARY KEY, a int[], b int[]); SET enable_seqscan = off")
			a.run("INSERT INTO t SELECT n, ARRAY[n % 10, -n, 10 + n], ARRAY[n % 5] FROM generate_series(1, 1000) n")
			if a.run("BEGIN"); end == "repeatable read" {
				a.run("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t")
			}
			a.run("INSERT INTO t VALUES (0, '{3}'); SAVEPOINT p; " + create)
			s.Collect()
			wantUncommitted(end != "repeatable read")
			a.run("DELETE FROM t WHERE id IN (3, 13)")
			a.expect(count, "99")
			switch end {
			case "rollback":
				a.run("ROLLBACK")
			case "savepoint":
				a.run("ROLLBACK TO p")
			case "collector":
				a.run("ROLLBACK")
				s.Collect()
				wantUncommitted(false)
			case "prepared", "crash":
				if end == "prepared" {
					a.run("PREPARE TRANSACTION 'p'")
				}
				crashed := fs.CrashClone(vfs.CrashCloneCfg{})
				a.run("ROLLBACK")
				closeShard(t, s.Shard)
				s = openSpilling(t, crashed)
				if a = s.session(); end == "prepared" {
					s.Collect()
					a.run("COMMIT PREPARED 'p'")
				}
			}
			a.run("CREATE INDEX ON t USING gin (b); CREATE UNIQUE INDEX ON t (a)")
			a.run("COMMIT")
			s.sound()
			a.run("REINDEX TABLE t")
			s.sound()
		})
	}
}
