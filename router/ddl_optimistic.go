package router

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/remote"
)

// optimisticDefinition sends all steps of a DDL statement (T22) to all shards in one round trip. It assumes
// what they would answer if no other DDL were running: that the router's catalog is the newest, and that its
// next OIDs are free.
//
// Every shard first locks the OIDs and checks that assumption, because DDL resets what is stored under them
// even if it is rolled back. After any failure the transaction is rolled back, and the statement runs its
// steps in order.
type optimisticDefinition struct {
	d         *definition
	footprint catalog.Footprint
}

// errNeedsOrderedDDL means that an optimisticDefinition has failed, and the statement must run its steps in
// order.
var errNeedsOrderedDDL = errors.New("the definition must take its steps in turn")

// optimisticDefinitionWait bounds each lock wait of an optimisticDefinition.
const optimisticDefinitionWait = 10 * time.Millisecond

// Defer reports whether locking the footprint can be left to an optimisticDefinition, and sets one up if so. It
// requires that the statement is the first of its transaction to use a shard, and that a failed attempt would
// waste little work and leave no effect that a rollback cannot undo.
func (d definer) Defer(before *catalog.Catalog, change ddl.Change, f catalog.Footprint) bool {
	if d.s.attempt.ordered() || len(d.t.order) > 0 || d.t.draft != nil || f.All {
		return false
	}
	for _, fill := range change.Fills {
		_, existed := before.ByOID(fill.Table)
		if fill.Kind == ddl.SetSequence || existed && !slices.Contains([]ddl.FillKind{ddl.LockTable, ddl.FillEmpty, ddl.DropTable, ddl.DropSequence}, fill.Kind) {
			return false
		}
	}
	for _, rel := range change.Edit.Relations() { // units are assigned before the round trip
		own := slices.Contains([]catalog.Strategy{catalog.Range, catalog.Geo, catalog.Vector}, rel.Placement.Strategy)
		if own || change.Edit.Catalog().BranchOf(rel) != nil {
			return false
		}
	}
	d.optimistic = &optimisticDefinition{d.definition, f}
	return true
}

// send runs the statement on all shards in one round trip, or returns errNeedsOrderedDDL. after is the
// transaction's draft catalog with the statement applied.
func (h *optimisticDefinition) send(ctx context.Context, after *catalog.Catalog) error {
	d, seals := h.d, h.canFinalize(after)
	wait := d.wait
	d.s.attempt.setOptimistic(true)
	d.wait = optimisticDefinitionWait
	defer func() {
		d.s.attempt.setOptimistic(false)
		d.wait = wait
	}()
	w, statements := d.s.newBatch(), d.statements(d.text)
	for i, id := range serving(d.s.m) {
		lock, err := h.lock(i == 0)
		if err != nil {
			return err
		}
		for _, st := range append([]remote.Statement{lockTimeout(d.wait), lock}, statements...) {
			w.add(id, st, nil, nil)
		}
		if seals {
			h.addFinalize(w, id, i == 0)
		}
	}
	if err := w.run(ctx, false); err != nil {
		if ctx.Err() != nil || remote.Held(err) {
			return err
		}
		d.t.r.stats.yields.Add(1)
		return errNeedsOrderedDDL
	}
	d.t.concurrent = !seals
	return nil
}

// lock returns the request that takes the statement's locks on a shard. That request fails unless the shard
// has the assumed catalog version and the OIDs are free.
func (h *optimisticDefinition) lock(lowest bool) (remote.Statement, error) {
	f, want := h.footprint, shardproto.Reservation{Version: h.d.before.Version()}
	if !lowest {
		f.Locks = nil
	}
	if f.OIDs > 0 {
		want.First = h.d.change.Edit.Drawn()[0]
	}
	request, err := json.Marshal(f)
	return remote.Statement{SQL: shardproto.LockDefinitionAs, Params: []remote.Param{textParam(string(request)), textParam(want.String())}}, err
}

// canFinalize reports whether the same round trip can also do the work of Tx.finalizeDDL: the statement is the
// whole transaction, and its commit skips no OID that another transaction may have reserved, on which the
// lowest shard would have to decide.
func (h *optimisticDefinition) canFinalize(after *catalog.Catalog) bool {
	for range after.Passed(h.d.before) {
		return false
	}
	c := h.d.change
	return h.d.t.o.Alone && c.Then == nil && c.Rest == nil && len(c.Keys) == 0 && len(c.Online) == 0 &&
		!slices.ContainsFunc(c.Fills, func(f ddl.Fill) bool { return f.Kind == ddl.FillKeys || f.TakesOut() })
}

// addFinalize adds the requests that finalize the DDL on a shard, on top of the assumed catalog version. The
// lowest shard still chooses the version itself, and the attempt fails if it disagrees.
func (h *optimisticDefinition) addFinalize(w *writeBatch, id cluster.ShardID, lowest bool) {
	want := shardproto.SealOn(h.d.before.Version())
	request := want
	if lowest {
		request = "{}"
	}
	w.add(id, lockTimeout(h.d.wait), nil, nil)
	w.add(id, remote.Statement{SQL: shardproto.SealDefinitions, Params: []remote.Param{textParam(request)}}, nil, func(a answer) error {
		if string(a.rows[0][0]) != want {
			return errNeedsOrderedDDL
		}
		return nil
	})
}
