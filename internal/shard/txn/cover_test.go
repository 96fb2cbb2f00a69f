package txn

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/heliosdb/helios/internal/shard/storage"
)

// TestCover holds that a transaction which has a table for itself holds what it held before, as
// far as anybody who holds the table's lock can tell, whatever savepoints take back.
func TestCover(t *testing.T) {
	s, err := storage.Open(storage.Options{FS: vfs.NewMem(), Dir: "db"})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	rapid.Check(t, func(t *rapid.T) {
		budget := NewBudget(1 << 40)
		l := NewLocks(0, budget)
		tx := New(1, s, l, Options{})
		tables := []string{"a", "b", "c"}
		model := map[string]bool{}
		var saved []map[string]bool
		lock := func(table string, keys []string) {
			for _, key := range append([]string{table}, keys...) {
				model[key] = true
			}
			if err := tx.Lock(t.Context(), []byte(table), KeyShare, NoWait, 0); err != nil {
				t.Fatal(err)
			}
		}
		for range rapid.IntRange(1, 30).Draw(t, "steps") {
			table := rapid.SampledFrom(tables).Draw(t, "table")
			n := rapid.IntRange(0, 40).Draw(t, "row")
			row := func(i int) string { return fmt.Sprintf("%s-%03d", table, i) }
			switch rapid.IntRange(0, 5).Draw(t, "step") {
			case 0, 1:
				lock(table, []string{row(n)})
				err = tx.Lock(t.Context(), []byte(row(n)), NoKeyUpdate, NoWait, 0)
			case 2:
				keys := []string{row(n), row(n + 3), row(n + 5)}
				lock(table, keys)
				err = tx.LockNew(t.Context(), keys)
			case 3:
				lock(table, nil)
				if err = tx.Lock(t.Context(), []byte(table), Update, NoWait, 0); err == nil {
					tx.Cover([]byte(table), []byte(table+"-"))
				}
			case 4:
				copied := map[string]bool{}
				for key := range model {
					copied[key] = true
				}
				saved = append(saved, copied)
				tx.Savepoint(fmt.Sprint("s", len(saved)))
			case 5:
				if len(saved) > 0 {
					at := rapid.IntRange(1, len(saved)).Draw(t, "to")
					tx.RollbackTo(fmt.Sprint("s", at))
					saved, model = saved[:at], map[string]bool{}
					for key := range saved[at-1] {
						model[key] = true
					}
				}
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		for _, table := range tables {
			for i := range 50 {
				key := fmt.Sprintf("%s-%03d", table, i)
				held := l.HeldByOther(2, key, Update) || l.HeldByOther(2, table, KeyShare)
				if model[key] && !held {
					t.Fatalf("%s is not held", key)
				}
				if held && !model[table] {
					t.Fatalf("%s is held, but nothing of its table was locked", key)
				}
			}
		}
		if covers := len(tx.covers); covers > 0 && slices.ContainsFunc(slices.Collect(keysOf(l)), tx.covered) {
			t.Fatal("a covered key has a lock")
		}
		tx.End()
		if l.HeldByOther(2, "a", Update) || budget.Held() != 0 || len(l.mu.locks)+len(l.mu.runs)+len(l.mu.held) > 0 || l.mu.bytes != 0 {
			t.Fatalf("after the end %d locks of %d bytes are left", len(l.mu.locks), l.mu.bytes)
		}
	})
}

func keysOf(l *Locks) func(func(string) bool) {
	return func(yield func(string) bool) {
		for key := range l.Of(1) {
			if !yield(key) {
				return
			}
		}
	}
}

func TestOnWait(t *testing.T) {
	l := NewLocks(time.Minute, nil)
	waits := 0
	l.OnWait = func() { waits++; l.Release(1) }
	for id := ID(1); id <= 2; id++ {
		if err := l.Acquire(t.Context(), id, "row", Update, Block, 0); err != nil || waits != int(id-1) {
			t.Errorf("transaction %d: %d waits, %v", id, waits, err)
		}
	}
}
