package txntable

import (
	"context"
	"testing"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/types"
)

// restartedParticipant has a participant answer before it has applied its PREPARE record, for longer
// than decisions are kept. The coordinator shard must not count the commit as delivered.
func restartedParticipant(t *testing.T) {
	run(t, func(t *testing.T, coordinator, participant *node) {
		p := participant.prepare(ofRouter)
		coordinator.Clock.Observe(p.At)
		_, err := coordinator.commit(ofRouter, 2)
		coordinator.check(err)

		peers := coordinator.o.Peers.(nodes)
		peers[2] = peers.start(t, 2)
		peers[2].Locked(func() { peers[2].Pipeline.StepDownLocked() })
		age(t, coordinator)

		peers[2] = participant
		participant.Recover(t.Context())
		if o, _ := participant.Resolved(p); o.State != twophase.Committed {
			t.Errorf("the participant has resolved a committed transaction as %v", o)
		}
	})
}

// aborts lists the transactions whose abort the node keeps.
func (n *node) aborts() (gids []string) {
	n.Locked(func() {
		for gid, d := range n.decided {
			if d.outcome.State == twophase.Aborted {
				gids = append(gids, gid)
			}
		}
	})
	return gids
}

// age lets hours pass, in which the nodes run their recovery.
func age(t *testing.T, nodes ...*node) {
	for range 3 {
		time.Sleep(time.Hour)
		for _, n := range nodes {
			n.check(n.Pipeline.RaiseCeiling(t.Context()))
			n.Recover(t.Context())
		}
	}
}

// pausedRouter has a router stand still for hours between two requests of one commit. The first
// shard has rolled back by then, so the second must refuse.
func pausedRouter(t *testing.T) {
	run(t, func(t *testing.T, second, first *node) {
		const staged = "hs:7:2:1.2"
		first.prepare(ofRouter)
		first.prepare(staged)
		age(t, first, second)
		second.restart()
		age(t, first, second)
		_, err := second.commit(ofRouter, 2)
		wantCode(t, err, "40001")
		_, err = second.tryPrepare(staged)
		wantCode(t, err, "40001")

		second.Delivered([]string{ofRouter, staged})
		if age(t, second); second.Decisions() > 0 {
			t.Errorf("%d aborts are kept although their router knows them", second.Decisions())
		}
	})
}

// slowPeers delays the question for an outcome until before has returned.
type slowPeers struct {
	Peers
	before func()
}

func (p slowPeers) Outcome(ctx context.Context, gid twophase.GID, at hlc.Timestamp) (twophase.Outcome, error) {
	p.before()
	return p.Peers.Outcome(ctx, gid, at)
}

// slowReader has a reader's question arrive when the commit is delivered and forgotten.
func slowReader(t *testing.T) {
	run(t, func(t *testing.T, coordinator, participant *node) {
		p := participant.prepare(ofRouter)
		coordinator.Clock.Observe(p.At)
		ts, err := coordinator.commit(ofRouter, 2)
		coordinator.check(err)
		participant.o.Peers = slowPeers{participant.o.Peers, func() { age(t, coordinator) }}
		participant.wantState(twophase.Committed)(participant.Lookup(t.Context(), p, ts))
	})
}

// laggingPeers is the view of a standby whose primary has closed a timestamp.
type laggingPeers struct {
	Peers
	closed hlc.Timestamp
}

func (p laggingPeers) PushClock(_ context.Context, _ twophase.ShardID, least hlc.Timestamp) (hlc.Timestamp, error) {
	return max(p.closed, least), nil
}

// TestLaggingStandby has a standby meet an intent whose commit the coordinator shard has forgotten. It
// must wait for its primary's RESOLVE record, and not skip the row.
func TestLaggingStandby(t *testing.T) {
	run(t, func(t *testing.T, _, standby *node) {
		p := standby.prepare(ofRouter)
		closed := p.At + 1000
		standby.o.Peers = laggingPeers{standby.o.Peers, closed}
		standby.Locked(func() { standby.Pipeline.StepDownLocked(); standby.Pipeline.NoteClosedLocked(closed) })
		if o, err := standby.Lookup(t.Context(), p, closed); types.CodeOf(err) != "57P03" {
			t.Errorf("a standby that never catches up answers %v, %v", o, err)
		}
		time.AfterFunc(catchUpMax/2, func() {
			standby.BeginResolution(ofRouter, p.At+1)
			standby.Locked(func() { standby.Pipeline.NoteClosedLocked(closed + 1); standby.Pipeline.AnnounceLocked() })
		})
		standby.wantState(twophase.Committed)(standby.Lookup(t.Context(), p, closed))
	})
}
