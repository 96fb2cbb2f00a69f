package vecindex

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// stored are entries by key, all of time 1, and how often somebody began to read them.
type stored struct {
	sync.Mutex
	values map[string][]byte
	read   int
}

func (s *stored) log(ops []Op) {
	s.Lock()
	defer s.Unlock()
	for _, op := range ops {
		if s.values[string(op.Key)] = op.Value; op.Delete {
			delete(s.values, string(op.Key))
		}
	}
}

func (s *stored) open() (Entries, error) {
	s.Lock()
	defer s.Unlock()
	s.read++
	return s, nil
}

func (s *stored) At(key string, time uint64) ([]byte, bool, error) {
	s.Lock()
	defer s.Unlock()
	value, ok := s.values[key]
	return value, ok && time == 1, nil
}

func (s *stored) Close() error { return nil }

// inRoom makes an index of rows whose entries are stored, for a room of its own size.
func inRoom(t *testing.T, room *Room, rows [][]float32) (*Index, *stored) {
	s := &stored{values: map[string][]byte{}}
	x := New(Shape{Metric: distance.L2, Dims: len(rows[0])}, room, s.open)
	built(t, distance.L2, rows, s.log, func(ops []Op) {
		if err := x.Apply(ops); err != nil {
			t.Fatal(err)
		}
	})
	return x, s
}

// TestCodesOnDemand: a search reads the codes of the lists that it goes through and of no
// others, finds what it would have found with all in memory, and leaves them to the next.
func TestCodesOnDemand(t *testing.T) {
	set := vectordata.Images(6000, 50)
	x, entries := inRoom(t, NewRoom(1<<30), set.Rows)
	search := func(q []float32) Found {
		f, err := x.View().Search(Query{Vector: q, K: 10, At: 5, Effort: x.View().Effort(0.95, 10), Rows: rowsOf(set.Rows)})
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	for _, q := range set.Queries {
		want := search(q)
		if want.Read != 0 || entries.read != 0 {
			t.Fatalf("%d lists were read that are in memory", want.Read)
		}
		var numbers []uint32
		for _, l := range x.View().lists.from(0) {
			numbers = append(numbers, l.number)
		}
		x.evictLists(numbers)
		if used := x.cache.budget.codes.Load(); used != 0 {
			t.Fatalf("%d bytes of codes are left", used)
		}
		got := search(q)
		if got.Read != want.Lists || entries.read != want.Lists || want.Lists == x.View().Lists() {
			t.Fatalf("a search through %d lists of %d read %d, %d times", want.Lists, x.View().Lists(), got.Read, entries.read)
		}
		if show(got.Hits) != show(want.Hits) || got.Compared != want.Compared {
			t.Fatalf("got %s, want %s", show(got.Hits), show(want.Hits))
		}
		if again := search(q); again.Read != 0 {
			t.Fatalf("%d lists were read again", again.Read)
		}
		if _, err := x.View().Search(Query{Vector: q, K: 10, At: 5, Effort: Exact, Rows: rowsOf(set.Rows)}); err != nil {
			t.Fatal(err)
		}
		entries.read = 0
	}
}

// TestRoomIsShared: of two indexes in one room, the one that is searched keeps its codes, and
// the vectors of both go first.
func TestRoomIsShared(t *testing.T) {
	set := vectordata.Images(6000, 50)
	room := NewRoom(1 << 30)
	idle, _ := inRoom(t, room, set.Rows)
	codes := room.Used()
	room.limit = 2*codes - codes/2
	busy, _ := inRoom(t, room, set.Rows)
	search := func(x *Index) (read int) {
		for _, q := range set.Queries {
			f, err := x.View().Search(Query{Vector: q, K: 10, At: 5, Effort: x.View().Effort(0.95, 10), Rows: rowsOf(set.Rows)})
			if err != nil {
				t.Fatal(err)
			}
			read += f.Read
			if room.Used() > room.limit {
				t.Fatalf("%d bytes are kept in a room for %d", room.Used(), room.limit)
			}
		}
		return read
	}
	for range 3 {
		search(busy)
	}
	if read := search(busy); read != 0 {
		t.Errorf("the busy index reads %d lists again", read)
	}
	if read := search(idle); read == 0 {
		t.Error("the idle index has kept all its codes")
	}
	idle.Close()
	busy.Close()
	if used := room.Used(); used != 0 {
		t.Errorf("%d bytes are taken by closed indexes", used)
	}
}

// TestCodesWhileWritten: searches find every row that was written before them, while others
// write and codes come and go.
func TestCodesWhileWritten(t *testing.T) {
	const before, after = 3000, 2000
	set := vectordata.Images(before+after, 50)
	x, entries := inRoom(t, NewRoom(1<<16), set.Rows[:before])
	var written atomic.Int64
	written.Store(before)
	var searches sync.WaitGroup
	for worker := range 3 {
		searches.Go(func() {
			for n := worker; written.Load() < before+after; n += 7 {
				row := n * 31 % int(written.Load())
				f, err := x.View().Search(Query{Vector: set.Rows[row], K: 1, At: 5, Effort: Exact, Rows: rowsOf(set.Rows)})
				if err != nil || len(f.Hits) == 0 || f.Hits[0].Distance != 0 {
					t.Errorf("row %d of %d is not found: %v %v", row, written.Load(), f.Hits, err)
					return
				}
			}
		})
	}
	for i := before; i < before+after; i++ {
		ops := []Op{{Key: rowKey(i), Time: 1, Value: x.View().Entry(set.Rows[i])}}
		if err := x.Apply(ops); err != nil {
			t.Fatal(err)
		}
		entries.log(ops)
		written.Store(int64(i + 1))
	}
	searches.Wait()
}

// TestReadAgain: when an index has been read from the store there is no more to do for it than
// there was before.
func TestReadAgain(t *testing.T) {
	rows := vectordata.Images(3000, 50).Rows
	old, entries := inRoom(t, NewRoom(1<<30), rows)
	x := New(Shape{Metric: distance.L2, Dims: len(rows[0])}, NewRoom(1<<30), entries.open)
	for _, meta := range []bool{true, false} {
		var ops []Op
		for key, value := range entries.values {
			if IsMeta([]byte(key)) == meta {
				ops = append(ops, Op{Key: []byte(key), Value: value, Time: 1})
			}
		}
		if err := x.Apply(ops); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := x.View().Lists(), old.View().Lists(); got != want {
		t.Fatalf("%d lists of %d were read", got, want)
	}
	w, ok, err := x.Work(func(key string, _ uint64) ([]float32, bool, error) { return rows[rowOf(key)], true, nil })
	if ok || err != nil {
		t.Errorf("there is something to do: %s %v", w.What, err)
	}
}
