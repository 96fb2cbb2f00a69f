package shard

import (
	"fmt"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/twophase"
)

// TestPreparedByClients: what clients of a shard alone have prepared goes by their names, whatever
// these look like.
func TestPreparedByClients(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	a := s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY)")
	for _, name := range []string{"", "hx:1:1:1", "hu:1:1:1:16388:10:x", "a@1", "it''s"} {
		a.run("BEGIN; INSERT INTO t VALUES (1); PREPARE TRANSACTION '" + name + "'")
		a.expect("SELECT gid = '"+name+"', owner, database FROM pg_prepared_xacts", "t helios heliosdb")
		a.refused("BEGIN; PREPARE TRANSACTION '"+name+"'", "42710")
		a.run("ROLLBACK")
		a.run("COMMIT PREPARED '" + name + "'")
		a.refused("ROLLBACK PREPARED '"+name+"'", "42704")
		a.expect("SELECT count(*) FROM pg_prepared_xacts", "0")
		a.expect("DELETE FROM t RETURNING id", "1")
	}
}

// TestPreparedEndsSoon: a primary that finds a client's transaction decided, by one that came no
// further, ends it at once, and its name is free.
func TestPreparedEndsSoon(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	a := s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY)")
	a.run("BEGIN; INSERT INTO t VALUES (1); PREPARE TRANSACTION 'x'")
	gid, _ := s.txns.Named("x")
	logCommitted(t, s.Shard, gid.String())
	a.expect("SELECT count(*) FROM pg_prepared_xacts", "0")
	a.refused("COMMIT PREPARED 'x'", "42704")
	a.run("BEGIN; PREPARE TRANSACTION 'x'")
	s.txns.Recover(s.ctx)
	if left := s.txns.PreparedUpTo(hlc.Max); len(left) != 1 {
		t.Errorf("%d transactions are prepared, want the new one", len(left))
	}
}

// TestReadBesideCommitPrepared reads while the commit of what a client has prepared waits for a
// standby: the snapshot has the same rows afterwards.
func TestReadBesideCommitPrepared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := leadReplicated(t)
		defer closeShard(t, s)
		x := writeRow(t, s, "xk", "new")
		gid := twophase.GID{Incarnation: 1, Seq: 1, Owner: s.opts.ID, Database: 1, Role: 10, Name: "mine"}
		waits(t, s, "a prepare", func() error {
			_, err := x.logPrepare(t.Context(), gid.String())
			return err
		})
		at := soon(s)
		committed, read := make(chan error, 1), make(chan string, 1)
		go func() {
			_, _, err := s.FinishOwn(t.Context(), Ending{Name: "mine", Commit: true, Database: 1, Role: 10})
			committed <- err
		}()
		synctest.Wait()
		go func() {
			got, err := readAt(t, s, at, "xk")
			read <- fmt.Sprint(got, err)
		}()
		synctest.Wait()
		for len(committed) == 0 {
			s.Advance(s.log.End())
			synctest.Wait()
		}
		if err := <-committed; err != nil {
			t.Fatal(err)
		}
		got, err := readAt(t, s, at, "xk")
		if before, after := <-read, fmt.Sprint(got, err); before != after {
			t.Errorf("the snapshot had %q, and has %q", before, after)
		}
	})
}

// TestCommitPreparedBesideRecovery lets the shard's recovery resolve a client's transaction as soon as COMMIT PREPARED has
// decided it. The client must hear of its commit all the same.
func TestCommitPreparedBesideRecovery(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run("CREATE TABLE t (n int); INSERT INTO t VALUES (0)")
	var recovery sync.WaitGroup
	defer recovery.Wait()
	for range 300 {
		s.run("BEGIN; UPDATE t SET n = n + 1; PREPARE TRANSACTION 'p'")
		gid, _ := db.txns.Named("p")
		recovery.Go(func() {
			for _, undecided := db.txns.Named("p"); undecided; _, undecided = db.txns.Named("p") {
				runtime.Gosched()
			}
			_ = db.txns.ResolveByCoordinator(t.Context(), gid.String()) // the client may have been first
		})
		s.run("COMMIT PREPARED 'p'")
		recovery.Wait()
	}
	s.expect("SELECT n FROM t", "300")
}
