package router_test

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/test/vectordata"
)

// A search whose filter rejects few rows asks only some shards. Any keeps its recall, even if the filter
// depends on the vector or the planner's estimate is wrong.
func TestFilterKeepsRouting(t *testing.T) {
	if raced {
		t.Skip("it counts recall, which the race detector only slows")
	}
	const shards, rows, queries = 8, 4000, 40
	b := &bordered{world: newWorld(t, shards)}
	b.r = b.newRouter(1)
	b.c = b.connect(b.r)
	b.c.must("CREATE TABLE v (id int PRIMARY KEY, kind int, topic int, e vector(64)) WITH (helios.shard_key = 'e', helios.num_centroids = 48)")
	data := vectordata.NewEmbeddings(64, 1)
	var text strings.Builder
	for id := range rows {
		v, topic := data.At(id)
		fmt.Fprintf(&text, "%d\t%d\t%d\t%s\n", id, id%7, topic, literal(v))
	}
	b.c.copy = text.String()
	b.c.must("COPY v FROM STDIN")
	b.train()
	b.c.must("ANALYZE v")
	asked := regexp.MustCompile(`shards=(\d+)/`)
	exact := map[string][]string{} // by search
	for _, indexed := range []bool{false, true} {
		if indexed {
			b.c.must("CREATE INDEX ON v USING hnsw (e vector_l2_ops)")
			b.filled()
		}
		for filter, mostShards := range map[string]float64{
			"kind <> 0": 5, "kind = 0": shards, "topic > 3": shards, "topic = 5": shards, "NOT (id % 40 <> 0) IS TRUE": shards, "id % 1000 = 1": shards,
		} {
			recall, fanOut := 0.0, 0.0
			for n := range queries {
				q, _ := data.At(rows + n)
				search := fmt.Sprintf("SELECT id FROM v WHERE %s ORDER BY (e <-> '%s')", filter, literal(q))
				if !indexed {
					exact[search] = strings.Fields(b.c.must(search + " + 0 LIMIT 10"))
				}
				got, want := strings.Fields(b.c.must(search+" LIMIT 10")), exact[search]
				if len(got) != len(want) {
					t.Fatalf("%s: got %v, want %v", filter, got, want)
				}
				for _, id := range want {
					if slices.Contains(got, id) {
						recall += 1 / float64(queries*len(want))
					}
				}
				if mostShards == shards {
					continue
				}
				count, _ := strconv.Atoi(asked.FindStringSubmatch(b.c.must("EXPLAIN ANALYZE " + search + " LIMIT 10"))[1])
				fanOut += float64(count)
			}
			fanOut /= queries
			if recall < 0.95 || fanOut > mostShards {
				t.Errorf("%s, indexed %t: recall %.3f from %.1f shards, want 0.95 from at most %v", filter, indexed, recall, fanOut, mostShards)
			}
		}
	}
}
