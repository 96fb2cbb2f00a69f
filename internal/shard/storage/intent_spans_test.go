package storage

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
)

// TestResolveSpan holds that a range tombstone replaces adjacent intents, and never takes a version or
// another transaction's intent with it.
func TestResolveSpan(t *testing.T) {
	const rows = 64
	value := bytes.Repeat([]byte{7}, spanBytesMin/rows)
	load := batchOf(func(b *Batch) {
		b.PutMeta([]byte("meta"), []byte("x"))
		for i := range rows {
			b.Put(fmt.Appendf(nil, "k%02d", i), value)
		}
	})
	for _, c := range []struct {
		other           string
		intent, spanned bool
	}{
		{"k", false, true},
		{"k", true, true},
		{"k63\x00", false, true},
		{"k63\x00", true, true},
		{"z", true, true},
		{"k00", false, false},
		{"k30x", false, false},
		{"k30x", true, false},
		{"k63", false, false},
	} {
		for _, commit := range []hlc.Timestamp{0, 30} {
			t.Run(fmt.Sprintf("%q/intent=%t/commit=%d", c.other, c.intent, commit), func(t *testing.T) {
				s := openTest(t, vfs.NewMem())
				defer closeTest(t, s)
				mustApply(t, s, 1, Prepare("other", 10, batchOf(func(b *Batch) { b.Put([]byte(c.other), []byte("other")) })))
				if !c.intent {
					mustApply(t, s, 2, Resolve("other", 10, nil))
				}
				mustApply(t, s, 3, Prepare("load", 20, load))
				b := s.db.NewBatch()
				defer b.Close()
				if err := s.write(&writer{Batch: b, store: s}, Resolve("load", commit, nil)); err != nil {
					t.Fatal(err)
				}
				if got := b.Count() < rows || commit != 0 && b.Count() < 2*rows; got != c.spanned {
					t.Errorf("%d operations, want a range tombstone: %t", b.Count(), c.spanned)
				}
				mustApply(t, s, 4, Resolve("load", commit, nil))
				mustApply(t, s, 5, Resolve("other", 10, nil))
				count := func(at hlc.Timestamp, value []byte) (n int) {
					sn := s.Snapshot(at, nil)
					defer sn.Close()
					for _, v := range collect(t, sn.Scan(nil, nil, false)) {
						if bytes.Equal(v.Value, value) {
							n++
						}
					}
					return n
				}
				_, meta, _ := s.Meta([]byte("meta"))
				if others, own := count(25, []byte("other")), count(40, value); others != 1 || own != rows*int(min(commit, 1)) || meta != (commit != 0) {
					t.Errorf("%d other rows, %d own ones, meta row: %t", others, own, meta)
				}
			})
		}
	}
}

// TestResolveSeveralSpans: a load's rows and index entries have other tables' keys between them.
func TestResolveSeveralSpans(t *testing.T) {
	const rows = 64
	value := bytes.Repeat([]byte{7}, spanBytesMin/rows)
	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	mustApply(t, s, 1, Commit(10, batchOf(func(b *Batch) { b.Put([]byte("j"), []byte("other")); b.Put([]byte("k"), []byte("old")) })))
	mustApply(t, s, 2, Prepare("load", 20, batchOf(func(b *Batch) {
		for i := range rows {
			b.Put(fmt.Appendf(nil, "i%02d", i), value)
		}
		b.Put([]byte("k"), value)
		for i := range rows {
			b.Put(fmt.Appendf(nil, "t%02d", i), value)
		}
	})))
	b := s.db.NewBatch()
	defer b.Close()
	if err := s.write(&writer{Batch: b, store: s}, Resolve("load", 30, nil)); err != nil {
		t.Fatal(err)
	}
	if got, want := int(b.Count()), 2*rows+1+4; got != want { // the versions, two ranges, one intent and the transaction's row
		t.Errorf("%d operations, want %d", got, want)
	}
	mustApply(t, s, 3, Resolve("load", 30, nil))
	for at, want := range map[hlc.Timestamp]int{25: 2, 40: 2*rows + 2} {
		sn := s.Snapshot(at, nil)
		if got := len(collect(t, sn.Scan(nil, nil, false))); got != want {
			t.Errorf("%d rows at %d, want %d", got, at, want)
		}
		sn.Close()
	}
}

// TestResolveLastSpan resolves the last keys of the data space, which derived data follow.
func TestResolveLastSpan(t *testing.T) {
	const rows = 64
	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	if err := s.WriteDerived(batchOf(func(b *Batch) { b.Put([]byte("list"), []byte("x")) })); err != nil {
		t.Fatal(err)
	}
	mustApply(t, s, 1, Prepare("load", 20, batchOf(func(b *Batch) {
		for i := range rows {
			b.Put(fmt.Appendf(nil, "k%02d", i), bytes.Repeat([]byte{7}, spanBytesMin/rows))
		}
	})))
	mustApply(t, s, 2, Resolve("load", 30, nil))
	sn := s.Snapshot(40, nil)
	defer sn.Close()
	derived := 0
	err := s.EachDerived(nil, nil, func(_, _ []byte) error { derived++; return nil })
	if got := len(collect(t, sn.Scan(nil, nil, false))); got != rows || derived != 1 || err != nil {
		t.Errorf("%d of %d rows, %d derived pairs, %v", got, rows, derived, err)
	}
}
