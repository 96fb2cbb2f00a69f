package shard

import (
	"context"
	"errors"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/txntable"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// A client's PREPARE TRANSACTION 'x' gets a new gid for each attempt, which records who prepared it and
// where. With several shards, those that were written prepare first. The coordinator shard, which is the
// lowest-numbered one, prepares last, at a timestamp above all of theirs. From then on 'x' exists, and only
// COMMIT PREPARED or ROLLBACK PREPARED ends it, by a decision in the coordinator shard's log, as for any
// other transaction. The coordinator shard treats a router's request and a direct client's alike.

// gidFor returns the gid under which to prepare the transaction. A router passes the gid itself as name; for
// a direct client, a new gid is built from the name.
func (t *Tx) gidFor(ctx context.Context, name string) (string, error) {
	info := t.o.Info
	if info.Login == RouterRole {
		return name, nil
	}
	if !t.e.seesWholeCluster(info) {
		return "", errNeedsRouter("PREPARE TRANSACTION")
	}
	gid, err := t.e.txns.LocalGID(ctx)
	gid.Database, gid.Role, gid.Name = uint32(info.DatabaseOID), uint32(t.e.Catalog().RoleOID(info.User())), name
	return gid.String(), err
}

// Ending is a client's COMMIT PREPARED or ROLLBACK PREPARED request.
type Ending struct {
	Name         string
	Commit       bool
	Database     types.OID          // of the client's session
	Role         types.OID          // of the client
	Participants []twophase.ShardID // all other shards that may take part in the transaction
}

// FinishOwn commits or aborts a transaction that a client prepared by name, and returns its gid and outcome.
// It resolves this shard's part before it returns.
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
	// does; 57P03 would tell the client that nothing took effect. So would 42704, after recovery has applied it first.
	if err := s.ResolvePrepared(ctx, gid.String(), o); types.CodeOf(err) != "57P03" && types.CodeOf(err) != "42704" {
		return gid, o, err
	}
	return gid, o, nil
}

func (s *Shard) superuser(oid types.OID) bool {
	role, ok := s.Catalog().RoleByOID(oid)
	return ok && role.Superuser
}

// CommitPrepared commits a prepared transaction. name is a client's transaction name, a router's gid, or
// gid@timestamp when a router supplies the outcome.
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

// RollbackPrepared rolls back a prepared transaction. One that a router prepared is rolled back only if its
// coordinator shard confirms the abort, or at a router's request.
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

// isClientName reports whether name denotes a transaction that a client prepared by name, as opposed to a
// router's gid. A direct client of one shard among several can also name the transactions that routers left
// there.
func (e *Engine) isClientName(info *session.Info, name string) bool {
	if info.Login == RouterRole {
		return false
	}
	gid, err := twophase.ParseGID(name)
	return e.seesWholeCluster(info) || err != nil || gid.Own()
}

func (e *Engine) finishOwn(ctx context.Context, info *session.Info, name string, commit bool) error {
	if !e.seesWholeCluster(info) { // one shard does not know the participants
		return errNeedsRouter("ending a client's prepared transaction")
	}
	end := Ending{Name: name, Commit: commit, Database: info.DatabaseOID, Role: e.Catalog().RoleOID(info.User())}
	_, o, err := e.FinishOwn(ctx, end)
	if err == nil && commit {
		e.conn(info).noteCommit(o.Time)
	}
	return err
}

// observePrepareFloor advances the clock to the timestamp that a router sends before PREPARE TRANSACTION: the
// greatest at which other shards have prepared.
func (t *Tx) observePrepareFloor() {
	if m := t.c.takeContext(); m.Snapshot != 0 {
		t.e.clock.Observe(m.Snapshot)
	}
}
