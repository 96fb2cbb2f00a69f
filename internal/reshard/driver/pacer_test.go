package driver

import (
	"context"
	"errors"
	"testing"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/reshard"
)

func TestRetriedMoveKeepsUp(t *testing.T) {
	p, job := newPacer(nil), &reshard.Job{Parallel: true}
	moves := []*reshard.Move{{ID: 1, From: 1, To: 2}, {ID: 2, From: 1, To: 3}}
	for _, m := range moves {
		p.add(m)
	}
	moves[1].Retries++
	p.report(moves[1])
	if first, retried := p.rate(job, moves[0]), p.rate(job, moves[1]); first != 1e5 || retried != 8e6 {
		t.Errorf("the rates are %d and %d", first, retried)
	}
}

// TestTargetRate has two moves share a target, while no shard reports its clients.
func TestTargetRate(t *testing.T) {
	silent := &Options{Query: func(context.Context, cluster.ShardID, string, ...string) (string, error) {
		return "", errors.New("timeout")
	}}
	for want, other := range map[int64]reshard.Move{2e6: {}, 16e6: {Retries: 1}, 8e6: {Size: 1920e6}} {
		p, m := newPacer(silent), &reshard.Move{ID: 1, From: 1, To: 3}
		other.ID, other.From, other.To = 2, 1, 3
		p.add(m)
		p.add(&other)
		if got := p.targetRate(t.Context(), &reshard.Job{Parallel: true}, m); got != want {
			t.Errorf("beside %+v: %d, want %d", other, got, want)
		}
	}
}
