package txn

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/types"
)

// overflowing returns a lock table in which the keys that begin with "r" overflow, and its count of open files.
func overflowing(budget *Budget, bytes int64) (l *Locks, open *int) {
	l, open = NewLocks(time.Second, budget), new(int)
	l.Overflow = Overflow{
		Admits: func(key string) bool { return key[0] == 'r' }, Ordered: isOrdered, Bytes: bytes,
		Open: func() (*storage.Scratch, error) {
			*open++
			return storage.OpenSmallScratch(vfs.NewMem(), "locks", slog.New(slog.DiscardHandler))
		},
		Discard: func(files *storage.Scratch) { *open--; files.Close() },
	}
	return l, open
}

func isOrdered(key string) bool { return key[len(key)-1]%2 == 0 }

// holdersOf lists a key's holders: by arrival if the key is ordered, and otherwise by ID.
func holdersOf(l *Locks, key string) []ID {
	ids := l.Holders(key)
	if !isOrdered(key) {
		slices.Sort(ids)
	}
	return ids
}

func overflowEarly(t *testing.T) {
	most, least := tableLocksMost, lockLogLeast
	tableLocksMost, lockLogLeast = 3, 200
	t.Cleanup(func() { tableLocksMost, lockLogLeast = most, least })
}

func rowKey(i int) string { return fmt.Sprintf("r%d", i) } // some are prefixes of others

// lockRows locks the rows from one number to before another.
func lockRows(t *testing.T, tx *Tx, from, to int, mode Mode) (err error) {
	for i := from; i < to && err == nil; i++ {
		err = tx.Lock(t.Context(), []byte(rowKey(i)), mode, Block, 0)
	}
	return err
}

// loggedLocks returns the locks that a new primary would take for a transaction.
func loggedLocks(t *rapid.T, tx *Tx) map[string]Mode {
	locks := map[string]Mode{}
	if err := tx.Parts(nil, nil, 50, func(b *storage.Batch) error {
		for op := range b.Ops() {
			if _, weaker := locks[string(op.Key)]; op.Kind == storage.OpLock {
				locks[string(op.Key)] = Mode(op.Strength)
			} else if !weaker {
				locks[string(op.Key)] = Update
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return locks
}

// drawLockStep returns something for a transaction to do, which reports what it has seen.
func drawLockStep(t *rapid.T) func(*Tx) string {
	kind, from, count := rapid.IntRange(0, 9).Draw(t, "kind"), rapid.IntRange(0, 60).Draw(t, "row"), rapid.IntRange(1, 12).Draw(t, "rows")
	mode, name := Mode(rapid.IntRange(0, 3).Draw(t, "mode")), fmt.Sprint(from%2)
	return func(tx *Tx) string {
		var seen strings.Builder
		switch key := rowKey(from); kind {
		case 3, 4:
			tx.Savepoint(name)
		case 5, 6:
			tx.RollbackTo(name)
		case 7:
			if !tx.locks.HeldByOther(tx.ID, key, Update) {
				fmt.Fprint(&seen, tx.LockNew(t.Context(), []string{key}), tx.PutNew(key, nil))
			}
		case 8: // removes a grip from before the savepoints
			table := fmt.Appendf(nil, "t%d", tx.ID)
			fmt.Fprint(&seen, tx.Lock(t.Context(), table, Update, NoWait, 0), tx.Lock(t.Context(), fmt.Appendf(nil, "%s-%d", table, mode), Update, NoWait, 0))
			tx.Cover(table, fmt.Appendf(nil, "%s-%d", table, from%4))
		default:
			for i := from; i < from+count; i++ {
				fmt.Fprint(&seen, tx.Lock(t.Context(), []byte(rowKey(i)), mode, Skip, 0), holdersOf(tx.locks, rowKey(i)))
			}
		}
		return seen.String()
	}
}

// TestOverflowChangesNoAnswer runs the same transactions on a lock table that overflows and on one that does not.
func TestOverflowChangesNoAnswer(t *testing.T) {
	overflowEarly(t)
	rapid.Check(t, func(t *rapid.T) {
		l, open := overflowing(drawBudget(t), 0)
		plain := NewLocks(0, nil)
		var pairs [][2]*Tx
		for id := range ID(3) {
			pairs = append(pairs, [2]*Tx{New(id+1, nil, l, Options{}), New(id+1, nil, plain, Options{})})
		}
		for range 40 {
			pair, step := pairs[rapid.IntRange(0, 2).Draw(t, "transaction")], drawLockStep(t)
			if got, want := step(pair[0]), step(pair[1]); got != want {
				t.Fatalf("got %s, want %s", got, want)
			}
		}
		for _, pair := range slices.Backward(pairs) {
			if got, want := loggedLocks(t, pair[0]), loggedLocks(t, pair[1]); !maps.Equal(got, want) {
				t.Fatalf("logged %v, want %v", got, want)
			}
			pair[0].End()
		}
		if len(l.mu.locks)+len(l.mu.overflows)+*open != 0 || l.mu.bytes != 0 {
			t.Fatalf("%d locks, %d files and %d bytes are left", len(l.mu.locks), *open, l.mu.bytes)
		}
	})
}

// TestWaitForSpilledLock covers a wait, a deadlock, a savepoint and a deferred key.
func TestWaitForSpilledLock(t *testing.T) {
	overflowEarly(t)
	synctest.Test(t, func(t *testing.T) {
		l, _ := overflowing(nil, 0)
		defer l.Reset(nil)
		large, small := New(1, nil, l, Options{}), New(2, nil, l, Options{})
		want := func(err error, code string, waiting int) {
			t.Helper()
			time.Sleep(time.Minute)
			if (err != nil || code != "") && types.CodeOf(err) != code || l.Waiting() != waiting {
				t.Fatalf("got %v and %d waiters, want %q and %d", err, l.Waiting(), code, waiting)
			}
		}
		want(lockRows(t, large, 0, 50, KeyShare), "", 0)
		large.Savepoint("s")
		want(lockRows(t, large, 0, 50, Update), "", 0)
		done := make(chan error, 1)
		go func() { done <- errors.Join(lockRows(t, small, 99, 100, Update), lockRows(t, small, 20, 21, KeyShare)) }()
		want(nil, "", 1)
		want(lockRows(t, large, 20, 21, Update), "", 1)
		want(lockRows(t, large, 99, 100, Update), "40P01", 1)
		large.RollbackTo("s")
		want(<-done, "", 0)
		go func() { done <- small.Settle(t.Context(), rowKey(20)) }()
		want(large.Settle(t.Context(), rowKey(20)), "", 1)
		large.End()
		want(<-done, "", 0)
	})
}

// TestUpgradeOfSharedOverflow has two transactions strengthen a lock that both have spilled.
func TestUpgradeOfSharedOverflow(t *testing.T) {
	overflowEarly(t)
	synctest.Test(t, func(t *testing.T) {
		l, _ := overflowing(nil, 0)
		defer l.Reset(nil)
		a, b := New(1, nil, l, Options{}), New(2, nil, l, Options{})
		if err := errors.Join(lockRows(t, a, 0, 50, Share), lockRows(t, b, 0, 50, Share)); err != nil {
			t.Fatal(err)
		}
		done := make(chan error, 1)
		go func() { done <- lockRows(t, a, 21, 22, Update) }()
		time.Sleep(time.Minute)
		if err := lockRows(t, b, 21, 22, Update); types.CodeOf(err) != "40P01" {
			t.Errorf("got %v, want a deadlock", err)
		}
		b.End()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// TestLockMemoryIsBounded takes locks that would need ten times the budget in the table.
func TestLockMemoryIsBounded(t *testing.T) {
	const limit, rows = 2 << 20, 140_000
	for _, c := range []struct {
		name      string
		others    int64
		diskFails bool
	}{
		{name: "alone"},
		{name: "short of memory", others: limit/4*3 + 1},
		{name: "full", others: limit + 1},
		{name: "without a disk", diskFails: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			budget := NewBudget(limit)
			budget.held.Store(c.others)
			l, open := overflowing(budget, limit/8) // more than the others leave, unless it spills early
			if c.diskFails {
				l.Overflow.Open = func() (*storage.Scratch, error) { return nil, errors.New("no space") }
			}
			tx := New(1, nil, l, Options{})
			if err := lockRows(t, tx, 0, rows, Update); c.diskFails && types.CodeOf(err) != "53200" || !c.diskFails && err != nil {
				t.Errorf("got %v", err)
			}
			before := l.mu.bytes
			for i := 0; i < tx.Locks(); i += 100 {
				if err := l.Acquire(t.Context(), 2, rowKey(i), KeyShare, Skip, 0); !errors.Is(err, ErrSkipped) || l.mu.bytes != before {
					t.Fatalf("row %d: %v, and %d bytes more", i, err, l.mu.bytes-before)
				}
			}
			if tx.End(); budget.Held() != c.others || *open != 0 {
				t.Errorf("%d bytes and %d files are left", budget.Held()-c.others, *open)
			}
		})
	}
}

// BenchmarkManyLocks locks a million new rows, in one slot and over many.
func BenchmarkManyLocks(b *testing.B) {
	for _, slots := range []int{1, 1024} {
		keys := make([]string, 1<<20)
		for i := range keys {
			keys[i] = fmt.Sprintf("r0001%04d%08d", i%slots, i)
		}
		b.Run(fmt.Sprint(slots, " slots"), func(b *testing.B) {
			for b.Loop() {
				l, _ := overflowing(nil, 16<<20)
				tx := New(1, nil, l, Options{})
				for batch := range slices.Chunk(keys, 1024) {
					if err := tx.LockNew(b.Context(), batch); err != nil {
						b.Fatal(err)
					}
				}
				tx.End()
			}
		})
	}
}
