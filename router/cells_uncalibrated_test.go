package router_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/heliosdb/helios/distance"
)

// aging is a trained table v that gets more rows.
type aging struct {
	*bordered
	metric distance.Metric
	op     string
}

const agingRows, agingDims = 2400, 24

func newAging(t *testing.T, metric distance.Metric, name, op string) aging {
	a := aging{&bordered{world: newWorld(t, 4), rng: rand.New(rand.NewPCG(3, 1))}, metric, op}
	a.r = a.newRouter(1)
	a.c, a.keeper = a.connect(a.r), a.r.NewCellKeeper()
	a.keeper.NoRest()
	a.c.must(fmt.Sprintf(`CREATE TABLE v (id int PRIMARY KEY, e vector(%d))
		WITH (helios.shard_key = 'e', helios.num_centroids = 32, helios.metric = '%s', helios.border_copies = 0.25)`, agingDims, name))
	a.add(a.usual(agingRows))
	a.train()
	a.c.must("ANALYZE v")
	return a
}

// usual draws rows of the kind that the table was trained on.
func (a aging) usual(n int) [][]float32 {
	rows := cloud(a.rng, n, agingDims)
	for _, v := range rows {
		for i := range v {
			v[i] /= 1 + float32(i)/4
		}
	}
	return rows
}

// halfLike draws rows with a part of their dimensions in reverse order.
func (a aging) halfLike(n int) [][]float32 {
	rows := a.usual(n)
	for _, v := range rows {
		slices.Reverse(v[2:])
	}
	return rows
}

// unlike draws rows that are spread evenly over all dimensions. The calibration clearly fails for them.
func (a aging) unlike(n int) [][]float32 {
	rows := cloud(a.rng, n, agingDims)
	for _, v := range rows {
		for i := range v {
			v[i] /= 2
		}
	}
	return rows
}

func (a aging) search(q []float32) string {
	return fmt.Sprintf("SELECT id FROM v ORDER BY e %s '%s' LIMIT 10", a.op, literal(q))
}

// holds fails unless a client's searches find 0.94 for a target of 0.95.
func (a aging) holds(c *client, when string, queries [][]float32) {
	a.t.Helper()
	recall, far, order := 0.0, make([]float64, len(a.data)), make([]int, len(a.data))
	for _, q := range queries {
		for i, v := range a.data {
			far[i], order[i] = a.metric.Distance(q, v), i
		}
		slices.SortFunc(order, func(i, j int) int { return cmp.Compare(far[i], far[j]) })
		found := strings.Fields(c.must(a.search(q)))
		for _, i := range order[:10] {
			if slices.Contains(found, strconv.Itoa(i)) {
				recall += 0.1 / float64(len(queries))
			}
		}
	}
	if a.t.Logf("%s: recall %.3f", when, recall); recall < 0.94 {
		a.t.Errorf("%s: recall %.3f", when, recall)
	}
}

// wary holds whether some searches of a client go on because of uncalibrated rows.
func (a aging) wary(c *client, when string, queries [][]float32, want bool) {
	a.t.Helper()
	got := slices.ContainsFunc(queries, func(q []float32) bool {
		return strings.Contains(c.must("EXPLAIN ANALYZE "+a.search(q)), "written since calibration")
	})
	if got != want {
		a.t.Errorf("%s: searches go on for uncalibrated rows: %t", when, got)
	}
}

// TestUncalibratedRows: rows that are half like the old ones are found from the next statement on, through
// any router, with copies and without, and the maintenance worker does not take them for old ones.
func TestUncalibratedRows(t *testing.T) {
	for _, x := range []struct {
		metric   distance.Metric
		name, op string
	}{{distance.L2, "l2", "<->"}, {distance.Cosine, "cosine", "<=>"}, {distance.InnerProduct, "ip", "<#>"}} {
		t.Run(x.name, func(t *testing.T) {
			if raced && x.name != "l2" {
				t.Skip("one metric is enough with the detector of races")
			}
			a := newAging(t, x.metric, x.name, x.op)
			a.tend()
			a.tend()
			queries := a.halfLike(150)
			a.wary(a.c, "with rows that have only moved and got copies", queries[:40], false)
			a.add(a.halfLike(agingRows / 8))
			a.holds(a.connect(a.newRouter(2)), "with copies", queries)
			a.wary(a.c, "with new rows", queries, true)
			for _, q := range queries[:10] {
				each := fmt.Sprintf("SELECT id FROM (VALUES ('%s'::vector)) q (e), LATERAL (SELECT id FROM v ORDER BY v.e %s q.e LIMIT 10) n", literal(q), x.op)
				if got, want := a.c.must(each), a.c.must(a.search(q)); got != want {
					t.Errorf("beside a LATERAL\n%salone\n%s", got, want)
				}
			}
			a.c.must("ALTER TABLE v RESET (helios.border_copies)")
			a.c.must("ANALYZE v")
			a.tend()
			a.holds(a.c, "without copies, after a look of the maintenance worker", queries)
		})
	}
}

// TestRowsBecomeCalibrated: rows of the old kind cost more only until the maintenance worker has validated them, whatever is
// analysed or indexed afterwards; many of another kind until it has learned from them.
func TestRowsBecomeCalibrated(t *testing.T) {
	a := newAging(t, distance.L2, "l2", "<->")
	a.c.must("ALTER TABLE v RESET (helios.border_copies)")
	queries := a.usual(60)
	a.c.must("BEGIN")
	a.add(a.usual(agingRows / 2))
	a.wary(a.c, "with rows of its own", queries, true)
	a.c.must("COMMIT")
	ages := "SELECT id, helios_written FROM v ORDER BY e <-> '" + literal(queries[0]) + "' LIMIT 1"
	stored := a.c.must(ages)
	a.c.must("CREATE INDEX ON v USING hnsw (e vector_l2_ops)")
	if indexed := a.c.must(ages); indexed != stored || a.c.must("SELECT id, helios_written FROM v WHERE id = "+strings.FieldsFunc(stored, notDigit)[0]) != stored {
		t.Errorf("written %s by the index %s", stored, indexed)
	}
	a.wary(a.c, "with more of the same", queries, true)
	a.tend()
	a.c.must("ANALYZE v")
	a.wary(a.connect(a.newRouter(2)), "when they have been tried", queries, false)

	a.keeper.TrainFrom(100)
	a.add(a.unlike(agingRows / 2))
	a.c.must("ANALYZE v")
	queries = a.unlike(60)
	a.tend()
	a.holds(a.c, "while it grows by rows of another kind", queries)
	a.wary(a.c, "while it grows by rows of another kind", queries, true)
	a.tend()
	a.wary(a.c, "when it has been learned anew", queries, false)
	if got, want := a.rel().Placement.Generation, uint32(2); got != want {
		t.Errorf("generation %d, want %d", got, want)
	}

	before := a.rel().Placement.Learned
	err := a.r.TrainTelling(t.Context(), a.c.s.Info(), "v", func(string) {
		if a.rel().Placement.Learned != before {
			t.Error("rows count as calibrated while others still move")
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	a.wary(a.c, "when all rows have moved", queries, false)
}

func notDigit(r rune) bool { return r < '0' || r > '9' }

// TestWrittenColumn: searches need no privilege for helios_written, and do without it where a column of the
// table has the name.
func TestWrittenColumn(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	for _, more := range []string{"", ", helios_written text"} {
		c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(2)" + more + ") WITH (helios.shard_key = 'e', helios.num_centroids = 4)")
		c.must("INSERT INTO v SELECT g, ARRAY[g, g % 7]::vector FROM generate_series(1, 200) g")
		if err := r.Train(t.Context(), c.s.Info(), "v", 0); err != nil {
			t.Fatal(err)
		}
		c.must("INSERT INTO v VALUES (0, '[0,0]')")
		c.must("CREATE ROLE reader; GRANT SELECT (id, e) ON v TO reader; SET ROLE reader")
		if got, want := c.must("SELECT id FROM v ORDER BY e <-> '[0,0]' LIMIT 2"), c.must("VALUES (0), (1)"); got != want {
			t.Errorf("with columns %q: %s, want %s", more, got, want)
		}
		c.must("RESET ROLE; DROP TABLE v; DROP ROLE reader")
	}
}
