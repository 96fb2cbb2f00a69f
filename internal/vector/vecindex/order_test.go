package vecindex

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// memorySpill is a Spill in a map.
type memorySpill struct{ sync.Map }

func (s *memorySpill) Put(id uint64, data []byte) error { s.Store(id, slices.Clone(data)); return nil }
func (s *memorySpill) Delete(id uint64)                 { s.Map.Delete(id) }

func (s *memorySpill) Read(id uint64, offset int, dst []byte) (bool, error) {
	data, ok := s.Load(id)
	if ok {
		copy(dst, data.([]byte)[offset:][:len(dst)])
	}
	return ok, nil
}

func tenantKey(tenant int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(tenant)) }

func tenantRange(tenant int) KeyRange { return KeyRange{tenantKey(tenant), tenantKey(tenant + 1)} }

func tenantMember(tenant, row int, created uint64, vector []float32) Member {
	return Member{Key: append(tenantKey(tenant), rowKey(row)...), RowKey: len(rowKey(row)), Created: created, Vector: vector}
}

// TestOrderedCounts searches tenants of unequal size, with their codes in memory and spilled. A search scans the
// tenant's codes and no list, compares few rows, and keeps its recall.
func TestOrderedCounts(t *testing.T) {
	data, rows := vectordata.NewEmbeddings(128, 1), make([][]float32, 6000)
	tenantOf := func(row int) int { return []int{0, 0, 0, 0, 1, 1, 2, 3 + row/8%50}[row%8] }
	for i := range rows {
		rows[i], _ = data.At(i)
	}
	for _, m := range []distance.Metric{distance.L2, distance.Cosine, distance.InnerProduct} {
		x := built(t, m, rows)
		for _, limit := range []int64{1 << 30, 128 << 10} {
			v := x.View()
			o := v.NewOrdered(new(memorySpill))
			o.cache.budget = NewRoom(limit)
			for i, vector := range rows {
				o.Add(tenantMember(tenantOf(i), i, 1, vector))
			}
			if err := o.Tidy(0); err != nil {
				t.Fatal(err)
			}
			const searches = 60
			hits, compared := 0, 0
			for n := range searches {
				q, _ := data.At(-2 - n)
				var own [][]float32
				var ids []int
				for i, vector := range rows {
					if tenantOf(i) == n%6 {
						own, ids = append(own, vector), append(ids, i)
					}
				}
				f, _, err := v.SearchOrdered(Query{Vector: q, K: 10, At: 1, Recall: 0.98, Rows: rowsOf(rows)}, o.Select([]KeyRange{tenantRange(n % 6)}))
				if err != nil || f.Lists != 0 || f.Codes != len(own) || len(f.Hits) != 10 {
					t.Fatalf("%v: %d hits, %+v for %d rows: %v", m, len(f.Hits), f.Stats, len(own), err)
				}
				for _, i := range truth(m, own, q, 10) {
					if slices.ContainsFunc(f.Hits, func(h Hit) bool { return rowOf(h.Key) == ids[i] }) {
						hits++
					}
				}
				compared += f.Compared
			}
			recall, used := float64(hits)/(10*searches), o.cache.budget.Used()
			if t.Log(m, limit, recall, compared/searches, used); recall < 0.98 || compared > 25*searches || used > limit/2 {
				t.Errorf("%v in %d bytes: recall %.3f, %d rows compared, %d bytes used", m, limit, recall, compared/searches, used)
			}
			if o.Close(); o.cache.budget.Used() != 0 {
				t.Errorf("a closed order keeps %d bytes", o.cache.budget.Used())
			}
		}
	}
}

// TestOrderedVersions changes the tenants and vectors of rows or renews them, and compares searches of random ranges at old and
// new snapshots with a model. Packing drops the members that no snapshot sees.
func TestOrderedVersions(t *testing.T) {
	type state struct {
		tenant  int
		created uint64
		vector  []float32
	}
	const rows, tenants = 1500, 12
	set, random := vectordata.Images(2*rows, 1), rand.New(rand.NewPCG(1, 2))
	x := built(t, distance.L2, set.Rows[:rows])
	o := x.View().NewOrdered(new(memorySpill))
	o.cache.budget = NewRoom(256 << 10)
	clear(x.mu.rows) // so that the search reads every row from the model
	history, renewed := [][]state{nil, make([]state, rows)}, 0
	for i := range rows {
		history[1][i] = state{i % tenants, 1, set.Rows[i]}
		o.Add(tenantMember(i%tenants, i, 1, set.Rows[i]))
	}
	for now := uint64(2); now < 60; now++ {
		next := slices.Clone(history[now-1])
		for _, i := range random.Perm(rows)[:100] {
			if old := next[i]; old.tenant >= 0 && random.IntN(2) == 0 {
				if key := tenantMember(old.tenant, i, 0, nil).Key; o.Has(key, old.created) {
					o.Renew(key, old.created, now)
					next[i].created, renewed = now, renewed+1
					continue
				}
			}
			if old := next[i]; old.tenant >= 0 && i%10 > 0 { // some ends are never learned
				o.End(tenantMember(old.tenant, i, 0, nil).Key, old.created, now)
			}
			if next[i] = (state{random.IntN(tenants+2) - 2, now, set.Rows[random.IntN(2*rows)]}); next[i].tenant >= 0 {
				o.Add(tenantMember(next[i].tenant, i, now, next[i].vector))
			}
		}
		history = append(history, next)
		horizon := max(now, 4) - 3
		at, a, b := horizon+random.Uint64N(now-horizon+1), random.IntN(tenants), random.IntN(tenants)
		selection := o.Select([]KeyRange{tenantRange(a), tenantRange(b), tenantRange(a)})
		matches := func(key string) bool { return slices.Contains([]int{a, b}, history[at][rowOf(key)].tenant) }
		f, _, err := x.View().SearchOrdered(Query{
			Vector: set.Queries[0], K: 20, At: at, Recall: 0.999999,
			Rows: &testRows{
				load:   func(key string) ([]float32, error) { return history[at][rowOf(key)].vector, nil },
				accept: func(key string, _ []float32) (bool, error) { return matches(key), nil },
			},
		}, selection)
		var got, want []float64
		for i, s := range history[at] {
			if matches(string(rowKey(i))) {
				want = append(want, x.c.measure(set.Queries[0], s.vector))
			}
		}
		for _, h := range f.Hits {
			got = append(got, h.Distance)
		}
		if slices.Sort(want); err != nil || len(got) < 20 || !slices.Equal(got[:20], want[:20]) {
			t.Fatalf("at %d of %d: got %v, want %v: %v", at, now, got, want[:20], err)
		}
		if err := o.Tidy(horizon); err != nil {
			t.Fatal(err)
		}
	}
	if members, _ := o.Size(); members > 2*rows || renewed < rows/2 {
		t.Errorf("%d members for %d rows, after %d renewals", members, rows, renewed)
	}
}

// TestOrderedUnderPin deletes rows while the horizon stands still. The ends stay within their share of the cache,
// and a snapshot that would miss a dropped member is refused.
func TestOrderedUnderPin(t *testing.T) {
	defer func(was int64) { deletedBytesMin = was }(deletedBytesMin)
	deletedBytesMin = 4 << 10
	set := vectordata.Images(3000, 1)
	v := built(t, distance.L2, set.Rows).View()
	o := v.NewOrdered(new(memorySpill))
	o.cache.budget = NewRoom(64 << 10)
	for i, vector := range set.Rows {
		o.Add(tenantMember(0, i, 1, vector))
	}
	search := func(at uint64) error {
		_, _, err := v.SearchOrdered(Query{Vector: set.Queries[0], K: 1, At: at, Rows: rowsOf(set.Rows)}, o.Select([]KeyRange{tenantRange(0)}))
		return err
	}
	if err := cmp.Or(o.Tidy(0), search(1)); err != nil {
		t.Fatal(err)
	}
	for i := range 2000 {
		o.End(tenantMember(0, i, 0, nil).Key, 1, 2)
	}
	if err := cmp.Or(o.Tidy(0), search(2)); err != nil {
		t.Fatal(err)
	}
	if err, room := search(1), o.cache.budget; !errors.Is(err, ErrMany) || room.Used() > room.limit/2 {
		t.Errorf("the old snapshot gets %v, with %d bytes used", err, room.Used())
	}
}

// TestOrderedDamage changes spilled bytes. A search that reads them is refused, and the order ends.
func TestOrderedDamage(t *testing.T) {
	set := vectordata.Images(1500, 1)
	v := built(t, distance.L2, set.Rows).View()
	for _, fine := range []bool{false, true} {
		spill := new(memorySpill)
		o := v.NewOrdered(spill)
		o.cache.budget = NewRoom(0)
		for i, vector := range set.Rows {
			o.Add(tenantMember(0, i, 1, vector))
		}
		if err := o.Tidy(0); err != nil {
			t.Fatal(err)
		}
		for _, p := range o.packedRuns() {
			data, _ := spill.Load(map[bool]*blob{false: &p.coarse, true: &p.fine}[fine].id.Load())
			for at := 20; at < len(data.([]byte)); at += o.c.recordBytes() {
				data.([]byte)[at]++
			}
		}
		_, _, err := v.SearchOrdered(Query{Vector: set.Queries[0], K: 1, At: 1, Rows: rowsOf(set.Rows)}, o.Select([]KeyRange{tenantRange(0)}))
		if tidied := o.Tidy(0); !errors.Is(err, ErrMany) || !errors.Is(tidied, ErrCorrupt) {
			t.Errorf("fine codes %v: the search gets %v, and Tidy %v", fine, err, tidied)
		}
	}
}

// TestOrderedManyTenants surrounds some tenants with 10,000 tiny ones, and then with 100,000, of whose codes the
// cache holds a hundredth. Their searches scan the same codes, compare the same rows and rank no centre.
func TestOrderedManyTenants(t *testing.T) {
	data, rows := vectordata.NewEmbeddings(64, 1), make([][]float32, 3000)
	for i := range rows {
		rows[i], _ = data.At(i)
	}
	v := built(t, distance.Cosine, rows).View()
	blind := *v
	blind.norms = nil // ranking a centre would panic
	sizes := []int{2000, 300, 20, 1}
	search := func(tiny int, cacheBytes int64) (stats []Stats) {
		o := v.NewOrdered(new(memorySpill))
		o.cache.budget = NewRoom(cacheBytes)
		for i := range tiny {
			o.Add(tenantMember(2*i, len(rows)+i, 1, rows[i%len(rows)]))
		}
		for tenant, size := range sizes {
			for i := range size {
				o.Add(tenantMember(1+4000*tenant, i, 1, rows[i]))
			}
		}
		if err := o.Tidy(0); err != nil {
			t.Fatal(err)
		}
		for tenant := range sizes {
			q, _ := data.At(-2 - tenant)
			f, _, err := blind.SearchOrdered(Query{Vector: q, K: 10, At: 1, Recall: 0.98, Rows: rowsOf(rows)}, o.Select([]KeyRange{tenantRange(1 + 4000*tenant)}))
			if stats = append(stats, f.Stats); err != nil || o.cache.budget.Used() > cacheBytes/2 {
				t.Fatalf("%d bytes used: %v", o.cache.budget.Used(), err)
			}
		}
		return stats
	}
	few := search(10_000, 1<<30)
	for i, got := range search(100_000, 256<<10) {
		if got.Lists != 0 || got.Codes != sizes[i] || got.Compared != few[i].Compared || got.Read == 0 {
			t.Errorf("a tenant of %d rows: %+v, and %+v among fewer", sizes[i], got, few[i])
		}
	}
}
