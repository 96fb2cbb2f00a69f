package router_test

import (
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql/exec"
)

// TestMoreThanMemory holds that a router keeps in files what it has to hold and work_mem has no
// room for: results whose connection is needed, those of statements that lock, and the rows of a
// table that get another place.
func TestMoreThanMemory(t *testing.T) {
	w := newWorld(t, 3)
	dir := t.TempDir()
	w.work = exec.NewWorkspace(exec.WorkspaceOptions{Memory: 64 << 20, Create: func() (exec.TempFile, error) {
		f, err := os.CreateTemp(dir, "")
		if err == nil {
			err = os.Remove(f.Name())
		}
		return f, err
	}})
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int, v text)")
	c.must("INSERT INTO t SELECT i, repeat('x', 40000 + i) FROM generate_series(1, 600) i")
	c.must("SET work_mem = '256kB'")
	files := int64(0)
	spills := func(what string) {
		t.Helper()
		held, made, _ := w.work.Usage()
		if made == files {
			t.Errorf("%s: no file", what)
		}
		if files = made; held != 0 {
			t.Errorf("%s: %d bytes are held afterwards", what, held)
		}
	}
	ordered := func(out string, from int) {
		t.Helper()
		lines := strings.Split(strings.TrimSpace(out), "\n")
		for i, line := range lines {
			id, v, _ := strings.Cut(line, " | ")
			if id != strconv.Itoa(from+i) || len(v) != 40000+from+i {
				t.Fatalf("row %d is %.20s… of %d bytes", from+i, line, len(line))
			}
		}
		if len(lines) != 601-from {
			t.Errorf("%d rows from %d on", len(lines), from)
		}
	}
	c.must("BEGIN; UPDATE t SET id = id; DECLARE c CURSOR FOR SELECT id, v FROM t ORDER BY id")
	ordered(c.must("FETCH 1 FROM c")+c.must("SELECT id, v FROM t WHERE id > 1 ORDER BY id"), 1)
	ordered(c.must("FETCH ALL FROM c"), 2)
	c.must("COMMIT")
	spills("a cursor beside another statement")
	ordered(c.must("SELECT id, v FROM t ORDER BY id FOR UPDATE"), 1)
	spills("FOR UPDATE")
	c.must("ALTER TABLE t SET (helios.shard_key = 'id')")
	spills("a new shard key")
	c.must("ALTER TABLE t ADD PRIMARY KEY (id)")
	ordered(c.must("SELECT id, v FROM t ORDER BY id"), 1)
	c.must("ALTER TABLE t ADD UNIQUE (v)")
	if out := c.run("INSERT INTO t SELECT 1000, v FROM t WHERE id = 7"); !strings.Contains(out, "ERROR 23505") {
		t.Error(out)
	}
}
