package router_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/router"
)

// bordered is a trained table v whose border rows have their copies.
type bordered struct {
	*world
	r      *router.Router
	c      *client
	keeper *router.CellKeeper
	rng    *rand.Rand
	data   [][]float32
}

const borderDims = 8

func newBordered(t *testing.T, rows int, more string) *bordered {
	t.Helper()
	b := &bordered{world: newWorld(t, 4), rng: rand.New(rand.NewPCG(3, 1))}
	b.r = b.newRouter(1)
	b.c, b.keeper, b.data = b.connect(b.r), b.r.NewCellKeeper(), cloud(b.rng, rows, borderDims)
	b.keeper.NoRest()
	b.c.must(fmt.Sprintf(`CREATE TABLE v (id int PRIMARY KEY, e vector(%d), n int%s)
		WITH (helios.shard_key = 'e', helios.num_centroids = 12, helios.border_copies = 0.25)`, borderDims, more))
	b.c.load("v (id, e, n)", b.data, func(int) string { return "\t0" })
	b.train()
	b.c.must("ANALYZE v")
	b.tend()
	if n := b.copies(); n != 0 {
		t.Errorf("%d copies of a table that may be being loaded", n)
	}
	b.counted("at first")
	return b
}

func (b *bordered) train() {
	b.t.Helper()
	if err := b.r.Train(b.t.Context(), b.c.s.Info(), "v", 0); err != nil {
		b.t.Fatal(err)
	}
}

func (b *bordered) tend() {
	b.t.Helper()
	if err := b.keeper.Tend(b.t.Context()); err != nil {
		b.t.Fatal(err)
	}
}

func (b *bordered) rel() *catalog.Relation {
	rel, _ := b.r.Catalog().Relation("public", "v")
	return rel
}

// copies counts the copies, and holds that each is the only one of a row, as that is at one snapshot.
func (b *bordered) copies() int {
	b.t.Helper()
	copies, rows, err := b.r.Copies(b.t.Context(), b.rel(), "SELECT v::text FROM v")
	if err != nil {
		b.t.Fatal(err)
	}
	left := map[string]bool{}
	for _, row := range rows {
		left[row] = true
	}
	for _, row := range copies {
		if !left[row] {
			b.t.Fatalf("a copy without its row, or a second one: %s", row)
		}
		delete(left, row)
	}
	return len(copies)
}

func nearestSQL(columns string, q []float32, k int) string {
	return fmt.Sprintf("SELECT %s FROM v ORDER BY e <-> '%s' LIMIT %d", columns, literal(q), k)
}

// uses tells whether some searches that a client words so ask for copies.
func (b *bordered) uses(c *client, words func(query string) string) bool {
	return slices.ContainsFunc(b.data[:20], func(q []float32) bool {
		plan := c.must("EXPLAIN " + words(nearestSQL("id", q, 10)))
		return strings.Contains(plan, "boundary replica cells") && !strings.Contains(plan, " 0 boundary replica cells")
	})
}

func plainly(query string) string { return query }

// counted has the maintenance worker look, after which there are copies that searches count on.
func (b *bordered) counted(when string) {
	b.t.Helper()
	b.awaitResolved() // the worker skips locked rows
	b.tend()
	rows, _ := strconv.Atoi(strings.TrimSpace(b.c.must("SELECT count(*) FROM v")))
	if n := b.copies(); n < rows/8 || n > rows/4 || !b.uses(b.c, plainly) {
		b.t.Fatalf("%s: %d copies of %d rows, asked for: %t", when, n, rows, b.uses(b.c, plainly))
	}
}

// uncounted holds that searches do without copies.
func (b *bordered) uncounted(when string) {
	b.t.Helper()
	if b.copies(); b.uses(b.c, plainly) {
		b.t.Errorf("%s: searches ask for copies", when)
	}
}

// right holds that searches give rows as a client's other statements show them, each once.
func (b *bordered) right(c *client, searches int) {
	b.t.Helper()
	rows := map[string]bool{}
	for row := range strings.Lines(c.must("SELECT * FROM v")) {
		rows[row] = true
	}
	for _, q := range b.data[:searches] {
		found := slices.Sorted(strings.Lines(c.must(nearestSQL("*", q, 10))))
		if len(slices.Compact(slices.Clone(found))) != 10 || slices.ContainsFunc(found, func(row string) bool { return !rows[row] }) {
			b.t.Fatalf("near %v are\n%s", q, found)
		}
	}
}

// TestBorderCopies: searches ask fewer shards for the same recall, and nobody else sees copies.
func TestBorderCopies(t *testing.T) {
	if raced {
		t.Skip("slow with the detector of races, which finds as much in TestCopiesAmidWriters")
	}
	const rows, k = 2000, 10
	b := newBordered(t, rows, "")
	c, queries := b.c, cloud(b.rng, 200, borderDims)
	var truth [][]int
	for _, q := range queries {
		truth = append(truth, nearestOf(b.data, q, k, nil))
	}
	recall, with := c.fanOut(queries, truth)
	c.must("CREATE INDEX ON v USING hnsw (e vector_l2_ops)")
	b.filled()
	b.right(c, 30)
	if indexed, _ := c.fanOut(queries, truth); min(recall, indexed) < 0.95 {
		t.Errorf("recall %.3f, by an index %.3f", recall, indexed)
	}
	c.must("DROP INDEX v_e_idx; CREATE UNIQUE INDEX ON v (id, n); ALTER TABLE v ADD CHECK (n = 0); ANALYZE v")
	for query, want := range map[string]string{
		"SELECT count(*), count(DISTINCT id) FROM v":                         "2000 | 2000\n",
		"SELECT count(*) FROM v WHERE id < 100 AND n = 0":                    "100\n",
		"SELECT reltuples FROM pg_class WHERE relname = 'v'":                 "2000\n",
		"SELECT count(*) FROM (" + nearestSQL("id", b.data[0], 3000) + ") x": "2000\n",
	} {
		if got := c.must(query); got != want {
			t.Errorf("%s: %s", query, got)
		}
	}
	b.sound(b.r)
	b.uncounted("with new statistics")
	b.counted("after another look")
	for _, change := range [][2]string{{"LIMIT 10", "LIMIT 10 FOR UPDATE"}, {"ORDER", "WHERE n < 1 ORDER"}, {"id", "helios_slot"}} {
		if b.uses(c, func(query string) string { return strings.Replace(query, change[0], change[1], 1) }) {
			t.Errorf("a search with %q asks for copies", change[1])
		}
	}
	c.must("ALTER TABLE v RESET (helios.border_copies)")
	b.uncounted("without the option")
	if _, without := c.fanOut(queries, truth); with > 0.9*without {
		t.Errorf("%.2f shards with copies, %.2f without", with, without)
	}
	b.gone(rows)
}

// gone holds that the maintenance worker removes copies that are out of use, and then their cells but one.
func (b *bordered) gone(rows int64) {
	b.t.Helper()
	b.keeper.Keep(0)
	b.tend()
	b.recount()
	stats, err := b.r.CellStats(b.t.Context())
	for _, x := range stats {
		rows -= x.Rows
	}
	b.tend()
	cells := b.mapNow().CellSets[uint32(b.rel().OID)].Cells
	if err != nil || rows != 0 || cluster.IsBorder(cells[len(cells)-2].Cell) {
		b.t.Errorf("%d copies are left, in %v: %v", -rows, cells, err)
	}
}

// TestCopiesGoWithRows changes rows in every way there is.
func TestCopiesGoWithRows(t *testing.T) {
	b := newBordered(t, 600, ", owner int DEFAULT 1")
	c, old := b.c, b.connect(b.newRouter(2))
	c.must("CREATE TABLE owners (id int PRIMARY KEY); INSERT INTO owners VALUES (1), (2); UPDATE v SET owner = 2 WHERE id % 9 = 0")
	c.must("ALTER TABLE v ADD FOREIGN KEY (owner) REFERENCES owners ON DELETE CASCADE; CREATE INDEX ON v USING hnsw (e vector_l2_ops)")
	b.filled()
	b.tend()
	old.must("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM v")
	for _, change := range []string{
		"UPDATE v SET n = n + 1 WHERE id % 2 = 0",
		"UPDATE v SET e = e + '[0.1,0,0,0,0,0,0,0]' WHERE id % 3 = 0",
		"UPDATE v SET id = id + 1000 WHERE id % 5 = 0",
		"UPDATE v SET e = NULL WHERE id % 31 = 0",
		"INSERT INTO v SELECT * FROM v WHERE id % 7 = 0 ON CONFLICT (id) DO UPDATE SET n = 7",
		"DELETE FROM v WHERE id IN (" + nearestSQL("id", b.data[1], 20) + ")",
		"DELETE FROM v WHERE id % 11 = 0",
		"DELETE FROM owners WHERE id = 2",
	} {
		before := b.copies()
		c.must("BEGIN; SAVEPOINT s;" + change)
		b.right(c, 8)
		if c.must("ROLLBACK TO s; COMMIT"); b.copies() != before {
			t.Errorf("%s: rolled back, %d of %d copies are left", change, b.copies(), before)
		}
		c.must(change)
		b.copies()
		b.tend()
		b.copies()
	}
	b.right(old, 30)
	old.must("COMMIT")
	b.sound(b.r)
	for i, v := range cloud(b.rng, 20, borderDims) {
		c.must(fmt.Sprintf("INSERT INTO v VALUES (%d, '%s')", 5000+i, literal(v)))
		if got := c.must(nearestSQL("id", v, 1)); got != fmt.Sprintln(5000+i) {
			t.Errorf("nearest to the new row %d is %s", 5000+i, got)
		}
	}
	c.must("DELETE FROM v WHERE id NOT IN (SELECT id FROM v WHERE e IS NOT NULL ORDER BY id LIMIT 24)")
	b.tend()
	b.right(c, 30) // the first shards have too few
	each := "SELECT count(*), count(DISTINCT (q.id, x.id)) FROM v q, LATERAL (SELECT id FROM v ORDER BY v.e <-> q.e LIMIT 10) x"
	if got := c.must(each); got != "240 | 240\n" {
		t.Errorf("beside a LATERAL: %s", got)
	}
}

// TestCopiesAndOlderWriters: who began before a copy or before the borders leaves none behind.
func TestCopiesAndOlderWriters(t *testing.T) {
	b := newBordered(t, 400, ", owner int DEFAULT 1")
	c, old := b.c, b.connect(b.newRouter(2))
	c.must("UPDATE v SET n = 1")
	old.must("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM v")
	b.counted("after the snapshot")
	if old.must("UPDATE v SET n = 2; COMMIT"); b.copies() != 0 {
		t.Error("copies have outlived their rows")
	}
	old.must("BEGIN; SELECT id FROM v FOR UPDATE")
	if b.tend(); b.copies() != 0 {
		t.Error("copies of locked rows")
	}
	old.must("ROLLBACK")
	b.counted("after the locks")

	c.must("CREATE TABLE owners (id int PRIMARY KEY); INSERT INTO owners VALUES (1)")
	c.must("ALTER TABLE v ADD FOREIGN KEY (owner) REFERENCES owners ON DELETE CASCADE")
	for _, change := range []string{"DELETE FROM v", "DELETE FROM owners"} {
		c.must("ALTER TABLE v SET (helios.border_copies = 0)")
		c.must("ALTER TABLE v SET (helios.border_copies = 0.2)")
		old.must("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM owners")
		b.counted("with other borders")
		if got := old.run(change); !strings.Contains(got, "40001") {
			t.Errorf("%s, by a catalog without borders: %s", change, got)
		}
		old.must("ROLLBACK")
	}
}

// TestCheckOfCopies puts back copies of rows that have changed, or are gone.
func TestCheckOfCopies(t *testing.T) {
	b := newBordered(t, 400, "")
	check := func() (found exec.CopyCheck) {
		err := b.r.Check(t.Context(), func(rel *catalog.Relation, all router.TableChecks) { found = *all[rel.OID].Copies })
		if err != nil {
			t.Fatal(err)
		}
		return found
	}
	if got, want := check(), (exec.CopyCheck{Copies: int64(b.copies())}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	restore, err := b.r.KeepCopies(t.Context(), b.rel())
	if err != nil {
		t.Fatal(err)
	}
	all := int64(b.copies())
	b.c.must("UPDATE v SET n = 1 WHERE id % 3 = 0")
	wrong := all - int64(b.copies())
	b.c.must("DELETE FROM v WHERE id % 3 = 1")
	extra := all - wrong - int64(b.copies())
	if err := restore(); err != nil {
		t.Fatal(err)
	}
	if got := check(); got.Copies != all || got.Wrong != wrong || got.Extra != extra || len(got.Faults()) != 2 {
		t.Errorf("%+v, want %d wrong ones and %d without a row of %d", got, wrong, extra, all)
	}
}

// TestCopiesAmidWriters makes copies and borders while rows change.
func TestCopiesAmidWriters(t *testing.T) {
	b := newBordered(t, 400, "")
	var stop atomic.Bool
	var changes atomic.Int64
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop.Store(true)
	for i := range 2 {
		c, rng := b.connect(b.newRouter(uint32(2+i))), rand.New(rand.NewPCG(uint64(i), 0))
		wg.Go(func() {
			for !stop.Load() {
				id := rng.IntN(len(b.data))
				text := fmt.Sprintf("UPDATE v SET n = n + 1, e = '%s' WHERE id = %d", literal(b.data[(id+rng.IntN(2))%len(b.data)]), id)
				if got := c.run(text); got != "UPDATE 1\n" {
					t.Errorf("%s: %s", text, got)
				}
				changes.Add(1)
			}
		})
	}
	for round := 0; round < 8 || changes.Load() < 200; round++ {
		if round == 4 {
			b.c.must("ALTER TABLE v SET (helios.border_copies = 0.2)")
		}
		b.tend()
		b.copies()
		b.sound(b.r)
	}
}

// TestCopiesAmidChanges changes the table's definition, its cells and their shards.
func TestCopiesAmidChanges(t *testing.T) {
	if raced {
		t.Skip("slow with the detector of races, which finds as much in TestCopiesAmidWriters")
	}
	b := newBordered(t, 400, ", word text UNIQUE")
	c := b.c
	c.must("UPDATE v SET word = id")
	b.counted("with words")
	c.must("ALTER TABLE v ADD COLUMN x int DEFAULT 7; ALTER TABLE v DROP COLUMN n")
	b.copies()
	for _, change := range []string{"ALTER TABLE v ALTER x TYPE float8 USING x + id", "ALTER TABLE v ALTER word TYPE varchar(9) USING word || '?'"} {
		c.must(change)
		b.uncounted(change)
		b.counted(change)
	}
	b.train()
	b.uncounted("with new cells")
	b.counted("with new cells")

	b.failOver()
	b.uncounted("after a failover")
	b.counted("after a failover")

	table := uint32(b.rel().OID)
	cells := b.mapNow().CellSets[table].Cells
	border := cells[len(cells)-1]
	for _, o := range cells { // to where some of its rows are
		if u := (placement.Unit{Space: table, N: o.Cell}); o.Shard != border.Shard && !cluster.IsBorder(o.Cell) {
			b.moveCell(u, border.Shard)
		}
	}
	c.must("UPDATE v SET word = word || '!' WHERE id % 2 = 0")
	b.uncounted("after a move")
	b.right(c, 10)
	b.sound(b.r)
	b.tend()
	b.gone(400) // one shard has all rows

	c.must("ALTER TABLE v SET (helios.metric = cosine)")
	b.train()
	if b.tend(); b.copies() == 0 {
		t.Error("no copies of a table that was placed anew")
	}
	if c.must("TRUNCATE v"); b.copies() != 0 {
		t.Error("copies of an empty table")
	}
	c.must("DROP TABLE v")
	if b.tend(); len(b.mapNow().CellSets) != 0 {
		t.Error("cells of a dropped table")
	}
}

// failOver gives the first shard another term on the map, and has the router hear of it.
func (b *bordered) failOver() {
	b.t.Helper()
	err := b.change(func(m *cluster.Map) (*cluster.Map, error) { return m.WithPrimary(1, "n1", 2, nil) })
	if err != nil {
		b.t.Fatal(err)
	}
	b.c.must("CREATE TABLE other (e vector(1)) WITH (helios.shard_key = 'e'); DROP TABLE other")
}

// moveCell copies a cell that nobody writes to another shard, and gives it to that.
func (w *world) moveCell(u placement.Unit, to cluster.ShardID) {
	w.t.Helper()
	was, _ := w.mapNow().Cell(u.Space, u.N)
	w.copyUnit(u, was.Shard, to)
	err := w.change(func(m *cluster.Map) (*cluster.Map, error) {
		set := m.CellSets[u.Space]
		set.Cells = slices.Clone(set.Cells)
		set.Cells[slices.IndexFunc(set.Cells, func(o cluster.CellOwner) bool { return o.Cell == u.N })].Owner = cluster.Owner{Shard: to, Epoch: was.Epoch + 1}
		return m.WithCells(u.Space, set)
	})
	if err != nil {
		w.t.Fatal(err)
	}
}

func TestBorderCopiesOption(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE h (id int PRIMARY KEY, e vector(2)); CREATE TABLE v (id int PRIMARY KEY, e vector(2)) WITH (helios.shard_key = 'e')")
	for _, x := range []struct{ text, want string }{
		{"ALTER TABLE h SET (helios.border_copies = 0.1)", "ERROR 22023"},
		{"CREATE TABLE g (z text, e vector(2)) WITH (helios.zone_column = z, helios.zones = 'eu, us', helios.border_copies = 0.1)", "ERROR 22023"},
		{"ALTER TABLE v SET (helios.border_copies = 0.26)", "ERROR 22023"},
		{"ALTER TABLE v SET (helios.border_copies = 'NaN')", "ERROR 22023"},
		{"ALTER TABLE v SET (border_copies = 0.1)", "ALTER TABLE"},
		{"SELECT reloptions FROM pg_class WHERE relname = 'v'", "{helios.shard_key=e,helios.border_copies=0.1}"},
		{"ALTER TABLE v SET (helios.shard_key = 'id')", "ERROR 22023"},
	} {
		if got := c.run(x.text); !strings.HasPrefix(got, x.want) {
			t.Errorf("%s: %s, want %s", x.text, got, x.want)
		}
	}
}
