package shard

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/cluster/twophase"
)

// otherShards abort what they are asked about, and note what they are told. Nobody answers for
// shard 3.
type otherShards struct {
	Peers
	mu       sync.Mutex
	resolved map[string]int
}

func (*otherShards) silent(ctx context.Context, id cluster.ShardID) error {
	if id != 3 {
		return ctx.Err()
	}
	<-ctx.Done()
	return ctx.Err()
}

func (o *otherShards) Decide(ctx context.Context, gid twophase.GID) (twophase.Outcome, error) {
	if err := o.silent(ctx, gid.Owner); err != nil {
		return twophase.Outcome{}, err
	}
	return twophase.Outcome{State: twophase.Aborted}, nil
}

func (o *otherShards) Resolve(ctx context.Context, id cluster.ShardID, gid twophase.GID, _ twophase.Outcome) error {
	if err := o.silent(ctx, id); err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.resolved[gid.String()]++
	return nil
}

// TestRecoverWhileCollecting abandons a transaction while old versions are collected, which takes
// long in a large store: that ends all the same (T11).
func TestRecoverWhileCollecting(t *testing.T) {
	s := openSlots(t, vfs.NewMem(), testSlots, func(o *Options) { o.Peers = &otherShards{} })
	defer closeShard(t, s)
	s.upkeep.Lock() // Collect gets no further
	defer s.upkeep.Unlock()
	time.Sleep(1500 * time.Millisecond)       // it has begun
	prepareRow(t, s, "hx:0:1:2", "xk", "new") // of no router, so it counts as abandoned at once
	for end := time.Now().Add(time.Minute); len(s.txns.Undecided()) > 0; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the transaction is still prepared")
		}
	}
}

// TestRecoverBesideSilentShard has transactions left undone with two shards, one of which has no
// primary: those with the other end as if it were alone, and their decisions are forgotten.
func TestRecoverBesideSilentShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const silent = 30
		peers := &otherShards{resolved: map[string]int{}}
		s := openSlots(t, vfs.NewMem(), testSlots, func(o *Options) { o.Peers = peers })
		defer closeShard(t, s)
		for i := range silent {
			prepareRow(t, s, fmt.Sprintf("hx:1:%d:3", i), fmt.Sprintf("xs%d", i), "new")
			logCommitted(t, s, fmt.Sprintf("hx:2:%d:1", i), 3, 2)
		}
		prepareRow(t, s, "hx:1:100:2", "xk", "new")
		logCommitted(t, s, "hx:2:100:1", 2)
		time.Sleep(10 * time.Second)
		if left := s.txns.Undecided(); len(left) != silent {
			t.Errorf("%d are prepared, want the %d of the silent shard", len(left), silent)
		}
		time.Sleep(shardproto.CommitKept + 2*time.Minute)
		peers.mu.Lock()
		defer peers.mu.Unlock()
		for gid, n := range peers.resolved {
			if n != 1 {
				t.Errorf("%s was told %d times", gid, n)
			}
		}
		if len(peers.resolved) != silent+1 {
			t.Errorf("%d transactions were told to the shard that answers, want %d", len(peers.resolved), silent+1)
		}
		if o, err := s.Outcome(t.Context(), "hx:2:100:1", hlc.Timestamp(0)); err != nil || o.State != twophase.Undecided {
			t.Errorf("the decision that all have heard is still running: %v, %v", o, err)
		}
	})
}
