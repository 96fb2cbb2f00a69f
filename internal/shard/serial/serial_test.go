package serial

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/types"
)

// TestSpans compares sets of spans with sets of keys.
func TestSpans(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		draw := func() (Spans, map[string]bool) {
			var r Reads
			keys := map[string]bool{}
			for range rapid.IntRange(0, 6).Draw(t, "spans") {
				lo, n := rapid.ByteRange(1, 40).Draw(t, "lo"), rapid.ByteRange(0, 5).Draw(t, "length")
				if keys[string(rune(lo))] = true; n == 0 {
					r.Key([]byte{lo})
				}
				r.Range([]byte{lo}, []byte{lo + n})
				for i := range n {
					keys[string(rune(lo+i))] = true
				}
			}
			return r.Take(), keys
		}
		a, keysA := draw()
		b, keysB := draw()
		common := false
		for k := range rune(50) {
			if got := a.Overlaps(Span{Lo: string(k)}); got != keysA[string(k)] {
				t.Fatalf("%q has key %d: %v", a, k, got)
			}
			common = common || keysA[string(k)] && keysB[string(k)]
		}
		if got := a.Intersects(b); got != common {
			t.Fatalf("%q intersects %q: %v", a, b, got)
		}
	})
}

// TestReadsAreBounded checks that merged spans lose no key and stay within their tables.
func TestReadsAreBounded(t *testing.T) {
	var r Reads
	key := func(i int) string { return fmt.Sprintf("r000%d%08d", 2*(i%2), i*7919%100_000) }
	for i := range 100_000 {
		if r.Key([]byte(key(i))); r.mu.bytes > readBytesMax {
			t.Fatalf("%d bytes after %d keys", r.mu.bytes, i)
		}
	}
	set := r.Take()
	for i := range 100_000 {
		if !set.Overlaps(Span{Lo: key(i)}) {
			t.Fatalf("key %s is lost", key(i))
		}
	}
	if set.Overlaps(Prefix("r0001")) || len(set.Groups()) != 2 {
		t.Errorf("the spans reach other tables: %q", set.Groups())
	}
}

func TestGuards(t *testing.T) {
	x, y := Spans{{Lo: "x"}}, Spans{{Lo: "y"}}
	for name, c := range map[string]struct {
		second  Guard
		commit  hlc.Timestamp
		decided bool
		decides bool
		leaves  time.Duration
		code    string
		waits   time.Duration
	}{
		"disjoint":                {second: Guard{Snapshot: 20, Reads: x, Writes: Spans{{Lo: "z"}}}},
		"the younger dies":        {second: Guard{Snapshot: 20, Writes: x}, code: "40001"},
		"names break ties":        {second: Guard{Snapshot: 10, Name: "c", Reads: y}, code: "40001"},
		"the older waits":         {second: Guard{Snapshot: 5, Writes: x}, leaves: time.Millisecond, waits: time.Millisecond},
		"for a limited time":      {second: Guard{Snapshot: 20, Alone: true, Writes: x}, code: "40001", waits: time.Second},
		"a commit point is short": {second: Guard{Snapshot: 20, Writes: x}, decides: true, leaves: time.Minute, waits: time.Minute},
		"aborted":                 {second: Guard{Snapshot: 20, Reads: y}, decided: true},
		"committed and seen":      {second: Guard{Snapshot: 20, Reads: y, Writes: x}, decided: true, commit: 20},
		"committed and not seen":  {second: Guard{Snapshot: 20, Reads: y}, decided: true, commit: 21, code: "40001"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var l Guards
				l.Restore(&Guard{ID: 1, Snapshot: 10, Name: "b", Reads: x, Writes: y, Decides: c.decides})
				if c.leaves > 0 {
					time.AfterFunc(c.leaves, func() { l.Leave(1) })
				}
				start := time.Now()
				c.second.ID, c.second.Patience = 2, time.Second
				err := l.Enter(t.Context(), &c.second, func(context.Context, uint64) (hlc.Timestamp, bool) { return c.commit, c.decided })
				if (err == nil) != (c.code == "") || err != nil && types.CodeOf(err) != c.code || time.Since(start) != c.waits {
					t.Errorf("%v after %v, want %q after %v", err, time.Since(start), c.code, c.waits)
				}
			})
		})
	}
}
