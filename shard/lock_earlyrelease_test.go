package shard

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/txn"
)

const releasedRow = "r0000unitkey"

// releasedEarly returns a shard on which a transaction has written releasedRow and committed. Its RESOLVE
// record is appended, and is not committed before end is called.
func releasedEarly(t *testing.T) (s *Shard, committed hlc.Timestamp, end func()) {
	s = leadReplicated(t)
	waits(t, s, "the prepare", func() error {
		_, err := writeRow(t, s, releasedRow, "first").logPrepare(t.Context(), "hx:1:1:2")
		return err
	})
	committed, resolved := soon(s), make(chan error, 1)
	syncs := s.log.Stats().Syncs
	go func() {
		resolved <- s.txns.ResolveEarly(context.WithoutCancel(t.Context()), "hx:1:1:2", twophase.Outcome{State: twophase.Committed, Time: committed})
	}()
	if synctest.Wait(); len(resolved) > 0 || s.log.Stats().Syncs != syncs {
		t.Error("the resolution has forced a sync, or was acknowledged before it was durable")
	}
	return s, committed, func() {
		s.Advance(s.log.End())
		if err := <-resolved; err != nil || s.store().HasMarked() {
			t.Errorf("the resolution ends with %v; still marked: %v", err, s.store().HasMarked())
		}
		closeShard(t, s)
	}
}

// releasedIntentsCount: the next writer gets the lock at once, and must not overwrite the row unseen.
func releasedIntentsCount(t *testing.T) {
	s, committed, end := releasedEarly(t)
	defer end()
	tx, key := txn.New(txn.ID(s.txids.Add(1)), s.store(), s.locks, txn.Options{}), []byte(releasedRow)
	defer tx.End()
	_, err := tx.LockRow(t.Context(), key, txn.Update, txn.NoWait, s.Visible())
	if newer, ok := errors.AsType[*txn.NewerError](err); !ok || newer.Time != committed {
		t.Errorf("a write at an older snapshot: %v, want a conflict with %v", err, committed)
	}
	if value, _, err := tx.Newest(key); string(value) != "first" || err != nil {
		t.Errorf("the newest row is %q, %v", value, err)
	}
	there, err := tx.Exists()
	if err != nil {
		t.Fatal(err)
	}
	defer there.Close()
	if exists, err := there.Row(key); !exists || err != nil {
		t.Errorf("a bulk insert finds no row: %v", err)
	}
}

// releasePushes: the next writer commits above the released transaction, and one sync serves both.
func releasePushes(t *testing.T) {
	s, committed, end := releasedEarly(t)
	defer end()
	syncs := s.log.Stats().Syncs
	waits(t, s, "the next commit", func() error {
		ts, err := commitRow(t, s, releasedRow)
		if ts <= committed {
			t.Errorf("a commit at %v, want one above %v", ts, committed)
		}
		return err
	})
	if got := s.log.Stats().Syncs - syncs; got != 1 {
		t.Errorf("%d syncs for the resolution and the next commit", got)
	}
}
