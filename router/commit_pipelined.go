package router

import (
	"context"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// In commitTwoPhasePipelined, PREPARE TRANSACTION follows the statement to each participant. The
// coordinator shard gets the statement alone, and the commit needs one more round trip, to that shard.
// If a shard fails or wants the statement to run again, the coordinator shard logs an abort, as for any
// abandoned transaction. The statement then runs again under another GID, and prepares at its commit.

// prepareRequest returns the PREPARE TRANSACTION statement for gid.
func prepareRequest(gid twophase.GID) remote.Statement {
	return remote.Statement{SQL: shardproto.Prepare(gid), Once: true}
}

func lastError(l *link) error { return l.err }

// errRolledBack is the cause given to Tx.abandon when a transaction with pipelined PREPAREs is rolled back
// without a failure.
var errRolledBack = types.Errorf("40001", "the transaction was rolled back")

// abandon aborts a statement that was sent with pipelined PREPAREs, and drops the transaction's links.
// Prepared participants discard their intents in the background, once the coordinator shard has logged the
// abort.
func (t *Tx) abandon(ctx context.Context, cause error) {
	t.begun = commitLater
	if len(t.order) > 1 { // else no participant was reached, and nothing is prepared
		d, _ := t.newDriver(ctx, t.fullGID())
		effects := d.takePrepared(lastError)
		if len(effects) == 1 && effects[0].Kind == twophase.CommitOwner {
			effects = d.coordinator.Step(twophase.Event{Kind: twophase.OwnerRefused, Err: cause})
		}
		d.run(effects) // it returns cause
	}
	t.dropLinks(ctx)
}

// dropLinks rolls back whatever is still open on the shards, and releases all links. Further work of the
// transaction gets another GID.
func (t *Tx) dropLinks(ctx context.Context) {
	for _, l := range t.links {
		l.rollback(ctx)
	}
	clear(t.links)
	t.order, t.seq, t.gidText = nil, 0, ""
}

// commitRequest returns the COMMIT that is pipelined after the last write of an autocommit statement on one
// shard.
func commitRequest(m *cluster.Map) shardRequest {
	return shardRequest{Context: shardproto.Context{Versions: shardproto.Versions{Ownership: m.Ownership}}, Statement: remote.Statement{SQL: "COMMIT"}, bare: true}
}

// coverLinks reports whether the batch, which is the last of an autocommit statement, can carry the commit
// although the statement's earlier requests have taken locks. If so, it adds the shards of those requests to
// the batch, so that the commit reaches every shard of the transaction.
func (w *writeBatch) coverLinks() bool {
	t := w.s.t
	if w.copies || t.preparesAtCommit {
		return false
	}
	for id, x := range w.shards {
		if t.links[id] == nil || x.awaitsAnswer() || x.bytes() > shardproto.StagedBytesMax {
			return false
		}
	}
	if _, stageable := t.stagedGID(); len(t.links) > 1 && (!stageable || !w.s.attempt.tryOptimistic()) {
		return false
	}
	for id := range t.links {
		if w.shards[id] == nil {
			w.shards[id] = &shardBatch{}
		}
	}
	return true
}

// endsOn reports whether the Gather is the last write of an autocommit statement that has locked rows on shard
// id and on no other, so that its request can carry the COMMIT. It is false for a write without RETURNING,
// whose row count the shard's log could not supply after a lost reply (I15).
func (gr *gatherRows) endsOn(id cluster.ShardID) bool {
	s := gr.s
	return !gr.count && s.autocommit && s.t.serial == nil && len(s.t.links) == 1 && s.t.links[id] != nil && endsStatement(s.q.Root, gr.g)
}
