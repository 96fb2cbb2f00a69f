package vecindex

import (
	"testing"

	"github.com/heliosdb/helios/distance"
	"pgregory.net/rapid"
)

// TestBackdatedVersions holds that an index has the rows of its store at every snapshot that it serves,
// in whatever order and however often their versions arrive, and whatever it forgets in between.
func TestBackdatedVersions(t *testing.T) {
	const rows, times = 2, 6
	rapid.Check(t, func(rt *rapid.T) {
		n := newNode(t, Shape{Metric: distance.L2, Dims: 2}, rapid.SampledFrom([]int64{0, 1 << 20}).Draw(rt, "cache"))
		n.now = times
		deletes := rapid.SliceOfN(rapid.Bool(), rows*times, rows*times).Draw(rt, "deletes")
		version := rapid.Map(rapid.IntRange(0, rows*times-1), func(i int) Op {
			return Op{Key: rowKey(i / times), Time: uint64(1 + i%times), Delete: deletes[i], Value: n.x.Entry([]float32{1, 2})}
		})
		arrive := func(rt *rapid.T) { n.commit(rapid.SliceOfN(version, 1, 3).Draw(rt, "record")...) }
		rt.Repeat(map[string]func(*rapid.T){
			"arrive":  arrive,
			"again":   arrive,
			"erase":   func(rt *rapid.T) { n.commit(Op{Key: version.Draw(rt, "row").Key, Erase: true}) },
			"forget":  func(rt *rapid.T) { n.x.Forget(rapid.Uint64Range(0, times).Draw(rt, "horizon")) },
			"restart": func(*rapid.T) { n.restart() },
			"convert": func(*rapid.T) { n.convert() },
			"": func(rt *rapid.T) {
				n.Wait()
				v := n.x.View()
				for at := v.floor; at <= max(v.floor, times); at++ {
					var got, want [rows]uint64
					_, err := v.Each(at, func(op Op) { row := &got[rowOf(string(op.Key))]; *row = 10**row + op.Time })
					for row := range rows {
						if op, ok, _ := n.Entry(rowKey(row), at); ok && !op.Delete {
							want[row] = op.Time
						}
					}
					if err != nil || got != want {
						rt.Fatalf("at %d the index has the versions %v (%v), and the store %v", at, got, err, want)
					}
				}
			},
		})
	})
}
