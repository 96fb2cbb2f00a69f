package storage

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/wal"
)

// bracketed treats what stands in brackets as a large part. Only a change of the text before '|' overwrites.
type bracketed struct{}

func (bracketed) LargeParts(dst []Extent, _, value []byte) ([]Extent, Layout) {
	for i, b := range value {
		if b == '[' {
			dst = append(dst, Extent{i, i + bytes.IndexByte(value[i:], ']') + 1})
		}
	}
	return dst, testLayout + 2
}

func (bracketed) Overwrites(_, former, value []byte) bool {
	return !bytes.Equal(former[:bytes.IndexByte(former, '|')], value[:bytes.IndexByte(value, '|')])
}

func bracketedRow(text string, counter, large int) []byte {
	return fmt.Appendf(nil, "%s|%d[%-1100d]between[%-90d]end", text, counter, large, large)
}

// patchedStore applies records as a primary writes them.
type patchedStore struct {
	*Store
	t     rapid.TB
	lsn   wal.LSN
	clock hlc.Timestamp
}

func (p *patchedStore) apply(e Effect) {
	p.lsn++
	if err := p.Apply(Position{Term: 1, LSN: p.lsn}, e); err != nil {
		p.t.Fatal(err)
	}
}

// logged returns a batch with patches, as a standby decodes it.
func (p *patchedStore) logged(b *Batch) *Batch {
	b, err := p.Patched(b, bracketed{})
	if err == nil {
		b, err = DecodeBatch(bytes.Clone(b.Encode()))
	}
	if err != nil {
		p.t.Fatal(err)
	}
	return b
}

// put commits a row, and returns the size of its record.
func (p *patchedStore) put(key string, value []byte) int {
	b := p.logged(batchOf(func(b *Batch) { b.Put([]byte(key), value) }))
	p.clock++
	p.apply(Commit(p.clock, b).Summarized(firstBytes{}))
	return b.Size()
}

func (p *patchedStore) collect(horizon hlc.Timestamp) {
	if _, err := p.Collect(p.t.(*testing.T).Context(), horizon); err != nil {
		p.t.Fatal(err)
	}
}

// holding counts the stored pairs whose values contain a text.
func (p *patchedStore) holding(text string) (n int) {
	p.eachPhysical(prefixOf(spaceData, nil), prefixOf(spaceDerived, nil), func(_, value []byte) {
		if bytes.Contains(value, []byte(text)) {
			n++
		}
	})
	return n
}

func (p *patchedStore) want(key string, value []byte) {
	p.t.Helper()
	if v, ok, err := p.Newest([]byte(key)); err != nil || !ok || !bytes.Equal(v.Value, value) {
		p.t.Fatalf("%s is %.30q, %t, %v, want %.30q", key, v.Value, ok, err, value)
	}
}

// A store with patches answers like one that gets whole values, whatever is collected.
func TestPatchesAnswerAlike(t *testing.T) {
	keys := []string{"table1", "table2", "table3"}
	base, branch := OverlayPrefix([]byte("table")), OverlayPrefix([]byte("fork_"))
	rapid.Check(t, func(rt *rapid.T) {
		fs := vfs.NewMem()
		with, without := &patchedStore{Store: openTest(t, fs), t: rt}, &patchedStore{Store: openTest(t, vfs.NewMem()), t: rt}
		defer func() { closeTest(t, with.Store); closeTest(t, without.Store) }()
		now, prepared := hlc.Timestamp(1), map[string]bool{}
		both := func(b *Batch, effect func(*Batch) Effect) {
			now++
			e := effect(with.logged(b))
			if rapid.Bool().Draw(rt, "out of line") {
				e = e.Summarized(firstBytes{})
			}
			with.apply(e)
			without.apply(effect(b))
		}
		commit := func(b *Batch) Effect { return Commit(now, b) }
		for range 60 {
			key, b := rapid.SampledFrom(keys).Draw(rt, "key"), new(Batch)
			text := rapid.SampledFrom([]string{"a", "a", "longer"}).Draw(rt, "text")
			value := bracketedRow(text, int(now), rapid.SampledFrom([]int{1, 1, 1, 1, 2}).Draw(rt, "large"))
			switch step := rapid.IntRange(0, 15).Draw(rt, "step"); {
			case step < 3:
				horizon := now - hlc.Timestamp(rapid.IntRange(0, min(int(now)-1, 9)).Draw(rt, "lag")) // it may be below an earlier one
				_, err := with.Collect(t.Context(), horizon)
				if step == 0 && err == nil {
					_, err = with.Collect(t.Context(), horizon)
				}
				if err != nil {
					rt.Fatal(err)
				}
			case prepared[key]:
				both(b, func(*Batch) Effect { return Resolve(key, now*hlc.Timestamp(min(1, step%4)), nil) })
				delete(prepared, key)
			case step == 3:
				b.Delete([]byte(key))
				both(b, commit)
			case step == 4:
				b.DeleteRange([]byte(key), []byte(key+"x"))
				both(b, commit)
			case step == 5 && len(prepared) == 0:
				for _, s := range []*patchedStore{with, without} {
					s.UpdateOverlays(map[OverlayPrefix]Overlay{branch: {Base: base, At: now}}, nil)
				}
			case step == 6:
				overlays := maps.Clone(with.Overlays())
				if err := with.Flush(); err != nil {
					rt.Fatal(err)
				}
				closeTest(t, with.Store)
				with.Store = openTest(t, fs)
				with.UpdateOverlays(overlays, nil)
			case step < 10:
				b.Put([]byte(key), value)
				both(b, func(b *Batch) Effect { return Prepare(key, now, b) })
				prepared[key] = true
			default:
				b.Put([]byte(key), value)
				both(b, commit)
			}
			at := max(with.Horizon(), now-hlc.Timestamp(rapid.IntRange(0, min(int(now)-1, 9)).Draw(rt, "age")))
			if got, want := describeAt(rt, with.Store, at), describeAt(rt, without.Store, at); got != want {
				rt.Fatalf("at %d:\n got %s\nwant %s", at, got, want)
			}
			checkNoOrphans(rt, with.Store)
		}
	})
}

// describeAt reads a store in every way that returns whole values.
func describeAt(rt *rapid.T, s *Store, at hlc.Timestamp) string {
	sn := s.Snapshot(at, func(in Intent) (hlc.Timestamp, error) { return in.Time, nil })
	defer sn.Close()
	var all []Version
	keep := func(v Version) error {
		v.Key, v.Value = bytes.Clone(v.Key), bytes.Join(bytes.Fields(v.Value), nil)
		all = append(all, v)
		return nil
	}
	var failed error
	for _, prefix := range []string{"table", "fork_"} {
		for way := range 3 {
			it := sn.Scan([]byte(prefix), []byte(prefix+"9"), way == 1)
			if way == 2 {
				it.Summaries(AnyLayout)
			}
			for it.Next() {
				v, err := it.Version(), error(nil)
				if way == 2 {
					v.Value, err = it.Whole()
				}
				failed = errors.Join(failed, err, keep(v))
			}
			failed = errors.Join(failed, it.Close())
		}
		v, _, err := sn.Get([]byte(prefix + "1"))
		failed = errors.Join(failed, err, keep(v))
	}
	copied := s.Versions(Export{Above: at, Base: true})
	for copied.Next() {
		if v := copied.Version(); !v.Tombstone {
			failed = errors.Join(failed, keep(v))
		}
	}
	f, err := s.Freeze()
	if err != nil {
		rt.Fatal(err)
	}
	digest, _, err := f.Rows(nil, nil, 1<<30)
	if err = errors.Join(failed, err, copied.Close(), f.Close()); err != nil {
		rt.Fatal(err)
	}
	return show(all) + digest.String()
}

func TestAnchorLifeCycle(t *testing.T) {
	fs := vfs.NewMem()
	s := &patchedStore{Store: openTest(t, fs), t: t}
	defer func() { closeTest(t, s.Store) }()
	s.put("k", bracketedRow("secret", 0, 77))
	for n := range 5 {
		if size := s.put("k", bracketedRow("secret", n, 77)); size > 100 {
			t.Errorf("an update has logged %d bytes", size)
		}
	}
	s.collect(s.clock)
	if n := s.holding("[77        "); n != 1 || s.holding("secret|0") == 0 {
		t.Errorf("%d copies of the large part, or its anchor was rewritten for a counter", n)
	}
	s.put("k", bracketedRow("public", 5, 77))
	s.put("k", bracketedRow("public", 6, 77))
	s.collect(s.clock)
	if s.want("k", bracketedRow("public", 6, 77)); s.holding("secret") > 0 {
		t.Error("the overwritten text is still stored")
	}
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	closeTest(t, s.Store)
	s.Store = openTest(t, fs)
	s.put("k", bracketedRow("public", 7, 78))
	s.collect(s.clock)
	if format, _, _ := s.read(keyFormat); format[0] != formatPatches || s.holding("[77") > 0 {
		t.Errorf("format %d, and %d copies of a part that nothing refers to", format[0], s.holding("[77"))
	}
}

// The intent of an abandoned transaction is read until it is resolved, although later versions have other anchors.
func TestAbandonedPatchKeepsItsAnchor(t *testing.T) {
	s := &patchedStore{Store: openTest(t, vfs.NewMem()), t: t}
	defer closeTest(t, s.Store)
	s.put("k", bracketedRow("a", 0, 1))
	s.clock++
	s.apply(Prepare("g", s.clock, s.logged(batchOf(func(b *Batch) { b.Put([]byte("k"), bracketedRow("a", 1, 1)) }))))
	if size := s.put("k", bracketedRow("a", 2, 1)); size < OutOfLineBytesMin {
		t.Error("a patch was written beneath an intent")
	}
	s.collect(s.clock)
	if in, _, err := s.IntentAt([]byte("k")); err != nil || !bytes.Equal(in.Value, bracketedRow("a", 1, 1)) {
		t.Errorf("the intent is %.20q, %v", in.Value, err)
	}
}

// A sweep that began before such an intent was resolved does not see the version that it became.
func TestPatchResolvedDuringASweepKeepsItsAnchor(t *testing.T) {
	s := &patchedStore{Store: openTest(t, vfs.NewMem()), t: t}
	defer closeTest(t, s.Store)
	s.put("a", bracketedRow("a", 0, 1))
	s.put("k", bracketedRow("a", 0, 1))
	s.clock++
	prepared := s.clock
	s.apply(Prepare("g", prepared, s.logged(batchOf(func(b *Batch) { b.Put([]byte("k"), bracketedRow("a", 1, 1)) }))))
	s.put("k", bracketedRow("a", 2, 1))
	_, err := s.sweepAll(t.Context(), nil, nil, s.clock, func(key []byte, _ int) {
		if string(key) == "a" {
			s.apply(Resolve("g", prepared, nil))
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	it, err := s.newIter(pointRead)
	if err != nil {
		t.Fatal(err)
	}
	_, ok, err := it.anchorValue(prefixOf(spaceData, []byte("k")), prepared-1)
	if err = errors.Join(err, s.closeIter(it)); !ok || err != nil {
		t.Errorf("the anchor is gone: %v", err)
	}
}

func TestPatchRefusesAnotherAnchor(t *testing.T) {
	s := &patchedStore{Store: openTest(t, vfs.NewMem()), t: t}
	defer closeTest(t, s.Store)
	s.put("k", bracketedRow("a", 0, 1))
	s.put("k", bracketedRow("a", 1, 1))
	s.apply(Commit(3, batchOf(func(b *Batch) {
		b.PutVersion(Version{Key: []byte("k"), Value: bracketedRow("a", 0, 2), Time: 1, WriteTime: 1})
	})))
	if _, _, err := s.Newest([]byte("k")); !errors.Is(err, ErrCorrupt) {
		t.Errorf("with another anchor: %v", err)
	}
	s.apply(Commit(4, batchOf(func(b *Batch) { b.PutVersion(Version{Key: []byte("k"), Time: 1, WriteTime: 1, Tombstone: true}) })))
	_, _, err := s.Newest([]byte("k"))
	if e, ok := errors.AsType[*DanglingError](err); !ok || e.Anchor != 1 || !slices.Equal(e.Key, []byte("k")) {
		t.Errorf("without an anchor: %v", err)
	}
}

// TestPatchFixture reads a record of the first build that wrote patches, and pins what the store makes of it.
func TestPatchFixture(t *testing.T) {
	const (
		header = "08" + "0100000000000000" + "0900000000000000" + "b7040000" + "01" + "8f047058" + "02" +
			"03000000" + "03000000" + "4e040000" + "0b000000" + "58040000" + "5c000000"
		summary = "627c31" + "00" + "6265747765656e" + "00" + "656e64"
	)
	record, _ := hex.DecodeString("0101000000" + "0b" + "016b" + "42" + header + summary)
	b, err := DecodeBatch(record)
	if err != nil {
		t.Fatal(err)
	}
	s := &patchedStore{Store: openTest(t, vfs.NewMem()), t: t}
	defer closeTest(t, s.Store)
	s.put("k", bracketedRow("a", 0, 1))
	if now := s.logged(batchOf(func(b *Batch) { b.Put([]byte("k"), bracketedRow("b", 1, 1)) })).Encode(); !bytes.Equal(now, record) {
		t.Errorf("the record is now %x", now)
	}
	s.apply(Commit(2, b))
	s.collect(2)
	s.want("k", bracketedRow("b", 1, 1))
	var stored []string
	s.eachPhysical(prefixOf(spaceData, nil), prefixOf(spaceValues, nil), func(_, value []byte) { stored = append(stored, hex.EncodeToString(value)) })
	if want := []string{header + "00" + summary, "04" + "feffffffffffffff" + "0700000000000000" + "b7040000" + "01"}; !slices.Equal(stored, want) {
		t.Errorf("the patch and the remnant are %s, want %s", stored, want)
	}
}
