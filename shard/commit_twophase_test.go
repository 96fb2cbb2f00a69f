package shard

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/txntable"
)

// TestAbortOutlivesPause holds that an abort is kept as long as a router may still commit: it has
// prepared elsewhere and stands still for long, while a participant has the coordinator abort (T13).
func TestAbortOutlivesPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openSQL(t, syncedRoot(t))
		defer closeShard(t, s.Shard)
		router, other := s.session(), s.session()
		other.run("CREATE TABLE t (id int PRIMARY KEY)")
		gid := twophase.GID{Incarnation: 7, Seq: 1, Owner: 1}
		router.run("BEGIN; SELECT helios.ctx('g=" + gid.Transaction() + "'); INSERT INTO t VALUES (1)")
		if o, err := s.Decide(t.Context(), gid.String()); err != nil || o.State != twophase.Aborted {
			t.Fatalf("%v, %v", o, err)
		}
		time.Sleep(2*txntable.AbortKept + time.Millisecond)
		router.refused("SET LOCAL helios.commit = '"+gid.String()+"@0'; COMMIT", "40001")
		other.expect("SELECT count(*) FROM t", "0")
		if time.Sleep(5 * time.Second); s.txns.Decisions() == 0 {
			t.Error("the abort was forgotten before its router knew of it")
		}
		s.Heard([]string{gid.String()})
		time.Sleep(5 * time.Second)
		if n := s.txns.Decisions(); n > 0 {
			t.Errorf("%d aborts are kept for nobody", n)
		}
	})
}
