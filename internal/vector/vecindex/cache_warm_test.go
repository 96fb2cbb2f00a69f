package vecindex

import (
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// TestWarming counts the rows that warming reads after a restart, and those that searches read afterwards.
func TestWarming(t *testing.T) {
	set := vectordata.Images(3000, 20)
	n := storedIndex(t, distance.L2, set.Rows, 1<<30)
	warm := func(w *Warming) (read int) {
		for more, last := true, ""; more; {
			var err error
			more, err = w.Step(n.x, func(key string, _ uint64) ([]float32, func() []byte, bool, error) {
				if key < last && n.cache == 1<<30 { // each would cost a block of the store
					t.Fatalf("row %d is read after row %d", rowOf(key), rowOf(last))
				}
				read, last = read+1, key
				v, err := loader(set.Rows)(key)
				return v, func() []byte { return []byte(key) }, true, err
			})
			n.check(err)
		}
		return read
	}
	search := func() (read, payloads int) {
		for _, q := range set.Queries {
			v := n.x.View()
			f, err := v.Search(Query{Vector: q, K: 10, At: n.now, Effort: v.Effort(0.95, 10), Rows: &testRows{load: func(key string) ([]float32, error) {
				read++
				return loader(set.Rows)(key)
			}}})
			n.check(err)
			for _, h := range f.Hits {
				if string(h.Payload()) == h.Key {
					payloads++
				}
			}
		}
		return read, payloads
	}

	n.restart()
	recent := Warming{Since: n.now}
	if read := warm(&recent); read != 0 || len(n.x.mu.rows) != 0 {
		t.Errorf("warming only new rows read %d, and loaded %d entries", read, len(n.x.mu.rows))
	}
	var all Warming
	if first, second := warm(&all), warm(&all); first != len(set.Rows) || second != 0 {
		t.Errorf("two passes read %d and %d of %d rows", first, second, len(set.Rows))
	}
	if read, payloads := search(); read != 0 || payloads != 10*len(set.Queries) {
		t.Errorf("searches of a warm index read %d rows, and had %d payloads", read, payloads)
	}
	n.commit(Op{Key: rowKey(7), Value: n.x.Entry(set.Rows[7]), Time: n.now + 1})
	if read := warm(&recent); read != 1 {
		t.Errorf("after one write, warming read %d rows", read)
	}

	n.cache = 3 << 19 // half of the vectors
	n.restart()
	cold, _ := search()
	n.restart()
	warm(new(Warming))
	m := n.x.cache.budget
	if read, _ := search(); m.fine.Load() == 0 || m.Used() > n.cache || 2*read > cold {
		t.Errorf("with fine codes, searches read %d rows instead of %d, and %d bytes are cached", read, cold, m.Used())
	}
}

// TestCacheFollowsRows moves some rows to another unit, and replaces others. The moved ones keep
// their cached vectors and do not count as written, and the replaced ones give back their room.
func TestCacheFollowsRows(t *testing.T) {
	const rows = 1000
	set := vectordata.Images(3*rows, 1)
	n := storedIndex(t, distance.L2, set.Rows, 1<<30)
	warm := func(w *Warming) (read int) {
		for more := true; more; {
			var err error
			more, err = w.Step(n.x, func(key string, _ uint64) ([]float32, func() []byte, bool, error) {
				read++
				return set.Rows[0], func() []byte { return nil }, true, nil
			})
			n.check(err)
		}
		return read
	}
	var w Warming
	warm(&w)
	cached, changed := n.x.cache.budget.vectors.Load(), n.x.View().changed
	var ops []Op
	for i := range rows {
		moved := rowKey(i)
		moved[0]++
		ops = append(ops, Op{Key: rowKey(i), Delete: true, Time: n.now + 1}, Op{Key: moved, Value: n.x.Entry(set.Rows[i]), Time: n.now + 1, Moved: true},
			Op{Key: rowKey(rows + i), Value: n.x.Entry(set.Rows[i]), Time: n.now + 1})
	}
	n.commit(ops...)
	if read := warm(&w); read < rows || read > rows+rows/10 { // a few rows were not in their nearest list
		t.Errorf("warming read %d rows, want the %d that were replaced", read, rows)
	}
	if v := n.x.View(); v.changed != changed+rows || n.x.cache.budget.vectors.Load() != cached {
		t.Errorf("%d rows count as written, and %d bytes are cached; want %d and %d", v.changed-changed, n.x.cache.budget.vectors.Load(), rows, cached)
	}
}

// TestMeasuringSharesReads calibrates an index that has no cache. Its probes read few rows twice.
func TestMeasuringSharesReads(t *testing.T) {
	set := vectordata.Images(3000, 1)
	n := storedIndex(t, distance.L2, set.Rows, 1<<30)
	n.cache = 1 << 19
	n.restart()
	read := 0
	_, _, err := n.x.View().calibrate(func(key string, _ uint64) ([]float32, bool, error) {
		read++
		v, err := loader(set.Rows)(key)
		return v, true, err
	})
	if n.check(err); read > 2*len(set.Rows) {
		t.Errorf("calibration read %d vectors of %d rows", read, len(set.Rows))
	}
}
