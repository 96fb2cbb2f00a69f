package shard

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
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
