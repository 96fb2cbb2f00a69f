package shard

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// stratum is a set of units that a sample treats as alike.
type stratum struct {
	units []uint32
	want  int // rows to keep
}

// largeUnitFactor is how many times the median size makes a unit a stratum of its own.
const largeUnitFactor = 2

// occupiedUnits returns those of units that have a row, in their order. It takes one seek for each.
func occupiedUnits(view txn.View, t *table, units []uint32) ([]uint32, error) {
	id := t.Rel.StorageID()
	occupied, end := map[uint32]bool{}, tablecodec.PrefixEnd(tablecodec.TablePrefix(id))
	for from := tablecodec.TablePrefix(id); from != nil; {
		it := view.Summaries(storage.AnyLayout).Scan(from, end, false)
		if from = nil; it.Next() {
			u := tablecodec.UnitOfRowKey(it.Row().Key)
			if occupied[u] = true; u < math.MaxUint32 {
				from = tablecodec.UnitPrefix(id, u+1)
			}
		}
		if err := cmp.Or(it.Err(), it.Close()); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(slices.Clone(units), func(u uint32) bool { return !occupied[u] }), nil
}

// stratify divides occupied units into strata. With fewer than sampleUnits units, each is a stratum of its own.
// With more, only the largest are, such as those of large tenants (see largeUnitFactor), and all others form one
// stratum, in their given order. That stratum keeps want rows, and the single-unit strata about want between them.
func stratify(store *storage.Store, t *table, units []uint32, want int) (strata []stratum, err error) {
	sizes := make(map[uint32]uint64, len(units))
	for _, u := range units {
		prefix := tablecodec.UnitPrefix(t.Rel.StorageID(), u)
		if sizes[u], err = readableSize(store, prefix, tablecodec.PrefixEnd(prefix)); err != nil {
			return nil, err
		}
	}
	large := slices.SortedFunc(slices.Values(units), func(a, b uint32) int { return cmp.Compare(sizes[b], sizes[a]) })
	if len(units) >= sampleUnits {
		median := sizes[large[len(large)/2]]
		large = slices.DeleteFunc(large[:sampleUnits], func(u uint32) bool { return sizes[u] <= largeUnitFactor*median })
		if others := slices.DeleteFunc(slices.Clone(units), func(u uint32) bool { return slices.Contains(large, u) }); len(others) > 0 {
			strata = append(strata, stratum{others, want})
		}
	}
	var total uint64
	for _, u := range large {
		total += sizes[u]
	}
	for _, u := range large {
		share := max(1/float64(len(large)), float64(sizes[u])/float64(max(total, 1))) // unflushed rows have no size
		strata = append(strata, stratum{[]uint32{u}, int(math.Ceil(share * float64(want)))})
	}
	return strata, nil
}

// mergeStrata returns a sample of at most want rows, in which each stratum has its share.
func mergeStrata(samples []*catalog.Sample, want int) *catalog.Sample {
	if len(samples) == 1 {
		return samples[0]
	}
	out := &catalog.Sample{}
	for _, s := range samples {
		out.Total, out.Bytes = out.Total+s.Total, out.Bytes+s.Bytes
	}
	samples = slices.DeleteFunc(samples, func(s *catalog.Sample) bool { return len(s.Rows) == 0 })
	rate := float64(want) / out.Total
	for _, s := range samples {
		rate = min(rate, float64(len(s.Rows))/s.Total)
	}
	for _, s := range samples {
		rand.Shuffle(len(s.Rows), func(i, j int) { s.Rows[i], s.Rows[j] = s.Rows[j], s.Rows[i] })
		out.Rows = append(out.Rows, s.Rows[:min(len(s.Rows), int(math.Round(rate*s.Total)))]...)
		if out.Widths == nil {
			out.Widths = make([]float64, len(s.Widths))
		}
		for i, w := range s.Widths {
			out.Widths[i] += w * s.Total / out.Total
		}
	}
	rand.Shuffle(len(out.Rows), func(i, j int) { out.Rows[i], out.Rows[j] = out.Rows[j], out.Rows[i] }) // a router may keep only the first
	out.Rows = out.Rows[:min(len(out.Rows), want)]
	return out
}
