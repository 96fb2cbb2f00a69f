package router_test

import (
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/router"
)

// TestRowsMoveOnceToTheirCells counts the rows that are not in their final cells after a change to vector placement.
func TestRowsMoveOnceToTheirCells(t *testing.T) {
	const (
		options = "strategy = 'vector', shard_key = 'e', metric = 'l2', num_centroids = 8"
		rows    = 1200
	)
	defer router.TrainFrom(1000)()
	for name, c := range map[string]struct {
		from   string
		change func(*world, operator)
	}{
		"online": {"reference", func(_ *world, o operator) { o.ok(o.Alter(o.t.Context(), o.info, "v", options, waiting)) }},
		"automatic": {"auto", func(w *world, o operator) {
			o.ok(o.BeginAutomatic(o.t.Context(), o.table("v").OID, options, 0))
			o.ok(o.Abort(o.t.Context(), o.info, "v"))
			o.ok(o.BeginAutomatic(o.t.Context(), o.table("v").OID, options, 0))
			o.must("UPDATE v SET n = 1 WHERE id < 50") // before the shadow has cells
			other := newOperator(w, 2)
			o.ok(other.Drive(o.t.Context(), o.table("v").Placement.Shadow))
			o.gives("SELECT sum(n) FROM v WHERE id >= 0", "50\n")
		}},
		"in a transaction": {"hash", func(w *world, o operator) {
			o.must("BEGIN; ALTER TABLE v SET (" + options + "); ROLLBACK")
			o.must("BEGIN; UPDATE v SET n = 1 WHERE id < 9; ALTER TABLE v SET (" + options + ")")
			newOperator(w, 2).must("SET lock_timeout = '10s'; CREATE TABLE unrelated (id int)")
			o.must("UPDATE v SET n = 2 WHERE id < 9; CREATE INDEX ON v (n); COMMIT")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			a := newCopying(t, "vector", "")
			a.data, a.c.copy = a.data[:rows], strings.Join(strings.SplitAfter(a.c.copy, "\n")[:rows], "")+"-1\t\\N\n-2\t[1,2]\n"
			a.c.must("DROP TABLE v; CREATE TABLE v (id int PRIMARY KEY, gone int, e vector, n int) WITH (strategy = '" + c.from + "'); ALTER TABLE v DROP gone")
			a.c.must("COPY v (id, e) FROM STDIN")
			o := operator{a.c, router.NewPlacements(a.r), a.c.s.Info()}
			c.change(a.world, o)
			o.must("CREATE TABLE copied AS SELECT id, helios_slot AS cell FROM v")
			o.must("ANALYZE v")
			for range 3 {
				o.ok(a.keeper.Tend(t.Context()))
			}
			if got := a.rel().Placement.State; got != catalog.Trained {
				t.Errorf("the table is %s", got)
			}
			const counts = "SELECT count(*), count(*) FILTER (WHERE cell < 16), count(*) FILTER (WHERE cell <> v.helios_slot) FROM v JOIN copied USING (id)"
			if got, want := o.must(counts), "1202 | 2 | 0\n"; got != want {
				t.Errorf("rows, those copied to untrained cells, and those moved again: got %swant %s", got, want)
			}
			o.must("DELETE FROM v WHERE id = -2")
			a.holds(a.c, "after the change", a.data[500:600])
			o.consistent()
		})
	}
}
