package node

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/shard/storage"
)

// TestVerify: standbys are compared with their primary while clients write, by whatever node or
// router is asked; a row that is missing on one shows, with the name of its table.
func TestVerify(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.world.FS = nil // real files, for loseRow
		p.start("s1a", first)
		p.start("s1b")
		conn := p.route()
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, note text)")
		mustExec(t, conn, "CREATE INDEX ON t (note)")
		mustExec(t, conn, "INSERT INTO t SELECT g, 'row ' || g FROM generate_series(1, 2000) g")
		mustExec(t, conn, "CREATE TABLE more (id int, filler text)") // than memory takes: what is before goes to the disk
		for range 40 {
			mustExec(t, conn, "INSERT INTO more VALUES (1, repeat('x', 1000000))")
		}
		p.published("s1a", "s1b")
		result := func(c *pgx.Conn) string {
			t.Helper()
			var got string
			if err := c.QueryRow(t.Context(), "SELECT concat_ws(' ', node_id, result, rows_compared > 4000, detail) FROM helios.verify()").Scan(&got); err != nil {
				t.Fatal(err)
			}
			return got
		}

		writer := p.connect(p.front.addr)
		stop, done := make(chan struct{}), make(chan error, 1)
		go func() {
			for {
				select {
				case <-stop:
					done <- nil
					return
				default:
				}
				if _, err := writer.Exec(t.Context(), "UPDATE t SET note = note || '.' WHERE id % 10 = 0"); err != nil {
					done <- err
					return
				}
			}
		}()
		for _, c := range []*pgx.Conn{conn, p.connect(p.nodes["s1a"].sqlAddr), p.connect(p.nodes["s1b"].sqlAddr)} {
			for range 3 {
				if got, want := result(c), "s1b equal t"; got != want {
					t.Errorf("got %q, want %q", got, want)
				}
			}
		}
		close(stop)
		if err := <-done; err != nil {
			t.Fatal(err)
		}

		mustExec(t, conn, "CREATE ROLE somebody LOGIN")
		mustExec(t, conn, "SET ROLE somebody")
		if _, err := conn.Exec(t.Context(), "SELECT * FROM helios.verify()"); err == nil || !strings.Contains(err.Error(), "42501") {
			t.Errorf("somebody may compare: %v", err)
		}
		mustExec(t, conn, "RESET ROLE")

		var table uint32
		if err := conn.QueryRow(t.Context(), "SELECT 't'::regclass::oid").Scan(&table); err != nil {
			t.Fatal(err)
		}
		p.kill("s1b")
		loseRow(t, p.dirs["s1b"], table)
		p.start("s1b")
		p.published("s1a", "s1b")
		eventually(t, "comparison", func() error { // the primary has to hear of the standby's new address
			if got, want := result(conn), "s1b different t table public.t has 1999 rows where the primary has 2000"; got != want {
				return fmt.Errorf("got %q, want %q", got, want)
			}
			return nil
		})
		p.kill("s1b")
		if got, want := result(conn), "s1b not compared f"; !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q and why", got, want)
		}
	})
}

// loseRow takes the first row of a table out of the store of a node that does not run.
func loseRow(t *testing.T, dir string, table uint32) {
	t.Helper()
	db, whole := filepath.Join(dir, "db"), filepath.Join(dir, "db whole")
	if err := os.Rename(db, whole); err != nil {
		t.Fatal(err)
	}
	s, err := storage.Open(storage.Options{Dir: whole})
	if err != nil {
		t.Fatal(err)
	}
	err = storage.Import(storage.Options{Dir: db}, nil, func(_ func(func(storage.Part) error) error, to storage.Taker) error {
		l := &losing{Taker: to, prefix: binary.BigEndian.AppendUint32([]byte{4, 'r'}, table)}
		return s.Export(func(storage.Position) error { return nil }, nil, l)
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// losing takes a copy without the first row of a table.
type losing struct {
	storage.Taker
	prefix []byte // docs/format/storage.md, keys.md
	lost   bool
}

func (l *losing) Put(key, value []byte) error {
	if !l.lost && bytes.HasPrefix(key, l.prefix) {
		l.lost = true
		return nil
	}
	return l.Taker.Put(key, value)
}
