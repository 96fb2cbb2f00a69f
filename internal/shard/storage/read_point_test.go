package storage

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/wal"
)

// TestNear holds that many keys, asked for in whatever order by one iterator, are what they
// are when each is asked for by itself.
func TestNear(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, err := Open(Options{FS: vfs.NewMem(), Dir: "db"})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		key := rapid.Custom(func(t *rapid.T) []byte { return fmt.Appendf(nil, "k%02d", rapid.IntRange(0, 40).Draw(t, "key")) })
		for n := range rapid.IntRange(1, 4).Draw(t, "records") {
			var b Batch
			for range rapid.IntRange(0, 12).Draw(t, "writes") {
				if k := key.Draw(t, "k"); rapid.Bool().Draw(t, "put") {
					b.Put(k, k)
				} else {
					b.Delete(k)
				}
			}
			if err := s.Apply(Position{Term: 1, LSN: wal.LSN(n + 1)}, Commit(hlc.Timestamp(10*n+10), &b)); err != nil {
				t.Fatal(err)
			}
			if rapid.Bool().Draw(t, "flush") {
				if err := s.Flush(); err != nil {
					t.Fatal(err)
				}
			}
		}
		e, err := s.Lookup()
		if err != nil {
			t.Fatal(err)
		}
		defer e.Close()
		sn := s.Snapshot(hlc.Timestamp(rapid.IntRange(5, 45).Draw(t, "at")), nil)
		defer sn.Close()
		r, err := sn.Reader()
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		asked := rapid.SliceOfN(key, 0, 40).Draw(t, "asked")
		slices.SortFunc(asked[:rapid.IntRange(0, len(asked)).Draw(t, "in order")], bytes.Compare)
		for _, k := range asked {
			got, there, err := e.At(k, hlc.Max)
			v, ok, newestErr := s.Newest(k)
			if err != nil || newestErr != nil {
				t.Fatal(err, newestErr)
			}
			if there != ok || got.Time != v.Time || got.Tombstone != v.Tombstone || !bytes.Equal(got.Value, v.Value) {
				t.Fatalf("%s: the newest is %v %v, want %v %v", k, got, there, v, ok)
			}
			one, found, err := sn.Get(k)
			near, written, nearFound, nearErr := r.Get(k)
			if err != nil || nearErr != nil {
				t.Fatal(err, nearErr)
			}
			if then, ok, err := e.At(k, sn.Time()); err != nil || (ok && !then.Tombstone) != found || found && then.Time != one.Time {
				t.Fatalf("%s: then %v %v %v, want %v %v", k, then, ok, err, one, found)
			}
			if found != nearFound || one.WriteTime != written || !bytes.Equal(one.Value, near) {
				t.Fatalf("%s: near %v %v, alone %v %v", k, near, nearFound, one, found)
			}
		}
	})
}

// A key that is asked for again, amid others that follow one another, is not answered by an older version.
func TestReaderAskedTwice(t *testing.T) {
	s, err := Open(Options{FS: vfs.NewMem(), Dir: "db"})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for n, value := range []string{"old", "new"} {
		var b Batch
		for _, key := range "abc" {
			b.Put([]byte{byte(key)}, []byte(value))
		}
		if err := s.Apply(Position{Term: 1, LSN: wal.LSN(n + 1)}, Commit(hlc.Timestamp(n+1), &b)); err != nil {
			t.Fatal(err)
		}
	}
	sn := s.Snapshot(2, nil)
	defer sn.Close()
	r, err := sn.Reader()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for _, key := range "abbcc" {
		if value, _, _, err := r.Get([]byte{byte(key)}); string(value) != "new" || err != nil {
			t.Errorf("%c is %q: %v", key, value, err)
		}
	}
}
