package vecindex

import (
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// TestKeySetSparesReads searches for one tenant of many, with the lists in memory and in blocks. With the
// tenant's keys a search reads about as many rows as one without a condition, and keeps its recall.
func TestKeySetSparesReads(t *testing.T) {
	data := vectordata.Workload{Seed: 1, Dims: 64, Copies: 1, Queries: vectordata.LikeRows}.Generate(12_000, 30)
	n := storedIndex(t, distance.L2, data.Rows, 0)
	n.Wait()
	for n.blocks = true; n.pack(versionLoader(data.Rows)); {
	}
	for _, cache := range []int64{0, 3 << 20} {
		n.cache = cache
		n.restart()
		for _, tenants := range []int{20, 100, 500} {
			hits, asked := 0, 0
			for tenant, q := range data.Queries {
				keys, own := new(KeySet), [][]float32{}
				for row := tenant % tenants; row < len(data.Rows); row += tenants {
					keys.Add(rowKey(row))
					own = append(own, data.Rows[row])
				}
				v := n.x.View()
				f, err := v.Search(Query{
					Vector: q, K: 10, At: n.now, Effort: v.Effort(0.95, 10), Load: loader(data.Rows),
					Accept: func(key string, _ []float32) (bool, error) { return rowOf(key)%tenants == tenant%tenants, nil },
					Narrow: func() (*KeySet, error) { return keys, nil },
				})
				n.check(err)
				want := truth(distance.L2, own, q, 10)
				for _, h := range f.Hits {
					if slices.Contains(want, rowOf(h.Key)/tenants) {
						hits++
					}
				}
				asked += f.Compared
			}
			recall, read := float64(hits)/float64(10*len(data.Queries)), asked/len(data.Queries)
			if t.Log(cache, tenants, recall, read); recall < 0.95 || read > 60 {
				t.Errorf("cache %d, %d tenants: recall %.3f with %d rows read", cache, tenants, recall, read)
			}
		}
	}
}

// TestKeySetInAllLists searches all lists for one row in a hundred, and finds what comparing these rows does.
func TestKeySetInAllLists(t *testing.T) {
	data := vectordata.Workload{Seed: 2, Dims: 64, Copies: 1, Queries: vectordata.LikeRows}.Generate(12_000, 20)
	n := storedIndex(t, distance.L2, data.Rows, 1<<30)
	n.Wait()
	for tenant, q := range data.Queries {
		keys, own := new(KeySet), [][]float32{}
		for row := tenant; row < len(data.Rows); row += 100 {
			keys.Add(rowKey(row))
			own = append(own, data.Rows[row])
		}
		f, err := n.x.View().Search(Query{
			Vector: q, K: 10, At: n.now, Effort: thorough, Load: loader(data.Rows),
			Accept: func(key string, _ []float32) (bool, error) { return rowOf(key)%100 == tenant, nil },
			Narrow: func() (*KeySet, error) { return keys, nil },
		})
		n.check(err)
		var got []int
		for _, h := range f.Hits {
			got = append(got, rowOf(h.Key)/100)
		}
		if want := truth(distance.L2, own, q, 10); !slices.Equal(got, want) {
			t.Errorf("tenant %d: rows %v, want %v", tenant, got, want)
		}
	}
}
