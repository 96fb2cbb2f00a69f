package router

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// This file implements a client's PREPARE TRANSACTION 'x'. Its coordinator shard is the lowest-numbered one,
// where every router finds 'x' and where the name is unique. That shard prepares last, so whatever it lists
// is prepared everywhere.

// Prepare implements PREPARE TRANSACTION: it makes the transaction durable on all its shards, without
// deciding it. After an error the transaction is rolled back.
func (t *Tx) Prepare(ctx context.Context, name string) error {
	t.closeStreams()
	if t.ddl {
		return t.refusePrepare(ctx, types.Errorf("0A000", "cannot PREPARE a transaction that has changed the schema").
			WithHint("COMMIT is atomic over all shards; no prepared transaction is needed for it."))
	}
	if t.serial != nil {
		if err := t.endReads(ctx); err != nil {
			return t.refusePrepare(ctx, err)
		}
	}
	m, err := awaitDuties(ctx, t.r)
	if err != nil {
		return t.refusePrepare(ctx, err)
	}
	owner := serving(m)[0]
	if err := t.bindCoordinator(ctx, owner); err != nil {
		return t.refusePrepare(ctx, clientError(err))
	}
	if err := t.s.draws.validate(ctx, &t.r.o); err != nil {
		return t.refusePrepare(ctx, err)
	}
	gid := twophase.GID{
		Incarnation: t.r.o.Incarnation, Seq: t.seq, Owner: owner,
		Database: uint32(t.o.Info.DatabaseOID), Role: uint32(t.r.Catalog().RoleOID(t.o.Info.User())), Name: name,
	}
	participants := slices.DeleteFunc(slices.Clone(t.order), func(id cluster.ShardID) bool { return id == owner })
	t.order = append([]cluster.ShardID{owner}, participants...)
	defer t.end()
	c, effects := twophase.New(gid, participants)
	d := t.driverOf(ctx, c, gid, c.Participants)
	failed := d.prepareAll(effects)
	if err := t.prepareCoordinator(ctx, d, failed); err != nil {
		return clientError(err)
	}
	return nil
}

// awaitDuties returns the cluster map, but first waits for up to Limits.Hold while the lowest shard is handing
// its cluster-wide duties, such as keeping clients' prepared transactions, to another shard. If the wait times
// out, it returns the map anyway, and the shard will refuse the transaction.
func awaitDuties(ctx context.Context, r *Router) (*cluster.Map, error) {
	for deadline := time.Now().Add(r.o.Limits.Hold); ; {
		m, err := r.clusterMap()
		if err != nil || !m.Lowest().Yielding || time.Now().After(deadline) {
			return m, err
		}
		if err := sleep(ctx, 10*time.Millisecond); err != nil {
			return nil, err
		}
	}
}

func (t *Tx) refusePrepare(ctx context.Context, err error) error {
	t.Rollback(ctx)
	return err
}

// bindCoordinator gives the transaction a link to the coordinator shard, even if it has not written there.
func (t *Tx) bindCoordinator(ctx context.Context, id cluster.ShardID) error {
	if t.seq == 0 {
		t.assignGID()
		t.s.setLockName(t.gid(), false)
	}
	for _, l := range t.links {
		if err := l.drain(); err != nil {
			return err
		}
	}
	if t.links[id] != nil {
		return nil
	}
	l, err := t.r.connect(ctx, t.database, id, len(t.links) > 0)
	if err != nil {
		return err
	}
	l.bound = true
	t.enlist(l)
	return nil
}

// prepareAll prepares the participants in parallel, and returns the coordinator's effects once all have
// replied: to commit on the coordinator shard, or to abort.
func (d *driver) prepareAll(effects []twophase.Effect) []twophase.Effect {
	if len(d.participants) == 0 {
		return effects
	}
	d.r.stats.roundTrips.Add(1)
	events := make([]twophase.Event, len(effects))
	var wg sync.WaitGroup
	for i, e := range effects {
		wg.Go(func() { events[i] = d.prepare(e.Shard) })
	}
	wg.Wait()
	var out []twophase.Effect
	for _, e := range events {
		out = append(out, d.coordinator.Step(e)...)
	}
	return out
}

// prepareCoordinator takes the step at which two-phase commit would commit on the coordinator shard, and
// prepares that shard instead, above the participants' timestamps. From then on only the client ends the
// transaction. effects come from prepareAll: if a participant has failed, it runs them to abort the
// transaction.
func (t *Tx) prepareCoordinator(ctx context.Context, d *driver, effects []twophase.Effect) error {
	if effects[0].Kind != twophase.CommitOwner {
		return d.run(effects)
	}
	gid, l := d.gid, t.links[d.gid.Owner]
	t.r.stats.roundTrips.Add(1)
	var before []remote.Statement
	if !l.open {
		before = append(before, remote.Statement{SQL: "BEGIN"})
	}
	before = append(before, remote.Statement{SQL: shardproto.SetContext, Params: []remote.Param{textParam(shardproto.PrepareAbove(effects[0].Time))}})
	l.open = true
	_, err := l.conn.Run(ctx, append(before, remote.Statement{SQL: shardproto.Prepare(gid), Once: true})...)
	switch e := l.prepareEvent(l.noteError(err)); e.Kind {
	case twophase.Prepared:
		return nil
	case twophase.PrepareUnknown:
		// Either it is prepared, or the coordinator shard guarantees that it never will be.
		if got := d.decide(gid.Owner); got.Kind == twophase.OutcomeIs && got.Outcome.State == twophase.Undecided {
			return nil
		}
		return d.run(d.coordinator.Step(twophase.Event{Kind: twophase.OwnerUnknown, Err: e.Err}))
	default:
		return d.run(d.coordinator.Step(twophase.Event{Kind: twophase.OwnerRefused, Err: e.Err}))
	}
}

// CommitPrepared implements COMMIT PREPARED.
func (r *Router) CommitPrepared(ctx context.Context, info *session.Info, name string) error {
	return r.finishPrepared(ctx, info, name, true)
}

// RollbackPrepared implements ROLLBACK PREPARED.
func (r *Router) RollbackPrepared(ctx context.Context, info *session.Info, name string) error {
	return r.finishPrepared(ctx, info, name, false)
}

// finishPrepared has the coordinator shard commit or roll back a client's prepared transaction, and delivers
// the outcome to the other shards in the background.
func (r *Router) finishPrepared(ctx context.Context, info *session.Info, name string, commit bool) error {
	m, err := r.clusterMap()
	if err != nil {
		return err
	}
	// On a standby the session checks roles against the node's catalog, which may be newer than this one.
	if _, known := r.Catalog().Role(info.User()); !known {
		if _, err := r.refreshCatalog(ctx); err != nil {
			return clientError(err)
		}
	}
	shards := serving(m)
	text, err := queryAwaitingPrimary(ctx, r, shards[0], shardproto.FinishPrepared, textParam(name),
		param(types.T(types.BoolOID), types.Bool(commit)), param(types.T(types.OIDOID), types.Int(int64(info.DatabaseOID))),
		param(types.T(types.OIDOID), types.Int(int64(r.Catalog().RoleOID(info.User())))), textParam(shardproto.FormatShards(shards[1:])))
	switch classify(err) {
	case lostAnswer:
		return unknownOutcome(err)
	case final:
	default:
		return clientError(err)
	}
	if err != nil {
		return err
	}
	finished, err := shardproto.ParseFinished(text)
	if err != nil {
		return err
	}
	gid, o := finished.GID, finished.Outcome
	if o.State == twophase.Committed {
		r.observe(o.Time)
		r.session(info).committed(o.Time)
	}
	r.work.Go(func() { r.sendOutcomeToAll(gid, o, shards[1:]) })
	return nil
}

// queryAwaitingPrimary sends a query to a shard's primary, and retries for up to Limits.Hold while the query
// certainly had no effect because the shard has no serving primary. A lost reply is not retried.
func queryAwaitingPrimary(ctx context.Context, r *Router, id cluster.ShardID, query string, params ...remote.Param) (string, error) {
	deadline := time.Now().Add(r.o.Limits.Hold)
	for backoff := statementBackoff(); ; {
		m := r.o.Map()
		text, err := r.queryValue(ctx, primaryOf(id), query, params...)
		if v := classify(err); v != noPrimary && v != neverSent || remote.Held(err) || time.Now().After(deadline) {
			return text, err
		}
		if err := r.refreshMap(ctx, m); err != nil {
			return "", err
		}
		if err := sleep(ctx, backoff.Next()); err != nil {
			return "", err
		}
	}
}

// sendOutcomeToAll delivers a transaction's outcome to the given shards in parallel. If all have received it,
// the coordinator shard may forget the decision.
func (r *Router) sendOutcomeToAll(gid twophase.GID, o twophase.Outcome, shards []cluster.ShardID) {
	heard := make([]bool, len(shards))
	var wg sync.WaitGroup
	for i, id := range shards {
		wg.Go(func() { heard[i] = r.sendOutcome(id, gid, o) })
	}
	wg.Wait()
	if !slices.Contains(heard, false) {
		r.finished.forget(gid)
	}
}

// listPrepared is the query for clients' prepared transactions. It omits those of the routers' own commits.
const listPrepared = "SELECT transaction, gid, prepared, owner, database FROM pg_prepared_xacts WHERE owner IS DISTINCT FROM '" + session.RouterRole + "'"

// preparedRows returns the rows of pg_prepared_xacts: the transactions that clients have prepared.
func (r *Router) preparedRows(ctx context.Context, m *cluster.Map) ([]types.Row, error) {
	var rows [][][]byte
	err := r.o.Shards.Do(ctx, serving(m)[0], remote.Primary, func(c *remote.Conn) (err error) {
		rows, err = queryOn(ctx, c, remote.Statement{SQL: listPrepared, Result: remote.Binary})
		return err
	})
	if err != nil {
		return nil, clientError(err)
	}
	columns := []types.OID{types.XIDOID, types.TextOID, types.TimestampTZOID, types.NameOID, types.NameOID}
	out := make([]types.Row, len(rows))
	for i, row := range rows {
		out[i] = make(types.Row, len(columns))
		for j, column := range columns {
			if row[j] == nil {
				continue
			}
			if out[i][j], err = types.ParseBinary(types.T(column), row[j]); err != nil {
				return nil, err
			}
		}
	}
	return out, nil
}
