package shard

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestLargeWorkIsPaced runs on a fake clock, which only pauses advance.
func TestLargeWorkIsPaced(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // the allowance grows with the processors
	synctest.Test(t, func(t *testing.T) {
		rows := 4 * wholeKeys
		s := sqlOn(t, openSlots(t, syncedRoot(t), testSlots, func(o *Options) {
			o.SegmentBytes, o.Busy = 4<<20, func() bool { return true }
		}))
		defer closeShard(t, s.Shard)
		c, small := s.session(), s.session()
		c.run("CREATE TABLE small (n int); CREATE TABLE t (id int PRIMARY KEY, n int)")
		c.run(fmt.Sprintf("INSERT INTO t SELECT i, 0 FROM generate_series(1, %d) i", rows))
		for work, large := range map[string]bool{
			"INSERT INTO t SELECT -id, n FROM t":     true,
			"UPDATE t SET n = n + 1":                 true,
			"DELETE FROM t":                          true,
			"CREATE INDEX ON t (n)":                  true,
			"UPDATE t SET n = n + 1 WHERE id < 1000": false,
			"SELECT sum(n) FROM t":                   false,
		} {
			for _, shared := range []bool{false, true} {
				if c.run("BEGIN; SELECT 1 FROM t LIMIT 1"); shared {
					for range 30 {
						small.run("INSERT INTO small VALUES (1)")
						time.Sleep(20 * time.Millisecond)
					}
				}
				began := time.Now()
				c.run(work)
				if paused := time.Since(began); (paused > time.Duration(rows/2)*time.Microsecond) != (large && shared) {
					t.Errorf("%s, beside small commits: %t: paused for %v", work, shared, paused)
				}
				c.run("ROLLBACK")
			}
		}
	})
}

// chargedBytes returns the bytes that a worker has reported to a shard's scheduler.
func chargedBytes(s *Shard, worker string) int64 {
	for _, status := range s.opts.Scheduler.Status() {
		if status.Name == worker {
			return status.Bytes
		}
	}
	return 0
}

// TestBackgroundWorkReportsBytes writes a few wide rows, whose keys take next to no time.
func TestBackgroundWorkReportsBytes(t *testing.T) {
	const rows, width = 2000, 1500
	s := sqlOn(t, openSlots(t, vfs.NewMem(), testSlots, func(o *Options) { o.Busy = func() bool { return false } }))
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run("CREATE TABLE small (n int); CREATE TABLE t (id int PRIMARY KEY, x text)")
	c.run(fmt.Sprintf("BEGIN; INSERT INTO t SELECT i, repeat('x', %d) FROM generate_series(1, %d) i", width, rows))
	s.session().run("INSERT INTO small VALUES (1)")
	c.run("COMMIT; DELETE FROM t")
	if got := chargedBytes(s.Shard, "large transactions"); got < rows*width {
		t.Errorf("a large transaction has reported %d bytes", got)
	}
	if _, err := s.store().Collect(t.Context(), s.Visible()); err != nil {
		t.Fatal(err)
	}
	if got := chargedBytes(s.Shard, "garbage collection"); got < 2*rows*16 {
		t.Errorf("garbage collection has reported %d bytes", got)
	}
}
