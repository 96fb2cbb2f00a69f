package shard

import (
	"context"
	"errors"

	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/txntable"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/twophase"
	"github.com/heliosdb/helios/types"
)

// A client's own PREPARE TRANSACTION 'x' has a gid of its own for each attempt, which says who
// prepared it where. Over several shards the written ones prepare first; its owner, the shard with
// the lowest number, prepares last, with a timestamp above all of theirs. From then on 'x' exists,
// and only COMMIT PREPARED or ROLLBACK PREPARED ends it: by a decision in the owner's log, as with
// any other transaction. It is the same to the owner whether a router or a client of this node asks.

// gidFor gives the gid under which to prepare: a router says it, a client gives a name.
func (t *Tx) gidFor(ctx context.Context, name string) (string, error) {
	info := t.o.Info
	if info.Login == RouterRole {
		return name, nil
	}
	if !t.e.seesWholeCluster(info) {
		return "", errNeedsRouter("PREPARE TRANSACTION")
	}
	if t.serial != nil && t.e.o.protocol() < protocol.Serializable {
		return "", types.Errorf("55000", "a serializable transaction cannot be prepared below protocol version %d", protocol.Serializable).
			WithHint("Upgrade all nodes and routers.")
	}
	gid, err := t.e.txns.LocalGID(ctx)
	gid.Database, gid.Role, gid.Name = uint32(info.DatabaseOID), uint32(t.e.Catalog().RoleOID(info.User())), name
	return gid.String(), err
}

// Ending is what a client says of a transaction that was prepared.
type Ending struct {
	Name         string
	Commit       bool
	Database     types.OID          // in which it is said
	Role         types.OID          // who says it
	Participants []twophase.ShardID // all other shards that may have a part in the transaction
}

// FinishOwn decides a transaction that a client has prepared, and gives its gid and the
// outcome. This shard's own part is ended before the answer.
func (s *Shard) FinishOwn(ctx context.Context, e Ending) (twophase.GID, twophase.Outcome, error) {
	var gid twophase.GID
	var ok bool
	if err := s.pipeline.AsPrimary(func() error { gid, ok = s.txns.Named(e.Name); return nil }); err != nil {
		return gid, twophase.Outcome{}, err
	}
	switch {
	case !ok:
		return gid, twophase.Outcome{}, txntable.ErrNotPrepared(e.Name)
	case uint32(e.Role) != gid.Role && !s.superuser(e.Role):
		return gid, twophase.Outcome{}, types.Errorf("42501", "permission denied to finish prepared transaction").
			WithHint("Must be superuser or the user that prepared the transaction.")
	case uint32(e.Database) != gid.Database:
		return gid, twophase.Outcome{}, types.Errorf("0A000", "prepared transaction belongs to another database").
			WithHint("Connect to the database where the transaction was prepared to finish it.")
	}
	state := twophase.Committed
	if !e.Commit {
		state, e.Participants = twophase.Aborted, nil
	}
	o, err := s.txns.DecideNamed(ctx, gid, state, e.Participants)
	if err != nil {
		return gid, twophase.Outcome{}, err
	}
	// The decision is durable. If this node steps down before it has applied it, the next primary
	// does; 57P03 would tell the client that nothing took effect.
	if err := s.ResolvePrepared(ctx, gid.String(), o); types.CodeOf(err) != "57P03" {
		return gid, o, err
	}
	return gid, o, nil
}

func (s *Shard) superuser(oid types.OID) bool {
	role, ok := s.Catalog().RoleByOID(oid)
	return ok && role.Superuser
}

// CommitPrepared commits a prepared transaction: of a client by its name, of a router by its gid,
// or gid@timestamp when a router tells the outcome.
func (e *Engine) CommitPrepared(ctx context.Context, info *session.Info, name string) error {
	if e.isClientName(info, name) {
		return e.finishOwn(ctx, info, name, true)
	}
	if gid, o, ok := shardproto.ParseCommitted(name); gid != name {
		if !ok || info.Login != RouterRole {
			return txntable.ErrNotPrepared(name)
		}
		return e.txns.ResolveEarly(ctx, gid, o)
	}
	o, err := e.txns.Lookup(ctx, txntable.Preparation{GID: name}, 0)
	if err != nil {
		return err
	}
	return e.ResolvePrepared(ctx, name, o)
}

// RollbackPrepared rolls a prepared transaction back; one that a router prepared only
// when its owner says so, or a router tells that it did.
func (e *Engine) RollbackPrepared(ctx context.Context, info *session.Info, name string) error {
	if e.isClientName(info, name) {
		return e.finishOwn(ctx, info, name, false)
	}
	if info.Login == RouterRole {
		return e.ResolvePrepared(ctx, name, twophase.Outcome{State: twophase.Aborted})
	}
	err := e.txns.ResolveByCoordinator(ctx, name)
	if errors.Is(err, txntable.ErrUndecided) {
		return e.ResolvePrepared(ctx, name, twophase.Outcome{State: twophase.Undecided})
	}
	return err
}

// isClientName tells whether a name is one that a client has given. Clients of one shard of several can
// also name what routers have left there.
func (e *Engine) isClientName(info *session.Info, name string) bool {
	if info.Login == RouterRole {
		return false
	}
	gid, err := twophase.ParseGID(name)
	return e.seesWholeCluster(info) || err != nil || gid.Own()
}

func (e *Engine) finishOwn(ctx context.Context, info *session.Info, name string, commit bool) error {
	if !e.seesWholeCluster(info) { // which does not know who has a part in it
		return errNeedsRouter("ending a client's prepared transaction")
	}
	end := Ending{Name: name, Commit: commit, Database: info.DatabaseOID, Role: e.Catalog().RoleOID(info.User())}
	_, o, err := e.FinishOwn(ctx, end)
	if err == nil && commit {
		e.conn(info).noteCommit(o.Time)
	}
	return err
}

// observePrepareFloor takes the timestamp that a router says ahead of PREPARE TRANSACTION: the greatest
// at which others have prepared.
func (t *Tx) observePrepareFloor() {
	if m := t.c.takeContext(); m.Snapshot != 0 {
		t.e.clock.Observe(m.Snapshot)
	}
}
