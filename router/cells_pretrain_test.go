package router_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// newCopying returns an empty table v, and a client whose COPY has more rows than training holds back.
func newCopying(t *testing.T, column, options string) aging {
	a := aging{&bordered{world: newWorld(t, 2), rng: rand.New(rand.NewPCG(5, 1))}, distance.L2, "<->"}
	a.r = a.newRouter(1)
	a.c, a.keeper = a.connect(a.r), a.r.NewCellKeeper()
	a.keeper.NoRest()
	a.c.must("CREATE TABLE v (id int PRIMARY KEY, e " + column + ") WITH (helios.shard_key = 'e', helios.num_centroids = 8" + options + ")")
	a.data = cloud(a.rng, 12_000, 4)
	slices.SortFunc(a.data, func(x, y []float32) int { return cmp.Compare(x[0], y[0]) }) // the first rows are no fair sample
	var text strings.Builder
	for id, v := range a.data {
		fmt.Fprintf(&text, "%d\t%s\n", id, literal(v))
	}
	a.c.copy = text.String()
	return a
}

func TestCopyTrains(t *testing.T) {
	a := newCopying(t, "vector", ", helios.metric = 'l2'")
	a.c.copy = "-1\t\\N\n-2\t[1,2]\n" + a.c.copy
	if out := a.c.must("COPY v FROM STDIN"); !strings.Contains(out, "8 cells trained on the first") || a.rel().Placement.State != catalog.Trained {
		t.Fatalf("the table is %s after\n%s", a.rel().Placement.State, out)
	}
	const placed = "SELECT count(*), count(*) FILTER (WHERE helios_slot < 16), count(DISTINCT helios_written) FROM v"
	if got, want := a.c.must(placed), "12002 | 2 | 1\n"; got != want {
		t.Errorf("rows, those in untrained cells, and commits: got %swant %s", got, want)
	}
	a.c.must("DELETE FROM v WHERE id = -2")
	a.holds(a.c, "among rows unlike the sample", a.data[len(a.data)-30:])
	a.sound(a.r)
}

// A COPY that fails after it has trained leaves cells but no rows.
func TestCopyFailsAfterTraining(t *testing.T) {
	a := newCopying(t, "vector(4)", ", helios.metric = 'l2'")
	a.c.copy = "2000\t[1,2,3,4]\n" + a.c.copy
	if out := a.c.run("BEGIN; COPY v FROM STDIN"); !strings.Contains(out, "23505") || a.rel().Placement.State != catalog.Trained {
		t.Errorf("the table is %s after\n%s", a.rel().Placement.State, out)
	}
	a.c.must("ROLLBACK")
	if got := a.c.must("SELECT count(*) FROM v"); got != "0\n" {
		t.Errorf("rows: %s", got)
	}
}

func TestCopyDoesNotTrain(t *testing.T) {
	const l2 = ", helios.metric = 'l2'"
	for name, x := range map[string]struct{ options, before string }{
		"an index may still choose the metric": {"", "BEGIN"},
		"the transaction holds locks":          {l2, "BEGIN; TRUNCATE v"},
		"the table has vectors":                {l2, "BEGIN; INSERT INTO v VALUES (-1, '[1,2,3,4]'); COMMIT; BEGIN"},
	} {
		t.Run(name, func(t *testing.T) {
			a := newCopying(t, "vector(4)", x.options)
			a.c.must(x.before)
			a.c.must("COPY v FROM STDIN; COMMIT")
			if got := a.c.must("SELECT count(*) FROM v WHERE id >= 0"); got != "12000\n" || a.rel().Placement.State != catalog.Untrained {
				t.Errorf("the table is %s, and has %s", a.rel().Placement.State, got)
			}
		})
	}
}
