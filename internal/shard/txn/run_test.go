package txn

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// TestRun holds that keys locked many at once are locked like any others: nobody else gets
// them, and they are free again when they are given back, from a savepoint on too.
func TestRun(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := NewLocks(time.Second, nil)
		owner := map[string]ID{}
		var held [4][]string // by ID, in order
		key := rapid.Custom(func(t *rapid.T) string { return fmt.Sprintf("k%02d", rapid.IntRange(0, 30).Draw(t, "key")) })
		take := func(id ID, k string) {
			if owner[k] == 0 {
				owner[k] = id
				held[id] = append(held[id], k)
			}
		}
		marks := map[ID][2]int{} // mark of the table, and length of held then
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			id := ID(rapid.IntRange(1, 3).Draw(t, "id"))
			switch rapid.IntRange(0, 4).Draw(t, "step") {
			case 0, 1:
				keys := rapid.SliceOfNDistinct(key, 1, 6, rapid.ID).Draw(t, "keys")
				slices.Sort(keys)
				ok, err := l.AcquireRun(id, keys)
				if err != nil {
					t.Fatal(err)
				}
				taken := slices.ContainsFunc(keys, func(k string) bool { return owner[k] != 0 })
				if ok && taken {
					t.Fatalf("%d got %v, of which some are held: %v", id, keys, owner)
				}
				for _, k := range keys {
					if ok {
						take(id, k)
					}
				}
			case 2:
				k := key.Draw(t, "k")
				err := l.Acquire(t.Context(), id, k, Update, NoWait, 0)
				if free := owner[k] == 0 || owner[k] == id; free != (err == nil) {
					t.Fatalf("%d locks %s: %v, held by %d", id, k, err, owner[k])
				}
				if err == nil {
					take(id, k)
				}
			case 3:
				marks[id] = [2]int{l.Mark(id), len(held[id])}
			case 4:
				mark := marks[id]
				if mark[1] > len(held[id]) {
					continue
				}
				l.ReleaseSince(id, mark[0])
				for _, k := range held[id][mark[1]:] {
					delete(owner, k)
				}
				held[id] = held[id][:mark[1]]
			}
			for id := range ID(4) {
				var of []string
				for k := range l.Of(id) {
					of = append(of, k)
				}
				slices.Sort(of)
				if want := slices.Sorted(slices.Values(held[id])); !slices.Equal(of, want) {
					t.Fatalf("%d holds %v, want %v", id, of, want)
				}
			}
		}
		for id := range ID(4) {
			l.Release(id)
		}
		if len(l.mu.locks)+len(l.mu.runs)+len(l.mu.held) > 0 {
			t.Fatalf("left over: %v, %d runs", slices.Collect(maps.Keys(l.mu.locks)), len(l.mu.runs))
		}
	})
}
