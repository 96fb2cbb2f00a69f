package vecindex

import (
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// TestNoWorkStarves loads rows faster than their lists are split, evenly and topic by topic. Calibration and reviews run
// all the same, a split reads each row once, and the backlog ends at zero with the target's recall.
func TestNoWorkStarves(t *testing.T) {
	defer func(turn, most, floats int) { splitsPerTurn, splitMost, sampledFloatsMax = turn, most, floats }(splitsPerTurn, splitMost, sampledFloatsMax)
	splitsPerTurn, splitMost, sampledFloatsMax = 2, 1, 4<<20
	const first, all, batch = 2000, 30_000, 500
	even := vectordata.Workload{Seed: 1, Dims: 32, Copies: 1, Queries: vectordata.LikeRows}.Generate(all, 1).Rows
	var topics [][]float32
	for topic := range 10 {
		topics = append(topics, cloud(all/10, uint64(topic+1), float64(topic)/2)...)
	}
	for name, rows := range map[string][][]float32{"even": even, "topics": topics} {
		x, steps, reread := New(Shape{Metric: distance.L2, Dims: len(rows[0])}, NewRoom(0), nil), map[string]int{}, 0
		sampled := map[string]bool{}
		step := func() bool {
			var read []string
			w, ok, err := x.Work(func(key string, _ uint64) ([]float32, bool, error) {
				read = append(read, key)
				return rows[rowOf(key)], true, nil
			})
			if err != nil {
				t.Fatal(err)
			}
			if w.What != "move" {
				clear(sampled)
			}
			for _, key := range read {
				if sampled[key] {
					reread++
				}
				sampled[key] = w.What == "split"
			}
			if steps[w.What]++; ok {
				write(t, x, w.Ops, nil)
			}
			return ok
		}
		behind := 0
		for from := 0; from < all; from += batch {
			var ops []Op
			for i := from; i < from+batch; i++ {
				ops = append(ops, Op{Key: rowKey(i), Value: x.Entry(rows[i]), Time: uint64(1 + from)})
			}
			for write(t, x, ops, nil); step() && from < first; {
			}
			behind = max(behind, x.Backlog())
		}
		if calibrated := int(x.View().State().Rows); behind < batch || calibrated < all/4 || steps["review"] == 0 || reread > 0 {
			t.Errorf("%s: %d rows behind, calibrated with %d, %d rows read twice, steps %v", name, behind, calibrated, reread, steps)
		}
		for range restLooks + 1 {
			for step() {
			}
		}
		v, found := x.View(), 0
		for q := 0; q < all; q += all / 100 {
			query := append([]float32{rows[q][0] + 0.01}, rows[q][1:]...)
			f, err := v.Search(Query{Vector: query, K: 10, At: Never - 1, Effort: v.Effort(0.95, 10), Recall: 0.95, Rows: rowsOf(rows)})
			if err != nil {
				t.Fatal(err)
			}
			for _, i := range truth(distance.L2, rows, query, 10) {
				for _, h := range f.Hits {
					if rowOf(h.Key) == i {
						found++
					}
				}
			}
		}
		if x.Backlog() != 0 || v.Outdated() || found < 940 {
			t.Errorf("%s: at the end the backlog is %d, outdated %v, and %d of 1000 are found", name, x.Backlog(), v.Outdated(), found)
		}
	}
}
