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

// TestSettle holds who waits for whom when a key that several have written is checked.
func TestSettle(t *testing.T) {
	const adds, takes = txn.KeyShare, txn.Share
	for _, c := range []struct {
		name    string
		writers []txn.Mode // of transactions 1, 2 …, in the order in which they came
		waits   []bool     // whether each has to wait for another one
	}{
		{"one alone", []txn.Mode{adds}, []bool{false}},
		{"the first of several", []txn.Mode{adds, adds, adds}, []bool{false, true, true}},
		{"one that takes the key away later", []txn.Mode{adds, takes}, []bool{true, true}},
		{"one that took it away before", []txn.Mode{takes, adds}, []bool{false, true}},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, l := context.Background(), txn.NewLocks(time.Hour, nil)
			for i, mode := range c.writers {
				if err := l.Acquire(ctx, txn.ID(i+1), "k", mode, txn.NoWait, 0); err != nil {
					t.Fatalf("%s: writer %d: %v", c.name, i+1, err)
				}
			}
			var got []bool
			for i := range c.writers {
				err := l.Settle(ctx, txn.ID(i+1), "k", time.Second)
				if err != nil && types.CodeOf(err) != "55P03" {
					t.Fatal(err)
				}
				got = append(got, err != nil)
			}
			if !slices.Equal(got, c.waits) {
				t.Errorf("%s: waits %v, want %v", c.name, got, c.waits)
			}
		})
	}
}

// TestSettleEnds holds that who settles a key goes on when those before it have ended, and keeps
// nobody from writing the key meanwhile.
func TestSettleEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, l := context.Background(), txn.NewLocks(time.Hour, nil)
		write := func(id txn.ID) {
			if err := l.Acquire(ctx, id, "k", txn.KeyShare, txn.NoWait, 0); err != nil {
				t.Errorf("%d cannot write: %v", id, err)
			}
		}
		write(1)
		write(2)
		done := make(chan error, 1)
		go func() { done <- l.Settle(ctx, 2, "k", 0) }()
		synctest.Wait()
		write(3)
		select {
		case err := <-done:
			t.Fatalf("it did not wait: %v", err)
		default:
		}
		l.Release(1)
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}
