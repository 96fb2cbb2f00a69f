package exec_test

import (
	"context"
	"runtime"
	"slices"
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// filled is a database with a table t of n rows.
func filled(t testing.TB, r runner, n int) {
	t.Helper()
	for _, text := range []string{
		"create table t (id int primary key, g int, s text)",
		"insert into t select i, i % 10, repeat('x', 100) from generate_series(1, " + types.ToText(types.T(types.Int4OID), types.Int(int64(n))) + ") i",
	} {
		stmt, err := sql.ParseOne(text)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := run(r, stmt, false); err != nil {
			t.Fatal(err)
		}
	}
}

func runWith(ctx context.Context, d *database, text string, env *exec.Env) ([]types.Row, error) {
	stmt, err := sql.ParseOne(text)
	if err != nil {
		return nil, err
	}
	q, err := d.plan(stmt)
	if err != nil {
		return nil, err
	}
	if env.Source == nil {
		env.Source = d
	}
	res, err := exec.Run(ctx, q, env)
	if err != nil {
		return nil, err
	}
	return readAll(ctx, res.Rows)
}

// TestMemoryLimit holds that what keeps rows in memory stops at the limit, and that
// what streams does not count.
func TestMemoryLimit(t *testing.T) {
	d := newDatabase(t)
	filled(t, d, 5000)
	for text, want := range map[string]string{
		"select * from t":                      "",
		"select count(*) from t":               "",
		"select id from t order by s limit 10": "",
		"select id, (select max(g) from t b where b.id = a.id) from t a where id < 20": "",
		"select * from t order by s":                                      "53200",
		"select id, count(*) from t group by id":                          "53200",
		"select distinct s, id from t":                                    "53200",
		"select count(*) from t a join t b on a.g = b.g and a.s < b.s":    "53200",
		"with x as materialized (select * from t) select count(*) from x": "53200",

		"select length(a.s), b.id from (select id, repeat(s, 100) s from t where id <= 60) a join t b on b.id = a.id":                               "53200",
		"select x from (select id, case when id > 100 then repeat(s, 100) else s end x from t where id < 200 offset 0) a order by id desc limit 50": "53200",

		"select cardinality(array(select s from t))": "53200",
	} {
		_, err := runWith(context.Background(), d, text, &exec.Env{Memory: exec.Memory{Limit: 200_000}})
		if got := types.CodeOf(err); got != want {
			t.Errorf("%s: code %q, want %q (%v)", text, got, want, err)
		}
	}
}

// TestCancel holds that every kind of operator stops with 57014 when its context ends.
func TestCancel(t *testing.T) {
	d := newDatabase(t)
	filled(t, d, 2000)
	for _, text := range []string{
		"select * from t", "select * from t order by s", "select g, count(*) from t group by g",
		"select count(*) from t a, t b, t c", "select * from generate_series(1, 1000000000)",
		"with recursive r(n) as (select 1 union all select n from r) select count(*) from r",
		"update t set g = 1", "select (select count(*) from t b where b.id > a.id) from t a",
	} {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		_, err := runWith(ctx, d, text, &exec.Env{})
		if got, want := types.CodeOf(err), "57014"; got != want {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}

// TestParams runs statements with parameters in one place and over shards.
func TestParams(t *testing.T) {
	local, shards := newDatabase(t), newCluster(t, 3)
	filled(t, local, 60)
	filled(t, shards, 60)
	for _, c := range []struct {
		text   string
		params []types.Value
		want   []string
	}{
		{"select id, g from t where id = $1", []types.Value{types.Int(7)}, []string{"7|7"}},
		{"select id from t where id = any($1) order by id", []types.Value{types.NewArray(types.Int4OID, []types.Value{types.Int(3), types.Int(59), types.Int(90)})}, []string{"3", "59"}},
		{"select id from t where g = $1 order by id desc limit $2 offset $3", []types.Value{types.Int(4), types.Int(2), types.Int(1)}, []string{"44", "34"}},
		{"select count(*) + $2 from t where s like $1 || '%'", []types.Value{types.Text("xx"), types.Int(5)}, []string{"65"}},
		{"update t set s = $2 where id in ($1, $3) returning id, s", []types.Value{types.Int(1), types.Text("new"), types.Int(2)}, []string{"1|new", "2|new"}},
		{"select id from t where id = $1", []types.Value{types.Null}, nil},
	} {
		stmt, err := sql.ParseOne(c.text)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range []runner{local, shards} {
			q, err := r.plan(stmt)
			if err != nil {
				t.Fatalf("%s: %v", c.text, err)
			}
			got, _, err := rowsOf(q, r, c.params...)
			if q.Kind == "UPDATE" {
				slices.Sort(got)
			}
			if err != nil || !slices.Equal(got, c.want) {
				t.Errorf("%s on %T: %v %v, want %v", c.text, r, got, err, c.want)
			}
		}
	}
}

// TestRoundMemory holds that the rounds of a recursive query, and the runs of a correlated one,
// keep nothing for themselves: neither results of their sub-plans nor memory that is not counted.
func TestRoundMemory(t *testing.T) {
	d := newDatabase(t)
	filled(t, d, 2000)
	for _, text := range []string{
		"with recursive w(n) as (select 1 union all select n + 1 from w where n < 60 and n + 5000 not in (select id from t)) select count(*) from w",
		"with recursive w(n) as (select 1 union all (with x as materialized (select id from t) select n + 1 from w where n < 60 and n + 5000 not in (select id from x))) select count(*) from w",
		"select count(*) from t a where id <= 60 and (with x as materialized (select id + a.id as id from t) select a.id not in (select id + 5000 from x))",
	} {
		rows, err := runWith(t.Context(), d, text, &exec.Env{Memory: exec.Memory{Limit: 4 << 20}})
		if err != nil || rows[0][0].AsInt() != 60 {
			t.Errorf("%s: %v, %v", text, rows, err)
		}
	}
	var before, after runtime.MemStats
	text := "with recursive w(n, m) as (select 1, 1 union all select n + 1, (n + 1) % 7 from w where n + 1 <= $1) select n from w where n >= $1"
	last := func(n int64) (exec.Rows, error) {
		stmt, err := sql.ParseOne(text)
		if err != nil {
			return nil, err
		}
		q, err := d.plan(stmt)
		if err != nil {
			return nil, err
		}
		w := tempFiles(t, exec.WorkspaceOptions{})
		res, err := exec.Run(t.Context(), q, &exec.Env{Source: d, Params: []types.Value{types.Int(n)}, Memory: exec.Memory{Work: w, Operator: 64 << 10}})
		if err != nil {
			return nil, err
		}
		_, err = res.Rows.Next(t.Context())
		return res.Rows, err
	}
	runtime.GC()
	runtime.ReadMemStats(&before)
	rows, err := last(50_000)
	if err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	if held := int64(after.HeapAlloc) - int64(before.HeapAlloc); held > 4<<20 {
		t.Errorf("50,000 rounds hold %d kB", held>>10)
	}
	if err := rows.Close(); err != nil {
		t.Error(err)
	}
}

// TestSlidingMemory holds that an aggregate over a frame that moves counts what the frame at hand
// needs.
func TestSlidingMemory(t *testing.T) {
	d := newDatabase(t)
	filled(t, d, 600)
	for _, call := range []string{
		"length(string_agg(s, ',') over (order by id rows between current row and unbounded following))",
		"cardinality(array_agg(s) over (order by id rows between 300 preceding and 300 following exclude current row))",
		"length(json_agg(s) over (order by id rows between 300 preceding and current row)::text)",
		"length(max(s || id) over (order by id rows between current row and unbounded following))",
	} {
		rows, err := runWith(t.Context(), d, "select sum(n) from (select "+call+" n from t) x", &exec.Env{Memory: exec.Memory{Limit: 1 << 20}})
		if err != nil || rows[0][0].IsNull() {
			t.Errorf("%s: %v, %v", call, rows, err)
		}
	}
}

// TestCountedEarly holds that what a statement has no memory for is not read to its end first, and
// that a join whose first rows are large goes on without holding them.
func TestCountedEarly(t *testing.T) {
	d := newDatabase(t)
	filled(t, d, 3000)
	calls := int64(0)
	text := "select cardinality(array(select repeat('x', 1000 + tick('v', i)) from generate_series(1, 20000) i))"
	if _, err := runTickingWith(d, text, &calls, exec.Memory{Limit: 1 << 20}, types.Int(3)); types.CodeOf(err) != "53200" || calls > 3000 {
		t.Errorf("%d values were made: %v", calls, err)
	}
	w := tempFiles(t, exec.WorkspaceOptions{Memory: 2 << 20})
	text = "select count(*), max(length(a.s)) from (select id, repeat(s, 300) s from t where id <= 60) a join t b on b.id = a.id"
	rows, err := runWith(t.Context(), d, text, &exec.Env{Memory: exec.Memory{Work: w, Operator: 64 << 10}})
	if err != nil || rows[0][0].AsInt() != 60 || rows[0][1].AsInt() != 30_000 {
		t.Errorf("%v, %v", rows, err)
	}
	if held, _, _ := w.Usage(); held != 0 {
		t.Errorf("%d bytes are left", held)
	}
}

// counting counts the rows that scans give.
type counting struct {
	*database
	given int
}

func (c *counting) Scan(ctx context.Context, env *exec.Env, s *ir.Scan) (exec.Rows, error) {
	found, err := c.database.Scan(ctx, env, s)
	if err != nil {
		return nil, err
	}
	rows, err := exec.ReadAll(ctx, found)
	c.given += len(rows)
	return exec.SliceRows(rows), err
}

// TestFewLargeRows holds that the partners of few rows are looked up by an index, however large these
// are and however little memory there is.
func TestFewLargeRows(t *testing.T) {
	d := newDatabase(t)
	filled(t, d, 3000)
	for text, want := range map[string]int64{
		"select count(*) from (select id, repeat(s, 300) s from t where id <= 60) a join t b on b.id = a.id and b.g <= length(a.s)":       60,
		"select count(b.id) from (select id, repeat(s, 300) s from t where id <= 60) a left join t b on b.id = a.id + 2990 and a.s <> ''": 10,
	} {
		w := tempFiles(t, exec.WorkspaceOptions{Memory: 4 << 20})
		source := &counting{database: d}
		rows, err := runWith(t.Context(), d, text, &exec.Env{Source: source, Memory: exec.Memory{Work: w, Operator: 64 << 10}})
		if err != nil || rows[0][0].AsInt() != want {
			t.Errorf("%s: %v, %v", text, rows, err)
		}
		if source.given > 120 {
			t.Errorf("%s: %d rows were read", text, source.given)
		}
		if held, _, _ := w.Usage(); held != 0 {
			t.Errorf("%s: %d bytes are left", text, held)
		}
	}
}
