package router_test

import "testing"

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
