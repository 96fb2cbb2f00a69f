package exec_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"pgregory.net/rapid"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// tempFiles makes a workspace whose files are in a directory of the test.
func tempFiles(t testing.TB, o exec.WorkspaceOptions) *exec.Workspace {
	dir := t.TempDir()
	o.Create = func() (exec.TempFile, error) {
		f, err := os.CreateTemp(dir, "")
		if err == nil {
			err = os.Remove(f.Name())
		}
		return f, err
	}
	return exec.NewWorkspace(o)
}

// spilling are statements whose operators have no room in a few kB.
var spilling = []string{
	"select id, s from t order by g, id desc",
	"select id from t order by g, s limit 1500 offset 10",
	"select id, length(s) + g from t order by id % 7, id",
	"select id, count(*), sum(g), min(s) from t group by id",
	"select id % 1000, count(distinct g), count(distinct id), string_agg(g::text, ',' order by id desc) from t group by 1",
	"select count(distinct id), array_agg(distinct g), percentile_disc(0.5) within group (order by id) from t",
	"select g, grouping(id), count(*) from t group by grouping sets ((g), (g, id), ())",
	"select distinct id, s from t",
	"select distinct on (g, s) g, id from t order by g, s, id",
	"select distinct on (id % 100) id from t",
	"select a.id, b.s from t a join t b on a.id = b.id + 1",
	"select a.id, b.g from t a join t b on a.id = b.id and a.s <= b.s",
	"select a.id, b.id from t a left join u b on a.id = b.id",
	"select a.id, b.id from u a right join t b on a.id = b.id",
	"select a.id, b.id from t a full join u b on a.id = b.id + 1000",
	"select a.id, b.id from u a full join u b on a.s = b.s and a.id < b.id",
	"select id from t where s in (select s from u where u.id = t.id)",
	"select id from t where not exists (select 1 from u where u.id = t.id and u.s = t.s)",
	"select count(*) from u a join u b on a.id < b.id",
	"select count(*), count(a.id), count(b.id) from u a left join u b on a.id > b.id + 800",
	"select count(*), count(a.id), count(b.id) from u a full join u b on a.n = b.n",
	"select id, s from t union select id + 1, s from t",
	"select id from t intersect select id + 3000 from t",
	"select id, s from t except select id, s from u",
	"select g from t intersect all select n from u",
	"select id / 2 from t except all select id from u",
	"select id, row_number() over (order by id), sum(g) over (partition by g order by id), lag(s) over (order by id) from t",
	"select id, count(*) over (order by g), first_value(id) over (partition by g order by id rows between 2 preceding and 1 following), dense_rank() over (order by g) from t",
	"with x as materialized (select * from t) select count(*), sum(a.g) from x a join x b on a.id = b.id",
	"with recursive r(n, pad) as (select 1, repeat('y', 50) union all select n + 1, pad from r where n < 1500) select count(*), sum(n) from r",
	"with recursive r(n, pad) as (select 1, repeat('y', 50) union select (n + 1) % 2000, pad from r) select count(*), sum(n) from r",
	"with recursive r(n) as (select i from generate_series(1, 70000) i union select n * 2 from r where n < 200) select count(*), sum(n) from r",
	"select id from t where id not in (select i from generate_series(1000, 100000) i)",
	"select id from t where id not in (select n from u)",
	"select id from t where (id, s) not in (select id, s from u)",
	"select id from t where id < 50 and id % 7 <> all (select b.n from u b where b.n > t.id % 20)",
	"select id, row(g, s)::text, '{1,2}'::int[], null::numeric, 1.50, interval '1 day 2 hours', jsonb '{\"a\": 1}', '[1,2]'::vector from t order by s, id",
	"select to_json(x) from (select id, g as named from t) x order by x.id % 10, x.id",
}

func spillingDatabase(t testing.TB) *database {
	d := newDatabase(t)
	filled(t, d, 2400)
	for _, text := range []string{
		"create table u (id int primary key, n int, s text)",
		"insert into u select id, nullif(id % 50, 3), s from t where id % 3 = 0",
	} {
		stmt, err := sql.ParseOne(text)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := run(d, stmt, false); err != nil {
			t.Fatal(err)
		}
	}
	return d
}

// TestSpill holds that statements give the same rows however little memory they have, that
// most do use files then, and that nothing is left of it.
func TestSpill(t *testing.T) {
	d := spillingDatabase(t)
	spilled := 0
	for _, text := range spilling {
		want, err := runWith(t.Context(), d, text, &exec.Env{})
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		w := tempFiles(t, exec.WorkspaceOptions{})
		got, err := runWith(t.Context(), d, text, &exec.Env{Memory: exec.Memory{Work: w, Operator: 8 << 10, Limit: 4 << 20}})
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		ordered := strings.Contains(text, " order by ") && !strings.Contains(text, "over (") && !strings.Contains(text, "group by")
		if a, b := printRows(want, ordered), printRows(got, ordered); !slices.Equal(a, b) {
			t.Errorf("%s: %d rows instead of %d, or others", text, len(got), len(want))
		}
		memory, files, _ := w.Usage()
		if memory != 0 {
			t.Errorf("%s: %d bytes are still held", text, memory)
		}
		if files > 0 {
			spilled++
		}
	}
	if spilled < len(spilling)*2/3 {
		t.Errorf("only %d of %d statements used a file", spilled, len(spilling))
	}
}

func printRows(rows []types.Row, ordered bool) []string {
	out := make([]string, len(rows))
	for i, row := range rows {
		for _, v := range row {
			out[i] += fmt.Sprintf("%d:%s|", v.Kind(), printValue(v))
		}
	}
	if !ordered {
		slices.Sort(out)
	}
	return out
}

func printValue(v types.Value) string {
	switch v.Kind() {
	case types.KindNull:
		return ""
	case types.KindInt:
		return fmt.Sprint(v.AsInt())
	}
	return string(types.AppendKey(nil, v, false, false))
}

// TestSpillRandom compares random statements with and without memory.
func TestSpillRandom(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		d := newDatabase(t)
		for _, text := range append([]string{
			"create table t (id int primary key, g int, x int, s text, v vector(2))",
			"create table u (tid int, n int, y int, w text, primary key (tid, n)) with (shard_key = tid)",
			"create table r (id int primary key, name text) with (strategy = reference)",
			"create table w (a int, b int, c int, primary key (a, b))",
		}, randomRows(rt)...) {
			stmt, err := sql.ParseOne(text)
			if err != nil {
				rt.Fatal(err)
			}
			if _, err := run(d, stmt, false); err != nil {
				rt.Fatal(err)
			}
		}
		work := tempFiles(t, exec.WorkspaceOptions{})
		for range rapid.IntRange(1, 6).Draw(rt, "statements") {
			text := randomSelect(rt, 2)
			want, wantErr := runWith(t.Context(), d, text, &exec.Env{})
			got, gotErr := runWith(t.Context(), d, text, &exec.Env{Memory: exec.Memory{Work: work, Operator: 1}})
			if types.CodeOf(wantErr) != types.CodeOf(gotErr) || !slices.Equal(printRows(want, false), printRows(got, false)) {
				rt.Fatalf("%s\nin memory: %v %v\nin files: %v %v", text, wantErr, printRows(want, false), gotErr, printRows(got, false))
			}
		}
	})
}

// TestSpillEnds holds that a cancelled or failed statement leaves no memory and no open file.
func TestSpillEnds(t *testing.T) {
	d := spillingDatabase(t)
	open := 0
	dir := t.TempDir()
	create := func() (exec.TempFile, error) {
		f, err := os.CreateTemp(dir, "")
		open++
		return &countedFile{f, &open}, err
	}
	full := types.Errorf("53100", "the disk is full")
	for _, c := range []struct {
		name string
		room func(int64) error
		env  exec.Memory
		text string
		code string
	}{
		{"full disk", func(int64) error { return full }, exec.Memory{}, "select * from t order by s, id", "53100"},
		{"file limit", nil, exec.Memory{Files: 10_000}, "select * from t order by s, id", "53400"},
		{"an error late", nil, exec.Memory{}, "select 1 / (id - 2400) from (select id from t order by s, id) x", "22012"},
		{"node memory", nil, exec.Memory{Limit: 0}, "select array_agg(s) from t", "53200"},
	} {
		w := exec.NewWorkspace(exec.WorkspaceOptions{Create: create, Room: c.room, Memory: 256 << 10})
		c.env.Work, c.env.Operator = w, 8<<10
		_, err := runWith(t.Context(), d, c.text, &exec.Env{Memory: c.env})
		if got := types.CodeOf(err); got != c.code {
			t.Errorf("%s: %v, want %s", c.name, err, c.code)
		}
		if memory, _, _ := w.Usage(); memory != 0 || open != 0 {
			t.Errorf("%s: %d bytes and %d files are left", c.name, memory, open)
		}
	}
	w := exec.NewWorkspace(exec.WorkspaceOptions{Create: create})
	text := strings.Repeat("(select * from t order by s, id) union all ", 5) + "(select * from t order by s, id)"
	rows, err := runWith(t.Context(), d, text, &exec.Env{Memory: exec.Memory{Work: w, Operator: 8 << 10, Files: 700_000}})
	if _, _, written := w.Usage(); err != nil || len(rows) != 6*2400 || written < 1_000_000 {
		t.Errorf("one file after another: %d rows, %d bytes written, %v", len(rows), written, err)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	w = exec.NewWorkspace(exec.WorkspaceOptions{Create: create, Room: func(int64) error {
		cancel(errors.New("enough"))
		return nil
	}})
	_, err = runWith(ctx, d, "select * from t order by s, id", &exec.Env{Memory: exec.Memory{Work: w, Operator: 8 << 10}})
	if memory, files, _ := w.Usage(); types.CodeOf(err) != "57014" || memory != 0 || files == 0 || open != 0 {
		t.Errorf("cancelled: %v, %d bytes and %d files of %d are left", err, memory, open, files)
	}
}

// TestSpillFails holds that a disk which refuses a temporary file ends the statement in its words.
func TestSpillFails(t *testing.T) {
	d := spillingDatabase(t)
	for _, c := range []struct {
		create, write, read error
		code                string
	}{
		{create: os.ErrPermission, code: "58030"},
		{create: syscall.ENOSPC, code: "53100"},
		{write: syscall.EIO, code: "58030"},
		{write: syscall.ENOSPC, code: "53100"},
		{read: syscall.EIO, code: "58030"},
	} {
		w := exec.NewWorkspace(exec.WorkspaceOptions{Create: func() (exec.TempFile, error) { return failingFile{c.write, c.read}, c.create }})
		_, err := runWith(t.Context(), d, "select * from t order by s, id", &exec.Env{Memory: exec.Memory{Work: w, Operator: 8 << 10}})
		if memory, _, _ := w.Usage(); types.CodeOf(err) != c.code || !strings.Contains(err.Error(), "temporary file") || memory != 0 {
			t.Errorf("%+v: %v, %d bytes are left", c, err, memory)
		}
	}
}

type failingFile struct{ write, read error }

func (f failingFile) Write(b []byte) (int, error)       { return len(b), f.write }
func (f failingFile) ReadAt([]byte, int64) (int, error) { return 0, f.read }
func (f failingFile) Close() error                      { return nil }

// countedFile counts the files that are open.
type countedFile struct {
	*os.File
	open *int
}

func (f *countedFile) Close() error {
	*f.open--
	return f.File.Close()
}
