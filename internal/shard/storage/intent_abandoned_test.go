package storage

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestReplacedIntents gives every other key of a transaction to a second one. That one commits whole, whether
// the first is aborted before or after it.
func TestReplacedIntents(t *testing.T) {
	const keys = 64
	for name, c := range map[string]struct {
		size       int
		summarizer Summarizer
		dropped    bool // a range deletion frees the keys
	}{
		"copied":      {size: 1},
		"in a span":   {size: 2 * spanBytesMin / keys},
		"out of line": {size: 2 * OutOfLineBytesMin, summarizer: firstByte{}},
		"dropped":     {size: 1, dropped: true},
	} {
		for first := range 2 {
			t.Run(fmt.Sprint(name, "/", first), func(t *testing.T) {
				s := openTest(t, vfs.NewMem())
				defer closeTest(t, s)
				value := strings.Repeat("n", c.size)
				mustApply(t, s, 1, Prepare("old", 10, everyNth(0, 1, keys, strings.Repeat("o", c.size))).Summarized(c.summarizer))
				second := Prepare("new", 20, everyNth(0, 2, keys, value)).Summarized(c.summarizer)
				if err := s.Apply(Position{Term: 1, LSN: 2}, second.Replacing(func(string) bool { return false })); !errors.Is(err, ErrIntent) {
					t.Fatalf("over a live transaction: %v", err)
				}
				if c.dropped {
					mustApply(t, s, 2, Commit(15, batchOf(func(b *Batch) { b.DeleteRange([]byte("k"), []byte("l")) })))
				} else {
					second = second.Replacing(func(gid string) bool { return gid == "old" })
				}
				mustApply(t, s, 3, second)
				if n := frozenIntentsOf(t, s, "new"); n != keys/2 {
					t.Errorf("a frozen state lists %d intents of the second transaction, want %d", n, keys/2)
				}
				if err := s.Apply(Position{Term: 1, LSN: 4}, Resolve("old", 25, nil)); !errors.Is(err, ErrIntent) {
					t.Fatalf("a commit without its intents: %v", err)
				}
				outcomes := []Effect{Resolve("old", 0, nil), Resolve("new", 30, nil)}
				mustApply(t, s, 4, outcomes[first])
				mustApply(t, s, 5, outcomes[1-first])
				if got := valuesAt(t, s, 40); got != fmt.Sprint(map[string]int{value: keys / 2}) {
					t.Errorf("rows: %.100s", got)
				}
				values := 0
				s.eachPhysical(prefixOf(spaceValues, nil), endOf(spaceValues, nil), func(_, _ []byte) { values++ })
				if c.summarizer != nil && values != keys/2 {
					t.Errorf("%d values out of line, want %d", values, keys/2)
				}
			})
		}
	}
}

// frozenIntentsOf counts the intents of a transaction that Frozen.Intents lists.
func frozenIntentsOf(t *testing.T, s *Store, gid string) (n int) {
	f, err := s.Freeze()
	if err != nil {
		t.Fatal(err)
	}
	err = f.Intents(func([]byte) bool { return true }, func(in Intent) {
		if in.GID == gid {
			n++
		}
	})
	if err = errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	return n
}
