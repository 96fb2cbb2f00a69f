package advisor

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/monitor/workload"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// database is the input of a test. Tables have 100,000 rows unless rows says otherwise, and integer columns
// have distinct values unless values has their number.
type database struct {
	schema     string
	rows       map[string]int
	values     map[string]int
	statements string // a line for each, of 100 calls
	role       string
}

func (d database) input(t *testing.T, strategy catalog.Strategy) Input {
	t.Helper()
	parsed, err := sql.Parse(d.schema)
	if err != nil {
		t.Fatal(err)
	}
	var definitions []sql.Statement
	for _, p := range parsed {
		definitions = append(definitions, p.Statement)
	}
	cat, err := define(definitions, strategy)
	if err != nil {
		t.Fatal(err)
	}
	edit := catalog.NewEdit(cat)
	for rel := range cat.Relations() {
		if rel.Kind != catalog.KindTable || rel.Hidden || rel.Partitioned() {
			continue
		}
		rows := 100_000
		if n, ok := d.rows[rel.Name]; ok {
			rows = n
		}
		stats := &catalog.Statistics{Table: rel.OID, Rows: float64(rows), Bytes: int64(rows) * 1000}
		for _, c := range rel.Columns {
			column := &catalog.ColumnStatistics{Column: c.Num, Type: c.Type, Width: 4, Distinct: -1}
			if n, ok := d.values[c.Name]; ok {
				column.Distinct = float64(n)
			}
			stats.Columns = append(stats.Columns, column)
		}
		edit.PutStatistics(stats)
	}
	in := Input{Catalog: edit.Catalog(), Shards: 4}
	for i, text := range slices.Collect(strings.Lines(d.statements)) {
		key := workload.Key{Role: catalog.SuperuserOID, Path: "public", Query: int64(i + 1)}
		if d.role != "" {
			key.Role = cat.RoleOID(d.role)
		}
		in.Statements = append(in.Statements, workload.Statement{Key: key, Text: text, Calls: 100})
	}
	return in
}

func spread(t *testing.T, in Input, name string) []Move {
	t.Helper()
	a, err := New(t.Context(), in)
	rel, ok := in.Catalog.Relation("public", name)
	if err != nil || !ok {
		t.Fatalf("table %s: %v", name, err)
	}
	return a.Spread(rel.OID, func(*catalog.Relation) bool { return true })
}

var shorten = strings.NewReplacer("strategy = ", "", ", shard_key =", "", ", metric =", "", "'", "")

func summary(moves []Move) string {
	var list []string
	for _, m := range moves {
		list = append(list, m.Table.Name+" "+shorten.Replace(m.Options))
	}
	return strings.Join(list, "; ")
}

func TestSpread(t *testing.T) {
	const (
		plain   = "CREATE TABLE t (id int PRIMARY KEY, owner int, state int, day date, n int); CREATE INDEX ON t (owner);"
		vectors = `CREATE EXTENSION vector; CREATE TABLE t (id int PRIMARY KEY, owner int, v vector(3), unused vector(3)); CREATE INDEX ON t (owner);
			CREATE INDEX ON t USING hnsw (v vector_cosine_ops); CREATE INDEX ON t USING hnsw (unused vector_l2_ops);`
		secured = plain + `CREATE ROLE member; GRANT ALL ON t TO member; ALTER TABLE t ENABLE ROW LEVEL SECURITY;
			CREATE POLICY own ON t USING (owner = current_setting('app.owner')::int);`
		family = `CREATE TABLE kinds (id int PRIMARY KEY, name text); CREATE TABLE other (id int PRIMARY KEY);
			CREATE TABLE t (owner int, id int, kind int REFERENCES kinds, PRIMARY KEY (owner, id));
			CREATE TABLE lines (owner int, t int, n int, PRIMARY KEY (owner, t, n), FOREIGN KEY (owner, t) REFERENCES t);`
		joined = "SELECT name, n FROM t JOIN kinds k ON k.id = kind JOIN lines l ON (l.owner, l.t) = (t.owner, t.id) WHERE t.owner = $1\n"
	)
	for name, c := range map[string]struct{ schema, role, statements, want string }{
		"no evidence":     {plain, "", "", "t hash"},
		"by owner":        {plain, "", "SELECT * FROM t WHERE owner = 5", "t hash owner"},
		"by primary key":  {plain, "", "SELECT * FROM t WHERE owner = 5\nSELECT * FROM t WHERE id = $1\nDELETE FROM t WHERE id = $1", "t hash"},
		"either column":   {plain, "", "SELECT * FROM t WHERE owner = $1 OR n = $2", "t hash"},
		"few values":      {plain, "", "SELECT * FROM t WHERE state = 1 LIMIT 1", "t hash"},
		"a date":          {plain, "", "SELECT * FROM t WHERE day = $1", "t hash"},
		"updated":         {plain, "", strings.Repeat("SELECT * FROM t WHERE owner = 5\n", 20) + "UPDATE t SET owner = 1 WHERE id = 1", "t hash"},
		"broken texts":    {plain, "", "SELECT cut off (\nSELECT * FROM gone\nVACUUM\nSELECT * FROM t WHERE owner = 5", "t hash owner"},
		"searched":        {vectors, "", "SELECT id FROM t ORDER BY v <=> $1 LIMIT 5\nINSERT INTO t VALUES ($1, $2, $3)", "t vector v cosine"},
		"not searched":    {vectors, "", "INSERT INTO t VALUES ($1, $2, $3)", "t hash"},
		"tenant's search": {vectors, "", "SELECT id FROM t WHERE owner = $2 ORDER BY v <=> $1 LIMIT 5", "t hash owner"},
		"a policy":        {secured, "member", "SELECT count(*) FROM t", "t hash owner"},
		"past the policy": {secured, "", "SELECT count(*) FROM t", "t hash"},
		"two policies":    {secured + "CREATE POLICY open ON t USING (state = 1)", "member", "SELECT * FROM t WHERE n = 1", "t hash n"},
		"a family":        {family, "", joined, "kinds reference; t hash owner; lines hash owner"},
		"a busy parent":   {family, "", joined + strings.Repeat("UPDATE kinds SET name = $2 WHERE id = $1\n", 3), "t hash owner"},
		"a queue": {
			plain + "CREATE TABLE kinds (id int PRIMARY KEY, t int UNIQUE REFERENCES t)", "",
			"INSERT INTO kinds VALUES ($1, $2)\nSELECT id FROM kinds WHERE t = $1\nDELETE FROM kinds WHERE id = $1", "t hash",
		},
		"partitions": {
			`CREATE TABLE t (id int, day date, owner int, PRIMARY KEY (id, day)) PARTITION BY RANGE (day); CREATE INDEX ON t (owner);
			CREATE TABLE t1 PARTITION OF t FOR VALUES FROM ('2020-01-01') TO ('2021-01-01'); CREATE TABLE t2 PARTITION OF t DEFAULT`, "",
			"SELECT count(*) FROM t WHERE owner = $1 AND day > $2", "t hash owner",
		},
	} {
		d := database{schema: c.schema, role: c.role, statements: c.statements, rows: map[string]int{"kinds": 9}, values: map[string]int{"owner": 5000, "state": 3, "kind": 9}}
		if moves := spread(t, d.input(t, catalog.Auto), "t"); summary(moves) != c.want {
			t.Errorf("%s: got %q, want %q: %+v", name, summary(moves), c.want, moves[0].Candidates)
		}
	}
}

func TestCandidates(t *testing.T) {
	in := database{
		schema:     "CREATE TABLE t (id int PRIMARY KEY, owner int, state int); CREATE INDEX ON t (owner)",
		statements: "SELECT * FROM t WHERE owner = 5 AND state = 1", values: map[string]int{"owner": 1000, "state": 2},
	}.input(t, catalog.Auto)
	const want = "[{hash owner 1 1 1.09  false} {hash 1 4 1  false} {hash state 1 1 3.04 the rows would be spread unevenly false}]"
	if got := shorten.Replace(fmt.Sprint(spread(t, in, "t")[0].Candidates)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if in.Statements[0].Calls = 1; summary(spread(t, in, "t")) != "t hash" {
		t.Error("a statement that has run once has chosen the key")
	}
}

// TestWideSchema has 60 tables in a tree of foreign keys, and 600 statements. It counts plans, which are most of
// the work of a search.
func TestWideSchema(t *testing.T) {
	d := database{values: map[string]int{"tenant": 5000}, rows: map[string]int{}}
	d.schema = "CREATE TABLE t0 (id int, tenant int, parent int, a int, b int, PRIMARY KEY (tenant, id));"
	for i := 1; i < 60; i++ {
		names := strings.NewReplacer("T", fmt.Sprint("t", i), "P", fmt.Sprint("t", i/4), "G", fmt.Sprint("t", i/16))
		d.rows[fmt.Sprint("t", i)] = 1000 * i
		d.schema += names.Replace("create table T (id int, tenant int, parent int, a int, b int, primary key (tenant, id), foreign key (tenant, parent) references P);")
		d.statements += names.Replace(`insert into T values ($1, $2, $3)
			select * from T where tenant = $1 and id = $2
			select * from T where tenant = $1 and a = $2
			select count(*) from T where tenant = $1
			select * from T where tenant = $1 and parent = $2 order by id limit 10
			update T set b = $3 where tenant = $1 and id = $2
			delete from T where tenant = $1 and id = $2
			select * from T c join P p on p.id = c.parent and p.tenant = c.tenant where c.tenant = $1
			select * from T c where tenant = $1 and exists (select from P p where p.tenant = c.tenant and p.a = c.a)
			select * from T c join P p on (p.tenant, p.id) = (c.tenant, c.parent) join G g on (g.tenant, g.id) = (p.tenant, p.parent) where c.tenant = $1
`)
	}
	in := d.input(t, catalog.Auto)
	a, err := New(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	rel, _ := in.Catalog.Relation("public", "t5")
	moves, plans := a.Spread(rel.OID, func(*catalog.Relation) bool { return true }), map[*statement]int{}
	for _, table := range a.tables {
		for _, c := range table.calls {
			plans[c.sent[0]] = len(c.sent[0].known)
		}
	}
	sum := 0
	for _, n := range plans {
		sum += n
	}
	if t.Logf("%d plans: %s", sum, summary(moves)); !strings.Contains(summary(moves), "t5 hash tenant") || sum > 10_000 {
		t.Error("want t5 by its tenant, after at most 10,000 plans")
	}
}

// TestPlanningRunsNoFunction records calls of functions that a planner could be tempted to evaluate. One that
// ran would fail or never return, and its statement would then not count.
func TestPlanningRunsNoFunction(t *testing.T) {
	for _, value := range []string{"endless(1)", "inlined(1)", "1::checked"} {
		in := database{
			schema: `CREATE FUNCTION endless(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN LOOP END LOOP; END';
				CREATE FUNCTION inlined(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT endless($1)';
				CREATE DOMAIN checked AS int CHECK (endless(VALUE) > 0);
				CREATE TABLE t (id int PRIMARY KEY, owner int, n int); CREATE INDEX ON t (owner)`,
			statements: "SELECT " + value + " FROM t WHERE owner = 5",
		}.input(t, catalog.Auto)
		if got := summary(spread(t, in, "t")); got != "t hash owner" {
			t.Errorf("%s: got %q", value, got)
		}
	}
}

// TestSkewBoundsHashing deals the values of a sample to shards at random, as a hash does.
func TestSkewBoundsHashing(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	rel := &catalog.Relation{Columns: []catalog.Column{{Num: 1, Type: types.T(types.Int8OID)}}}
	zipf := rand.NewZipf(random, 1.1, 20, 5000)
	for name, draw := range map[string]func() int64{
		"uniform": func() int64 { return random.Int64N(300) },
		"zipf":    func() int64 { return int64(zipf.Uint64()) },
		"giant":   func() int64 { return random.Int64N(10000) * random.Int64N(2) },
	} {
		sample, counts := &catalog.Sample{Total: sampleRows}, map[int64]float64{}
		for i := range sampleRows {
			v := draw()
			sample.Add(rel, types.Row{types.Int(v)}, i)
			counts[v]++
		}
		stats := catalog.NewStatistics(rel, []*catalog.Sample{sample}, 100)
		for _, shards := range []int{2, 4, 16} {
			const deals = 50
			mean := 0.0
			for range deals {
				load := make([]float64, shards)
				for _, v := range slices.Sorted(maps.Keys(counts)) {
					load[random.IntN(shards)] += counts[v]
				}
				mean += slices.Max(load) * float64(shards) / sampleRows / deals
			}
			if got := skewOf(stats.Columns[0], stats.Rows, float64(shards)); got < 0.97*mean || math.Abs(got-1) > 2.5*(mean-1) {
				t.Errorf("%s on %d shards: predicted %.2f, and the mean is %.2f", name, shards, got, mean)
			}
		}
	}
}

// TestPlanningSharesMemory refuses memory while the statements are bound, and then while candidates are compared.
func TestPlanningSharesMemory(t *testing.T) {
	in := database{
		schema:     "CREATE TABLE t (id int PRIMARY KEY, owner int)",
		statements: "SELECT jsonb_array_length('[" + strings.Repeat("0,", 5000) + "0]') FROM t WHERE owner = 5",
	}.input(t, catalog.Auto)
	var held, limit int64
	in.Reserve = func(bytes int64) error {
		if held+bytes > limit {
			return types.Errorf("53200", "out of memory")
		}
		held += bytes
		return nil
	}
	if _, err := New(t.Context(), in); types.CodeOf(err) != "53200" {
		t.Errorf("without memory: %v", err)
	}
	limit = 64 << 20
	if got := summary(spread(t, in, "t")); got != "t hash owner" || held != 0 {
		t.Errorf("with memory: %q, and %d bytes stay reserved", got, held)
	}
	a, err := New(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	limit = 0
	if moves := a.Spread(a.Larger(0)[0], nil); moves != nil || types.CodeOf(a.Err()) != "53200" {
		t.Errorf("after a refusal: %q, %v", summary(moves), a.Err())
	}
}

// TestKeyIsPricedByItsChanges has an ORM's UPDATE, which sets the key whether or not it changes.
func TestKeyIsPricedByItsChanges(t *testing.T) {
	for changes, want := range map[float64]string{0: "t hash owner", 10: "t hash owner", 2000: "t hash"} {
		in := database{
			schema:     "CREATE TABLE t (id int PRIMARY KEY, owner int, n int); CREATE INDEX ON t (owner)",
			statements: strings.Repeat("SELECT * FROM t WHERE owner = 5\n", 20) + "UPDATE t SET owner = $1, n = $2 WHERE id = $3",
		}.input(t, catalog.Auto)
		rel, _ := in.Catalog.Relation("public", "t")
		in.CountsChanges = true
		in.Statements = append(in.Statements, workload.Statement{Key: workload.Key{Table: rel.OID, Column: 2}, Calls: changes, Rows: changes})
		if got := summary(spread(t, in, "t")); got != want {
			t.Errorf("with %v changes: got %q, want %q", changes, got, want)
		}
	}
}
