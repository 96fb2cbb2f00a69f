package shard

import (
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
