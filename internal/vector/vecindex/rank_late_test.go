package vecindex

import (
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
)

// TestLateEntries commits rows whose entries were made before their lists were split and removed, as a long transaction
// does. Those lists come back without centres, and first in every ranking. They must not use up the effort of a search,
// and must be gone with their rows, although nothing has been deleted.
func TestLateEntries(t *testing.T) {
	const late = 40
	set := embeddingSet(64, 20_000+late, 200)
	rows := set.Rows[:len(set.Rows)-late]
	n := storedIndex(t, distance.Cosine, rows, 1<<30)
	work := func() {
		for {
			w, ok, err := n.x.Work(func(key string, _ uint64) ([]float32, bool, error) { return set.Rows[rowOf(key)], true, nil })
			if n.check(err); !ok {
				return
			}
			n.commit(w.Ops...)
		}
	}
	var entries []Op
	var removed []uint32
	for i := len(rows); i < len(set.Rows); i++ {
		entries = append(entries, Op{Key: rowKey(i), Value: n.x.Entry(set.Rows[i])})
		if number, _, _ := n.x.c.readEntry(entries[len(entries)-1].Value); !slices.Contains(removed, number) {
			removed = append(removed, number)
		}
	}
	for _, number := range removed {
		v := n.x.View()
		at, _ := v.position(number)
		n.commit(append(v.openListOps([][]float32{v.centre(at)}), v.closeListOp(v.list(number)))...)
	}
	work()
	lists := n.x.View().Lists()
	before, _ := grownRecall(n, rows, set.Queries)
	if n.commit(entries...); n.x.View().Lists() != lists+len(removed) {
		t.Fatalf("%d lists have come back, not %d", n.x.View().Lists()-lists, len(removed))
	}
	if recall, _ := grownRecall(n, set.Rows, set.Queries); recall < before-0.005 {
		t.Errorf("beside %d lists without centres, the recall has fallen from %.3f to %.3f", len(removed), before, recall)
	}
	work()
	for _, number := range removed {
		if l := n.x.View().list(number); l != nil {
			t.Fatalf("list %d stays, with %d rows", number, l.len())
		}
	}
}
