package vecindex

import (
	"testing"

	"github.com/heliosdb/helios/distance"
)

// hitsOf returns the rows that a snapshot sees, with their vectors cached. They must all have the given vector.
func (n *node) hitsOf(vector []float32, at uint64) []Hit {
	found, err := n.x.View().Search(Query{
		Vector: vector, K: 10, At: at, Effort: Exact,
		Rows: &testRows{load: func(string) ([]float32, error) { return vector, nil }},
	})
	n.check(err)
	return found.Hits
}

// An update deletes its row's boundary replica, which has the same primary key and vector, and the former columns.
func TestRenewedEntryTakesNoPayloadOfItsReplica(t *testing.T) {
	defer func(most int) { renewedListMax = most }(renewedListMax)
	renewedListMax = 1
	n, vector := newNode(t, Shape{Metric: distance.L2, Dims: 2}, 1<<20), []float32{1, 2}
	entry, replica := n.x.Entry(vector), rowKey(1)
	replica[0]++
	n.commit(Op{Key: rowKey(1), Value: entry}, Op{Key: replica, Value: entry})
	for _, h := range n.hitsOf(vector, n.now) {
		n.x.View().KeepPayload(h, func() []byte { return []byte("former") })
	}
	n.commit(Op{Key: rowKey(1), Value: entry, Moved: true}, Op{Key: replica, Delete: true})
	if hits := n.hitsOf(vector, n.now); len(hits) != 1 || hits[0].Payload() != nil {
		t.Errorf("%d rows, the first with the payload %q", len(hits), hits[0].Payload())
	}
}

// Nothing would free what is cached for the stand-in of an earlier version.
func TestEarlierVersionsTakeNoCache(t *testing.T) {
	n, vector := newNode(t, Shape{Metric: distance.L2, Dims: 2}, 1<<20), []float32{1, 2}
	n.commit(Op{Key: rowKey(1), Value: n.x.Entry(vector)})
	n.commit(Op{Key: rowKey(1), Value: n.x.Entry(vector), Moved: true})
	n.hitsOf(vector, n.now)
	used := n.x.cache.budget.Used()
	for range 100 {
		n.x.View().KeepPayload(n.hitsOf(vector, n.now-1)[0], func() []byte { return make([]byte, 100) })
	}
	if now := n.x.cache.budget.Used(); now != used {
		t.Errorf("the cache has grown from %d to %d bytes", used, now)
	}
}
