package sequence

import (
	"bytes"
	"math"
	"sync"
	"testing"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/test/primary"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

var counter = &catalog.Relation{OID: 17000, Name: "s", Sequence: &catalog.Sequence{Start: 1, Increment: 1, Min: 1, Max: math.MaxInt64, Cache: 1}}

// start returns an allocator that owns its sequences only if slots is 0.
func start(t *testing.T) (*Allocator, *primary.Node) {
	var a *Allocator
	n := primary.Start(t, commit.Options{}, func(rec wal.Record) (storage.Effect, func()) {
		r, err := DecodeRecord(rec.Payload)
		check(t, err)
		return storage.Commit(hlc.Timestamp(rec.Time), r.Batch()), func() { a.ApplyLocked(r) }
	})
	a = New(&n.Mu, n.Pipeline, func(_ types.OID, slots int) error {
		if slots != 0 {
			return types.Errorf("55000", "moved")
		}
		return nil
	})
	return a, n
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Error(err)
	}
}

func wantNext(t *testing.T, a *Allocator, want int64) {
	t.Helper()
	if got, err := a.Next(t.Context(), counter); got != want || err != nil {
		t.Errorf("next value %d, %v; want %d", got, err, want)
	}
}

func TestValuesAreUniqueAndCheap(t *testing.T) {
	a, n := start(t)
	var seen sync.Map
	var sessions sync.WaitGroup
	for range 4 {
		sessions.Go(func() {
			for range 500 {
				v, err := a.Next(t.Context(), counter)
				if _, again := seen.LoadOrStore(v, true); again || err != nil {
					t.Errorf("%d, %v; handed out before: %v", v, err, again)
				}
			}
		})
	}
	sessions.Wait()
	if records := n.Pipeline.Appended(); records > 2000/minReserve+10 {
		t.Errorf("2,000 values took %d records", records)
	}
	wantNext(t, a, 2001)
}

func TestReserveIsSkippedUnlessReturned(t *testing.T) {
	a, n := start(t)
	failover := func() {
		check(t, n.Pipeline.RaiseCeiling(t.Context())) // applies all records before it
		n.Locked(func() { check(t, a.LoadLocked(n.Store)) })
	}
	wantNext(t, a, 1)
	failover()
	wantNext(t, a, minReserve+1)
	check(t, a.ReturnReserves())
	failover()
	wantNext(t, a, minReserve+2)
}

func TestBlocks(t *testing.T) {
	a, _ := start(t)
	block := func(want int64) {
		t.Helper()
		if first, count, err := a.Block(t.Context(), counter, 10, 0); first != want || count != 10 || err != nil {
			t.Errorf("%d values from %d, %v; want 10 from %d", count, first, err, want)
		}
	}
	block(1)
	check(t, a.Return(t.Context(), counter.OID, 10, 3, 0))
	block(4)
	check(t, a.Return(t.Context(), counter.OID, 10, 3, 0)) // too late
	block(14)
	if _, _, err := a.Block(t.Context(), counter, 10, 16); types.CodeOf(err) != "55000" {
		t.Errorf("a block of another shard's sequence: %v", err)
	}
	wantNext(t, a, 24)
	check(t, a.Set(t.Context(), counter.OID, Mark{Value: 100}, 0))
	wantNext(t, a, 100)
	check(t, a.Start(t.Context(), counter, func() error { return nil }))
	wantNext(t, a, 1)
}

func TestMove(t *testing.T) {
	from, _ := start(t)
	to, _ := start(t)
	wantNext(t, from, 1)
	check(t, from.Set(t.Context(), counter.OID+1, Mark{Value: 9}, 0))
	check(t, to.Adopt(t.Context(), from.Export(func(seq types.OID) bool { return seq == counter.OID })))
	wantNext(t, to, 2)
	if state, err := to.State(counter.OID+1, 0); state != "" || err != nil {
		t.Errorf("a sequence that stayed is at %q, %v", state, err)
	}
	if err := to.Adopt(t.Context(), "nonsense"); types.CodeOf(err) != "22023" {
		t.Errorf("nonsense: %v", err)
	}
}

func TestRecordFormat(t *testing.T) {
	payload := appendEntry(nil, entry{9, Mark{Value: 7, Called: true}})
	if want := "\x00\x00\x00\x09\x00\x00\x00\x00\x00\x00\x00\x07\x01"; string(payload) != want {
		t.Errorf("payload %x, want %x", payload, want)
	}
	if r, err := DecodeRecord(payload[:12]); err != nil || len(r) != 1 || r[0] != (entry{9, Mark{Value: 7}}) {
		t.Errorf("a mark without its flag is read as %v, %v", r, err)
	}
}

// FuzzMark checks that no sequence mark makes the decoder panic, and that whatever decodes is
// encoded to the same bytes again.
func FuzzMark(f *testing.F) {
	payload := appendEntry(nil, entry{17000, Mark{Value: 42, Called: true}})[oidBytes:]
	f.Add(payload)
	f.Add(payload[:len(payload)-1])
	f.Add([]byte{0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := decodeMark(b)
		again := appendEntry(nil, entry{Mark: m})[oidBytes:]
		if len(b) == 8 { // the first format has no flag
			again = again[:8]
		}
		if err == nil && !bytes.Equal(again, b[:min(len(b), len(again))]) {
			t.Errorf("%x reads as %x", b, again)
		}
	})
}
