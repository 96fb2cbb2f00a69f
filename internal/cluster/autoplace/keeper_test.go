package autoplace

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/monitor/workload"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/types"
)

// fake is a cluster whose changes end at once. All its slots are on shard 1.
type fake struct {
	t          *testing.T
	cat        *catalog.Catalog
	shards     int
	load       Load
	resharding bool
	statements []workload.Statement
	free       int64 // of each shard's disk
	refusal    error
	delay      time.Duration // of fetching the statements
	keeper     Keeper
	now        time.Time
}

// newFake has tables a, b and so on in one group, of so many megabytes.
func newFake(t *testing.T, megabytes ...int64) *fake {
	cat, _, err := catalog.Bootstrap("db", "root", "")
	if err != nil {
		t.Fatal(err)
	}
	f := &fake{t: t, cat: cat, shards: 3, now: time.Unix(0, 0).UTC()}
	f.keeper = Keeper{Cluster: f, Store: consensus.NewFake().Client("test"), Every: time.Second}
	for i, size := range megabytes {
		name := string(rune('a' + i))
		f.define("CREATE TABLE " + name + " (id int PRIMARY KEY, x int, y int) WITH (strategy = 'auto')")
		f.analyze(name, size, 1000)
	}
	return f
}

func (f *fake) define(text string) {
	f.t.Helper()
	stmt, err := sql.ParseOne(text)
	if err != nil {
		f.t.Fatal(err)
	}
	change, err := ddl.Apply(f.cat, stmt, ddl.Env{User: "root", SearchPath: []string{"public"}})
	if err != nil {
		f.t.Fatalf("%s: %v", text, err)
	}
	f.cat = change.Edit.Finish(f.cat.Version() + 1)
}

func (f *fake) table(name string) *catalog.Relation {
	rel, _ := f.cat.Relation("public", name)
	return rel
}

// analyze gives a table a size, and its columns so many values.
func (f *fake) analyze(name string, megabytes int64, values float64) {
	rel, edit := f.table(name), catalog.NewEdit(f.cat)
	stats := &catalog.Statistics{Table: rel.OID, Bytes: megabytes << 20, Rows: 100_000}
	for _, c := range rel.Columns {
		stats.Columns = append(stats.Columns, &catalog.ColumnStatistics{Column: c.Num, Type: c.Type, Distinct: values})
	}
	edit.PutStatistics(stats)
	f.cat = edit.Finish(f.cat.Version())
}

func (f *fake) Catalog(context.Context) (*catalog.Catalog, error) { return f.cat, nil }
func (f *fake) Resharding(context.Context) bool                   { return f.resharding }
func (f *fake) Load(context.Context) (Load, error)                { return f.load, nil }
func (f *fake) SetPaused(context.Context, types.OID, bool) error  { return nil }

func (f *fake) Map() *cluster.Map {
	m := &cluster.Map{Slots: []cluster.Owner{{Shard: 1}}}
	for i := range f.shards {
		m.Shards = append(m.Shards, cluster.Shard{ID: cluster.ShardID(i + 1), State: cluster.Active, Weight: 100})
	}
	return m
}

func (f *fake) FreeBytes(context.Context, cluster.ShardID) int64 { return f.free }

func (f *fake) Statements(context.Context, types.OID) ([]workload.Statement, error) {
	time.Sleep(f.delay)
	return f.statements, nil
}

// Begin makes all steps of a change.
func (f *fake) Begin(_ context.Context, table types.OID, options string, _ int64) error {
	if f.refusal != nil {
		return f.refusal
	}
	stmt, err := sql.ParseOne("ALTER TABLE t SET (" + options + ")")
	if err != nil {
		return err
	}
	step := func(s ddl.Step) error {
		change, err := ddl.ApplyStep(f.cat, s, ddl.Env{})
		if err == nil {
			f.cat = change.Edit.Finish(f.cat.Version() + 1)
		}
		return err
	}
	err = step(ddl.Step{Kind: ddl.BeginChange, Table: table, Options: stmt.(*sql.AlterTable).Cmds[0].Options, State: catalog.Transition{Automatic: true}})
	if rel, _ := f.cat.ByOID(table); err == nil {
		err = step(ddl.Step{Kind: ddl.FinishChange, Table: rel.Placement.Shadow, State: catalog.Transition{Source: table}})
	}
	return err
}

func (f *fake) run(rounds int) {
	f.t.Helper()
	for range rounds {
		f.now = f.now.Add(f.keeper.Every)
		if err := f.keeper.Round(f.t.Context(), f.now); err != nil {
			f.t.Fatal(err)
		}
	}
}

// after fails unless the log is as wanted after some rounds.
func (f *fake) after(rounds int, want string) {
	f.t.Helper()
	f.run(rounds)
	log, _, err := LogIn(f.keeper.Store).Load(f.t.Context())
	var got []string
	for _, d := range log.Decisions {
		got = append(got, d.Name+" "+string(d.State))
	}
	if err != nil || strings.Join(got, ", ") != want {
		f.t.Errorf("the decisions are %q, %v; want %q", got, err, want)
	}
}

func TestLargeTablesLeaveOneByOne(t *testing.T) {
	f := newFake(t, 1000, 2000, 3000)
	f.shards = 1
	f.after(3, "")
	f.shards, f.resharding = 3, true
	f.after(3, "c waiting, b waiting")
	f.resharding = false
	f.after(1, "c copying, b waiting")
	f.after(1, "c done, b copying")
	f.after(3, "c done, b done")
}

// TestLoadedTableWaitsForStatements restores two tables, by COPY and by INSERT, before their application runs.
func TestLoadedTableWaitsForStatements(t *testing.T) {
	f := newFake(t, 2000, 3000)
	statement := func(text string) {
		key := workload.Key{Role: catalog.SuperuserOID, Path: "public", Query: int64(len(f.statements) + 1)}
		f.statements = append(f.statements, workload.Statement{Key: key, Text: text, Calls: 100})
	}
	f.free = 100 << 30
	statement("INSERT INTO a VALUES (1, 2, 3)")
	f.after(5, "b waiting, a waiting")
	if log, revision, _ := LogIn(f.keeper.Store).Load(t.Context()); !strings.Contains(log.Decisions[0].Error, "no statement") {
		t.Errorf("the reason of the wait is %q", log.Decisions[0].Error)
	} else if f.run(3); must(LogIn(f.keeper.Store).Load(t.Context())) != revision {
		t.Error("a round rewrites decisions that have not changed")
	}
	statement("SELECT * FROM a WHERE x = 5")
	f.after(3, "a done, b waiting")
	if key := f.table("a").Placement.KeyColumns; len(key) != 1 || key[0] != 2 {
		t.Errorf("a is placed by columns %v, want x", key)
	}
	f.free = 5 << 30
	f.after(3, "a done, b done")
}

func must(_ Log, revision int64, err error) int64 {
	if err != nil {
		panic(err)
	}
	return revision
}

func TestLargeGroupLosesItsLargestTable(t *testing.T) {
	sizes := []int64{900, 1000}
	for range 19 {
		sizes = append(sizes, 800)
	}
	newFake(t, sizes...).after(5, "b done")
}

func TestLoadMovesOnlyWhatItHelps(t *testing.T) {
	f := newFake(t, 500, 1)
	a, queue := f.table("a").OID, f.table("b").OID
	for _, load := range []Load{
		{1: {a: 1e5}, 2: nil, 3: nil},             // the shard is not busy
		{1: {a: 1e5, queue: 9e6}, 2: nil, 3: nil}, // a small table causes the load
		{1: {a: 9e6}, 2: {1: 9e6}, 3: {1: 9e6}},   // no shard is idle
	} {
		f.load = load
		f.after(2*hotRounds, "")
	}
	f.load = Load{1: {a: 9e6, queue: 9e6}, 2: nil, 3: nil}
	f.after(hotRounds-1, "")
	f.after(2, "a done")
}

func TestRefusedChangeRests(t *testing.T) {
	f := newFake(t, 2000)
	f.refusal = types.Errorf("55P03", "locked")
	f.after(3, "a waiting")
	f.refusal = types.Errorf("0A000", "impossible")
	f.after(1, "a failed")
	f.refusal = nil
	f.after(abortRest<<abortDoublings-1, "a failed")
	f.after(2, "a failed, a done")
}

func TestSlowDatabaseRests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 3000)
		f.delay = 2 * planTime
		began := time.Now()
		for range 1 + slowRounds {
			if f.keeper.Round(t.Context(), f.now) == nil {
				t.Fatal("a round has not reported the slow database")
			}
		}
		if took := time.Since(began); took > f.delay {
			t.Errorf("the rounds took %v", took)
		}
		f.delay = 0
		f.after(1, "a copying")
	})
}
