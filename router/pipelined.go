package router

import (
	"context"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/twophase"
	"github.com/heliosdb/helios/types"
)

// In commitTwoPhasePipelined, PREPARE TRANSACTION follows the statement to each participant. The
// coordinator shard gets the statement alone, and the commit needs one more round trip, to that shard.
// If a shard fails or wants the statement to run again, the coordinator shard logs an abort, as for any
// abandoned transaction. The statement then runs again under another GID, and prepares at its commit.

// prepareOrder makes a participant's part durable.
func prepareOrder(gid twophase.GID) remote.Statement {
	return remote.Statement{SQL: shardproto.Prepare(gid), Once: true}
}

func lastError(l *link) error { return l.err }

// errRolledBack is why a prepared statement is abandoned when nothing has failed.
var errRolledBack = types.Errorf("40001", "the transaction was rolled back")

// abandon takes back a statement that was sent with its PREPAREs. Participants that hold
// intents drop them once the owner has logged the abort, in the background.
func (t *Tx) abandon(ctx context.Context, cause error) {
	t.begun = commitLater
	if len(t.order) > 1 { // else no participant was reached, and nothing is prepared
		d, _ := t.newDriver(ctx, t.name())
		effects := d.takePrepared(lastError)
		if len(effects) == 1 && effects[0].Kind == twophase.CommitOwner {
			effects = d.coordinator.Step(twophase.Event{Kind: twophase.OwnerRefused, Err: cause})
		}
		d.run(effects) // its error is the cause
	}
	t.dropLinks(ctx)
}

// dropLinks ends what is still open on the shards. Further work of the transaction gets another gid.
func (t *Tx) dropLinks(ctx context.Context) {
	for _, l := range t.links {
		l.rollback(ctx)
	}
	clear(t.links)
	t.order, t.seq, t.gidText = nil, 0, ""
}
