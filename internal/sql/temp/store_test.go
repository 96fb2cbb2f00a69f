package temp_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/sql/temp"
	"github.com/heliosdb/helios/types"
)

// base is a catalog with the superuser and schema public alone.
func base(t testing.TB) *catalog.Catalog {
	t.Helper()
	cat, _, err := catalog.Bootstrap("db", "helios", "")
	if err != nil {
		t.Fatal(err)
	}
	return cat
}

// world is a store over the catalog it belongs to.
type world struct {
	t     testing.TB
	cat   *catalog.Catalog
	store *temp.Store
}

func newWorld(t testing.TB, limit int64) *world {
	w := &world{t: t, cat: base(t)}
	w.store = temp.New(catalog.NewTemporary(1, catalog.SuperuserOID), limit)
	return w
}

// withFiles lets the store move what exceeds its limit to files.
func (w *world) withFiles() *world {
	dir := w.t.TempDir()
	create := func() (admission.File, error) { return os.CreateTemp(dir, "") }
	w.store.Share = &admission.Temporary{Gate: admission.NewGate(admission.Options{Create: create})}
	return w
}

func (w *world) catalog() *catalog.Catalog { return w.cat.WithTemporary(w.store.Objects()) }

// run runs a definition or a query and gives its rows as text.
func (w *world) run(text string) (out []string, err error) {
	parsed, err := sql.Parse(text)
	if err != nil {
		w.t.Fatal(err)
	}
	ctx, before := context.Background(), w.catalog()
	path := []string{"public"}
	if ddl.Is(parsed[0].Statement) {
		change, err := ddl.Apply(before, parsed[0].Statement, ddl.Env{User: "helios", SearchPath: path, Alone: true})
		if err == nil {
			err = w.store.Apply(ctx, before, change)
		}
		return nil, err
	}
	q, err := plan.Bind(parsed[0].Statement, binder.Env{Catalog: before, SearchPath: path})
	if err != nil {
		return nil, err
	}
	local := w.store.Statement()
	res, err := exec.Run(ctx, q, &exec.Env{Local: local})
	if err != nil {
		local.Undo()
		return nil, err
	}
	for {
		rows, err := res.Rows.Next(ctx)
		if err != nil {
			return out, nil
		}
		for _, row := range rows {
			out = append(out, types.ToText(q.Columns[0].Type, row[0]))
		}
	}
}

func (w *world) must(text string) []string {
	w.t.Helper()
	out, err := w.run(text)
	if err != nil {
		w.t.Fatalf("%s: %v", text, err)
	}
	return out
}

// TestPoints moves through savepoints, commits and rollbacks beside a model that keeps a
// copy of the keys at every point.
func TestPoints(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		w := newWorld(t, rapid.SampledFrom([]int64{1, 600, 1 << 20}).Draw(rt, "memory"))
		defer w.withFiles().store.Close()
		w.must("CREATE TEMP TABLE t (id int PRIMARY KEY, v int UNIQUE)")
		w.store.Commit()
		keys := map[int]bool{}
		committed := map[int]bool{}
		type point struct {
			name string
			keys map[int]bool
		}
		var points []point
		clone := func(m map[int]bool) map[int]bool {
			c := map[int]bool{}
			for k := range m {
				c[k] = true
			}
			return c
		}
		for range rapid.IntRange(1, 40).Draw(rt, "steps") {
			id := rapid.IntRange(1, 6).Draw(rt, "id")
			name := fmt.Sprint("s", rapid.IntRange(0, 2).Draw(rt, "savepoint"))
			at := -1
			for i, p := range points {
				if p.name == name {
					at = i
				}
			}
			switch rapid.IntRange(0, 6).Draw(rt, "kind") {
			case 0, 1:
				_, err := w.run(fmt.Sprintf("INSERT INTO t VALUES (%d, %d)", id, id*10))
				if (err != nil) != keys[id] || err != nil && types.CodeOf(err) != "23505" {
					rt.Fatalf("insert %d: %v", id, err)
				}
				keys[id] = true
			case 2:
				w.must(fmt.Sprintf("DELETE FROM t WHERE v = %d", id*10))
				delete(keys, id)
			case 3:
				w.store.Savepoint(name)
				points = append(points, point{name, clone(keys)})
			case 4:
				if at >= 0 {
					w.store.RollbackTo(name)
					keys, points = clone(points[at].keys), points[:at+1]
				}
			case 5:
				if at >= 0 {
					w.store.Release(name)
					points = points[:at]
				}
			case 6:
				if rapid.Bool().Draw(rt, "commit") {
					w.store.Commit()
					committed = clone(keys)
				} else {
					w.store.Rollback()
					keys = clone(committed)
				}
				points = nil
			}
			var want []string
			for id := 1; id <= 6; id++ {
				if keys[id] {
					want = append(want, fmt.Sprint(id))
				}
			}
			if got := w.must("SELECT id FROM t ORDER BY id"); !slices.Equal(got, want) {
				rt.Fatalf("rows %v, want %v", got, want)
			}
		}
	})
}

// TestFilesChangeNothing runs the same statements on tables in memory, and on tables that are mostly in files.
func TestFilesChangeNothing(t *testing.T) {
	statements := []string{
		"INSERT INTO t SELECT g, g * 7 % 500, repeat('x', g % 300) FROM generate_series(@, @ + 60) g ON CONFLICT DO NOTHING RETURNING id",
		"INSERT INTO t SELECT g, g, 'new' FROM generate_series(@, @ + 30) g ON CONFLICT (id) DO UPDATE SET s = left(t.s, 9) || 'u' RETURNING s",
		"INSERT INTO t SELECT @ + g % 40, NULL, 'twice' FROM generate_series(1, 41) g ON CONFLICT (id) DO UPDATE SET s = 'again'",
		"INSERT INTO other SELECT id, ARRAY[s] FROM t WHERE id < @ RETURNING id",
		"UPDATE t SET id = id + 1000, v = NULL WHERE v BETWEEN @ AND @ + 20 RETURNING id",
		"DELETE FROM t WHERE id > @ AND id % 3 = 0 RETURNING v",
		"ALTER TABLE t ADD c@ int DEFAULT @", "CREATE UNIQUE INDEX ON other (id)", "ALTER TABLE t ADD CHECK (id <> @)", "TRUNCATE other",
		"SELECT t::text FROM t WHERE v > @", "SELECT t::text FROM t", "SELECT other::text FROM other",
	}
	rapid.Check(t, func(rt *rapid.T) {
		memory, files := newWorld(t, 1<<30), newWorld(t, 8<<10).withFiles()
		defer files.store.Close()
		texts := []string{"CREATE TEMP TABLE t (id int PRIMARY KEY, v int UNIQUE, s text)", "CREATE TEMP TABLE other (id int, a text[])"}
		for range 12 {
			texts = append(texts, strings.ReplaceAll(rapid.SampledFrom(statements).Draw(rt, "statement"), "@", fmt.Sprint(rapid.IntRange(0, 200).Draw(rt, "n"))))
		}
		for _, text := range append(texts, statements[len(statements)-2:]...) {
			var results [2]string
			for i, w := range []*world{memory, files} {
				rows, err := w.run(text)
				if results[i] = fmt.Sprint(rows, err); err != nil {
					w.store.Rollback()
				}
				w.store.Commit()
			}
			if results[0] != results[1] {
				rt.Fatalf("%s: %.300s in memory, %.300s in files", text, results[0], results[1])
			}
		}
	})
}

// TestRunAgain holds that a statement which is run again has done its work once.
func TestRunAgain(t *testing.T) {
	w := newWorld(t, 1<<20)
	w.must("CREATE TEMP TABLE t (id int)")
	parsed, err := sql.Parse("INSERT INTO t VALUES (1)")
	if err != nil {
		t.Fatal(err)
	}
	q, err := plan.Bind(parsed[0].Statement, binder.Env{Catalog: w.catalog(), SearchPath: []string{"public"}})
	if err != nil {
		t.Fatal(err)
	}
	env := &exec.Env{Local: w.store.Statement()}
	for range 3 {
		if _, err := exec.Run(context.Background(), q, env); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := w.must("SELECT count(*) FROM t"), []string{"1"}; !slices.Equal(got, want) {
		t.Errorf("rows %v, want %v", got, want)
	}
}

// TestLimit holds that a session's tables are bounded, and that what was deleted counts no more.
func TestLimit(t *testing.T) {
	w := newWorld(t, 100<<10)
	w.must("CREATE TEMP TABLE t (id int PRIMARY KEY, v text)")
	w.store.Commit()
	fill := "INSERT INTO t SELECT g, repeat('x', 1000) FROM generate_series(1, %d) AS g"
	for range 5 {
		w.must(fmt.Sprintf(fill, 60))
		if _, err := w.run(fmt.Sprintf("INSERT INTO t SELECT 100 + g, repeat('x', 1000) FROM generate_series(1, %d) AS g", 60)); types.CodeOf(err) != "53200" {
			t.Fatalf("over the limit: %v", err)
		}
		if got, want := w.must("SELECT count(*) FROM t"), []string{"60"}; !slices.Equal(got, want) {
			t.Fatalf("rows %v, want %v", got, want)
		}
		w.must("DELETE FROM t")
		w.must(fmt.Sprintf(fill, 60))
		w.must("TRUNCATE t")
	}
}

// TestDuplicateExpression reads the message of a row that a unique index over expressions refuses.
func TestDuplicateExpression(t *testing.T) {
	w := newWorld(t, 1<<20)
	w.must("CREATE TEMPORARY TABLE t (id int PRIMARY KEY, x int, y text)")
	w.must("CREATE UNIQUE INDEX ON t ((x % 10), lower(y))")
	w.must("INSERT INTO t VALUES (1, 1, 'A')")
	_, err := w.run("INSERT INTO t VALUES (2, 11, 'a')")
	if got, want := types.AsError(err).Detail, "Key ((x % 10), lower(y))=(1, a) already exists."; got != want {
		t.Errorf("the detail is %q, not %q", got, want)
	}
}
