package storage

import (
	"crypto/sha512"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/integrity"
)

// TestGarbageSurvivesRestart loses power after a deletion has become durable. The idle store must free the space.
func TestGarbageSurvivesRestart(t *testing.T) {
	const rows = 20_000
	fs := vfs.NewCrashableMem()
	s, err := Open(Options{FS: fs, Dir: "db", noCompactions: true})
	noError(t, err)
	mustApply(t, s, 1, Commit(1, batchOf(func(b *Batch) {
		for i := range rows {
			value := sha512.Sum512(numberedKey(i))
			b.Put(numberedKey(i), value[:])
		}
	})))
	flushStore(t, s)
	mustApply(t, s, 2, Commit(2, batchOf(func(b *Batch) { b.DeleteRange(numberedKey(10), numberedKey(rows-10)) })))
	flushStore(t, s)
	fs = fs.CrashClone(vfs.CrashCloneCfg{})
	closeTest(t, s)

	s, err = Open(Options{FS: fs, Dir: "db", noCompactions: true})
	noError(t, err)
	defer closeTest(t, s)
	before, _ := s.Size(nil, nil)
	noError(t, s.CompactGarbage(t.Context()))
	if after, _ := s.Size(nil, nil); after > before/10 || s.garbage.saved != 0 {
		t.Errorf("%d of %d bytes remain, and %d regions in the file", after, before, s.garbage.saved)
	}
}

// TestGarbageFormat1 reads a ledger as the first release with one has written it.
func TestGarbageFormat1(t *testing.T) {
	const line = `{"format":1,"value":[{"lo":"cjAwMDE=","hi":"cjAwMDI=","bytes":7,"ranges":1,"sample":[["cjAwMDE=","cjAwMDI="]]}]}`
	s := &Store{fs: vfs.NewMem(), dir: "/"}
	noError(t, integrity.WriteLine(s.fs, "/GARBAGE", []byte(line)))
	s.loadGarbage()
	if g := s.garbage.regions["r0001"]; g == nil || string(g.hi) != "r0002" || g.bytes != 7 || g.ranges != 1 || len(g.sample) != 1 {
		t.Errorf("the region is %+v", g)
	}
}
