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
	want := func(holder string) {
		t.Helper()
		if o := s.Stats().OldestSnapshot; o.Holder != holder || o.Age < time.Hour {
			t.Errorf("the oldest snapshot is %+v, want that of %s", o, holder)
		}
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
