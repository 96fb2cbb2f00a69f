package router

import (
	"cmp"
	"context"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// The conditions of a parallel commit (T29), and its pipelined form. Records and settings call it a staged commit.

// stagedSetting names the session setting that permits parallel commits. When it is off, a transaction on
// several shards uses two-phase commit. One on a single shard commits in one phase either way.
const stagedSetting = "helios.staged_commit"

// stagedGID returns the GID for a parallel commit over the transaction's links. It returns false if the
// transaction has fewer than two links or has DDL, or if a shard or stagedSetting rules a
// parallel commit out. It also returns false for a serializable transaction, which fails more concurrent
// transactions while prepared than while committing, and for the router's internal work, which has no client to
// gain from a shorter wait.
func (t *Tx) stagedGID() (twophase.GID, bool) {
	if len(t.order) < 2 {
		return twophase.GID{}, false
	}
	members, ok := twophase.MembersOf(t.order)
	if !ok || t.o.Info == nil || t.ddl || t.serial != nil {
		return twophase.GID{}, false
	}
	for _, l := range t.links {
		if l.dead || l.open && l.conn.TxStatus() != 'T' || l.conn.Parameter(shardproto.StagingParameter) != shardproto.MayStage {
			return twophase.GID{}, false
		}
	}
	if value, _ := t.o.Info.Setting(stagedSetting); value == "off" {
		return twophase.GID{}, false
	}
	return twophase.GID{Incarnation: t.r.o.Incarnation, Seq: t.seq, Owner: members[0], Members: members}, true
}

// stagedGID is Tx.stagedGID for a batch that is to carry the parallel commit of an autocommit statement. It
// also requires that the router knows the statement's result without the shards' replies: these may be lost,
// and nothing may fail after the commit.
func (w *writeBatch) stagedGID() (twophase.GID, bool) {
	if w.copies || len(w.s.t.order) != len(w.shards) {
		return twophase.GID{}, false
	}
	for _, x := range w.shards {
		if x.awaitsAnswer() || x.bytes() > shardproto.StagedBytesMax {
			return twophase.GID{}, false
		}
	}
	return w.s.t.stagedGID()
}

func (x *shardBatch) awaitsAnswer() bool {
	return slices.ContainsFunc(x.done, func(f func(answer) error) bool { return f != nil })
}

func (x *shardBatch) bytes() (n int) {
	for _, o := range x.requests {
		n += len(o.Copy)
		for _, p := range o.Params {
			n += len(p.Value)
		}
	}
	return n
}

// runStaged sends each shard's requests followed by PREPARE, completes the parallel commit, and drops the
// transaction's links. If the commit is aborted it returns the shards' error, after which the statement may
// run again.
func (w *writeBatch) runStaged(ctx context.Context, gid twophase.GID, ids []cluster.ShardID, links []*link) error {
	s, t := w.s, w.s.t
	for _, x := range w.shards {
		x.requests = append(x.requests, shardRequest{Statement: prepareRequest(gid), bare: true})
	}
	d, _ := t.newDriver(ctx, gid)
	_, errs := w.sendAll(ctx, ids, links)
	err := d.run(d.takePrepared(func(l *link) error { return errs[slices.Index(links, l)] }))
	t.dropLinks(ctx)
	s.mu.fresh, t.preparesAtCommit, w.committed = nil, err != nil, err == nil
	if err == nil || !d.aborted {
		return err
	}
	return cmp.Or(w.failure(ids, errs), err)
}

// resultAfterCommit returns the result of a statement that was interrupted after its parallel commit: its row
// count or, if it was to return rows, 40003. Any other error would tell the client that nothing took effect.
func (s *statement) resultAfterCommit(cause error) (*exec.Result, error) {
	if len(s.q.Columns) == 0 {
		return exec.Changed(s.q, s.staged), nil
	}
	e := types.Errorf("40003", "the result of the statement is lost: %s", types.AsError(cause).Message).
		WithDetail("It has committed, at %d.", uint64(s.t.at))
	return nil, e
}
