package autoplace

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/cluster/advisor"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// fake is a cluster whose changes end at once. All its slots are on shard 1.
type fake struct {
	t          *testing.T
	cat        *catalog.Catalog
	shards     int
	load       Load
	resharding bool
	refusal    error
	keeper     Keeper
	now        time.Time
}

const firstTable = 20000

// newFake has tables a, b and so on in one group, of so many megabytes.
func newFake(t *testing.T, megabytes ...int64) *fake {
	cat, _, err := catalog.Bootstrap("db", "root", "")
	if err != nil {
		t.Fatal(err)
	}
	edit := catalog.NewEdit(cat)
	for i, size := range megabytes {
		oid := types.OID(firstTable + i)
		rel := &catalog.Relation{OID: oid, Kind: catalog.KindTable, Schema: "public", Name: string(rune('a' + i))}
		rel.Placement = catalog.Placement{Strategy: catalog.Single, Group: catalog.DatabaseGroup, Auto: true, SlotOf: firstTable}
		if err := edit.AddRelation(rel); err != nil {
			t.Fatal(err)
		}
		edit.PutStatistics(&catalog.Statistics{Table: oid, Bytes: size << 20})
	}
	f := &fake{t: t, cat: edit.Finish(2), shards: 3, now: time.Unix(0, 0).UTC()}
	f.keeper = Keeper{Cluster: f, Store: consensus.NewFake().Client("test"), Every: time.Second}
	return f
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

// Describe answers only the advisor's first query, which lists the tables.
func (f *fake) Describe(ctx context.Context, _ types.OID) (*advisor.Database, error) {
	asked := false
	return advisor.Load(ctx, func(context.Context, string) (rows [][]string, _ error) {
		for rel := range f.cat.Relations() {
			if !asked && rel.OID >= firstTable {
				rows = append(rows, []string{fmt.Sprint(rel.OID), rel.Schema, rel.Name, "1000", "1000"})
			}
		}
		asked = true
		return rows, nil
	})
}

func (f *fake) Begin(_ context.Context, table types.OID, _ string, _ int64) error {
	if f.refusal != nil {
		return f.refusal
	}
	rel, _ := f.cat.ByOID(table)
	spread, edit := *rel, catalog.NewEdit(f.cat)
	spread.Placement = catalog.Placement{Strategy: catalog.Hash}
	err := edit.ReplaceRelation(&spread)
	f.cat = edit.Finish(f.cat.Version() + 1)
	return err
}

// after fails unless the log is as wanted after some rounds.
func (f *fake) after(rounds int, want string) {
	f.t.Helper()
	for range rounds {
		f.now = f.now.Add(f.keeper.Every)
		if err := f.keeper.Round(f.t.Context(), f.now); err != nil {
			f.t.Fatal(err)
		}
	}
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

func TestLargeGroupLosesItsLargestTable(t *testing.T) {
	sizes := []int64{900, 1000}
	for range 19 {
		sizes = append(sizes, 800)
	}
	newFake(t, sizes...).after(5, "b done")
}

func TestLoadMovesOnlyWhatItHelps(t *testing.T) {
	const a, queue = firstTable, firstTable + 1
	f := newFake(t, 500, 1)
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
