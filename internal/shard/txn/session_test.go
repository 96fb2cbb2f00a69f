package txn_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/types"
)

// TestSessionLocks holds that a session and its transactions never keep one another out, and
// that they wait as one: a cycle through both is a deadlock.
func TestSessionLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, l := context.Background(), txn.NewLocks(time.Second, nil)
		lock := func(id txn.ID, key string, mode txn.Mode) error {
			return l.Acquire(ctx, id, key, mode, txn.Block, 0)
		}
		const session, own, other = 10, 11, 20
		l.Join(own, session)
		for _, err := range []error{
			lock(session, "advisory", txn.Update), lock(own, "advisory", txn.Update), lock(other, "row", txn.Update),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
		if err := l.Acquire(ctx, other, "advisory", txn.Share, txn.Skip, 0); err == nil {
			t.Error("another session got the lock")
		}
		ended := make(chan error, 2)
		go func() { ended <- lock(own, "row", txn.Update) }()
		go func() { ended <- lock(other, "advisory", txn.Update) }()
		if got, want := types.CodeOf(<-ended), "40P01"; got != want {
			t.Errorf("error %q, want %q", got, want)
		}
		l.Release(own)
		l.Release(session)
		l.Release(other)
		<-ended
	})
}

// TestWeaken holds that a lock made shared lets others share it.
func TestWeaken(t *testing.T) {
	ctx, l := context.Background(), txn.NewLocks(time.Second, nil)
	if err := l.Acquire(ctx, 1, "k", txn.Update, txn.Block, 0); err != nil {
		t.Fatal(err)
	}
	l.Weaken(1, "k", txn.Share)
	if err := l.Acquire(ctx, 2, "k", txn.Share, txn.NoWait, 0); err != nil {
		t.Fatal(err)
	}
	var held []txn.ID
	for _, h := range l.List() {
		held = append(held, h.ID)
	}
	if want := []txn.ID{1, 2}; !slices.Equal(held, want) {
		t.Errorf("holders %v, want %v", held, want)
	}
}
