package router

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/autoplace"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// definer applies a DDL statement to the router's catalog while other open transactions may run DDL too
// (T22). It implements ddllock.Transaction.
type definer struct {
	*definition
	ctx  context.Context
	stmt sql.Statement
}

func (d definer) Apply(cat *catalog.Catalog) (ddl.Change, error) {
	t := d.t
	d.groups = nil
	placeGroup := func(cat *catalog.Catalog, proposed types.OID) types.OID {
		number := autoplace.PlaceGroup(cat, d.s.m, proposed)
		d.groups = append(d.groups, uint32(number))
		return number
	}
	return ddl.Apply(cat, d.stmt, ddl.Env{
		User: t.o.Info.User(), SearchPath: t.o.Info.SearchPath(), Password: t.r.o.Password, Protocol: d.version,
		Bind: binder.Env{Functions: t.r.Functions(), Builtin: d.env.Builtin}, PlaceGroup: placeGroup,
	})
}

// Lock locks a statement's footprint, the catalog entries that it depends on or changes, on the lowest shard.
// It returns the first OID reserved for the statement. It waits for the session's whole lock_timeout, because
// these locks block no reader or writer of rows.
func (d definer) Lock(ctx context.Context, f catalog.Footprint) (types.OID, error) {
	request, err := json.Marshal(f)
	if err != nil {
		return 0, err
	}
	id, err := lowestOf(d.s.m)
	if err != nil {
		return 0, err
	}
	var got shardproto.Reservation
	w := d.s.newBatch()
	w.add(id, lockTimeout(d.t.o.Info.LockTimeout()), nil, nil)
	w.add(id, remote.Statement{SQL: shardproto.LockDefinition, Params: []remote.Param{textParam(string(request))}}, nil, func(a answer) (err error) {
		got, err = shardproto.ParseReservation(string(a.rows[0][0]))
		return err
	})
	err = w.run(ctx, false)
	d.locked = got.Version
	return got.First, err
}

func (d definer) Newest(ctx context.Context) (cat *catalog.Catalog, err error) {
	r := d.t.r
	switch known := r.Catalog().Version(); {
	case d.locked > known:
		err = r.reload(ctx, d.locked)
	case d.locked < known: // nothing is locked yet, or a failover may have lost the router's version
		_, err = r.refreshCatalog(ctx)
	}
	if err != nil {
		return nil, err
	}
	if err := d.t.Rebase(); err != nil {
		return nil, err
	}
	d.env.Builtin = session.Renewed(d.env.Builtin)
	return d.t.Catalog(), nil
}

// Rebase reapplies the transaction's uncommitted DDL on top of the router's newest catalog. It fails with
// 40001 if they conflict.
func (t *Tx) Rebase() error {
	base := t.r.Catalog()
	if !t.concurrent || t.draft == nil || t.draft.Version() == base.Version() {
		return nil
	}
	next, err := t.draft.Rebase(base)
	if err != nil {
		return serialization(err, "the schema has changed")
	}
	t.draft = next
	return nil
}

// base returns the version of the committed catalog on which the transaction's concurrent DDL builds, or 0 if
// the transaction has no such DDL.
func (s *statement) base() uint64 {
	switch t := s.t; {
	case s.defining != nil:
		return s.defining.before.Version()
	case !t.concurrent || t.draft == nil:
		return 0
	case s.q != nil:
		return s.q.CatalogVersion
	}
	return s.t.draft.Version()
}

// finalizeDDL completes the transaction's concurrent DDL before the commit. The lowest shard orders it among
// the DDL of other transactions, and the other shards then follow that decision.
func (t *Tx) finalizeDDL(ctx context.Context) error {
	m, err := t.r.clusterMap()
	if err != nil {
		return err
	}
	s := &statement{t: t, r: t.r, m: m, settings: t.settings()}
	ctx, done := s.watched(ctx)
	defer done()
	ids, sealing := slices.Sorted(slices.Values(t.order)), "{}"
	for _, part := range [][]cluster.ShardID{ids[:1], ids[1:]} {
		w := s.newBatch()
		for _, id := range part {
			w.add(id, remote.Statement{SQL: shardproto.SealDefinitions, Params: []remote.Param{textParam(sealing)}}, nil, func(a answer) error {
				sealing = string(a.rows[0][0])
				return nil
			})
		}
		if err := w.run(ctx, false); err != nil {
			if types.CodeOf(err) == "57P03" {
				err = serialization(err, "a shard has lost its primary")
			}
			return deadlocked(ctx, clientError(err))
		}
	}
	return nil
}
