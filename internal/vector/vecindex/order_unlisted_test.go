package vecindex

import (
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// TestUnlistedOrderIsExact searches an order without an index at the lowest recall target. It misses no row, compares
// few, names the rows with other dimensions, and reports a newer version only if there is one.
func TestUnlistedOrderIsExact(t *testing.T) {
	set := vectordata.Images(1500, 20)
	rows := set.Rows
	for _, m := range []distance.Metric{distance.L2, distance.Cosine, distance.InnerProduct} {
		v := NewUnlisted(Shape{Metric: m, Dims: len(rows[0])}, NewRoom(1<<30)).View()
		o := v.NewOrdered(new(memorySpill))
		for _, vector := range rows[:100] {
			o.Sample(vector, 1)
		}
		for i, vector := range rows {
			o.Add(tenantMember(0, i, 1, vector))
		}
		o.Add(tenantMember(0, len(rows), 1, []float32{1, 2}))
		o.Add(tenantMember(0, len(rows)+1, 5, set.Queries[0]))
		if err := o.Tidy(0); err != nil {
			t.Fatal(err)
		}
		for n, q := range set.Queries {
			f, unknown, err := v.SearchOrdered(Query{Vector: q, K: 10, At: 1, Recall: 0.01, Rows: rowsOf(rows)}, o.Select([]KeyRange{{}}))
			if err != nil || len(unknown) != 1 || rowOf(unknown[0]) != len(rows) || f.Compared > 40 {
				t.Fatalf("%v: %+v, unknown %q: %v", m, f.Stats, unknown, err)
			}
			if f.Newer != 0 && f.Newer != 5 || n == 0 && m == distance.L2 && f.Newer != 5 {
				t.Errorf("%v: query %d reports a newer version at %d", m, n, f.Newer)
			}
			for _, i := range truth(m, rows, q, 10) {
				if !slices.ContainsFunc(f.Hits, func(h Hit) bool { return rowOf(h.Key) == i }) {
					t.Errorf("%v: query %d misses row %d", m, n, i)
				}
			}
		}
	}
}
