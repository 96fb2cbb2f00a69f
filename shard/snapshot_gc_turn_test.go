package shard

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
)

// TestErasureGivesUpBehindRound has a round of the collector outlast the statement that waits for it.
func TestErasureGivesUpBehindRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openShard(t, vfs.NewMem())
		defer closeShard(t, s)
		if err := s.collector.takeTurn(t.Context()); err != nil {
			t.Fatal(err)
		}
		defer s.collector.endTurn()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := erase(ctx, s, shardproto.Erasure{Follows: true}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want the end of the statement", err)
		}
	})
}
