package bench

import (
	"encoding/binary"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/wal"
)

// restartRows and restartNewer are the store of BenchmarkReadAfterRestart: rows of 200 bytes,
// and versions that are written after the start to some of them.
const (
	restartRows  = 500_000
	restartNewer = 150_000
)

// BenchmarkReadAfterRestart compares point reads of a store that has just been opened and
// given newer versions with those of the same store left alone: by turns, on a disk, all in
// the cache. The metric "ratio" is how many times the reads cost.
func BenchmarkReadAfterRestart(b *testing.B) {
	dir := b.TempDir()
	settled := filepath.Join(dir, "settled")
	s := openStore(b, settled)
	rows := &versions{rng: rand.New(rand.NewPCG(1, 1))}
	for id := range restartRows {
		rows.add(b, s, id)
	}
	rows.write(b, s)
	restarted := filepath.Join(dir, "restarted")
	if err := s.Checkpoint(restarted); err != nil {
		b.Fatal(err)
	}
	s = reopen(b, s, settled)
	defer s.Close()
	r := openStore(b, restarted)
	defer r.Close()
	for range restartNewer {
		rows.add(b, r, rows.rng.IntN(restartRows))
	}
	rows.write(b, r)

	const turn = 2000
	var cost [2]time.Duration
	reads := 0
	round := func() {
		for i, of := range []*storage.Store{s, r} {
			cost[i] += readSome(b, of, rows.rng, turn)
		}
		reads += turn
	}
	for reads < restartRows/5 { // the caches are warm then
		round()
	}
	cost, reads = [2]time.Duration{}, 0
	for b.Loop() {
		round()
	}
	b.ReportMetric(float64(cost[0].Nanoseconds())/float64(reads), "ns/settled-read")
	b.ReportMetric(float64(cost[1].Nanoseconds())/float64(reads), "ns/restarted-read")
	b.ReportMetric(float64(cost[1])/float64(cost[0]), "ratio")
	b.ReportMetric(float64(r.Stats().MemTables), "memtables")
	b.ReportMetric(0, "ns/op")
}

func openStore(b *testing.B, dir string) *storage.Store {
	b.Helper()
	s, err := storage.Open(storage.Options{Dir: dir, CacheBytes: 1 << 30})
	if err != nil {
		b.Fatal(err)
	}
	return s
}

func reopen(b *testing.B, s *storage.Store, dir string) *storage.Store {
	b.Helper()
	if err := s.Close(); err != nil {
		b.Fatal(err)
	}
	return openStore(b, dir)
}

// versions are written as records of a hundred, one after another.
type versions struct {
	rng   *rand.Rand
	lsn   wal.LSN
	batch storage.Batch
	value [200]byte
}

func (v *versions) add(b *testing.B, s *storage.Store, id int) {
	for i := 0; i < len(v.value)/2; i += 8 { // half of a row compresses
		binary.LittleEndian.PutUint64(v.value[i:], v.rng.Uint64())
	}
	v.batch.Put(restartKey(id), v.value[:])
	if v.batch.Count() == 100 {
		v.write(b, s)
	}
}

func (v *versions) write(b *testing.B, s *storage.Store) {
	v.lsn++
	if err := s.Apply(storage.Position{Term: 1, LSN: v.lsn}, storage.Commit(hlc.Timestamp(v.lsn), &v.batch)); err != nil {
		b.Fatal(err)
	}
	v.batch = storage.Batch{}
}

func restartKey(id int) []byte { return binary.BigEndian.AppendUint64([]byte("table"), uint64(id)) }

// readSome reads n rows at random and tells how long it took.
func readSome(b *testing.B, s *storage.Store, rng *rand.Rand, n int) time.Duration {
	sn := s.Snapshot(s.Visible(), nil)
	defer sn.Close()
	start := time.Now()
	for range n {
		if _, ok, err := sn.Get(restartKey(rng.IntN(restartRows))); !ok || err != nil {
			b.Fatal(ok, err)
		}
	}
	return time.Since(start)
}
