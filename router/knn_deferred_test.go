package router_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/slowdisk"
	"github.com/heliosdb/helios/internal/test/vectordata"
	"github.com/heliosdb/helios/shard"
)

// diskWorld is a cluster with a table v whose caches hold the one-bit codes, and little else. It must run in fake time.
type diskWorld struct {
	*world
	disks   []*slowdisk.Disk
	data    *vectordata.Embeddings
	rows    [][]float32
	queries int
}

const diskRows, diskDims = 3000, 384 // of each shard

func newDiskWorld(t *testing.T, shards int, class string) *diskWorld {
	w := &diskWorld{data: vectordata.NewEmbeddings(diskDims, 1)}
	var blocks int64
	w.world = newWorld(t, shards, func(o *shard.Options) { o.CacheBytes, o.VectorCacheBytes = blocks, 260*diskRows })
	c := w.connect(w.newRouter(1))
	c.must(fmt.Sprintf("CREATE TABLE v (id int PRIMARY KEY, e vector(%d), note text)", diskDims))
	w.rows = make([][]float32, shards*diskRows)
	for i := range w.rows {
		w.rows[i], _ = w.data.At(i)
	}
	c.load("v", w.rows, func(i int) string { return fmt.Sprint("\trow ", i) })
	c.must(fmt.Sprintf("CREATE INDEX ON v USING hnsw (e %s)", class))
	w.indexed()
	c.must("ANALYZE v")
	time.Sleep(10 * time.Second)
	c.must("CHECKPOINT")
	blocks = 1500<<10 - 32<<20 // a store adds the size of two full memtables, which blocks may use until it writes much
	for _, n := range w.nodes {
		n.stop()
		disk := &slowdisk.Disk{FS: n.fs}
		n.fs, w.disks = disk, append(w.disks, disk)
		n.start()
	}
	time.Sleep(5 * time.Second)
	return w
}

func (w *diskWorld) delay(d time.Duration) {
	for _, disk := range w.disks {
		disk.Delay.Store(int64(d))
	}
}

func (w *diskWorld) vector(n int) string {
	v, _ := w.data.At(n)
	return "'" + literal(v) + "'"
}

// search returns a search with a new query, which replaces the %s of a format.
func (w *diskWorld) search(format string) string {
	w.queries++
	return fmt.Sprintf(format, w.vector(-w.queries))
}

// nearestRows returns the ten rows that are nearest to a generated vector. All have unit length, so the metrics agree.
func (w *diskWorld) nearestRows(n int) []int {
	q, _ := w.data.At(n)
	ids, products := make([]int, len(w.rows)), make([]float32, len(w.rows))
	for i, v := range w.rows {
		ids[i], products[i] = i, distance.Dot(q, v)
	}
	slices.SortFunc(ids, func(a, b int) int { return cmp.Compare(products[b], products[a]) })
	return ids[:10]
}

// diskCost has the means of some searches.
type diskCost struct{ reads, trips, recall float64 }

// measure runs searches in a new session, after enough for the shards to notice how slow their disks are.
func (w *diskWorld) measure(delay time.Duration, format string, settings ...string) (*client, diskCost) {
	const count = 60
	w.delay(delay)
	r := w.newRouter(uint32(w.queries + 2))
	c := w.connect(r)
	for _, setting := range settings {
		c.must("SET " + setting)
	}
	for range count {
		c.must(w.search(format))
	}
	reads := func() (sum int64) {
		for _, disk := range w.disks {
			sum += disk.Reads.Swap(0)
		}
		return sum
	}
	reads()
	trips, found := r.Stats().RoundTrips, 0
	for range count {
		got := strings.Split(strings.TrimSpace(c.must(w.search(format))), "\n")
		if len(slices.Compact(slices.Clone(got))) != 10 {
			w.t.Fatalf("a search finds %q", got)
		}
		for _, id := range w.nearestRows(-w.queries) {
			if slices.Contains(got, fmt.Sprintf("%d | row %[1]d", id)) {
				found++
			}
		}
	}
	cost := diskCost{float64(reads()) / count, float64(r.Stats().RoundTrips-trips) / count, float64(found) / (10 * count)}
	w.t.Logf("%d shards, reads of %v, %s: %+v", len(w.disks), delay, format, cost)
	return c, cost
}

// TestReadsOfHashedSearch counts what searches of all rows read from slow disks, on one shard and on eight.
func TestReadsOfHashedSearch(t *testing.T) {
	if raced {
		t.Skip("it counts reads, which the race detector only slows")
	}
	const search = "SELECT id, note FROM v ORDER BY e <=> %s LIMIT 10"
	var one diskCost
	synctest.Test(t, func(t *testing.T) {
		_, one = newDiskWorld(t, 1, "vector_cosine_ops").measure(time.Millisecond, search)
	})
	synctest.Test(t, func(t *testing.T) {
		w := newDiskWorld(t, 8, "vector_cosine_ops")
		_, fast := w.measure(0, search)
		if fast.trips > 1.5 || fast.recall < 0.95 { // they defer no rows
			t.Errorf("fast disks cost %+v", fast)
		}
		c, eight := w.measure(time.Millisecond, search)
		if eight.reads > 2*one.reads || eight.reads < 10 || eight.trips > fast.trips+2 || eight.recall < 0.95 {
			t.Errorf("eight shards cost %+v, and one %+v", eight, one)
		}
		w.checkDeferring(c, "<=>")
	})
}

// TestDeferredRowsByMetric holds that the router compares rows and estimates on the same scale.
func TestDeferredRowsByMetric(t *testing.T) {
	for op, class := range map[string]string{"<->": "vector_l2_ops", "<#>": "vector_ip_ops"} {
		synctest.Test(t, func(t *testing.T) {
			w := newDiskWorld(t, 3, class)
			search := "SELECT id, note FROM v ORDER BY e " + op + " %s LIMIT 10"
			_, fast := w.measure(0, search)
			c, cost := w.measure(time.Millisecond, search)
			if cost.reads > 0.8*fast.reads || cost.recall < 0.95 {
				t.Errorf("%s costs %+v, and without deferrals %+v", op, cost, fast)
			}
			w.checkDeferring(c, op)
		})
	}
}

// TestDeferredRowsWithoutSlack has targets at which a search may miss no row for its estimate.
func TestDeferredRowsWithoutSlack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newDiskWorld(t, 3, "vector_cosine_ops")
		const search = "SELECT id, note FROM v ORDER BY e <=> %s LIMIT 10"
		for _, target := range []float64{0.995, 0.9999} {
			setting := fmt.Sprint("helios.recall_target = ", target)
			_, fast := w.measure(0, search, setting)
			if _, cost := w.measure(time.Millisecond, search, setting); cost.reads > 0.8*fast.reads || cost.recall < target {
				t.Errorf("a target of %v costs %+v, and without deferrals %+v", target, cost, fast)
			}
		}
		if _, exact := w.measure(time.Millisecond, search, "helios.vector_exact = on"); exact.recall < 1 || exact.trips > 1.5 {
			t.Errorf("exact searches cost %+v", exact)
		}
	})
}

// checkDeferring holds the guarantees of searches while the shards defer rows.
func (w *diskWorld) checkDeferring(c *client, op string) {
	t := w.t
	nearest := func(c *client, where string, n int, limit string) []string {
		return strings.Fields(c.must(fmt.Sprintf("SELECT id FROM v %s ORDER BY e %s %s LIMIT %s", where, op, w.vector(n), limit)))
	}
	for id := range 20 {
		if got := nearest(c, "", id, "1"); !slices.Equal(got, []string{fmt.Sprint(id)}) {
			t.Errorf("the vector of row %d finds %v", id, got)
		}
		if got := nearest(c, fmt.Sprint("WHERE id <> ", id), id, "1"); len(got) != 1 || got[0] == fmt.Sprint(id) {
			t.Errorf("the nearest row beside %d is %v", id, got)
		}
		var pages []string
		for page := range 5 {
			pages = append(pages, nearest(c, "", -1e6-id, fmt.Sprint("10 OFFSET ", 10*page))...)
		}
		if slices.Sort(pages); len(slices.Compact(pages)) != 50 {
			t.Errorf("pages repeat or lack rows: %v", pages)
		}
	}

	// A snapshot keeps its rows, and a transaction sees its own.
	old := w.connect(c.r)
	old.must("BEGIN ISOLATION LEVEL REPEATABLE READ")
	before := nearest(old, "", 100, "10")
	w.delay(0) // fake time would stand still if an applier slept under its mutex; the shards go on deferring for a while
	c.must(fmt.Sprintf("BEGIN; DELETE FROM v WHERE id IN (%s); INSERT INTO v VALUES (-1, %s, '')", strings.Join(before, ","), w.vector(100)))
	for _, step := range []string{"COMMIT", "SELECT 1"} {
		got := nearest(c, "", 100, "10")
		if len(got) != 10 || got[0] != "-1" || slices.ContainsFunc(got, func(id string) bool { return slices.Contains(before, id) }) {
			t.Errorf("before %s, with %v deleted, a search finds %v", step, before, got)
		}
		c.must(step)
	}
	if got := nearest(old, "", 100, "10"); len(got) != 10 || got[0] != "100" || slices.Contains(got, "-1") {
		t.Errorf("a snapshot that found %v now finds %v", before, got)
	}
	old.must("COMMIT")
	w.delay(time.Millisecond)
	if plan := c.must("EXPLAIN ANALYZE " + w.search("SELECT id FROM v ORDER BY e "+op+" %s LIMIT 10")); !strings.Contains(plan, "rows deferred=") {
		t.Errorf("no shard defers rows:\n%s", plan)
	}
}
