package router_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vectorpart"
)

// TestTrainUnderLoad makes cells while transactions over several shards write to the table:
// none fails, nobody waits for ever, and no row is lost or there twice.
func TestTrainUnderLoad(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	setup := w.connect(r)
	setup.must("CREATE TABLE t (id bigint PRIMARY KEY, e vector(3), v int) WITH (helios.strategy = 'vector', helios.shard_key = 'e')")
	setup.must("INSERT INTO t SELECT g, ARRAY[g % 7, g % 11, g % 13]::real[]::vector, 0 FROM generate_series(1, 600) g")
	var stop atomic.Bool
	var inserted atomic.Int64
	var wg sync.WaitGroup
	for k := range 3 {
		c := w.connect(r)
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(k), 1))
			for i := 0; !stop.Load(); i++ {
				id := k*200 + 1 + rng.IntN(200) // its own rows: no deadlocks among the clients
				out := c.run(fmt.Sprintf("BEGIN; UPDATE t SET v = v + 1 WHERE id = %d; INSERT INTO t VALUES (%d, '[%d,%d,1]', 1); "+
					"UPDATE t SET e = '[%d,2,%d]' WHERE id = %d; COMMIT", id, 1000*(k+1)+1_000_000*i, i%9, k, i%5, k, id))
				if !strings.HasSuffix(out, "COMMIT\n") {
					t.Error(out)
					c.run("ROLLBACK")
					return
				}
				inserted.Add(1)
			}
		})
	}
	for range 2 {
		if err := r.Train(t.Context(), setup.s.Info(), "public.t", 8); err != nil {
			t.Error(err)
		}
	}
	stop.Store(true)
	wg.Wait()
	want := fmt.Sprintf("%d | %[1]d\n", 600+inserted.Load())
	if got := setup.must("SELECT count(*), count(DISTINCT id) FROM t"); got != want {
		t.Errorf("rows %swant %s", got, want)
	}
	want = fmt.Sprintf("%d\n", 600+inserted.Load())
	if got := setup.must("SELECT count(*) FROM (SELECT id FROM t ORDER BY e <-> '[1,1,1]' LIMIT 1000000) s"); got != want {
		t.Errorf("a search finds %swant %s", got, want)
	}
	w.sound(r)
	t.Logf("transactions=%d", inserted.Load())
}

// TestCellsByThemselves holds when tables get cells that nobody asked for: not while they are
// small or being loaded, then once, again when they have outgrown them, and to their end
// after a training that was cut short.
func TestCellsByThemselves(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	k := r.NewCellKeeper()
	k.TrainFrom(1000)
	c.must("CREATE TABLE t (id int PRIMARY KEY, e halfvec(2)) WITH (helios.shard_key = 'e')")
	c.must("CREATE TABLE other (id int PRIMARY KEY, e vector(2))")
	load := func(from, to int) {
		c.must(fmt.Sprintf("INSERT INTO t SELECT g, ARRAY[g %% 101, g %% 97]::vector FROM generate_series(%d, %d) g", from, to))
		c.must("ANALYZE t")
	}
	rel := func() *catalog.Relation {
		rel, err := r.Catalog().Resolve([]string{"public"}, []string{"t"})
		if err != nil {
			t.Fatal(err)
		}
		return rel
	}
	look := func(what string, generation uint32, state string) {
		t.Helper()
		if err := k.Tend(t.Context()); err != nil {
			t.Errorf("%s: %v", what, err)
		}
		if p := rel().Placement; p.Generation != generation || p.State != state {
			t.Errorf("%s: generation %d, %s, want %d, %s", what, p.Generation, p.State, generation, state)
		}
	}
	load(1, 500)
	look("small", 0, catalog.Untrained)
	look("still small", 0, catalog.Untrained)
	load(501, 1200)
	look("being loaded", 0, catalog.Untrained)
	look("at rest", 1, catalog.Trained)
	look("trained", 1, catalog.Trained)

	ctx, cancel := context.WithCancel(t.Context())
	cut := make(chan error)
	go func() { cut <- r.Train(ctx, c.s.Info(), "t", 2) }()
	for rel().Placement.Generation == 1 {
		time.Sleep(time.Millisecond)
	}
	cancel() // the cells are made, few rows are in them
	if err := <-cut; err == nil {
		t.Error("the training was not cut short")
	}
	look("cut short", 2, catalog.Trained)
	look("outgrown", 3, catalog.Trained)
	if got := c.must("SELECT count(*), count(DISTINCT id) FROM t"); got != "1200 | 1200\n" {
		t.Errorf("rows %s", got)
	}
}

// TestDroppedCells holds that the units of a dropped table leave the cluster map, and those of
// a table that a transaction is about to make do not.
func TestDroppedCells(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	k := r.NewCellKeeper()
	look := func(want int) {
		t.Helper()
		if err := k.Tend(t.Context()); err != nil {
			t.Error(err)
		}
		if got := len(w.mapNow().CellSets); got != want {
			t.Errorf("the map has units of %d tables, want %d", got, want)
		}
	}
	const columns = " (id int PRIMARY KEY, e vector(2)) WITH (helios.shard_key='e')"
	c.must("CREATE TABLE gone" + columns)
	c.must("CREATE TABLE stays" + columns)
	look(2)
	c.must("BEGIN; CREATE TABLE coming" + columns)
	look(3)
	c.must("COMMIT")
	c.must("BEGIN; DROP TABLE gone")
	look(3)
	c.must("COMMIT")
	look(2)
	c.must("INSERT INTO coming VALUES (1, '[1,2]'); INSERT INTO stays SELECT * FROM coming")
	if got := c.must("SELECT count(*) FROM stays"); got != "1\n" {
		t.Errorf("rows %s", got)
	}
}

// TestTrainIsForOwners holds who may train a table.
func TestTrainIsForOwners(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(2)) WITH (helios.shard_key='e')")
	c.must("INSERT INTO v SELECT g, ARRAY[g % 5, g % 3]::vector FROM generate_series(1, 60) g")
	c.must("CREATE ROLE ann; CREATE ROLE bob; CREATE SCHEMA hidden")
	c.must("ALTER TABLE v OWNER TO ann")
	for _, x := range []struct{ user, table, code string }{
		{"bob", "v", "42501"}, {"bob", "public.v", "42501"}, {"bob", "hidden.v", "42501"}, {"ann", "v", ""},
	} {
		c.must("SET SESSION AUTHORIZATION " + x.user)
		if err := r.Train(t.Context(), c.s.Info(), x.table, 0); types.CodeOf(err) != x.code {
			t.Errorf("%s trains %s: %v, want %q", x.user, x.table, err, x.code)
		}
		c.must("RESET SESSION AUTHORIZATION")
	}
}

// TestTrainAmidDefinitions makes cells while columns come and go.
func TestTrainAmidDefinitions(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	setup := w.connect(r)
	setup.must("CREATE TABLE t (id bigint PRIMARY KEY, e vector(3), v int) WITH (helios.strategy = 'vector', helios.shard_key = 'e')")
	setup.must("INSERT INTO t SELECT g, ARRAY[g % 7, g % 11, g % 13]::real[]::vector, g FROM generate_series(1, 300) g")
	var stop atomic.Bool
	var wg sync.WaitGroup
	c := w.connect(w.newRouter(2))
	wg.Go(func() {
		for !stop.Load() {
			c.must("ALTER TABLE t ADD COLUMN x int DEFAULT 7")
			c.must("ALTER TABLE t DROP COLUMN x")
		}
	})
	if err := r.Train(t.Context(), setup.s.Info(), "public.t", 8); err != nil {
		t.Error(err)
	}
	stop.Store(true)
	wg.Wait()
	if got := setup.must("SELECT count(*), sum(v) FROM t"); got != "300 | 45150\n" {
		t.Errorf("rows %s", got)
	}
}

// beginOnAllShards runs the first query of a REPEATABLE READ transaction whose snapshot covers every
// shard. On a busy machine a shard can answer too late, and later statements may then get 40001 (T7).
func (c *client) beginOnAllShards(query string) string {
	c.t.Helper()
	for range 10 {
		out := c.run("BEGIN ISOLATION LEVEL REPEATABLE READ; " + query)
		if strings.Contains(out, "ERROR") {
			c.t.Error(out)
		}
		if !c.r.SnapshotLacksShard(c.pid) {
			return out
		}
		c.run("ROLLBACK")
	}
	c.t.Error("ten snapshots in a row lack a shard")
	return ""
}

// TestCellsFollowRows: a trained table gets rows of another kind while clients insert and search.
// Its cells are split where they crowd, all others stay, and searches find as much meanwhile.
func TestCellsFollowRows(t *testing.T) {
	if raced {
		t.Skip("minutes with the detector of races, which finds as much in TestTrainUnderLoad")
	}
	const dims, groups = 6, 12
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must(fmt.Sprintf("CREATE TABLE t (id bigint PRIMARY KEY, e vector(%d)) WITH (helios.shard_key = 'e')", dims))
	vector := func(rng *rand.Rand, group int) string {
		var text []string
		middle := rand.New(rand.NewPCG(uint64(group), 3))
		for range dims {
			text = append(text, strconv.FormatFloat(middle.NormFloat64()*5+rng.NormFloat64(), 'f', 3, 32))
		}
		return "[" + strings.Join(text, ",") + "]"
	}
	insert := func(c *client, rng *rand.Rand, first, rows, group int) {
		var values []string
		for i := range rows {
			values = append(values, fmt.Sprintf("(%d, '%s')", first+i, vector(rng, group+rng.IntN(groups))))
		}
		if out := c.run("INSERT INTO t VALUES " + strings.Join(values, ", ")); !strings.HasPrefix(out, "INSERT") {
			t.Error(out)
		}
	}
	rng := rand.New(rand.NewPCG(1, 1))
	for i := range 6 {
		insert(c, rng, 500*i, 500, 0)
	}
	k := r.NewCellKeeper()
	k.NoRest()
	k.TrainFrom(1000)
	tend := func() {
		t.Helper()
		c.must("ANALYZE t")
		for range 2 {
			if err := k.Tend(t.Context()); err != nil {
				t.Error(err)
			}
		}
	}
	table := func() *catalog.Relation {
		rel, err := r.Catalog().Resolve([]string{"public"}, []string{"t"})
		if err != nil {
			t.Fatal(err)
		}
		return rel
	}
	tend()
	trained := table().Placement
	before := w.connect(r) // sees the table as it is now
	before.beginOnAllShards("SELECT count(*) FROM t")

	var wg sync.WaitGroup
	var stop atomic.Bool
	rows := atomic.Int64{}
	for n := range 8 {
		c, rng := w.connect(r), rand.New(rand.NewPCG(uint64(n), 2))
		wg.Go(func() {
			for i := range 10 { // 11,000 rows in all, which are a sample as a whole
				insert(c, rng, 100_000*(n+1)+100*i, 100, groups) // around other points
				rows.Add(100)
			}
		})
	}
	var samples recallSamples
	search := func(c *client, rng *rand.Rand) {
		query := "SELECT id FROM t ORDER BY e <-> '" + vector(rng, rng.IntN(2*groups)) + "' LIMIT 10"
		near := c.beginOnAllShards(query)
		truth := c.run("SET LOCAL helios.vector_exact = on; " + query + "; COMMIT")
		rows, found := 0, 0
		for id := range strings.Lines(truth) {
			if _, err := strconv.Atoi(strings.TrimSpace(id)); err != nil {
				continue // a tag
			}
			rows++
			if slices.Contains(strings.SplitAfter(near, "\n"), id) {
				found++
			}
		}
		samples.add(rows, found)
		if !strings.HasSuffix(truth, "COMMIT\n") {
			t.Error(near, truth)
		}
	}
	for n := range 2 {
		c, rng := w.connect(r), rand.New(rand.NewPCG(uint64(n), 4))
		wg.Go(func() {
			for !stop.Load() {
				search(c, rng)
			}
		})
	}
	reader := w.connect(r)
	wg.Go(func() { // a row is found by its key wherever it is on its way to
		for i := 0; !stop.Load(); i++ {
			id := i * 7 % 3000
			if out := reader.run(fmt.Sprintf("SELECT id FROM t WHERE id = %d", id)); out != fmt.Sprintf("%d\nSELECT 1\n", id) {
				t.Errorf("row %d by its key: %s", id, out)
			}
		}
	})
	for rows.Load() < 8000 {
		tend()
	}
	tend()
	stop.Store(true)
	wg.Wait()
	samples.hold(t, "while cells change")
	for range 4 * sampleSearches {
		search(c, rng)
	}
	samples.hold(t, "afterwards")
	p := table().Placement
	old, _, err := vectorpart.Decode(trained.Blob)
	if err != nil {
		t.Fatal(err)
	}
	after, _, err := vectorpart.Decode(p.Blob)
	if err != nil {
		t.Fatal(err)
	}
	stayed := slices.ContainsFunc(after.Cells, func(c centroids.Cell) bool { _, ok := old.Cell(c.ID); return ok })
	if p.State != catalog.Trained || p.Generation == trained.Generation || !stayed || len(p.Former) > 0 {
		t.Errorf("%s, generation %d after %d, some cells stayed: %v, %d bytes of the former", p.State, p.Generation, trained.Generation, stayed, len(p.Former))
	}
	t.Logf("generation %d, %d cells, after %d", p.Generation, len(after.Cells), len(old.Cells))
	if got := c.must("SELECT count(*), count(DISTINCT id) FROM t"); got != "11000 | 11000\n" {
		t.Errorf("rows %s", got)
	}
	for _, query := range []string{"SELECT count(*) FROM t", "SET LOCAL helios.vector_exact = on; SELECT count(*) FROM (SELECT id FROM t ORDER BY e <-> '[1,1,1,1,1,1]' LIMIT 20000) s"} {
		if got := before.must(query); !strings.HasSuffix(got, "3000\n") {
			t.Errorf("%s at the snapshot from before: %s", query, got)
		}
	}
	before.must("COMMIT")
	for looks := 0; ; looks++ { // what changed may have left a neighbour nearly empty
		was := table().Placement.Generation
		if tend(); table().Placement.Generation == was {
			break
		}
		if looks == 5 {
			t.Fatal("the cells of a table at rest change for ever")
		}
	}
	k.Keep(0)
	for range 2 {
		tend()
	}
	if after, _, err = vectorpart.Decode(table().Placement.Blob); err != nil {
		t.Fatal(err)
	}
	if got := len(w.mapNow().CellSets[uint32(table().OID)].Cells); got != 16+len(after.Cells) {
		t.Errorf("%d cells are on the map, want %d", got, 16+len(after.Cells))
	}
	for id := range 150 { // each row is found by its own vector
		if got := c.must(fmt.Sprintf("SELECT count(*) FROM (SELECT e FROM t WHERE id = %d) q, LATERAL (SELECT id FROM t ORDER BY t.e <-> q.e LIMIT 1) n WHERE n.id = %[1]d", 20*id)); got != "1\n" {
			t.Errorf("row %d does not find itself", 20*id)
		}
	}
	w.sound(r)
}

// recallSamples is the recall of searches, so many after one another at a time.
type recallSamples struct {
	mu   sync.Mutex
	list []struct{ searches, rows, found int }
}

// sampleSearches is how many there are in a sample: chance moves its recall by 0.005 or so.
const sampleSearches = 100

func (s *recallSamples) add(rows, found int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.list); n == 0 || s.list[n-1].searches == sampleSearches {
		s.list = append(s.list, struct{ searches, rows, found int }{})
	}
	last := &s.list[len(s.list)-1]
	last.searches, last.rows, last.found = last.searches+1, last.rows+rows, last.found+found
}

// hold tells whether each full sample found 0.95 of the neighbours, less 0.01, and begins anew.
func (s *recallSamples) hold(t *testing.T, when string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, x := range s.list {
		recall := float64(x.found) / float64(x.rows)
		t.Logf("%s: sample %d of %d searches has recall %.3f", when, i, x.searches, recall)
		if x.searches == sampleSearches && recall < 0.94 {
			t.Errorf("%s: recall of sample %d is %.3f", when, i, recall)
		}
	}
	s.list = nil
}

// TestSampleFits holds that the vectors which a router trains on fit into its memory, however many
// rows a table has, and are enough for the cells of a smaller one.
func TestSampleFits(t *testing.T) {
	for _, rows := range []int{10_000_000, 1_000_000_000} {
		if bytes := router.TrainRows(rows/4000, 1536) * 4 * 1536; bytes > 512<<20 {
			t.Errorf("%d rows: a sample of %d MiB", rows, bytes>>20)
		}
	}
	if got, want := router.TrainRows(250, 768), 250*256; got != want {
		t.Errorf("%d vectors for 250 cells, want %d", got, want)
	}
}
