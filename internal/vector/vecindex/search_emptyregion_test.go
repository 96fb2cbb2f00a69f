package vecindex

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// TestRecallAfterDeletes searches around topics whose rows were deleted. Searches around the other
// topics still read few codes.
func TestRecallAfterDeletes(t *testing.T) {
	const n, centres, gone = 12_000, 20, 4
	for _, c := range []struct {
		metric distance.Metric
		dims   int
		noise  float32
	}{{distance.Cosine, 16, 0.4}, {distance.InnerProduct, 16, 0.4}, {distance.L2, 128, 0.8}} {
		all := vectordata.Topics(n+400, c.dims, centres, c.noise)
		x, rows := built(t, c.metric, all[:n]), slices.Clone(all[:n])
		var ops []Op
		var kept, holes, others [][]float32
		var numbers []int
		for i, v := range all {
			switch deleted := i%centres < gone && i >= 2*centres; { // two rows of each remain
			case i < n && deleted:
				ops = append(ops, Op{Key: rowKey(i), Time: 2, Delete: true})
			case i < n:
				kept, numbers = append(kept, v), append(numbers, i)
			case deleted:
				holes = append(holes, v)
			default:
				others = append(others, v)
			}
		}
		write(t, x, ops, nil)
		search := func(queries [][]float32) outcome {
			e := examBy(c.metric, 10, kept, queries)
			e.rows = rows
			for _, nearest := range e.nearest {
				for i, at := range nearest {
					nearest[i] = numbers[at]
				}
			}
			return e.aim(t, x, UsualTarget)
		}
		hole, other := search(holes), search(others[:80])
		if t.Log(c, hole, other); hole.recall < UsualTarget || other.codes > n/10 {
			t.Errorf("%v: around deleted topics %v, around others %v", c, hole, other)
		}
	}
}

// smallTopics returns rows of well-separated topics that are smaller than a list, so that lists mix
// them. Each row also has two of some traits that all topics share.
func smallTopics(n, dims, topics int) [][]float32 {
	random := rand.New(rand.NewPCG(1, 2))
	normal := func(count int, sigma float64) (out [][]float32) {
		for range count {
			v := make([]float32, dims)
			for i := range v {
				v[i] = float32(sigma * random.NormFloat64())
			}
			out = append(out, v)
		}
		return out
	}
	centres, traits, rows := normal(topics, 1), normal(60, 0.5), normal(n, 0.3)
	for i, row := range rows {
		a, b := traits[random.IntN(len(traits))], traits[random.IntN(len(traits))]
		for d := range row {
			row[d] += centres[i%topics][d] + a[d] + b[d]
		}
	}
	return rows
}

// TestRecallWithoutOwnTopic searches for rows whose whole topic a filter rejects, or that is gone.
func TestRecallWithoutOwnTopic(t *testing.T) {
	const n, queries = 4800, 60
	for _, topics := range []int{15, 30, 40, 60, 80, 120} {
		all := smallTopics(n+queries, 256, topics)
		x := built(t, distance.Cosine, all[:n])
		for c := range 6 {
			how, k := []string{"filtered", "gone"}[c%2], []int{1, 4, 10}[c/2]
			found := 0
			for i, vector := range all[n:] {
				q := Query{Vector: vector, K: k, At: 5, Effort: Exact, Recall: UsualTarget, Rows: rowsOf(all)}
				own := func(key string) bool { return rowOf(key)%topics == i%topics }
				if how == "gone" {
					q.Rows.(*testRows).skip = own
				} else {
					q.Rows.(*testRows).accept = func(key string, _ []float32) (bool, error) { return !own(key), nil }
				}
				exact, exactErr := x.View().Search(q)
				q.Effort = x.View().Effort(UsualTarget, k)
				got, err := x.View().Search(q)
				if err != nil || exactErr != nil {
					t.Fatal(err, exactErr)
				}
				found += len(slices.DeleteFunc(got.Hits, func(h Hit) bool { return h.Distance > exact.Hits[k-1].Distance }))
			}
			if recall := float64(found) / float64(queries*k); recall < UsualTarget {
				t.Errorf("%d topics, %s, k = %d: recall %.3f", topics, how, k, recall)
			}
		}
	}
}

// TestRecallWithoutOwnWideTopic has topics of several lists, whose rows are nearly as far from each other as from the
// nearest rows of other topics. So the hits do not show that the query's own topic is missing.
func TestRecallWithoutOwnWideTopic(t *testing.T) {
	const n, queries, topics, dims, k = 20_000, 100, 40, 96, 10
	random := rand.New(rand.NewPCG(3, 4))
	draw := func(count, width int, sigma float64) [][]float32 {
		out := make([][]float32, count)
		for i := range out {
			for range width {
				out[i] = append(out[i], float32(sigma*random.NormFloat64()))
			}
		}
		return out
	}
	centres, axes, along, all := draw(topics, dims, 1), draw(16, dims, 1), draw(n+queries, 16, 0.25), draw(n+queries, dims, 0.14)
	for i, row := range all {
		for d := range row {
			row[d] += centres[i%topics][d]
			for a, axis := range axes {
				row[d] += along[i][a] * axis[d]
			}
		}
	}
	x := built(t, distance.L2, all[:n])
	found, codes := 0, 0
	for i, vector := range all[n:] {
		q := Query{Vector: vector, K: k, At: 5, Effort: Exact, Recall: UsualTarget, Rows: rowsOf(all)}
		q.Rows.(*testRows).accept = func(key string, _ []float32) (bool, error) { return rowOf(key)%topics != i%topics, nil }
		exact, exactErr := x.View().Search(q)
		q.Effort = x.View().Effort(UsualTarget, k)
		got, err := x.View().Search(q)
		if err != nil || exactErr != nil {
			t.Fatal(err, exactErr)
		}
		found += len(slices.DeleteFunc(got.Hits, func(h Hit) bool { return h.Distance > exact.Hits[k-1].Distance }))
		codes += got.Codes
	}
	recall := float64(found) / (queries * k)
	if recall < UsualTarget || codes/queries > n*2/3 {
		t.Errorf("recall %.3f, with %d codes a search", recall, codes/queries)
	}
}
