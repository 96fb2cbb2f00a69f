package router_test

import (
	"testing"
	"time"

	"github.com/heliosdb/helios/hlc"
)

// TestWritesOfASessionAreOrdered writes on two shards in turn while no clock is ahead of the router's,
// as when all writes fall into one millisecond. Each commit must still be above the one before (T1).
func TestWritesOfASessionAreOrdered(t *testing.T) {
	w, a, _, first, second := apart(t)
	w.ahead.Store(time.Hour.Milliseconds())
	for i, write := range []string{
		"UPDATE t SET n = 1 WHERE id = " + first,
		"UPDATE t SET n = 2 WHERE id = " + first + " RETURNING n",
		"BEGIN; UPDATE t SET n = 3 WHERE id = " + first + "; COMMIT",
	} {
		w.node(2).now().shard.Clock().Observe(hlc.At(time.Now().Add(time.Duration(i+1)*time.Minute).UnixMilli(), 0))
		a.must("UPDATE t SET n = n + 1 WHERE id = " + second)
		before := w.node(2).now().shard.Visible()
		a.must(write)
		if after := w.node(1).now().shard.Visible(); after <= before {
			t.Errorf("%s commits at %v, the write before it at %v", write, after, before)
		}
	}
}
