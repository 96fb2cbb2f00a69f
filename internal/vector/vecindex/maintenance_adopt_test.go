package vecindex

import (
	"bytes"
	"testing"

	"github.com/heliosdb/helios/distance"
)

// TestAdoptedEntries moves all rows of an index to one that has lists of its own, nearby. An entry that
// is taken over is the one that the target would have computed, and every other row is refused.
func TestAdoptedEntries(t *testing.T) {
	moving, present := cloud(3000, 1, 0), cloud(2000, 2, 0)
	for _, metric := range []distance.Metric{distance.L2, distance.Cosine, distance.InnerProduct} {
		source, target := built(t, metric, moving).View(), built(t, metric, present)
		var lists []Op
		for i, l := range source.lists.from(int(FirstList)) {
			lists = append(lists, Op{Key: ListKey(l.number), Value: appendCentre(nil, source.at(i, source.c.size), i > 0)})
		}
		a := target.Adopt(lists)
		for more := true; more; {
			w, ok, err := a.Step(func(key string, _ uint64) ([]float32, bool, error) { return present[rowOf(key)], true, nil })
			if more = ok; err != nil {
				t.Fatal(err)
			}
			write(t, target, w.Ops, nil)
		}
		taken := 0
		for i, row := range moving {
			if got := a.Entry(source.place(row), row); got != nil {
				if taken++; !bytes.Equal(got, target.View().place(row)) {
					t.Fatalf("%v: row %d keeps an entry that is not its own here", metric, i)
				}
			}
			if other := moving[(i+1)%len(moving)]; i < 20 && a.Entry(source.place(other), row) != nil {
				t.Errorf("%v: row %d takes the entry of another", metric, i)
			}
		}
		if taken < len(moving)/3 || taken > len(moving)*9/10 {
			t.Errorf("%v: %d of %d entries are taken over", metric, taken, len(moving))
		}
		write(t, target, target.View().openListOps(rotatedAll(target, moving[:1])), nil)
		for i, row := range moving {
			if a.Entry(source.place(row), row) != nil {
				t.Fatalf("%v: row %d is not compared with a list that was opened later", metric, i)
			}
		}
	}
}
