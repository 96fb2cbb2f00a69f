package exec

import (
	"encoding/binary"
	"os"
	"testing"

	"pgregory.net/rapid"
)

// TestKeySet compares a set that has hardly any memory with a map.
func TestKeySet(t *testing.T) {
	dir := t.TempDir()
	w := NewWorkspace(WorkspaceOptions{Create: func() (TempFile, error) { return os.CreateTemp(dir, "") }})
	rapid.Check(t, func(t *rapid.T) {
		l := &ledger{Memory: Memory{Work: w, Operator: 1}}
		s, want := l.newKeySet(), map[uint64]bool{}
		n := rapid.IntRange(0, 5000).Draw(t, "keys")
		among := rapid.Uint64Range(1, 10_000).Draw(t, "among")
		x := rapid.Uint64().Draw(t, "seed")
		for range n {
			x = x*6364136223846793005 + 1442695040888963407
			k := x >> 33 % among
			fresh, err := s.Add(t.Context(), binary.BigEndian.AppendUint64(nil, k))
			if err != nil || fresh == want[k] {
				t.Fatalf("adding %d: %v %v, was there: %v", k, fresh, err, want[k])
			}
			want[k] = true
		}
		for k := range among {
			if had, err := s.Has(binary.BigEndian.AppendUint64(nil, k)); err != nil || had != want[k] {
				t.Fatalf("%d is in the set: %v %v, want %v", k, had, err, want[k])
			}
		}
		if len(want) >= leastRun && len(s.runs) == 0 {
			t.Fatalf("%d keys are all in memory", len(want))
		}
		if err := s.close(); err != nil {
			t.Fatal(err)
		}
		if err := l.close(); err != nil {
			t.Fatal(err)
		}
		if held, _, _ := w.Usage(); held != 0 {
			t.Fatalf("%d bytes are still held", held)
		}
	})
}
