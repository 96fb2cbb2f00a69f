package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// TestView holds that a transaction reads its own writes over the snapshot, in order and
// against it, with savepoints undone, as they are now and as they were; whether they are all
// in memory or some in files.
func TestView(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, err := storage.Open(storage.Options{FS: vfs.NewMem(), Dir: "db"})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		key := rapid.Custom(func(t *rapid.T) string {
			return rapid.SampledFrom([]string{"k", "table1-", "table2-"}).Draw(t, "table") + fmt.Sprint(rapid.IntRange(0, 5).Draw(t, "key"))
		})
		model := map[string]string{}
		var b storage.Batch
		for range rapid.IntRange(0, 8).Draw(t, "stored") {
			k := key.Draw(t, "k")
			b.Put([]byte(k), []byte("old"+k))
			model[k] = "old" + k
		}
		if err := s.Apply(storage.Position{Term: 1, LSN: wal.LSN(10)}, storage.Commit(5, &b)); err != nil {
			t.Fatal(err)
		}
		sn := s.Snapshot(5, nil)
		defer sn.Close()
		o := Options{MaxBytes: rapid.SampledFrom([]int64{1 << 20, 1, 300}).Draw(t, "memory")}
		o.Spill = func() (*storage.Scratch, error) { return storage.OpenScratch(vfs.NewMem(), "scratch", nil) }
		budget := drawBudget(t)
		locks := NewLocks(time.Second, budget)
		if budget != nil {
			defer neighbour(t, 2, locks, o.Spill).End()
		}
		tx := New(1, s, locks, o)
		defer tx.End()
		type moment struct {
			view  View
			model map[string]string
		}
		var saved []map[string]string
		var moments []moment // one for each savepoint
		for i := range rapid.IntRange(0, 30).Draw(t, "ops") {
			k := key.Draw(t, "k")
			switch rapid.IntRange(0, 6).Draw(t, "op") {
			case 6:
				keys := slices.Compact(slices.Sorted(slices.Values(rapid.SliceOfN(key, 0, 4).Draw(t, "sorted"))))
				end := rapid.SampledFrom([]error{nil, errors.ErrUnsupported}).Draw(t, "end")
				got := tx.PutSorted(rapid.SampledFrom([]int64{0, sortedSpillBytes}).Draw(t, "size"), func(put PutFunc) (err error) {
					for _, k := range keys {
						model[k] = fmt.Sprint(i)
						err = errors.Join(err, put([]byte(k), []byte(model[k]), 0))
					}
					return cmp.Or(err, end)
				})
				if !errors.Is(got, end) {
					t.Fatalf("PutSorted: %v, want %v", got, end)
				}
			case 0, 1, 5:
				model[k] = fmt.Sprint(i)
				err = tx.Put([]byte(k), []byte(model[k]))
			case 2:
				delete(model, k)
				err = tx.Delete([]byte(k))
			case 3:
				saved = append(saved, maps.Clone(model))
				tx.Savepoint(fmt.Sprint("s", len(saved)))
				moments = append(moments, moment{View{Snapshot: sn, Tx: tx, Before: tx.Before(tx.Mark())}, maps.Clone(model)})
			case 4:
				if len(saved) > 0 {
					n := rapid.IntRange(1, len(saved)).Draw(t, "to")
					if !tx.RollbackTo(fmt.Sprint("s", n)) {
						t.Fatalf("savepoint s%d is gone", n)
					}
					saved, moments = saved[:n], moments[:n]
					model = maps.Clone(saved[n-1])
				}
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if budget != nil {
			defer neighbour(t, 3, locks, o.Spill).End()
		}
		for _, m := range append(moments, moment{View{Snapshot: sn, Tx: tx}, model}) {
			m.view.compare(t, m.model)
			for range 3 {
				k := key.Draw(t, "asked")
				changed, err := tx.Before(Mark{}).Changed([]byte(k))
				if _, own, _ := tx.buf.get([]byte(k), now); changed != own || err != nil {
					t.Fatalf("%s changed: %v %v, want %v", k, changed, err, own)
				}
			}
		}
	})
}

// drawBudget returns no budget, or one that others have filled, so that spills share their stores.
func drawBudget(t *rapid.T) *Budget {
	if !rapid.Bool().Draw(t, "full") {
		return nil
	}
	b := NewBudget(1 << 30)
	b.held.Store(2 << 30)
	return b
}

// neighbour returns a transaction that has spilled some of the keys of TestView.
func neighbour(t *rapid.T, id ID, locks *Locks, spill func() (*storage.Scratch, error)) *Tx {
	tx := New(id, nil, locks, Options{MaxBytes: 1, Spill: spill})
	for _, key := range []string{"k0", "k3", "table1-2", "table2-5"} {
		if err := tx.Put([]byte(key), []byte("foreign")); err != nil {
			t.Fatal(err)
		}
	}
	return tx
}

// compare holds a view against what is in it.
func (v View) compare(t *rapid.T, model map[string]string) {
	lo := rapid.SampledFrom([]string{"", "k3", "table1", "table2-2"}).Draw(t, "lo")
	var want, got []string
	for k, value := range model {
		if k >= lo {
			want = append(want, k+"="+value)
		}
		if r, ok, err := v.Get([]byte(k)); err != nil || !ok || string(r.Value) != value {
			t.Fatalf("get %s: %q %v %v, want %q", k, r.Value, ok, err, value)
		}
	}
	slices.Sort(want)
	reverse := rapid.Bool().Draw(t, "reverse")
	if reverse {
		slices.Reverse(want)
	}
	it := v.Scan([]byte(lo), []byte("u"), reverse)
	for it.Next() {
		got = append(got, string(it.Row().Key)+"="+string(it.Row().Value))
	}
	if err := it.Close(); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
	compareGather(t, v.Scan([]byte(lo), []byte("u"), reverse), rapid.IntRange(1, 4).Draw(t, "rows at once"), want)
}

// compareGather reads the rows whose keys do not end in 1 by Gather; want has all, as key=value.
func compareGather(t *rapid.T, it *Iterator, n int, want []string) {
	values, from := storage.Values{}, 0
	wanted := func(key []byte) bool { return key[len(key)-1] != '1' }
	for it.Gather(&values, n, wanted) {
	}
	if err := it.Close(); err != nil {
		t.Fatal(err)
	}
	for _, end := range values.Ends {
		for len(want) > 0 && strings.Contains(want[0], "1=") {
			want = want[1:]
		}
		if got := string(values.Bytes[from:end]); len(want) == 0 || !strings.HasSuffix(want[0], "="+got) {
			t.Fatalf("gathered %q, want the first of %v", got, want)
		}
		want, from = want[1:], end
	}
	if slices.ContainsFunc(want, func(s string) bool { return !strings.Contains(s, "1=") }) {
		t.Fatalf("did not gather %v", want)
	}
}

// TestConflict: under the lock a newer version is an error, an older one is not.
func TestConflict(t *testing.T) {
	s, err := storage.Open(storage.Options{FS: vfs.NewMem(), Dir: "db"})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var b storage.Batch
	b.Put([]byte("k"), []byte("v"))
	b.PutMoved([]byte("m"), []byte("v"), hlc.Timestamp(3))
	if err := s.Apply(storage.Position{Term: 1, LSN: 10}, storage.Commit(7, &b)); err != nil {
		t.Fatal(err)
	}
	tx := New(1, s, NewLocks(time.Second, nil), Options{})
	defer tx.End()
	var newer *NewerError
	if err := tx.Lock(t.Context(), []byte("k"), Update, Block, 6); !errors.As(err, &newer) || newer.Time != 7 {
		t.Errorf("got %v, want a newer version at 7", err)
	}
	if err := tx.Lock(t.Context(), []byte("k"), Update, Block, 7); err != nil {
		t.Errorf("got %v, want none", err)
	}
	if err := tx.Lock(t.Context(), []byte("m"), Update, Block, 6); err != nil {
		t.Errorf("a moved row conflicts with its move: %v", err)
	}
}

func TestLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLocks(time.Second, nil)
		ctx := t.Context()
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		must(l.Acquire(ctx, 1, "a", Share, Block, 0))
		must(l.Acquire(ctx, 2, "a", KeyShare, Block, 0))
		if got, want := types.CodeOf(l.Acquire(ctx, 3, "a", Update, NoWait, 0)), "55P03"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if err := l.Acquire(ctx, 3, "a", Update, Skip, 0); !errors.Is(err, ErrSkipped) {
			t.Errorf("got %v, want ErrSkipped", err)
		}
		if got, want := types.CodeOf(l.Acquire(ctx, 3, "a", Update, Block, 10*time.Millisecond)), "55P03"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		done := make(chan error)
		go func() { done <- l.Acquire(ctx, 3, "a", Update, Block, 0) }()
		synctest.Wait()
		l.Release(1)
		l.Release(2)
		must(<-done)

		// A cycle of two: the one whose check comes first is the victim, the other goes on.
		must(l.Acquire(ctx, 4, "b", Update, Block, 0))
		go func() { done <- l.Acquire(ctx, 3, "b", Update, Block, 0) }()
		synctest.Wait()
		time.Sleep(100 * time.Millisecond)
		other := make(chan error)
		go func() { other <- l.Acquire(ctx, 4, "a", Update, Block, 0) }()
		if got, want := types.CodeOf(<-done), "40P01"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		l.Release(3)
		must(<-other)

		// A lock that became stronger after a savepoint is as weak again when that is taken back.
		must(l.Acquire(ctx, 6, "c", KeyShare, Block, 0))
		mark := l.Mark(6)
		must(l.Acquire(ctx, 6, "c", Share, Block, 0))
		must(l.Acquire(ctx, 6, "c", Update, Block, 0))
		l.ReleaseSince(6, mark)
		must(l.Acquire(ctx, 7, "c", NoKeyUpdate, NoWait, 0))

		// Who waits for a row keeps out whoever comes later in turn, and no other.
		go func() { done <- l.Acquire(ctx, 8, "c", Update, Block, 0) }()
		synctest.Wait()
		if got, want := types.CodeOf(l.Acquire(ctx, 9, "c", KeyShare, NoWait, 0)), "55P03"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		must(l.Acquire(ctx, 9, "c", KeyShare, NoWait|Pass, 0))
		l.Release(6)
		l.Release(7)
		l.Release(9)
		must(<-done)

		// A cancelled wait leaves no trace.
		short, cancel := context.WithCancel(ctx)
		go func() { done <- l.Acquire(short, 5, "a", Share, Block, 0) }()
		synctest.Wait()
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want canceled", err)
		}
		// A reset answers whoever waits.
		go func() { done <- l.Acquire(ctx, 5, "a", Share, Block, 0) }()
		synctest.Wait()
		gone := errors.New("no longer primary")
		l.Reset(gone)
		if err := <-done; !errors.Is(err, gone) {
			t.Errorf("got %v, want %v", err, gone)
		}
		l.Reset(nil)
		must(l.Acquire(ctx, 6, "a", Update, Block, 0))
	})
}

// TestKeepWriteTime: a row that keeps its write time is held once, and a savepoint takes the time back.
func TestKeepWriteTime(t *testing.T) {
	tx, key := New(1, nil, NewLocks(time.Second, nil), Options{}), []byte("k")
	defer tx.End()
	keep := func(written hlc.Timestamp) {
		if err := tx.KeepWriteTime(key, written); err != nil {
			t.Fatal(err)
		}
	}
	if err := tx.Put(key, []byte("row")); err != nil {
		t.Fatal(err)
	}
	keep(7)
	if tx.Bytes() != 4 {
		t.Errorf("%d bytes are held", tx.Bytes())
	}
	tx.Savepoint("a")
	keep(9)
	tx.RollbackTo("a")
	if row, _, err := (View{Tx: tx}).Get(key); row.Written != 7 || string(row.Value) != "row" {
		t.Errorf("%+v, %v", row, err)
	}
}
