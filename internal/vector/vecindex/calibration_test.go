package vecindex

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// TestEfforts: efforts that few searches give find enough for others like them, not only in the mean
// of many measurements.
func TestEfforts(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	draw := func(n int) (out [][]float64) {
		for range n {
			far := make([]float64, neighbours)
			hard := math.Exp(random.NormFloat64()) // all neighbours of some rows are hard to find
			for i := range far {
				far[i] = hard * random.Float64()
			}
			out = append(out, far)
		}
		return out
	}
	others := slices.Concat(draw(20_000)...)
	slices.Sort(others)
	const times = 100
	short := make([]int, len(Targets))
	for range times {
		for at, effort := range efforts(draw(probes)) {
			found, _ := slices.BinarySearch(others, float64(effort))
			if float64(found) < Targets[at]*float64(len(others)) {
				short[at]++
			}
		}
	}
	for at, n := range short {
		if Targets[at] <= 0.99 && n > times/10 { // more hangs on a few neighbours
			t.Errorf("recall %v: %d of %d measurements find less", Targets[at], n, times)
		}
	}
}

// TestMeasureKeepsOwnVectors: the store may have another version of a row than the index, for a
// moment. Measuring then takes neither that one's vector for the row's nor a lack of one for damage.
func TestMeasureKeepsOwnVectors(t *testing.T) {
	rows := cloud(2000, 1, 0)
	x := built(t, distance.L2, rows)
	v := x.View()
	for _, l := range v.lists.from(0) {
		x.cache.dropVectors(l.rows)
	}
	_, _, err := v.calibrate(func(key string, since uint64) ([]float32, bool, error) {
		if i := rowOf(key); i%2 == 1 {
			return rows[i], true, nil
		} else if since == 0 {
			return rows[i+1], true, nil
		}
		return nil, false, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range v.lists.from(0) {
		for _, r := range l.rows {
			if kept, ok := r.cachedVector(v.c.Dims); ok && !slices.Equal(kept, rows[rowOf(r.key)]) {
				t.Fatalf("row %d has the vector of another version", rowOf(r.key))
			}
		}
	}
}

// TestMeasured: the state tells what was found and when, also after it was written again.
func TestMeasured(t *testing.T) {
	x := built(t, distance.L2, cloud(2000, 1, 0))
	state := x.View().State()
	if state.Recall < UsualTarget || state.Recall > 0.99 {
		t.Errorf("recall %v", state.Recall)
	}
	for _, at := range []uint64{7, 9} {
		write(t, x, []Op{{Key: StateKey(), Value: x.View().State().Append(nil), Time: at}}, nil)
		if got := x.View().State(); got.MeasuredAt != 7 || got.Recall != state.Recall {
			t.Errorf("written at %d: recall %v at %d", at, got.Recall, got.MeasuredAt)
		}
	}
	state.Efforts = state.effortsFor(0) // as a former version has them
	value := state.Append(nil)
	write(t, x, []Op{{Key: StateKey(), Value: value[:len(value)-12], Time: 10}}, nil)
	if got := x.View().State(); !slices.Equal(got.Efforts, state.Efforts) || got.Recall != 0 {
		t.Errorf("a state without the two is read as %+v", got)
	}
}

// TestHighTargets: what codes lose is no more than a search may, however little that is.
func TestHighTargets(t *testing.T) {
	const n = 5000
	rows := cloud(n+1000, 1, 0)
	x, e := built(t, distance.L2, rows[:n]), newExam(rows[:n], rows[n:])
	for _, target := range []float64{0.99, 0.998} {
		got := e.aim(t, x, target)
		if t.Logf("for %v: %v", target, got); got.recall < target {
			t.Errorf("%v, asked for %v", got, target)
		}
	}
}

// TestMeasuredAtRest: a tenth more rows are measured, but not while they come.
func TestMeasuredAtRest(t *testing.T) {
	const n, more = 3000, 300
	rows := cloud(n+more, 1, 0)
	x := built(t, distance.L2, rows[:n])
	load := func(key string, _ uint64) ([]float32, bool, error) { return rows[rowOf(key)], true, nil }
	for i := n; i < len(rows); i += 20 {
		for j := i; j < i+20; j++ {
			write(t, x, []Op{{Key: rowKey(j), Time: 2, Value: x.View().Entry(rows[j])}}, nil)
		}
		runMaintenance(t, x, load)
	}
	for _, want := range []uint64{n, n + more} {
		if got := x.View().State().Rows; got != want {
			t.Errorf("measured with %d rows, want %d", got, want)
		}
		for range restLooks {
			runMaintenance(t, x, load)
		}
	}
}

// TestTriedWhileRowsCome: half as many rows again are not measured while they come, unless the efforts
// are too little for them.
func TestTriedWhileRowsCome(t *testing.T) {
	const n, more = 8000, 4000
	flat := cloud(more, 2, 0) // they lie nearer to one another than to any centre
	for _, v := range flat {
		clear(v[12:])
	}
	for kind, later := range map[string][][]float32{"alike": cloud(more, 2, 0), "harder": flat} {
		rows := append(cloud(n, 1, 0), later...)
		x := built(t, distance.L2, rows[:n])
		load := func(key string, _ uint64) ([]float32, bool, error) { return rows[rowOf(key)], true, nil }
		for i := n; i < len(rows); i++ {
			if write(t, x, []Op{{Key: rowKey(i), Time: uint64(i), Value: x.Entry(rows[i])}}, nil); i%200 == 0 {
				runMaintenance(t, x, load)
			}
		}
		if measured := x.View().State().Rows > n; measured != (kind == "harder") || !measured && x.validated.changed == 0 {
			t.Errorf("%s rows: measured %v, tried %+v", kind, measured, x.validated)
		}
	}
}

// TestFurtherProbes lets 40 probes go through all lists, as in an index of 25 million rows. Those that make
// up the number look at a part of the lists, and lead to the effort that they would by looking at all.
func TestFurtherProbes(t *testing.T) {
	const first = 40
	rows := embeddings(vectordata.NewEmbeddings(32, 1), 0, 40_000)
	v := built(t, distance.L2, rows).View()
	run := func(how probing) (f findings) {
		if err := f.add(v, how, func(key string, _ uint64) ([]float32, bool, error) { return rows[rowOf(key)], true, nil }); err != nil {
			t.Fatal(err)
		}
		return f
	}
	how := probing{every: len(rows) / first}
	more, ok := v.extraProbes(how, first, run(how).lists)
	if !ok || more.lists > v.Lists()/2 {
		t.Fatalf("further probes: %t, through %d of %d lists", ok, more.lists, v.Lists())
	}
	usual, target := slices.Index(limits, neighbours), slices.Index(Targets, 0.99)
	some := run(more).reached[likeRows][usual]
	more.lists = 0
	all := run(more).reached[likeRows][usual]
	if got := recallAt(all, efforts(some)[target]); len(some) < probes-first || got < 0.99 {
		t.Errorf("%d probes give an effort with recall %v", len(some), got)
	}
	if _, ok := v.extraProbes(how, first, v.Lists()/2); ok {
		t.Error("probes stop early where neighbours lie in half of the lists")
	}
}
