package shard

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/storage"
)

// countPairs counts what a store holds, old versions included.
func countPairs(t *testing.T, s *Shard) (n int) {
	t.Helper()
	err := s.store().Export(func(storage.Position) error { return nil }, nil, taker(func(_, _ []byte) error { n++; return nil }))
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// TestGarbageUnderUpdates changes the same rows again and again. What the store holds stays
// bounded, on disk, too; an open REPEATABLE READ transaction and an open cursor keep what
// they read; when they are gone their versions go.
func TestGarbageUnderUpdates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rows, step = 20, 20 * time.Second
		s := openSQL(t, syncedRoot(t))
		defer closeShard(t, s.Shard)
		c := s.session()
		c.run("CREATE TABLE t (id int PRIMARY KEY, n int, filler text)")
		c.run(fmt.Sprintf("INSERT INTO t SELECT i, 0, repeat('x', 500) FROM generate_series(1, %d) i", rows))
		update := func(d time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); {
				c.run("UPDATE t SET n = n + 1, filler = filler")
				time.Sleep(step)
			}
			if err := s.store().Flush(); err != nil {
				t.Fatal(err)
			}
		}
		base := countPairs(t, s.Shard)
		// A round every half minute, a minute behind the clock: no more than two minutes' worth.
		bound := base + rows*int(2*time.Minute/step)
		update(3 * time.Minute)
		first := countPairs(t, s.Shard)
		disk := s.Stats().Store.DiskBytes
		update(3 * time.Minute)
		if got := countPairs(t, s.Shard); first > bound || got > bound {
			t.Errorf("%d versions after 3 minutes, %d after 6, want at most %d", first, got, bound)
		}
		if got := s.Stats().Store.DiskBytes; got > 4*max(disk, 1<<20) {
			t.Errorf("%d bytes on disk after 3 minutes, %d after 6", disk, got)
		}

		reader, cursor := s.session(), s.session()
		reader.run("BEGIN ISOLATION LEVEL REPEATABLE READ")
		sum := reader.run("SELECT sum(n) FROM t")
		cursor.run("BEGIN; DECLARE c CURSOR FOR SELECT n FROM t WHERE id > 10 UNION ALL SELECT n FROM t WHERE id <= 10")
		one := cursor.run("FETCH 1 FROM c")
		update(4 * time.Minute)
		reader.expect("SELECT sum(n) FROM t", sum)
		cursor.expect("FETCH 1 FROM c", one)
		if got := countPairs(t, s.Shard); got < rows*int(4*time.Minute/step) {
			t.Errorf("%d versions are left of what a transaction reads", got)
		}
		reader.run("ROLLBACK")
		cursor.run("ROLLBACK")
		update(2 * time.Minute)
		if got := countPairs(t, s.Shard); got > bound {
			t.Errorf("%d versions when nobody reads them any more, want at most %d", got, bound)
		}
	})
}

// TestSnapshotsAreGivenUp holds that no snapshot keeps old versions for longer than an hour:
// who reads at it gets 72000.
func TestSnapshotsAreGivenUp(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY)")
	reader := s.session()
	reader.run("BEGIN ISOLATION LEVEL REPEATABLE READ")
	reader.run("SELECT * FROM t")
	s.mu.led = time.Now().Add(-holdSilence)
	kept := s.garbageHorizon()
	s.clock.Observe(hlc.At(s.clock.Last().Millis()+shardproto.SnapshotKept.Milliseconds()/2, 0))
	if got := s.garbageHorizon(); got < kept || s.Visible() < got {
		t.Errorf("after half an hour the horizon went from %v to %v, the snapshot is at most %v", kept, got, s.Visible())
	}
	reader.run("SELECT * FROM t")
	s.clock.Observe(hlc.At(s.clock.Last().Millis()+shardproto.SnapshotKept.Milliseconds(), 0))
	if err := s.pipeline.RaiseCeiling(t.Context()); err != nil { // as time passes, so does the log
		t.Fatal(err)
	}
	s.Collect()
	reader.refused("SELECT * FROM t", "72000")
	reader.run("ROLLBACK")
	c.run("INSERT INTO t VALUES (1)")
}

// TestReadsWhileNothingCommits has a primary wait for the standby that its commits need: the clock
// goes on, what is visible does not. Reads are answered for as long as that takes, the new standby
// gets a base backup that it can read, and the primary can start again.
func TestReadsWhileNothingCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := syncedRoot(t)
		s := openStandby(t, fs)
		defer closeShard(t, s)
		standing, stand := context.WithCancel(t.Context())
		defer stand()
		go func() {
			for ; standing.Err() == nil; time.Sleep(time.Millisecond) {
				s.Advance(s.log.Flushed())
			}
		}()
		if err := errors.Join(s.Start(t.Context()), s.Bootstrap(t.Context(), "heliosdb", "helios", "verifier", true), s.OwnAll(t.Context(), nil)); err != nil {
			t.Fatal(err)
		}
		c := sqlOn(t, s).session()
		c.run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 5)")
		c.run("DELETE FROM t WHERE id = 5")
		stand()
		for range 180 {
			time.Sleep(time.Second)
			if _, err := s.Beat(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if h, v := s.store().Horizon(), s.Visible(); h == 0 || h > v {
			t.Errorf("the garbage horizon is %v, what is visible %v", h, v)
		}
		if got, err := c.try(t.Context(), "SELECT count(*) FROM t"); got != "4" || err != nil {
			t.Errorf("the primary reads %q: %v", got, err)
		}
		copied := exported(t, s)
		standby := openStandby(t, syncedRoot(t))
		defer closeShard(t, standby)
		if err := standby.Import(t.Context(), copied.at, copied.all); err != nil {
			t.Errorf("the new standby: %v", err)
		}
		if err := s.store().Flush(); err != nil {
			t.Fatal(err)
		}
		closeShard(t, openStandby(t, crashed(fs)))
	})
}
