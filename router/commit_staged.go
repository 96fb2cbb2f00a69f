package router

import (
	"cmp"
	"context"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/twophase"
	"github.com/heliosdb/helios/types"
)

// The conditions of a parallel commit (T29), and its pipelined form. Records and settings call it a staged commit.

// stagedSetting lets a session use two-phase commit only.
const stagedSetting = "helios.staged_commit"

// stagedGID returns the GID of a staged commit over the transaction's links; false if it needs two
// phases. A serializable transaction does: as a participant it would fail more of its rivals. So
// does the router's own work, which has no session and gains nothing from a shorter wait.
func (t *Tx) stagedGID() (twophase.GID, bool) {
	if len(t.order) < 2 {
		return twophase.GID{}, false
	}
	members, ok := twophase.MembersOf(t.order)
	if !ok || t.o.Info == nil || t.ddl || t.serial != nil || !t.r.o.reached(protocol.Staged) {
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

// stagedGID is Tx.stagedGID for the flights of an autocommit statement, which then commit it by
// themselves. That needs a statement whose result the router knows without the shards' answers:
// these may be lost, and nothing may fail afterwards.
func (w *work) stagedGID() (twophase.GID, bool) {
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

func (x *shardWork) awaitsAnswer() bool {
	return slices.ContainsFunc(x.done, func(f func(answer) error) bool { return f != nil })
}

func (x *shardWork) bytes() (n int) {
	for _, o := range x.orders {
		n += len(o.Copy)
		for _, p := range o.Params {
			n += len(p.Value)
		}
	}
	return n
}

// runStaged sends the flights with a PREPARE each, and ends the transaction. If that is aborted it
// returns the shards' error, on which the statement may run again.
func (w *work) runStaged(ctx context.Context, gid twophase.GID, ids []cluster.ShardID, links []*link) error {
	s, t := w.s, w.s.t
	for _, x := range w.shards {
		x.orders = append(x.orders, order{Statement: prepareOrder(gid), bare: true})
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

// resultAfterCommit is the answer to a statement that was interrupted after its staged commit. Any error
// but 40003 would tell the client that nothing took effect.
func (s *statement) resultAfterCommit(cause error) (*exec.Result, error) {
	if len(s.q.Columns) == 0 {
		return exec.Changed(s.q, s.staged), nil
	}
	e := types.Errorf("40003", "the result of the statement is lost: %s", types.AsError(cause).Message).
		WithDetail("It has committed, at %d.", uint64(s.t.at))
	return nil, e
}
