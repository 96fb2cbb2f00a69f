package router_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestSearchBesideWrites searches all shards while another router writes. A search sees each acknowledged
// write that changes its result, and runs only once if none does.
func TestSearchBesideWrites(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	reader, writer := w.connect(w.newRouter(1)), w.connect(w.newRouter(2))
	writer.must(`CREATE TABLE item (id int PRIMARY KEY, shown bool, v vector(2));
		INSERT INTO item SELECT i, true, ARRAY[i, i % 7]::vector FROM generate_series(10, 4000) i;
		CREATE INDEX ON item USING hnsw (v vector_l2_ops); ANALYZE`)
	const search = "SELECT id FROM item WHERE shown ORDER BY v <-> '[0,0]' LIMIT 2"
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		plans := w.connectShard(1).must("EXPLAIN ANALYZE "+search) + w.connectShard(2).must("EXPLAIN ANALYZE "+search)
		if strings.Count(plans, "the next list is too far away") == 2 {
			break
		} else if time.Now().After(deadline) {
			t.Fatal(plans)
		}
	}
	reader.must(search)
	before := reader.r.Stats().Restarts
	for i := range 10 {
		writer.must(fmt.Sprintf("UPDATE item SET v = '[3500,%d]' WHERE id = %d", i%7, 3000+i))
		reader.must(search)
	}
	if n := reader.r.Stats().Restarts - before; n > 0 {
		t.Errorf("writes of distant rows have restarted %d of 10 searches", n)
	}
	for _, c := range []struct{ write, want string }{
		{"INSERT INTO item VALUES (1, true, '[1,0]')", "1 10"},
		{"UPDATE item SET v = '[2,0]' WHERE id = 2000", "1 2000"},
		{"UPDATE item SET shown = false WHERE id = 1", "2000 10"},
		{"UPDATE item SET v = '[2000,0]' WHERE id = 2000", "10 11"},
		{"DELETE FROM item WHERE id = 10", "11 12"},
		{"UPDATE item SET shown = true WHERE id = 1", "1 11"},
		{"UPDATE item SET v = NULL WHERE id = 1", "11 12"},
	} {
		writer.must(c.write)
		if got := strings.Join(strings.Fields(reader.must(search)), " "); got != c.want {
			t.Errorf("after %s: got %s, want %s", c.write, got, c.want)
		}
	}
}
