package driver

import (
	"testing"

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
	if first, retried := p.rate(job, moves[0]), p.rate(job, moves[1]); first != 1e6 || retried != 8e6 {
		t.Errorf("the rates are %d and %d", first, retried)
	}
}
