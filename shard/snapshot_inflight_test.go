package shard

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/wal"
)

// stalledShard opens a primary with tables a and b. Its records commit only while commits is true.
func stalledShard(t *testing.T) (s *sqlShard, commits *atomic.Bool) {
	t.Helper()
	raw, err := Open(Options{
		ID: 1, FS: syncedRoot(t), Dir: "data", SegmentBytes: 64 << 10, OnFlush: func(wal.LSN) {},
		Wall: func() int64 { return time.Now().UnixMilli() },
	})
	if err != nil {
		t.Fatal(err)
	}
	commits = new(atomic.Bool)
	commits.Store(true)
	go func() {
		for ; t.Context().Err() == nil; time.Sleep(time.Millisecond) {
			if commits.Load() {
				raw.Advance(raw.log.Flushed())
			}
		}
	}()
	t.Cleanup(func() { time.Sleep(time.Millisecond); closeShard(t, raw) })
	if err := errors.Join(raw.Start(t.Context()), raw.Bootstrap(t.Context(), "heliosdb", "helios", "verifier", true), raw.OwnAll(t.Context(), nil)); err != nil {
		t.Fatal(err)
	}
	s = sqlOn(t, raw)
	s.session().run(`CREATE TABLE a (id int PRIMARY KEY, n int UNIQUE); CREATE TABLE b (id int PRIMARY KEY);
		CREATE VIEW of_a AS SELECT * FROM a; INSERT INTO b VALUES (1)`)
	return s, commits
}

// queryAt runs a query as a router would, at a timestamp, and gives up after five seconds.
func queryAt(s *sqlShard, at hlc.Timestamp, text string) (string, error) {
	c := s.sessionOf(RouterRole)
	c.run(fmt.Sprintf("SET helios.ctx = 't=%d f=2'", uint64(at)))
	ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Second)
	defer cancel()
	return c.try(ctx, text)
}

// TestReadsPassStalledRecords: while nothing commits, a read waits for the records in flight that it
// could meet, and for no others.
func TestReadsPassStalledRecords(t *testing.T) {
	for _, test := range []struct {
		write, query string
		waits        bool
	}{
		{"", "SELECT count(*) FROM b", false},
		{"INSERT INTO a VALUES (1, 1)", "SELECT count(*) FROM b", false},
		{"INSERT INTO a VALUES (1, 1)", "SELECT count(*) FROM a", true},
		{"INSERT INTO a VALUES (1, 1)", "SELECT count(*) FROM of_a WHERE n = 1", true},
		{"INSERT INTO a VALUES (1, 1)", "SELECT count(*) FROM b WHERE EXISTS (SELECT FROM a)", true},
		{"ANALYZE b", "SELECT count(*) FROM b", false},
		{"COMMENT ON TABLE a IS 'changes the catalog'", "SELECT count(*) FROM b", true},
	} {
		t.Run(test.write+";"+test.query, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, commits := stalledShard(t)
				commits.Store(false)
				written := make(chan error, 1)
				go func() {
					_, err := s.session().try(t.Context(), test.write)
					written <- err
				}()
				synctest.Wait()
				if _, err := s.Beat(t.Context()); err != nil {
					t.Fatal(err)
				}
				at := s.clock.Last()
				if got, err := queryAt(s, at, test.query); (err != nil) != test.waits || err == nil && got != "1" {
					t.Errorf("got %q, %v; want waiting: %v", got, err, test.waits)
				}
				commits.Store(true)
				if err := <-written; err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}

// TestReadWaitsForCeiling: a read above the ceiling is not served while nothing commits, until the
// ceiling is raised by other means.
func TestReadWaitsForCeiling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, commits := stalledShard(t)
		commits.Store(false)
		at := s.clock.Ceiling().Next()
		if _, err := queryAt(s, at, "SELECT count(*) FROM b"); err == nil {
			t.Error("a read above the ceiling was served")
		}
		time.AfterFunc(time.Second, func() { s.clock.SetCeiling(at) })
		if got, err := queryAt(s, at, "SELECT count(*) FROM b"); got != "1" || err != nil {
			t.Errorf("got %q, %v after the ceiling was raised", got, err)
		}
	})
}
