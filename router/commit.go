package router

import (
	"cmp"
	"context"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/remote"
)

// commitKind is how a transaction commits. chooseCommit selects it.
type commitKind uint8

const (
	// commitLater is the choice for a statement that leaves the commit to Tx.Commit.
	commitLater commitKind = iota
	// commitNothing ends a transaction without work on any shard.
	commitNothing
	// commitOnePhase sends COMMIT to the only shard, which logs one record (T9).
	commitOnePhase
	// commitTwoPhase has the participants prepare. The transaction has committed once the coordinator shard,
	// the first of Tx.order, has logged its decision (T10).
	commitTwoPhase
	// commitParallel has all shards prepare at once. The transaction has committed once every PREPARE record
	// is durable. If the router dies, readers and recovery count those records (T29).
	commitParallel

	// An autocommit statement is all of its transaction, so its last requests can carry the first round
	// of each of the three kinds above. That saves a round trip.
	commitOnePhasePipelined
	commitTwoPhasePipelined
	commitParallelPipelined
)

// commitMoment is the point in a transaction at which chooseCommit is called.
type commitMoment uint8

const (
	midTransaction commitMoment = iota // more requests may follow
	withLastWrite                      // the requests that it is about to send end an autocommit statement
	atCommit
)

// commitFacts is all that the choice of a commitKind depends on.
type commitFacts struct {
	moment commitMoment
	shards int // that the requests write or, at the commit, that the transaction has worked on

	// stageable says that the transaction meets the conditions of a parallel commit: see Tx.stagedGID.
	stageable bool
	// validates says that other shards must first validate what a serializable transaction has read there.
	validates bool
	// preparesAtCommit rules out a pipelined PREPARE: see Tx.preparesAtCommit.
	preparesAtCommit bool
}

// chooseCommit returns the kind with the fewest round trips that the facts permit.
func chooseCommit(f commitFacts) commitKind {
	pipelined := f.moment == withLastWrite
	switch {
	case f.moment == midTransaction, pipelined && f.shards == 1 && f.validates, pipelined && f.shards > 1 && f.preparesAtCommit:
		return commitLater
	case f.shards == 0:
		return commitNothing
	case f.shards == 1 && pipelined:
		return commitOnePhasePipelined
	case f.shards == 1:
		return commitOnePhase
	case f.stageable && pipelined:
		return commitParallelPipelined
	case f.stageable:
		return commitParallel
	case pipelined:
		return commitTwoPhasePipelined
	}
	return commitTwoPhase
}

// commitFacts returns the facts for the statement's next write, which goes to the given number of shards. last
// says that no other write of the statement follows.
func (s *statement) commitFacts(shards int, last bool) commitFacts {
	f := commitFacts{shards: shards, preparesAtCommit: s.t.preparesAtCommit}
	if last && s.autocommit {
		f.moment, f.validates = withLastWrite, s.t.serial != nil && s.linked()
	}
	return f
}

// Commit commits and ends the transaction. If its only statement has already committed, nothing is left to
// send.
func (t *Tx) Commit(ctx context.Context) error {
	t.closeStreams()
	if t.serial != nil {
		if err := t.endReads(ctx); err != nil {
			return t.refusePrepare(ctx, err)
		}
	}
	if t.concurrent && t.draft != nil {
		if err := t.finalizeDDL(ctx); err != nil {
			return t.refusePrepare(ctx, err)
		}
	}
	if t.begun == commitLater && len(t.order) > 0 {
		if err := t.s.draws.validate(ctx, &t.r.o); err != nil {
			return t.refusePrepare(ctx, err)
		}
	}
	defer t.end()
	err := t.commit(ctx)
	if err == nil && t.ddl {
		for _, seq := range t.made {
			t.r.sequences.markCommitted(seq)
		}
		t.adoptCommittedCatalog(ctx)
	}
	return err
}

// commit runs the remaining rounds of the commit protocol, until the outcome can be reported to the client.
// Participants learn it in the background.
func (t *Tx) commit(ctx context.Context) error {
	if t.begun == commitTwoPhasePipelined {
		d, _ := t.newDriver(ctx, t.fullGID())
		return d.run(d.takePrepared(lastError))
	}
	for _, id := range t.order {
		if err := t.links[id].drain(); err != nil {
			if len(t.order) > 1 {
				err = cmp.Or(t.Rollback(ctx), err)
			}
			return err
		}
	}
	t.chooseCoordinator()
	gid, stageable := t.stagedGID()
	switch chooseCommit(commitFacts{moment: atCommit, shards: len(t.order), stageable: stageable}) {
	case commitNothing:
		return nil
	case commitOnePhase:
		return t.commitOne(ctx, t.links[t.order[0]])
	case commitTwoPhase:
		gid = t.fullGID()
	}
	d, effects := t.newDriver(ctx, gid)
	return d.run(effects)
}

// chooseCoordinator puts the coordinator shard first in t.order, and is called after the last statement. A
// transaction with DDL gets its lowest shard, because routers treat that shard's catalog as the newest (T22).
// Any other transaction keeps its order.
func (t *Tx) chooseCoordinator() {
	if t.ddl {
		slices.Sort(t.order)
	}
}

// commitOne sends COMMIT to the transaction's only shard. If the reply is lost, it asks the shard for the
// outcome.
func (t *Tx) commitOne(ctx context.Context, l *link) error {
	t.r.stats.roundTrips.Add(1)
	l.noteSend()
	statements := make([]remote.Statement, 0, 2)
	if set, needed := setContext(nil, &shardproto.Context{Above: t.r.ahead()}, shardproto.Versions{}); needed && l.conn.TxStatus() == 'T' {
		statements = append(statements, set)
	}
	under := t.s.takeContext(ctx)
	defer t.s.keepContext(under)
	tag, err := l.conn.Run(under.ctx, append(statements, remote.Statement{SQL: "COMMIT"})...)
	if err != nil {
		if l.outcomeUnknown(l.noteError(err)) {
			return t.lostCommit(ctx, l, err)
		}
		if classify(err) == neverSent {
			return errLostSession(l.shard)
		}
		return clientError(err)
	}
	if tag != "COMMIT" { // the shard's transaction was already aborted
		return errLostSession(l.shard)
	}
	t.committedAt(l.observe())
	return nil
}

// committedAt records the commit timestamp in the transaction and its session.
func (t *Tx) committedAt(ts hlc.Timestamp) {
	t.at = ts
	t.s.committed(ts)
}
