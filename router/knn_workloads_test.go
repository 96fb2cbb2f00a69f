package router_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/monitor/recall"
	"github.com/heliosdb/helios/internal/test/sample"
	"github.com/heliosdb/helios/internal/test/vectordata"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/session"
)

// searched is a table v (id, e) with a client whose searches a monitor samples.
type searched struct {
	*client
	monitor *recall.Monitor
	op      string
}

// layout is how a table is searched.
type layout struct {
	metric        string
	placed, index bool
}

func newSearched(t *testing.T, l layout, rows [][]float32) (*world, searched) {
	t.Helper()
	w := newWorld(t, 3)
	r := w.newRouter(1)
	s := searched{monitor: recall.NewMonitor(), op: map[string]string{"l2": "<->", "cosine": "<=>", "ip": "<#>"}[l.metric]}
	s.client = monitored(w, r, s.monitor)
	options := ""
	if l.placed {
		options = fmt.Sprintf(" WITH (helios.shard_key = 'e', helios.metric = '%s')", l.metric)
	}
	s.must(fmt.Sprintf("CREATE TABLE v (id int PRIMARY KEY, e vector(%d))%s", len(rows[0]), options))
	s.load("v", rows, func(int) string { return "" })
	if l.placed {
		if err := r.Train(t.Context(), s.s.Info(), "v", 0); err != nil {
			t.Fatal(err)
		}
	}
	if l.index {
		s.must("CREATE INDEX ON v USING hnsw (e vector_" + l.metric + "_ops)")
		w.filled()
		awaitCalibration(w)
	}
	s.must("ANALYZE v")
	return w, s
}

// awaitCalibration is world.indexed for indexes of which some may be too small to have lists.
func awaitCalibration(w *world) {
	for _, n := range w.nodes {
		if n.now().shard.VectorIndexes()[0].Rows < 1000 {
			return
		}
	}
	w.indexed()
}

func monitored(w *world, r *router.Router, m *recall.Monitor) *client {
	c := &client{t: w.t, r: r, pid: w.pids.Add(1)}
	host := session.NewHost(session.Options{Engine: func() (session.Engine, error) { return r, nil }, Work: w.work, Recall: m})
	var err error
	if c.s, err = host.Open(w.t.Context(), &pgwire.ConnInfo{PID: c.pid, User: "helios", Database: "heliosdb"}, c); err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(c.s.Close)
	return c
}

func (s searched) distances(q []float32) []string {
	return strings.Fields(s.must(fmt.Sprintf("SELECT e %s '%s' FROM v ORDER BY 1 LIMIT 10", s.op, literal(q))))[:10]
}

// exam holds queries with the distances of their ten nearest rows.
type exam struct {
	queries [][]float32
	exact   [][]string
}

func (s searched) exam(queries [][]float32) exam {
	e := exam{queries: queries}
	s.must("SET helios.vector_exact = on")
	for _, q := range queries {
		e.exact = append(e.exact, s.distances(q))
	}
	s.must("RESET helios.vector_exact")
	return e
}

func (s searched) recall(e exam) (est recall.Estimate) {
	for i, q := range e.queries {
		missed := slices.Clone(e.exact[i])
		for _, d := range s.distances(q) {
			if at := slices.Index(missed, d); at >= 0 {
				missed = slices.Delete(missed, at, at+1)
			}
		}
		est.Add(1 - float64(len(missed))/10)
	}
	return est
}

// check has the monitor check up to n of its samples.
func (s searched) check(n int) {
	for ; n > 0 && s.monitor.CheckNext(s.t.Context()); n-- {
	}
}

// TestRecallProperty holds the default target over metrics, placements, duplicates, lengths and
// kinds of queries. Queries like the rows, and all by inner product in an index, reach it at once;
// the others after 200 checks.
func TestRecallProperty(t *testing.T) {
	if raced {
		t.Skip("minutes with the race detector")
	}
	const workloads = 36
	for seed := range uint64(workloads) {
		if !sample.Has(t, int(seed), workloads/2) {
			continue
		}
		load := vectordata.RandomWorkload(seed)
		l := layout{metric: []string{"l2", "cosine", "ip"}[seed%3], placed: seed/3%3 > 0, index: seed/3%3 < 2}
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			set := load.Generate(7200, 370)
			_, s := newSearched(t, l, set.Rows)
			e := s.exam(set.Queries[:150])
			first := s.recall(e)
			got := first
			if _, high := first.Interval(); high < 0.95 && (load.Queries == vectordata.LikeRows || !l.placed && l.metric == "ip") {
				t.Errorf("%+v, %v: recall %.3f from the first query", l, load, first.Mean())
			}
			if first.Mean() < 0.95 {
				for _, q := range set.Queries[150:] {
					s.distances(q)
				}
				s.check(200)
				got = s.recall(e)
			}
			t.Logf("%+v, %v: recall %.3f, then %.3f", l, load, first.Mean(), got.Mean())
			if _, high := got.Interval(); high < 0.95 {
				t.Errorf("%+v, %v: recall %.3f after 200 checks", l, load, got.Mean())
			}
		})
	}
}

// TestPagesRepeatNoRow pages through approximate searches with a low recall, to the table's end.
func TestPagesRepeatNoRow(t *testing.T) {
	set := vectordata.Workload{Seed: 1, Dims: 16, Copies: 1, Queries: vectordata.Between}.Generate(4000, 12)
	_, s := newSearched(t, layout{"l2", true, true}, set.Rows)
	s.must("SET helios.recall_target = 0.7")
	s.must("PREPARE page AS SELECT id FROM v ORDER BY e <-> $1 LIMIT $2 OFFSET $3")
	for i, q := range set.Queries {
		page := "SELECT id FROM v ORDER BY e <-> '%s' LIMIT %d OFFSET %d"
		if i%2 == 1 {
			page = "EXECUTE page('%s', %d, %d)"
		}
		size, pages, want := 5, 14, 70
		if i < 2 {
			size, pages, want = 700, 7, len(set.Rows)
		}
		seen := map[string]bool{}
		for n := range pages {
			for id := range strings.FieldsSeq(s.must(fmt.Sprintf(page, literal(q), size, n*size))) {
				if seen[id] {
					t.Fatalf("query %d: page %d repeats row %s", i, n, id)
				}
				seen[id] = true
			}
		}
		if len(seen) != want {
			t.Errorf("query %d: the pages have %d rows, want %d", i, len(seen), want)
		}
	}
}

// TestShortfallsAreMadeUp runs searches that calibration does not foresee, until 200 are checked.
func TestShortfallsAreMadeUp(t *testing.T) {
	if raced {
		t.Skip("minutes with the race detector")
	}
	const n = 6000
	base := vectordata.Workload{Seed: 2, Dims: 32, Copies: 1, Queries: vectordata.Between}.Generate(n, 400+n/10)
	var late []string
	for i, v := range base.Queries[400:] {
		late = append(late, fmt.Sprintf("(%d, '%s')", n+i, literal(v)))
	}
	base.Queries = base.Queries[:400]
	other := vectordata.Workload{Seed: 3, Dims: 32, Copies: 1, Queries: vectordata.LikeRows}.Generate(n/100, 400)
	rng := rand.New(rand.NewPCG(1, 1))
	var spot [][]float32
	for range 400 {
		q := slices.Clone(other.Queries[0])
		for i := range q {
			q[i] += 0.3 * float32(rng.NormFloat64())
		}
		spot = append(spot, q)
	}
	for i, c := range []struct {
		name          string
		layout        layout
		rows, queries [][]float32
		change        string
	}{
		{"near deleted rows", layout{"ip", false, true}, base.Rows, nil, "DELETE FROM v WHERE id IN (SELECT id FROM v ORDER BY (e <-> (SELECT e FROM v WHERE id = 0)) + 0 LIMIT 400)"},
		{"a new kind of row", layout{"l2", true, false}, slices.Concat(base.Rows, other.Rows), other.Queries, ""},
		{"unlike any row", layout{"l2", true, true}, base.Rows, other.Queries, ""},
		{"between cells", layout{"ip", true, false}, base.Rows, base.Queries, ""},
		{"at one spot", layout{"cosine", true, false}, slices.Concat(base.Rows, other.Rows), spot, ""},
		{"new rows among the old", layout{"l2", true, false}, base.Rows, base.Queries, "INSERT INTO v VALUES " + strings.Join(late, ", ")},
	} {
		if !sample.Has(t, i, 3) {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			_, s := newSearched(t, c.layout, c.rows)
			if s.must(c.change); c.queries == nil {
				for _, row := range nearestOf(c.rows, c.rows[0], 400, nil) {
					c.queries = append(c.queries, c.rows[row])
				}
			}
			e := s.exam(c.queries[:150])
			first := s.recall(e)
			for _, q := range c.queries[150:] {
				s.distances(q)
			}
			s.check(200)
			got, status := s.recall(e), s.monitor.Statuses()
			t.Logf("recall %.3f, then %.3f; %+v", first.Mean(), got.Mean(), status)
			if _, high := got.Interval(); high < 0.95 || len(status) != 1 || status[0].Checked != 200 {
				t.Errorf("recall %.3f after the checks %+v", got.Mean(), status)
			}
		})
	}
}

// TestChecksShareScans has the monitor check 40 searches. Ten share a scan, and get the recall that they have alone.
func TestChecksShareScans(t *testing.T) {
	set := vectordata.Workload{Seed: 1, Dims: 32, Copies: 1, Queries: vectordata.LikeRows}.Generate(6000, 60)
	_, s := newSearched(t, layout{"l2", false, true}, set.Rows)
	s.must("SET helios.recall_target = 0.5")
	s.recall(s.exam(set.Queries[:20])) // the monitor takes none of the first
	want := s.recall(s.exam(set.Queries[20:])).Mean()
	scans := func() int {
		n, _ := strconv.Atoi(strings.Fields(s.must("SELECT seq_scan FROM pg_stat_user_tables WHERE relname = 'v'"))[0])
		return n
	}
	before := scans()
	s.exam(set.Queries[:1])
	each := scans() - before
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { s.monitor.Run(ctx, nil) }) // without pauses, which a busy machine makes minutes long
	defer running.Wait()
	defer stop()
	for began := time.Now(); len(s.monitor.Statuses()) == 0 || s.monitor.Statuses()[0].Checked < 40; time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > 3*time.Minute {
			t.Fatalf("the monitor has %+v", s.monitor.Statuses())
		}
	}
	got, spent := s.monitor.Statuses()[0], scans()-before-each
	if t.Log(want, each, spent); got.Samples != 40 || math.Abs(got.Mean()-want) > 0.01 || want == 1 || each == 0 || spent > 4*each {
		t.Errorf("%d checks have found %.3f of %.3f, with %d scans where one has %d", got.Samples, got.Mean(), want, spent, each)
	}
}
