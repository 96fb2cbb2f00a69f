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

// commitMoment is when the router chooses.
type commitMoment uint8

const (
	midTransaction commitMoment = iota // more requests may follow
	withLastWrite                      // the requests that it is about to send end an autocommit statement
	atCommit
)

// commitFacts is all that the choice of a commitKind depends on.
type commitFacts struct {
	moment commitMoment
	shards int // that the requests write, or at the commit that the transaction has worked on

	// stageable says that the transaction meets the conditions of a parallel commit: see Tx.stagedGID.
	stageable bool
	// validates says that other shards must first validate what a serializable transaction has read there.
	validates bool
	// preparesAtCommit is Tx.preparesAtCommit.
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

// commitFacts describes a write of the statement to so many shards. last says that it has no other.
func (s *statement) commitFacts(shards int, last bool) commitFacts {
	f := commitFacts{shards: shards, preparesAtCommit: s.t.preparesAtCommit}
	if last && s.autocommit {
		f.moment, f.validates = withLastWrite, s.t.serial != nil && s.linked()
	}
	return f
}

// Commit makes the transaction durable, unless its statement has done so.
func (t *Tx) Commit(ctx context.Context) error {
	t.closeStreams()
	if t.serial != nil {
		if err := t.endReads(ctx); err != nil {
			return t.refusePrepare(ctx, err)
		}
	}
	if t.concurrent && t.draft != nil {
		if err := t.seal(ctx); err != nil {
			return t.refusePrepare(ctx, err)
		}
	}
	defer t.end()
	err := t.commit(ctx)
	if err == nil && t.ddl {
		for _, seq := range t.made {
			t.r.sequences.keep(seq)
		}
		t.settle(ctx)
	}
	return err
}

// commit runs the rounds that are left, until the client can be answered. Participants learn the
// outcome in the background.
func (t *Tx) commit(ctx context.Context) error {
	if t.begun == commitTwoPhasePipelined {
		d, _ := t.newDriver(ctx, t.name())
		return d.run(d.takePrepared(lastError))
	}
	for _, id := range t.order {
		if err := t.links[id].free(); err != nil {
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
		gid = t.name()
	}
	d, effects := t.newDriver(ctx, gid)
	return d.run(effects)
}

// chooseCoordinator puts the coordinator shard first in the order, after the last statement. With DDL it is
// the lowest shard, because routers take that shard's catalog for the newest (T22).
func (t *Tx) chooseCoordinator() {
	if t.ddl {
		slices.Sort(t.order)
	}
}

// commitOne ends a transaction that wrote on one shard.
func (t *Tx) commitOne(ctx context.Context, l *link) error {
	t.r.stats.flights.Add(1)
	l.note()
	statements := make([]remote.Statement, 0, 2)
	if set, needed := setContext(nil, &shardproto.Context{Above: t.r.ahead()}, shardproto.Versions{}); needed && l.conn.TxStatus() == 'T' {
		statements = append(statements, set)
	}
	under := t.s.lasting(ctx)
	defer t.s.keep(under)
	tag, err := l.conn.Run(under.ctx, append(statements, remote.Statement{SQL: "COMMIT"})...)
	if err != nil {
		if l.lost(l.failed(err)) {
			return t.lostCommit(ctx, l, err)
		}
		if judge(err) == neverSent {
			return errLostSession(l.shard)
		}
		return public(err)
	}
	if tag != "COMMIT" { // its block had failed
		return errLostSession(l.shard)
	}
	t.committedAt(l.hear())
	return nil
}

// committedAt notes when the transaction has committed.
func (t *Tx) committedAt(ts hlc.Timestamp) {
	t.at = ts
	t.s.committed(ts)
}
