package shard

import (
	"testing"
	"time"

	"github.com/heliosdb/helios/hlc"
)

func TestOldestSnapshotNamesItsHolder(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	c, report := s.session(), s.session()
	want := func(holder string) { // a background statement may hold an older one for a moment
		t.Helper()
		eventually(t, "the oldest snapshot to be that of "+holder, func() bool {
			o := s.Stats().OldestSnapshot
			return o.Holder == holder && o.Age >= time.Hour
		})
	}
	c.run("CREATE TABLE t (id int PRIMARY KEY)")
	first := s.Visible()
	c.run("INSERT INTO t VALUES (1)")
	report.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM t")
	c.run("BEGIN; INSERT INTO t VALUES (2); PREPARE TRANSACTION 'x'")
	s.clock.Observe(hlc.At(s.clock.Last().Millis()+time.Hour.Milliseconds(), 0))
	want("session 1")
	s.HoldForRouter("router 3", first)
	want("router 3")
	s.HoldSnapshot("s1b", first-1)
	want("standby s1b")
	s.HoldForRouter("router 3", 0)
	s.HoldSnapshot("s1b", 0)
	report.run("COMMIT")
	want("prepared transaction x")
}
