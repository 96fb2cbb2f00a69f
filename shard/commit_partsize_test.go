package shard

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/wal"
)

// mostKeys returns the greatest number of keys that a record writes, from an LSN on.
func mostKeys(t *testing.T, s *Shard, from wal.LSN) (most int) {
	eachBatch(t, s, from, func(_ wal.Type, keys int) { most = max(most, keys) })
	return most
}

// eachBatch calls f with each record that has a batch, from an LSN on, and the number of keys that it writes.
func eachBatch(t *testing.T, s *Shard, from wal.LSN, f func(typ wal.Type, keys int)) {
	r, err := s.log.ReadFrom(from)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for end := s.Applied(); from < end; {
		rec, err := r.Next(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if x, err := record.Decode(rec); err == nil && x.Batch != nil {
			keys := 0
			for op := range x.Batch.Ops() {
				if op.Kind != storage.OpLock {
					keys++
				}
			}
			f(rec.Type, keys)
		}
		from = rec.End()
	}
}

// TestLargeWorkSharesLog counts the keys of the largest record that a small commit may have to wait for.
// Without such commits, large work keeps its large records.
func TestLargeWorkSharesLog(t *testing.T) {
	rows := 6 * sharedPartKeys
	s := sqlOn(t, openSlots(t, syncedRoot(t), testSlots, func(o *Options) { o.SegmentBytes = 4 << 20 }))
	defer closeShard(t, s.Shard)
	c, small := s.session(), s.session()
	c.run("CREATE TABLE small (n int); CREATE TABLE t (id int PRIMARY KEY, n int, long text DEFAULT repeat('x', 100))")
	c.run(fmt.Sprintf("INSERT INTO t SELECT i, 0 FROM generate_series(1, %d) i", rows))
	for _, x := range []struct{ work, end string }{
		{"UPDATE t SET n = n + 1", "COMMIT"},
		{"UPDATE t SET n = n + 1", "PREPARE TRANSACTION 'p'; COMMIT PREPARED 'p'"},
		{"CREATE INDEX ON t (long, id)", "ROLLBACK"},
	} {
		for _, shared := range []bool{false, true} {
			from := s.Applied()
			if c.run("BEGIN; SELECT 1 FROM t LIMIT 1"); shared {
				small.run("INSERT INTO small VALUES (1)")
			}
			for text := range strings.SplitSeq(x.work+";"+x.end, ";") {
				c.run(text)
			}
			if most := mostKeys(t, s.Shard, from); (most <= sharedPartKeys*11/10) != shared {
				t.Errorf("%s; %s, beside a small commit: %t: a record has %d keys", x.work, x.end, shared, most)
			}
		}
	}
	small.expect("SELECT count(*), min(n), max(n) FROM t", fmt.Sprint(rows, " 4 4"))
	small.run("UPDATE t SET n = 0 WHERE id = 1") // nothing is locked
}

// TestConcurrentBuildProgress looks at a build that waits for the last of its rows.
func TestConcurrentBuildProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openSQL(t, syncedRoot(t))
		defer closeShard(t, s.Shard)
		c, holder := s.session(), s.session()
		c.run("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT i, i FROM generate_series(1, 1000) i")
		holder.run("BEGIN; SELECT FROM t WHERE id = (SELECT id FROM t OFFSET 999) FOR UPDATE")
		done := make(chan struct{})
		go func() {
			defer close(done)
			c.run("CREATE INDEX CONCURRENTLY ON t (n)")
		}()
		time.Sleep(time.Second)
		if builds := s.Buildings(); len(builds) != 1 || builds[0].Done.Load() != 999 || *builds[0].Phase.Load() != phaseScanning {
			t.Errorf("%d builds, or not at row 999", len(builds))
		}
		holder.run("COMMIT")
		<-done
		c.run("CREATE UNIQUE INDEX ON t (n)")
		if builds := s.Buildings(); len(builds) > 0 {
			t.Errorf("%d builds are left", len(builds))
		}
	})
}
