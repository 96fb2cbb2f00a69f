package vecindex

import (
	"cmp"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// TestReadsOfGrowth grows an index that caches no vector, by rows in random order and topic by topic. Maintenance gets a few
// steps after each commit. A split and its moves read each row once, reviews read few, and the recall holds on the way.
func TestReadsOfGrowth(t *testing.T) {
	const rows, batch, queries = 30_000, 2000, 100
	data := vectordata.NewEmbeddings(384, 1)
	for _, byTopic := range []bool{false, true} {
		vectors, topics := make([][]float32, rows), map[*float32]int{}
		for i := range vectors {
			var topic int
			vectors[i], topic = data.At(i)
			topics[&vectors[i][0]] = topic
		}
		if byTopic {
			slices.SortStableFunc(vectors, func(a, b []float32) int { return cmp.Compare(topics[&a[0]], topics[&b[0]]) })
		}
		n := newNode(t, Shape{Metric: distance.Cosine, Dims: 384}, 130*rows)
		n.convert()
		reads, written, lookups := map[string]int{}, map[string]int{}, map[string]int{}
		step := func() bool {
			count := 0
			w, ok, err := n.x.Work(func(key string, _ uint64) ([]float32, bool, error) { count++; return vectors[rowOf(key)], true, nil })
			n.check(err)
			reads[w.What], written[w.What] = reads[w.What]+count, written[w.What]+len(w.Ops)
			lookups[w.What] -= n.lookups
			n.commit(w.Ops...)
			n.Wait()
			lookups[w.What] += n.lookups
			return ok
		}
		for first := 0; first < rows; first += batch {
			var ops []Op
			for i := first; i < first+batch; i++ {
				ops = append(ops, Op{Key: rowKey(i), Value: n.x.Entry(vectors[i])})
			}
			n.commit(ops...)
			for i := 0; i < 8 && step(); i++ {
			}
			if have := first + batch; have%(rows/3) == 0 {
				var asked [][]float32 // of the topics that have arrived
				for i := -2; len(asked) < queries; i-- {
					if q, topic := data.At(i); !byTopic || topic <= topics[&vectors[have-1][0]] {
						asked = append(asked, q)
					}
				}
				if recall, loads := grownRecall(n, vectors[:have], asked); recall < UsualTarget || loads > 30 {
					t.Errorf("by topic %v: at %d rows the recall is %.3f, with %d reads", byTopic, have, recall, loads)
				}
			}
		}
		t.Logf("by topic %v: read %v, written %v, entries looked up %v", byTopic, reads, written, lookups)
		if lookups["move"] > written["move"]/20 {
			t.Errorf("by topic %v: the applier has looked up the entries of rows that leave closed lists", byTopic)
		}
		if reads["split"]+reads["move"] > written["move"]*21/20 || reads["review"] > 4*written["review"] || n.x.Backlog() > 0 {
			t.Errorf("by topic %v: maintenance has read too much, or left %d rows", byTopic, n.x.Backlog())
		}
	}
}

// TestGrowthOnSlowDisk splits and reviews lists while each read takes a millisecond of fake time. Reading ahead makes the
// same steps with the same reads in far fewer rounds, also if some of its reads fail.
func TestGrowthOnSlowDisk(t *testing.T) {
	const rows, batch = 12_000, 2000
	vectors := embeddingSet(384, rows, 0).Rows
	grow := func(readAhead bool) (ops []Op, reads int64, waited time.Duration) {
		var count atomic.Int64
		var load, concurrent Load = func(key string, _ uint64) ([]float32, bool, error) {
			count.Add(1)
			time.Sleep(time.Millisecond)
			return vectors[rowOf(key)], true, nil
		}, nil
		if readAhead {
			concurrent = func(key string, since uint64) ([]float32, bool, error) {
				if rowOf(key)%100 == 0 {
					return nil, false, ErrCorrupt
				}
				return load(key, since)
			}
		}
		n := newNode(t, Shape{Metric: distance.Cosine, Dims: 384}, 130*rows)
		n.convert()
		for first := 0; first < rows; first += batch {
			var added []Op
			for i := first; i < first+batch; i++ {
				added = append(added, Op{Key: rowKey(i), Value: n.x.Entry(vectors[i])})
			}
			for n.commit(added...); ; {
				began, before := time.Now(), count.Load()
				w, ok, err := n.x.WorkPrefetching(load, concurrent)
				if n.check(err); !ok {
					break
				}
				if n.commit(w.Ops...); w.What != "measure" && w.What != "" {
					ops, reads, waited = append(ops, w.Ops...), reads+count.Load()-before, waited+time.Since(began)
				}
			}
		}
		return ops, reads, waited
	}
	synctest.Test(t, func(t *testing.T) {
		want, serialReads, serial := grow(false)
		got, reads, waited := grow(true)
		if !slices.EqualFunc(got, want, func(a, b Op) bool { return string(a.Key) == string(b.Key) && string(a.Value) == string(b.Value) }) {
			t.Errorf("reading ahead has changed the steps: %d ops instead of %d", len(got), len(want))
		}
		if t.Logf("%d reads in %v, or %d in %v", serialReads, serial, reads, waited); reads > serialReads*21/20 || waited > serial/5 {
			t.Error("reading ahead saves too little time, or reads too much")
		}
	})
}

// grownRecall returns the recall of some searches, and the mean of the rows that they read.
func grownRecall(n *node, rows, queries [][]float32) (recall float64, reads int) {
	for _, vector := range queries {
		v := n.x.View()
		q := Query{Vector: vector, K: 10, At: n.now, Recall: UsualTarget, Rows: &testRows{load: func(key string) ([]float32, error) { reads++; return rows[rowOf(key)], nil }}}
		q.Effort, q.Slack = v.Plan(q.Recall, q.K)
		f, err := v.Search(q)
		n.check(err)
		want := truth(distance.Cosine, rows, vector, q.K)
		for _, h := range f.Hits {
			if slices.Contains(want, rowOf(h.Key)) {
				recall += 1 / float64(q.K*len(queries))
			}
		}
	}
	return recall, reads / len(queries)
}
