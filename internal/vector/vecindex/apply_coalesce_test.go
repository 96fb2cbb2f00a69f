package vecindex

import (
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
)

// Commits that nobody looks at share a view, and the first who does finds them all, with their vectors.
func TestCommitsShareViews(t *testing.T) {
	x := New(Shape{Metric: distance.L2, Dims: 2}, NewRoom(1<<20), nil)
	rows := 10 * gatherOps
	write := func(row int) {
		v := []float32{float32(row), 1}
		ops := []Op{{Key: rowKey(row), Value: x.Entry(v), Time: uint64(row + 1)}}
		if err := x.Apply(ops); err != nil {
			t.Fatal(err)
		}
		x.Keep(ops, [][]float32{v})
		clear(ops[0].Key) // the caller's again
		clear(v)
	}
	for row := range rows {
		write(row)
	}
	if views := x.mu.batch; views > uint64(rows/10) || !x.coalescer.nonEmpty.Load() {
		t.Errorf("%d views for %d rows", views, rows)
	}
	x.Hold("g", KeysOf([]string{string(rowKey(rows))})) // no change overtakes them
	if v := x.published(); v.Rows() != rows || v.Newest() != uint64(rows) {
		t.Fatalf("%d rows up to %d, want %d", v.Rows(), v.Newest(), rows)
	}
	for i, r := range x.View().lists.at(int(Plain)).rows {
		if v, _ := r.cachedVector(2); rowOf(r.key) != i || !slices.Equal(v, []float32{float32(i), 1}) {
			t.Fatalf("row %d is %d: %v", i, rowOf(r.key), v)
		}
	}
	for row := rows; row < 2*rows; row++ {
		if write(row); x.coalescer.nonEmpty.Load() || x.View().Rows() != row+1 {
			t.Fatalf("row %d waits while views are asked for", row)
		}
	}
}

func TestDamagedEntryDoesNotWait(t *testing.T) {
	x := New(Shape{Metric: distance.L2, Dims: 2}, NewRoom(0), nil)
	x.coalescer.unread = gatherFrom
	if err := x.Apply([]Op{{Key: rowKey(1), Value: []byte{9, 9}, Time: 1}}); err != ErrCorrupt {
		t.Error(err)
	}
}

// When waiting commits overflow the cache, the view that includes them holds no evicted codes.
func TestViewFollowsEviction(t *testing.T) {
	room := NewRoom(1 << 10)
	m := &model{}
	m.x = New(Shape{Metric: distance.L2, Dims: 2}, room, m.open)
	apply := func(op Op) {
		if err := m.x.Apply([]Op{op}); err != nil {
			t.Fatal(err)
		}
	}
	apply(Op{Key: ListKey(FirstList), Value: appendCentre(nil, make([]float32, m.x.c.size), true), Time: 1})
	entry := m.x.Entry([]float32{1, 1})
	for row := range gatherOps {
		apply(Op{Key: rowKey(row), Value: entry, Time: uint64(row + 2)})
	}
	if room.codes.Load() == 0 || !m.x.coalescer.nonEmpty.Load() {
		t.Fatal("the test needs cached codes and waiting commits")
	}
	if codes, _ := m.taken(); codes != 0 || room.Used() != room.centres.Load() {
		t.Errorf("the view has %d bytes of codes and the cache counts %d, want none", codes, room.Used()-room.centres.Load())
	}
}
