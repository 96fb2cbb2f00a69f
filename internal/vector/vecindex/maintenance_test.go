package vecindex

import (
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
)

// TestSampleBounded: training looks at no more vectors than the lists that it makes ask for, whose
// number grows with the root of the rows.
func TestSampleBounded(t *testing.T) {
	const rows = 10_000_000
	in, chosen := Sample(rows, 1), 0
	for range rows {
		if in() {
			chosen++
		}
	}
	if most := 5 * 3163 * sampledMin * 21 / 20; chosen > most {
		t.Errorf("%d of %d vectors are read, more than %d", chosen, rows, most)
	}
}

// TestEqualRows: a list of rows that cannot be told apart is not read again and again to be split,
// nor all of it at once.
func TestEqualRows(t *testing.T) {
	const rows = trainLists*sampled + 10_000
	x := New(Shape{Metric: distance.L2, Dims: 2}, NewRoom(0), nil)
	var ops []Op
	for i := range rows {
		ops = append(ops, Op{Key: rowKey(i), Value: x.View().Entry([]float32{3, 4}), Time: 1})
	}
	write(t, x, ops, nil)
	loads, most := 0, 0
	load := func(string, uint64) ([]float32, bool, error) {
		loads++
		return []float32{3, 4}, true, nil
	}
	work := func() bool {
		loads = 0
		w, ok, err := x.Work(load)
		if err != nil {
			t.Fatal(err)
		}
		if w.What != "measure" { // which searches
			most = max(most, loads)
		}
		write(t, x, w.Ops, nil)
		return ok
	}
	for work() {
	}
	if most > trainLists*sampled {
		t.Errorf("a step reads %d vectors", most)
	}
	if work(); loads > 0 {
		t.Errorf("where nothing has changed %d vectors are read again", loads)
	}
	write(t, x, []Op{{Key: rowKey(rows), Value: x.View().Entry([]float32{3, 4}), Time: 2}}, nil)
	if work(); loads > 0 {
		t.Errorf("after another row %d vectors are read again", loads)
	}
}

// TestForgetInSteps: rows that nobody sees are taken out of a few lists at a time, since whoever
// commits waits for each change; what they leave is what one change would.
func TestForgetInSteps(t *testing.T) {
	const rows = 30_000
	x := built(t, distance.L2, waves(0, rows, 0))
	var ops []Op
	for i := 0; i < rows; i += 7 {
		ops = append(ops, Op{Key: rowKey(i), Time: 2, Delete: true})
	}
	write(t, x, ops, nil)
	before := x.mu.batch
	x.Forget(2)
	made, left := map[uint64]int{}, 0
	for _, l := range x.View().lists.from(0) {
		if left += len(l.rows); l.batch > before {
			made[l.batch] += len(l.rows)
		}
	}
	for _, n := range made {
		if n > 2*forgetRows {
			t.Errorf("%d rows of lists are laid anew in one change", n)
		}
	}
	if want := rows - len(ops); left != want || x.View().Rows() != want || len(x.mu.rows) != want || len(x.mu.deletedRows) > 0 {
		t.Errorf("%d rows in lists, %d living, %d known and %d deleted, want %d", left, x.View().Rows(), len(x.mu.rows), len(x.mu.deletedRows), want)
	}
}

// TestLoadMoves: rows that were loaded at once get into lists without the plain list being made anew
// for every thousand of them.
func TestLoadMoves(t *testing.T) {
	const rows = 200_000
	x := New(Shape{Metric: distance.L2, Dims: 2}, NewRoom(0), nil)
	var ops []Op
	for i := range rows {
		ops = append(ops, Op{Key: rowKey(i), Value: x.View().Entry([]float32{3, 4}), Time: 1})
	}
	write(t, x, ops, nil)
	load := func(string, uint64) ([]float32, bool, error) { return []float32{3, 4}, true, nil }
	laid := 0
	for x.View().Unlisted() > 0 {
		w, ok, err := x.Work(load)
		if err != nil || !ok {
			t.Fatal("no work is left", err)
		}
		laid += len(x.View().lists.at(int(Plain)).rows)
		write(t, x, w.Ops, nil)
	}
	if laid > 75*rows {
		t.Errorf("for %d rows %d were laid anew", rows, laid)
	}
}

// TestHoldIsSmall: what one transaction has prepared is not gone through again for the next.
func TestHoldIsSmall(t *testing.T) {
	x := New(Shape{Metric: distance.L2, Dims: 2}, NewRoom(0), nil)
	var many []string
	for i := range 10_000 {
		many = append(many, string(rowKey(i)))
	}
	x.Hold("many", KeysOf(many))
	few := testing.AllocsPerRun(20, func() {
		x.Hold("one", KeysOf([]string{string(rowKey(7))}))
		x.Release("one")
	})
	if few > 50 {
		t.Errorf("to hold one row beside %d takes %v allocations", len(many), few)
	}
	if at := slices.IndexFunc(many, func(key string) bool { return !x.View().IsUndecided(key) }); at >= 0 {
		t.Errorf("%q is not held", many[at])
	}
	x.Release("many")
	for gid := range x.View().Prepared() {
		t.Errorf("%q is held", gid)
	}
}

// TestReviewLooksAtFew: after a split of one list few vectors are read to learn which rows lie
// nearer to the new ones, and hardly any such row stays where it is.
func TestReviewLooksAtFew(t *testing.T) {
	const rows, more = 20_000, 800
	vectors := append(cloud(rows, 1, 0), cloud(more, 2, 0)...)
	for _, v := range vectors[rows:] { // all near the first row
		for j := range v {
			v[j] = vectors[0][j] + v[j]/4
		}
	}
	for _, metric := range []distance.Metric{distance.L2, distance.InnerProduct, distance.Cosine} {
		x := New(Shape{Metric: metric, Dims: len(vectors[0])}, NewRoom(0), nil)
		loads, reviewed := 0, 0
		insert := func(from, to int) {
			var ops []Op
			for i := from; i < to; i++ {
				ops = append(ops, Op{Key: rowKey(i), Value: x.View().Entry(vectors[i]), Time: 1})
			}
			write(t, x, ops, nil)
			for {
				loads = 0
				w, ok, err := x.Work(func(key string, _ uint64) ([]float32, bool, error) {
					loads++
					return vectors[rowOf(key)], true, nil
				})
				if err != nil {
					t.Fatal(err)
				}
				if !ok {
					return
				}
				if w.What == "review" {
					reviewed += loads
				}
				write(t, x, w.Ops, nil)
			}
		}
		insert(0, rows)
		reviewed = 0
		insert(rows, rows+more)
		v, astray := x.View(), 0
		rotated := make([]float32, v.c.size)
		for _, l := range v.lists.from(int(FirstList)) {
			for _, r := range l.rows {
				v.c.rotate(rotated, vectors[rowOf(r.key)])
				if _, square := v.nearest(rotated); square < 0.999*r.square {
					astray++
				}
			}
		}
		t.Logf("%v: %d vectors read, %d rows astray", metric, reviewed, astray)
		if reviewed == 0 || reviewed > rows/2 || astray > rows/500 {
			t.Errorf("%v: %d of %d vectors are read, and %d rows are not in the nearest list", metric, reviewed, rows, astray)
		}
	}
}

// TestReviewElsewhere: a node that stopped amid a review, as it was primary no more, and becomes it
// again after another one has ended its own, begins anew.
func TestReviewElsewhere(t *testing.T) {
	const rows = 4_000
	vectors := cloud(rows, 1, 0)
	x := New(Shape{Metric: distance.L2, Dims: len(vectors[0])}, NewRoom(0), nil)
	var ops []Op
	for i := range vectors {
		ops = append(ops, Op{Key: rowKey(i), Value: x.View().Entry(vectors[i]), Time: 1})
	}
	write(t, x, ops, nil)
	load := func(key string, _ uint64) ([]float32, bool, error) { return vectors[rowOf(key)], true, nil }
	work := func() {
		for {
			w, ok, err := x.Work(load)
			if err != nil {
				t.Fatal(err)
			}
			if !ok {
				return
			}
			write(t, x, w.Ops, nil)
		}
	}
	work()
	state := x.View().state
	if state.Next < FirstList+4 {
		t.Fatalf("%d lists are too few", state.Next-FirstList)
	}
	x.reviewing.next, x.reviewing.upto = FirstList, FirstList+1
	state.Reviewed = FirstList + 3
	write(t, x, []Op{{Key: StateKey(), Value: state.Append(nil)}}, nil)
	work()
	if v := x.View(); v.state.Reviewed != v.state.Next {
		t.Errorf("lists below %d of %d are reviewed", v.state.Reviewed, v.state.Next)
	}
}
