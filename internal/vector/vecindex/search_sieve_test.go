package vecindex

import (
	"cmp"
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
)

// A search that skips some rows, and then sieves them, finds those of them that are among the nearest, and reads few.
func TestSieve(t *testing.T) {
	set := embeddingSet(256, 3000, 20)
	for _, m := range []distance.Metric{distance.L2, distance.Cosine, distance.InnerProduct} {
		v := built(t, m, set.Rows).View()
		var entries [][]byte
		for _, row := range set.Rows {
			entries = append(entries, v.Entry(row))
		}
		entries[0], entries[6], entries[12] = nil, []byte{0xff}, appendEntry(nil, 1<<30, code{bits: make([]uint64, 4)})
		for _, every := range []int{1, 3} { // of the rows, which the search skips
			read := 0
			for _, vector := range append(set.Queries, set.Rows[0], set.Rows[6], set.Rows[12]) {
				read += sieveNearest(t, v, set.Rows, entries, vector, every)
			}
			if each := read / (len(set.Queries) + 3); each > len(set.Rows)/every/8 {
				t.Errorf("%v, one row of %d: a search reads %d", m, every, each)
			}
		}
	}
}

// sieveNearest checks one search for even rows, and returns how many rows the sieve has named.
func sieveNearest(t *testing.T, v *View, rows [][]float32, entries [][]byte, vector []float32, every int) (read int) {
	q := Query{
		Vector: vector, K: 10, At: Never - 1, Effort: thorough,
		Rows: &testRows{
			load:   loader(rows),
			skip:   func(key string) bool { return rowOf(key)%every == 0 },
			accept: func(key string, _ []float32) (bool, error) { return rowOf(key)%2 == 0, nil },
		},
	}
	found, err := v.Search(q)
	if err != nil {
		t.Fatal(err)
	}
	var got []int
	for _, h := range found.Hits {
		got = append(got, rowOf(h.Key))
	}
	sieve := v.Sieve(q, found)
	for i := 0; i < len(rows); i += every {
		sieve.Add(i, entries[i])
	}
	for i, ok := sieve.Next(); ok; i, ok = sieve.Next() {
		read++
		if admitted, _ := sieve.Admit(rows[i], func() (bool, error) { return i%2 == 0, nil }); admitted {
			got = append(got, i)
		}
	}
	slices.SortFunc(got, func(a, b int) int { return cmp.Compare(v.c.measure(vector, rows[a]), v.c.measure(vector, rows[b])) })
	want := slices.DeleteFunc(truth(v.c.Metric, rows, vector, len(rows)), func(i int) bool { return i%2 != 0 })
	if !slices.Equal(got[:q.K], want[:q.K]) {
		t.Errorf("%v, one row of %d: got %v, want %v", v.c.Metric, every, got[:q.K], want[:q.K])
	}
	return read
}
