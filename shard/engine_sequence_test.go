package shard

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/heliosdb/helios/internal/shard/sequence"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// TestSequences compares sequences with PostgreSQL's, at the ends of int64 above all.
func TestSequences(t *testing.T) {
	fs := syncedRoot(t)
	s := openSQL(t, fs)
	defer func() { closeShard(t, s.Shard) }()
	a := s.session()
	datadriven.RunTest(t, "testdata/sequences.txt", func(t *testing.T, d *datadriven.TestData) string {
		if d.Cmd == "crash" {
			next := crashed(fs)
			closeShard(t, s.Shard)
			fs, s = next, openSQL(t, next)
			a = s.session()
			return ""
		}
		var b strings.Builder
		for line := range strings.Lines(d.Input) {
			out, err := a.try(t.Context(), line)
			if err != nil {
				fmt.Fprintf(&b, "ERROR: %s\n", types.AsError(err).Message)
			} else if out != "" {
				fmt.Fprintln(&b, out)
			}
		}
		return b.String()
	})
}

// TestSequenceBlocks holds that a block ends with its sequence, and begins again with CYCLE.
func TestSequenceBlocks(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	a := s.session()
	a.run("CREATE SEQUENCE s MINVALUE 0 MAXVALUE 9 CYCLE")
	rel, err := s.Catalog().Resolve([]string{"public"}, []string{"s"})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range [][2]int64{{0, 4}, {4, 4}, {8, 2}, {0, 4}} {
		first, n, _, err := s.SequenceBlock(t.Context(), rel.OID, 4, 0)
		if err != nil || first != want[0] || n != want[1] {
			t.Errorf("a block of %d from %d on, %v; want %v", n, first, err, want)
		}
	}
}

// TestSequenceWaitsNoLongerThanItsStatement: values are given once their mark is committed, which may
// wait for a standby for any time. Who asked need not.
func TestSequenceWaitsNoLongerThanItsStatement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openSQL(t, syncedRoot(t))
		defer closeShard(t, s.Shard)
		a := s.session()
		a.run("CREATE SEQUENCE s; SET statement_timeout = '50ms'")
		s.pauseApplier() // nothing is committed from here on
		for text, want := range map[string]string{"SELECT nextval('s')": "57014", "SELECT setval('s', 7)": "40003"} {
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			_, err := a.try(ctx, text)
			if ctx.Err() != nil || types.CodeOf(err) != want {
				t.Errorf("%s: %v, want %s", text, err, want)
			}
			cancel()
		}
		s.resumeApplier()
		a.run("RESET statement_timeout; SELECT nextval('s')")
	})
}

// TestNextvalCost holds that many values need few records, that each is given once, whoever draws at
// the same moment, and that a sequence goes on where it was told to.
func TestNextvalCost(t *testing.T) {
	fs := syncedRoot(t)
	s := openSQL(t, fs)
	defer func() { closeShard(t, s.Shard) }()
	a := s.session()
	a.run("CREATE TABLE t (id serial PRIMARY KEY, v int)")
	before := s.Stats().LogWrites
	a.run("INSERT INTO t (v) SELECT g FROM generate_series(1, 20000) g")
	if n := s.Stats().LogWrites - before; n > 50 {
		t.Errorf("20,000 values took %d records", n)
	}
	a.expect("SELECT min(id), max(id), count(*) FROM t", "1 20000 20000")
	a.expect("SELECT last_value, is_called FROM t_id_seq", "20000 t")

	var clients sync.WaitGroup
	for range 4 {
		c := s.session()
		clients.Go(func() {
			for i := range 50 {
				if _, err := c.try(t.Context(), "INSERT INTO t (v) SELECT g FROM generate_series(1, 20) g"); err != nil {
					t.Errorf("insert %d: %v", i, err)
				}
			}
		})
	}
	clients.Wait()
	a.expect("SELECT count(*), max(id) FROM t", "24000 24000")

	a.run("SELECT setval('t_id_seq', 50000)")
	a.expect("SELECT nextval('t_id_seq'), nextval('t_id_seq')", "50001 50002")
	next := crashed(fs)
	closeShard(t, s.Shard)
	s = openSQL(t, next)
	a = s.session()
	n := a.number("SELECT nextval('t_id_seq')")
	if n <= 50002 || n > 50002+sequence.MaxReserve {
		t.Errorf("after a crash the sequence goes on with %d", n)
	}
	closeShard(t, s.Shard)
	s = openSQL(t, next)
	a = s.session()
	a.expect("SELECT nextval('t_id_seq')", fmt.Sprint(n+1))
}

// TestNewSequencesBegin holds that a sequence begins at its start where a rolled back one had its
// number, at the address of a primary, too.
func TestNewSequencesBegin(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	e := NewEngine(s.Shard, EngineOptions{Shards: func() int { return 1 }})
	s.host = session.NewHost(session.Options{Engine: func() (session.Engine, error) { return e, nil }})
	a := s.session()
	a.run("BEGIN; CREATE SEQUENCE a; SELECT nextval('a'), nextval('a'); ROLLBACK; CREATE SEQUENCE b")
	a.expect("SELECT nextval('b')", "1")
}
