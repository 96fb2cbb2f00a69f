package router_test

import (
	"math"
	"testing"

	"github.com/heliosdb/helios/internal/resource/readahead"
)

// TestQueuedBatchesAreCounted has a cursor stand still after its shard has sent all rows. It must not run in parallel
// with others, since the process has one share for reading ahead.
func TestQueuedBatchesAreCounted(t *testing.T) {
	w := newWorld(t, 1)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int PRIMARY KEY, pad text)")
	c.must("INSERT INTO t SELECT g, repeat('x', 40000) FROM generate_series(1, 60) g") // one row is counted under any thresholds
	free := func() int { return new(readahead.Part).BatchBytes(math.MaxInt, 1) }
	before := free()
	for _, end := range []string{"CLOSE c", "MOVE ALL IN c", "ROLLBACK"} {
		c.must("BEGIN; UPDATE t SET pad = pad WHERE id = 1; DECLARE c CURSOR FOR SELECT id, pad FROM t; FETCH 1 FROM c")
		c.must("SELECT id FROM t WHERE id = 1") // needs the cursor's connection, so the stream ends
		if free() >= before {
			t.Errorf("before %s, the queued rows are not counted", end)
		}
		if c.must(end); free() != before {
			t.Errorf("after %s, another reader may take %d bytes, want %d", end, free(), before)
		}
		c.must("ROLLBACK")
	}
}
