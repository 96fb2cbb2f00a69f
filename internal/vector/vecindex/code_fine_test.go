package vecindex

import (
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// TestFineCodes checks that a cache of a quarter of the vectors' size spares most reads of rows that
// a search does not return, loses no neighbours, and is accounted for.
func TestFineCodes(t *testing.T) {
	const n, dims, queries, k = 4000, 128, 100, 10
	e, rows := vectordata.NewEmbeddings(dims, 1), make([][]float32, n+queries)
	for i := range rows {
		rows[i], _ = e.At(i)
	}
	for _, m := range []distance.Metric{distance.L2, distance.Cosine, distance.InnerProduct} {
		room, backfilled := NewRoom(n*dims), m == distance.Cosine
		coarse, fine := New(Shape{Metric: m, Dims: dims}, NewRoom(0), nil), New(Shape{Metric: m, Dims: dims}, room, nil)
		built(t, m, rows[:n], func(ops []Op) {
			write(t, coarse, ops, nil)
			write(t, fine, ops, nil)
			for _, op := range ops {
				if backfilled && !IsMeta(op.Key) {
					fine.KeepFineCodes([]Op{op}, rows[rowOf(string(op.Key)):])
				}
			}
		})
		searchAll := func(x *Index) (spare int, hits map[[2]int]bool) {
			hits = map[[2]int]bool{}
			for i, vector := range rows[n:] {
				f, err := x.View().Search(Query{Vector: vector, K: k, At: 5, Effort: x.View().Effort(0.95, k), Rows: rowsOf(rows)})
				if err != nil {
					t.Fatal(err)
				}
				spare += f.Compared - k
				for _, h := range f.Hits {
					hits[[2]int{i, rowOf(h.Key)}] = true
				}
			}
			return spare, hits
		}
		if !backfilled {
			searchAll(fine) // fills the cache
		}
		without, lost := searchAll(coarse)
		with, hits := searchAll(fine)
		for hit := range hits {
			delete(lost, hit)
		}
		t.Logf("%v: %d rows compared in vain, %d without fine codes; %d hits differ", m, with, without, len(lost))
		if 2*with > without || len(lost) > queries*k/200 || room.Used() > room.Limit() {
			t.Fail()
		}
		if fine.Close(); room.Used() != 0 {
			t.Errorf("%v: a closed index keeps %d bytes", m, room.Used())
		}
	}
}
