package shard

import (
	"slices"
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/shard/record"
)

// TestPostingsOfCopiedRows sends the versions of a row, oldest first, to a shard that has a garbage
// horizon. The index is built after the first has arrived, so its postings are newer than all of them.
func TestPostingsOfCopiedRows(t *testing.T) {
	for name, batch := range map[string]int{"separate batches": 1, "one batch": 4} {
		t.Run(name, func(t *testing.T) {
			s := openSQL(t, syncedRoot(t))
			defer closeShard(t, s.Shard)
			a := s.session()
			a.run("CREATE TABLE t (id int PRIMARY KEY, tags int[])")
			if _, err := s.store().Collect(t.Context(), s.Visible()); err != nil {
				t.Fatal(err)
			}
			for _, text := range []string{
				"INSERT INTO t VALUES (1, '{1}')", "UPDATE t SET tags = '{2}'", "DELETE FROM t", "INSERT INTO t VALUES (1, '{3}')", "UPDATE t SET tags = '{1}'",
			} {
				a.run(text)
			}
			copied := s.moveAway()
			slices.Reverse(copied)
			if err := s.Ingest(t.Context(), copied[:1]); err != nil {
				t.Fatal(err)
			}
			a.run("CREATE INDEX ON t USING gin (tags)")
			for versions := range slices.Chunk(copied[1:], batch) {
				if err := s.Ingest(t.Context(), versions); err != nil {
					t.Fatal(err)
				}
			}
			s.turnUnits(3, record.UnitOwned)
			a.run("SET enable_seqscan = off")
			a.expect("SELECT count(*) FROM t WHERE tags @> '{1}'", "1")
		})
	}
}

// TestIntersectionsInMemory repeats searches until their lists are cached, over keys that begin alike
// to several degrees.
func TestIntersectionsInMemory(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	a := s.session()
	a.run("CREATE TABLE t (id text PRIMARY KEY, tags int[]); CREATE INDEX ON t USING gin (tags); SET enable_seqscan = off")
	a.run("INSERT INTO t SELECT p || n, ARRAY[n % 2, 10 + n % 3, 20 + n % 5] FROM generate_series(1, 900) n, unnest('{a,bb,common}'::text[]) p")
	for range 4 {
		for tags, want := range map[string]string{"{0,11}": "450", "{12,24}": "180", "{1,10,22}": "90", "{0,1}": "0", "{1,1}": "1350"} {
			a.expect("SELECT count(*) FROM t WHERE tags @> '"+tags+"'", want)
		}
	}
}

// TestCountsOfCommonTerms has a term in more than 10,000 rows, so statements share its count for a while.
// A transaction's own writes must count for it, and for no other.
func TestCountsOfCommonTerms(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	a, b := s.session(), s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY, w tsvector); INSERT INTO t SELECT g, 'cat:1' FROM generate_series(1, 10001) g")
	a.run("CREATE INDEX ON t USING gin (w)")
	const counts, before, after = "SELECT bm25_statistics(w, 'cat')::text FROM t", "{10001,10001,10001}", "{10002,10002,10002}"
	a.expect(counts, before)
	a.run("BEGIN; INSERT INTO t VALUES (0, 'cat:1')")
	a.expect(counts, after)
	b.expect(counts, before)
	a.run("COMMIT")
	for limit := time.Now().Add(2 * time.Minute); b.run(counts) != after; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(limit) {
			t.Fatal("the count is never renewed")
		}
	}
}
