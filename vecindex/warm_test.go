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
		for more := true; more; {
			var err error
			more, err = w.Step(n.x, func(key string, _ uint64) ([]float32, func() []byte, bool, error) {
				read++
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
			f, err := v.Search(Query{Vector: q, K: 10, At: n.now, Effort: v.Effort(0.95, 10), Load: func(key string) ([]float32, error) {
				read++
				return loader(set.Rows)(key)
			}})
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
	m := n.x.room.room
	if read, _ := search(); m.fine.Load() == 0 || m.Used() > n.cache || 2*read > cold {
		t.Errorf("with fine codes, searches read %d rows instead of %d, and %d bytes are cached", read, cold, m.Used())
	}
}
