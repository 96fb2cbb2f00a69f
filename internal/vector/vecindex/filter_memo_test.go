package vecindex

import (
	"fmt"
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
)

// TestMemosFit: what is remembered of conditions counts in the room and takes a part of it, for all
// indexes together; what was asked for longest ago is forgotten first, and all with its index.
func TestMemosFit(t *testing.T) {
	room := NewRoom(1 << 20)
	var all []*Index
	for range 2 {
		x := New(Shape{Metric: distance.L2, Dims: 2}, room, nil)
		var ops []Op
		for i := range 10_000 {
			ops = append(ops, Op{Key: rowKey(i), Value: x.View().Entry([]float32{1, 2}), Time: 1})
		}
		if err := x.Apply(ops); err != nil {
			t.Fatal(err)
		}
		all = append(all, x)
	}
	before := room.Used()
	first := all[0].View().Memo("first")
	first.set(9_999, true)
	for i := range 500 {
		for _, x := range all {
			x.View().Memo(fmt.Sprint(i)).set(7, false)
		}
		if all[0].View().Memo("first") != first {
			t.Fatalf("a condition in use is forgotten after %d others", 2*i+2)
		}
		if got := room.Used() - before; got < 10_000/4 || got > room.limit/4 {
			t.Fatalf("%d conditions take %d bytes", 2*i+3, got)
		}
	}
	if known, _ := all[1].View().Memo("499").get(7); !known {
		t.Error("the last condition is forgotten")
	}
	if known, _ := all[1].View().Memo("0").get(7); known {
		t.Error("the oldest condition is not forgotten")
	}
	for _, x := range all {
		x.Close()
		if x.View().Memo("late") != nil {
			t.Error("a closed index remembers a condition")
		}
	}
	if got := room.Used(); got != 0 {
		t.Errorf("closed indexes keep %d bytes", got)
	}
}

// TestNumbersComeBack: however often rows change, what is remembered of a condition takes room for
// those there are, and is true of them; a search of an older view sees what was true then.
func TestNumbersComeBack(t *testing.T) {
	const rows, rounds = 100, 3000
	x := New(Shape{Metric: distance.L2, Dims: 2}, NewRoom(1<<20), nil)
	vectors := make([][]float32, rows)
	for i := range vectors {
		vectors[i] = []float32{float32(i), 1}
	}
	type moment struct {
		at   int
		view *View
	}
	holds := func(row, at int) bool { return (row*7919+at)%3 == 0 }
	check := func(m moment) {
		t.Helper()
		for range 2 { // as found out, and as remembered
			f, err := m.view.Search(Query{
				Vector: []float32{0, 1}, K: rows, At: uint64(m.at), Effort: Exact, Memo: m.view.Memo("thirds"),
				Rows: &testRows{
					load:   loader(vectors),
					accept: func(key string, _ []float32) (bool, error) { return holds(rowOf(key), m.at), nil },
				},
			})
			if err != nil {
				t.Fatal(err)
			}
			want := 0
			for i := range rows {
				if holds(i, m.at) {
					want++
				}
			}
			if len(f.Hits) != want || slices.ContainsFunc(f.Hits, func(h Hit) bool { return !holds(rowOf(h.Key), m.at) }) {
				t.Fatalf("at %d of %d: %d rows, want %d", m.at, rounds, len(f.Hits), want)
			}
		}
	}
	var old []moment
	for at := 1; at <= rounds; at++ {
		var ops []Op
		for i := range rows {
			ops = append(ops, Op{Key: rowKey(i), Value: x.View().Entry(vectors[i]), Time: uint64(at)})
		}
		if err := x.Apply(ops); err != nil {
			t.Fatal(err)
		}
		now := moment{at, x.View()}
		if check(now); at%500 == 0 {
			old = append(old, now)
		}
		x.Forget(uint64(at))
	}
	for _, m := range old {
		check(m)
	}
	if got := x.View().Memo("thirds").bytes(); got > int64(2*numbersMin/4) {
		t.Errorf("for %d rows a condition takes %d bytes", rows, got)
	}
}
