package shard

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestKeptMemory holds that rows and groups which a statement keeps hold no memory of columns
// that it did not ask for.
func TestKeptMemory(t *testing.T) {
	s := openSQL(t, vfs.NewMem()).session()
	s.run("CREATE TABLE docs (id int PRIMARY KEY, author text, title text, body text)")
	for range 6 {
		s.run("INSERT INTO docs SELECT i, 'author ' || i / 10, 'title ' || i, repeat('x', 100000) FROM generate_series((SELECT count(*) FROM docs) + 1, (SELECT count(*) FROM docs) + 100) i")
	}
	held := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	for _, text := range []string{
		"SELECT id, title FROM docs ORDER BY title",
		"SELECT author, max(title) FROM docs GROUP BY author",
		"SELECT author, max(title), count(DISTINCT id) FROM docs GROUP BY author",
		"SELECT array_agg(title) FROM docs GROUP BY author",
		"SELECT a.title, b.title FROM docs a JOIN docs b USING (id)",
		"SELECT count(*), max(b.title) FROM docs a JOIN docs b USING (id) GROUP BY a.author",
	} {
		s.run("BEGIN; DECLARE c SCROLL CURSOR FOR " + text + "; FETCH 1 FROM c; COMMIT") // once for what stays
		before := held()
		s.run("BEGIN; DECLARE c SCROLL CURSOR FOR " + text + "; FETCH 1 FROM c")
		if got := held() - before; got > 45<<20 { // two scans read up to 16 MB ahead each
			t.Errorf("%s: %d kB are held", text, got>>10)
		}
		s.run("COMMIT")
	}
}

// TestPausedScanKeepsOneBatch has cursors stop amid wide rows, as the results of slow clients do.
func TestPausedScanKeepsOneBatch(t *testing.T) {
	s := openSQL(t, vfs.NewMem()).session()
	s.run("CREATE TABLE docs (id int PRIMARY KEY, author int, body text); CREATE INDEX ON docs (author)")
	s.run("INSERT INTO docs SELECT i, 1, repeat(md5(i::text), 1500) FROM generate_series(1, 400) i")
	s.run("SET enable_seqscan = off")
	const cursors = 20
	for _, text := range []string{"SELECT body FROM docs", "SELECT body FROM docs WHERE author = 1"} {
		held := func(cursors int) int64 {
			s.run("BEGIN")
			defer s.run("COMMIT")
			for i := range cursors {
				s.run(fmt.Sprintf("DECLARE c%d NO SCROLL CURSOR FOR %s; MOVE 380 FROM c%[1]d", i, text))
			}
			var m runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&m)
			return int64(m.HeapAlloc)
		}
		before := held(1)
		if each := (held(1+cursors) - before) / cursors; each > 2<<20 {
			t.Errorf("%s: a cursor holds %d kB", text, each>>10)
		}
	}
}
