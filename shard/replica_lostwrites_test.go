package shard

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/wal"
)

// TestKeepLost puts aside what a failover takes back: after a crash it is still told row by
// row, without what was rolled back.
func TestKeepLost(t *testing.T) {
	fs := syncedRoot(t)
	s := openSpilling(t, fs)
	c := s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY, x text, at date); CREATE TABLE plain (n int)")
	c.run("INSERT INTO t VALUES (1, 'stays', NULL), (2, 'goes', NULL)")
	prepared := s.log.End()
	c.run("BEGIN; INSERT INTO t VALUES (7, 'before', NULL); PREPARE TRANSACTION 'before'")
	c.run("BEGIN; INSERT INTO t VALUES (8, 'before', NULL); PREPARE TRANSACTION 'not now'")
	from := s.log.End()
	c.run("COMMIT PREPARED 'before'")
	c.run("INSERT INTO t VALUES (3, 'a \"word\"', '2026-12-19')")
	c.run("UPDATE t SET x = NULL WHERE id = 1; DELETE FROM t WHERE id = 2")
	c.run("INSERT INTO plain VALUES (7)")
	c.run("BEGIN; INSERT INTO t VALUES (4, 'never', NULL); ROLLBACK")
	c.run("BEGIN; INSERT INTO t VALUES (5, 'prepared', NULL); PREPARE TRANSACTION 'no'")
	c.run("ROLLBACK PREPARED 'no'")
	c.run("BEGIN; INSERT INTO t VALUES (6, 'in doubt', NULL); PREPARE TRANSACTION 'yes'")
	c.run("CREATE TABLE u (id int)")
	if err := s.KeepLost(t.Context(), from); err != nil {
		t.Fatal(err)
	}
	want := `write public.t {"id":7,"x":"before","at":null}
write public.t {"id":3,"x":"a \"word\"","at":"2026-12-19"}
write public.t {"id":1,"x":null,"at":null}
delete public.t {"id":2}
write public.plain {"n":7}
write public.t {"id":6,"x":"in doubt","at":null}
definition  `
	term := s.log.LastTerm()
	check := func(s *Shard) {
		t.Helper()
		writes, err := s.LostWrites(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, w := range writes {
			got = append(got, strings.Join([]string{w.Operation, w.Table, w.Row}, " "))
			if w.LSN < prepared || w.Term != term || w.Bytes < wal.HeaderBytes || w.Committed.Year() < 2000 {
				t.Errorf("%+v", w)
			}
		}
		if got := strings.Join(got, "\n"); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
	check(s.Shard)
	closeShard(t, s.Shard)

	s = openSpilling(t, crashed(fs))
	check(s.Shard)
	if err := s.KeepLost(t.Context(), from); err != nil { // again, after a crash before the cut
		t.Fatal(err)
	}
	check(s.Shard)
	if err := s.KeepLost(t.Context(), s.log.End()); err != nil { // nothing
		t.Fatal(err)
	}
	check(s.Shard)
	closeShard(t, s.Shard)
}

// TestKeepLostInParts: a transaction that is logged in parts is lost as a whole.
func TestKeepLostInParts(t *testing.T) {
	s := openSpilling(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY, x text)")
	from := s.log.End()
	c.run("INSERT INTO t SELECT i, repeat('x', 100) FROM generate_series(1, 500) i")
	c.run("BEGIN; INSERT INTO t SELECT i, repeat('x', 100) FROM generate_series(501, 1000) i; ROLLBACK")
	if err := s.KeepLost(t.Context(), from); err != nil {
		t.Fatal(err)
	}
	writes, err := s.LostWrites(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ids := map[string]bool{}
	for _, w := range writes {
		ids[w.Row] = true
	}
	if len(writes) != 500 || len(ids) != 500 || !ids[fmt.Sprintf(`{"id":500,"x":%q}`, strings.Repeat("x", 100))] {
		t.Errorf("%d writes of %d rows, want 500", len(writes), len(ids))
	}
}

// TestLostTables: a table that was made in the lost part keeps its name and columns, whatever the
// history that went on without it has given its number to.
func TestLostTables(t *testing.T) {
	fs := syncedRoot(t)
	s := openSpilling(t, fs)
	c := s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY, z text)")
	from := s.log.End()
	without := crashed(fs) // the history that goes on
	c.run("CREATE TABLE gone (id int PRIMARY KEY, x text)")
	c.run("INSERT INTO t VALUES (1, 'z'); INSERT INTO gone VALUES (2, 'two')")
	c.run("ALTER TABLE t DROP z; ALTER TABLE t ADD y int DEFAULT 5; INSERT INTO t VALUES (3, 4)")
	c.run("BEGIN; CREATE TABLE large (id int PRIMARY KEY, x text)")
	c.run("INSERT INTO large SELECT i, repeat('x', 100) FROM generate_series(1, 500) i; COMMIT")
	if err := s.KeepLost(t.Context(), from); err != nil {
		t.Fatal(err)
	}
	closeShard(t, s.Shard)
	if _, err := vfs.Clone(fs, without, "data/"+lostDir, "data/"+lostDir); err != nil {
		t.Fatal(err)
	}

	s = openSpilling(t, without)
	defer closeShard(t, s.Shard)
	c = s.session()
	c.run("CREATE TABLE another (n int PRIMARY KEY, m text); CREATE TABLE third (n int PRIMARY KEY, m text)")
	writes, err := s.LostWrites(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string]int{}
	for _, w := range writes {
		if len(w.Row) > 100 {
			w.Row = "long"
		}
		rows[strings.Join([]string{w.Operation, w.Table, w.Row}, " ")]++
	}
	want := map[string]int{
		"definition  ": 3, `write public.t {"id":1,"z":"z"}`: 1, `write public.gone {"id":2,"x":"two"}`: 1,
		`write public.t {"id":3,"y":4}`: 1, "write public.large long": 500,
	}
	if !maps.Equal(rows, want) {
		t.Errorf("got  %v\nwant %v", rows, want)
	}
}

// TestLostDamaged: a file that is not what was written is not shown as if it were.
func TestLostDamaged(t *testing.T) {
	fs := vfs.NewMem()
	s := openSQL(t, fs)
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY)")
	from := s.log.End()
	c.run("INSERT INTO t VALUES (1)")
	if err := s.KeepLost(t.Context(), from); err != nil {
		t.Fatal(err)
	}
	names, err := fs.List("data/" + lostDir)
	if err != nil || len(names) != 1 {
		t.Fatalf("%v %v", names, err)
	}
	f, err := fs.OpenReadWrite("data/"+lostDir+"/"+names[0], vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{0xff}, wal.HeaderBytes+3); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if got, err := s.LostWrites(t.Context()); err == nil {
		t.Errorf("a damaged file gave %+v", got)
	}
}
