package vecindex

import (
	"runtime"
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/test/vectordata"
	"github.com/heliosdb/helios/wal"
)

// BenchmarkSize prints what a row's entry takes in the store and in memory, when rows that
// committed one by one have been indexed as a shard does it.
func BenchmarkSize(b *testing.B) {
	for _, s := range vectordata.Sets(b, 100_000, 1) {
		b.Run(s.Name, func(b *testing.B) {
			for b.Loop() {
				disk, heap := sizes(b, s.Rows)
				b.ReportMetric(disk, "disk-B/row")
				b.ReportMetric(heap, "heap-B/row")
			}
		})
	}
}

func sizes(tb testing.TB, rows [][]float32) (disk, heap float64) {
	store, err := storage.Open(storage.Options{Dir: tb.TempDir()})
	if err != nil {
		tb.Fatal(err)
	}
	defer store.Close()
	prefix := []byte{'i', 0, 0, 0x40, 1}
	lsn := wal.LSN(0)
	log := func(ops []Op) {
		var batch storage.Batch
		for _, op := range ops {
			if IsMeta(op.Key) {
				continue
			}
			at := hlc.At(1_800_000_000_000+int64(rowOf(string(op.Key))), 0)
			batch.PutVersion(storage.Version{Key: append(prefix[:5:5], op.Key...), Value: op.Value, Time: at, WriteTime: at})
		}
		lsn++
		if err := store.Apply(storage.Position{Term: 1, LSN: lsn}, storage.Commit(hlc.At(1_900_000_000_000, 0), &batch)); err != nil {
			tb.Fatal(err)
		}
	}
	before := used()
	x := built(tb, distance.L2, rows, log)
	x.Close()
	for _, l := range x.View().lists.from(0) { // vectors are beside the index
		for _, r := range l.rows {
			r.vector.Store(nil)
		}
	}
	heap = float64(used()-before) / float64(len(rows))
	if err := store.Flush(); err != nil {
		tb.Fatal(err)
	}
	bytes, err := store.Size(prefix, nil)
	if err != nil {
		tb.Fatal(err)
	}
	runtime.KeepAlive(x)
	return float64(bytes) / float64(len(rows)), heap
}

func used() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
