package router_test

import (
	"strings"
	"testing"
)

// newTrained is a world with a table v of 600 rows in cells, and a function that gives it new ones.
func newTrained(t *testing.T) (w *world, train func()) {
	w = newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(2)) WITH (helios.shard_key = 'e')")
	c.must("INSERT INTO v SELECT g, ARRAY[g % 23, g % 29]::vector FROM generate_series(1, 600) g")
	train = func() {
		t.Helper()
		if err := r.Train(t.Context(), c.s.Info(), "v", 6); err != nil {
			t.Fatal(err)
		}
	}
	train()
	return w, train
}

// TestReaderBetweenCatalogs: the catalog at a snapshot is one that the reader's router has never had,
// an older one when the transaction began, and a newer one when it reads the table.
func TestReaderBetweenCatalogs(t *testing.T) {
	w, train := newTrained(t)
	c := w.connect(w.newRouter(2))
	train()
	c.must("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT 1")
	train()
	for query, want := range map[string]string{
		"SELECT count(*) FROM v":                          "600\n",
		"SELECT e FROM v WHERE id = 30":                   "[7,1]\n",
		"SELECT id FROM v ORDER BY e <-> '[7,1]' LIMIT 1": "30\n",
	} {
		if got := c.must(query); got != want {
			t.Errorf("%s: %s", query, got)
		}
	}
}

// TestReaderAmidNewCells changes the map while a statement's first rows are with the client, and
// others are yet to be asked for.
func TestReaderAmidNewCells(t *testing.T) {
	w, train := newTrained(t)
	c := w.connect(w.newRouter(2))
	for _, query := range []string{
		"SELECT id FROM v WHERE id <= 300 UNION ALL (SELECT id FROM v ORDER BY id DESC LIMIT 300)",
		"SELECT n.id FROM v q, LATERAL (SELECT id FROM v ORDER BY v.e <-> q.e LIMIT 1) n",
	} {
		c.must("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; DECLARE c CURSOR FOR " + query)
		got := c.must("FETCH 1 FROM c")
		train()
		got += c.must("FETCH ALL FROM c")
		rows := map[string]bool{}
		for row := range strings.Lines(got) {
			rows[row] = true
		}
		if n := strings.Count(got, "\n"); n != 600 || len(rows) != 600 {
			t.Errorf("%s: %d rows, %d different ones", query, n, len(rows))
		}
		c.must("COMMIT")
	}
}

// TestReaderOfTwoMaps: the first shard answers by the router's map, the others have a newer one.
func TestReaderOfTwoMaps(t *testing.T) {
	w, _ := newTrained(t)
	c := w.connect(w.newRouter(2))
	c.must("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT count(*) FROM v")
	rel, _ := c.r.Catalog().Relation("public", "v")
	table := rel.Space()
	w.mu.Lock()
	set := w.current.CellSets[table]
	set.Generation++
	next, err := w.current.WithCells(table, set)
	w.current = next
	w.mu.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	if err := w.node(3).now().shard.Adopt(t.Context(), next); err != nil {
		t.Fatal(err)
	}
	w.fault.text, w.fault.to, w.fault.passes = "t=", 1, true
	w.fault.then = func() {
		for _, n := range w.nodes {
			if err := n.now().shard.Adopt(t.Context(), next); err != nil {
				t.Error(err)
			}
		}
	}
	if got := strings.Count(c.must("SELECT id FROM v"), "\n"); got != 600 {
		t.Errorf("%d rows", got)
	}
}

// TestExplainByOldCatalog: EXPLAIN ANALYZE is planned anew like the statement itself, and writes once.
func TestExplainByOldCatalog(t *testing.T) {
	w, train := newTrained(t)
	c := w.connect(w.newRouter(2))
	for _, statement := range []string{
		"SELECT count(*) FROM v",
		"SELECT id FROM v ORDER BY e <-> '[7,1]' LIMIT 1",
		"UPDATE v SET id = id + 1000 WHERE e <-> '[7,1]' < 0.5",
	} {
		train()
		c.must("EXPLAIN ANALYZE " + statement)
	}
	if got := c.must("SELECT max(id) FROM v"); got != "1030\n" {
		t.Errorf("the row has become %s", got)
	}
}
