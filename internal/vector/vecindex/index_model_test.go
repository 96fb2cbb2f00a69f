package vecindex

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
	"pgregory.net/rapid"
)

// version is a row's vector since a time; nil is a deleted row.
type version struct {
	at     uint64
	vector []float32
}

// model is the store: all versions of all rows, and the index's entries beside them. The store
// hears of a record after the index has.
type model struct {
	x       *Index
	now     uint64
	rows    map[int][]version
	entries map[string]map[uint64][]byte // by key and time
	late    []Op                         // of the last record: not in the store yet

	meanwhile func() // what happens while codes are read
	read      int    // how often they were
	bursts    int
}

func (m *model) apply(t *rapid.T, ops []Op) {
	m.store()
	defer func(f func()) { m.meanwhile = f }(m.meanwhile)
	m.meanwhile = nil // Apply may read the store too, and no other writer runs then
	if err := m.x.Apply(ops); err != nil {
		t.Fatal(err)
	}
	m.late = ops
}

func (m *model) store() {
	for _, op := range m.late {
		switch {
		case op.Erase:
			delete(m.entries, string(op.Key))
		case !IsMeta(op.Key) && !op.Delete:
			if m.entries[string(op.Key)] == nil {
				m.entries[string(op.Key)] = map[uint64][]byte{}
			}
			m.entries[string(op.Key)][op.Time] = op.Value
		}
	}
	m.late = nil
}

// open gives the store as it is; more is written before and after it is read.
func (m *model) open() (Entries, error) {
	m.read++
	m.during()
	return m, nil
}

func (m *model) during() {
	if f := m.meanwhile; f != nil {
		m.meanwhile = nil
		f()
		m.meanwhile = f
	}
}

func (m *model) At(key string, time uint64) ([]byte, bool, error) {
	value, ok := m.entries[key][time]
	return value, ok, nil
}

func (m *model) Close() error {
	m.during()
	return nil
}

func (m *model) write(t *rapid.T, row int, v []float32) {
	m.now++
	m.rows[row] = append(m.rows[row], version{m.now, v})
	op := Op{Key: rowKey(row), Time: m.now, Delete: v == nil}
	if v != nil {
		op.Value = m.x.Entry(v)
	}
	m.apply(t, []Op{op})
	if row%2 == 0 {
		m.x.Keep([]Op{op}, [][]float32{v})
	}
}

// burst writes and deletes rows around one while nobody looks: they are gathered. A few times are enough.
func (m *model) burst(t *rapid.T, row int, v []float32) {
	if m.bursts++; m.bursts > 6 {
		return
	}
	for i := range rapid.IntRange(gatherFrom, 2*gatherOps).Draw(t, "burst") {
		if row := row + i*i%13; i%5 == 4 && m.rows[row] != nil {
			m.write(t, row, nil)
		} else {
			m.write(t, row, []float32{v[0], v[1], float32(i % 7)})
		}
	}
}

// erase has the unit of a row leave, and perhaps come back.
func (m *model) erase(t *rapid.T, row int) {
	versions := m.rows[row]
	if versions == nil || rapid.Bool().Draw(t, "stays") {
		return
	}
	ops := []Op{{Key: rowKey(row), Erase: true}}
	last := versions[len(versions)-1]
	if delete(m.rows, row); last.vector != nil && rapid.Bool().Draw(t, "back") {
		m.rows[row] = []version{last}
		ops = append(ops, Op{Key: rowKey(row), Time: last.at, Value: m.x.Entry(last.vector)})
	}
	m.apply(t, ops)
}

// work does a step of upkeep, as a record of its own.
func (m *model) work(t *rapid.T) {
	w, ok, err := m.x.Work(m.load)
	if err != nil {
		t.Fatal(err)
	}
	if !ok {
		return
	}
	m.now++
	for i := range w.Ops {
		if w.Ops[i].Time == 0 {
			w.Ops[i].Time = m.now
		}
	}
	m.apply(t, w.Ops)
}

func (m *model) seen(row int, at uint64) []float32 {
	var v []float32
	for _, x := range m.rows[row] {
		if x.at <= at {
			v = x.vector
		}
	}
	return v
}

func (m *model) load(key string, since uint64) ([]float32, bool, error) {
	versions := m.rows[rowOf(key)]
	last := versions[len(versions)-1]
	return last.vector, last.vector != nil && (since == 0 || last.at == since), nil
}

// want are the k nearest rows as of a time, ties by their keys, and all as far as the last.
func (m *model) want(q []float32, k int, at uint64) []Hit {
	var all []Hit
	for row := range m.rows {
		if v := m.seen(row, at); v != nil {
			if d := m.x.c.measure(q, v); d == d {
				all = append(all, Hit{Key: string(rowKey(row)), Distance: d})
			}
		}
	}
	slices.SortFunc(all, func(a, b Hit) int {
		if c := distance.Compare(a.Distance, b.Distance); c != 0 {
			return c
		}
		return slices.Compare([]byte(a.Key), []byte(b.Key))
	})
	for len(all) > k && all[len(all)-1].Distance > all[k-1].Distance {
		all = all[:len(all)-1]
	}
	return all
}

// TestModel: whatever is written, and however lists are trained, split, moved and given up
// meanwhile, going through everything finds what comparing all rows finds, at any snapshot, and
// however little memory there is.
func TestModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		metric := rapid.SampledFrom([]distance.Metric{distance.L2, distance.InnerProduct, distance.Cosine}).Draw(t, "metric")
		room := NewRoom(rapid.SampledFrom([]int64{0, 1 << 12, 1 << 14, 1 << 20}).Draw(t, "room"))
		m := &model{rows: map[int][]version{}, entries: map[string]map[uint64][]byte{}}
		m.x = New(Shape{Metric: metric, Dims: 3}, room, m.open)
		vector := func() []float32 {
			v := rapid.SliceOfN(rapid.Float32Range(-9, 9), 3, 3).Draw(t, "v")
			for i := range v { // few values: ties
				v[i] = float32(math.Round(float64(v[i])))
			}
			return v
		}
		spread := rapid.IntRange(1, 40).Draw(t, "spread")
		for i := range rapid.SampledFrom([]int{0, 900, 1500}).Draw(t, "rows") {
			m.write(t, i, []float32{float32(i % spread), float32(i * 7 % 31), float32(i * 3 % 17)})
		}
		m.meanwhile = func() {
			switch rapid.IntRange(0, 9).Draw(t, "meanwhile") {
			case 0:
				m.write(t, rapid.IntRange(0, 1600).Draw(t, "row"), vector())
			case 1:
				m.work(t)
			case 2:
				m.store()
			case 3:
				m.burst(t, rapid.IntRange(0, 1600).Draw(t, "row"), vector())
			}
		}
		for range rapid.IntRange(5, 40).Draw(t, "steps") {
			row := rapid.IntRange(0, 1600).Draw(t, "row")
			switch rapid.IntRange(0, 7).Draw(t, "step") {
			case 0, 1:
				m.write(t, row, vector())
			case 2:
				if m.rows[row] != nil {
					m.write(t, row, nil)
				}
			case 3, 4:
				m.work(t)
			case 6:
				m.erase(t, row)
			case 7:
				m.burst(t, row, vector())
			case 5:
				m.x.Forget(m.now - min(m.now, 10))
			}
			at := m.now - min(m.now, uint64(rapid.IntRange(0, 9).Draw(t, "ago")))
			if at < m.x.View().floor {
				continue
			}
			q, k := vector(), rapid.IntRange(1, 20).Draw(t, "k")
			newest := m.want(q, k, m.now)
			got, err := m.x.View().Search(Query{
				Vector: q, K: k, At: at, Effort: Exact,
				Rows: &testRows{load: func(key string) ([]float32, error) { return m.seen(rowOf(key), at), nil }},
			})
			if err != nil {
				t.Fatal(err)
			}
			if want := m.want(q, k, at); show(got.Hits) != show(want) {
				t.Fatalf("%v nearest to %v at %d of %d:\n got %s\nwant %s", k, q, at, m.now, show(got.Hits), show(want))
			}
			if got.Newer == 0 && show(got.Hits) != show(newest) {
				t.Fatalf("%v nearest to %v at %d, and nothing newer:\n got %s\n now %s", k, q, at, show(got.Hits), show(newest))
			}
			if codes, vectors := m.taken(); codes != room.codes.Load() || vectors != room.vectors.Load() || codes+vectors > room.limit {
				t.Fatalf("%d bytes of codes and %d of vectors, counted as %d and %d, are kept in a room for %d",
					codes, vectors, room.codes.Load(), room.vectors.Load(), room.limit)
			}
		}
	})
}

// taken is what the index has in memory.
func (m *model) taken() (codes, vectors int64) {
	for _, l := range m.x.View().lists.from(0) {
		codes += l.bytes()
		for _, r := range l.rows {
			if v, ok := r.cachedVector(m.x.c.Dims); ok {
				vectors += int64(4 * len(v))
			}
		}
	}
	return codes, vectors
}

func show(hits []Hit) string {
	out := ""
	for _, h := range hits {
		out += fmt.Sprintf("%d:%v ", rowOf(h.Key), h.Distance)
	}
	return out
}
