package router

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/ddl"
)

// hastyDefinition sends the steps of T22 to all shards in one flight. It assumes what they would answer if no
// other definition were under way: that the router's catalog is the newest, and that its next numbers are free.
//
// Every shard first locks the numbers and checks that assumption, because a definition resets what is stored
// under them even if it is rolled back. After any failure the transaction is rolled back, and the statement
// takes the steps in turn.
type hastyDefinition struct {
	d         *definition
	footprint catalog.Footprint
}

// errNotAtOnce says that a hastyDefinition has failed.
var errNotAtOnce = errors.New("the definition must take its steps in turn")

// hastyDefinitionWait bounds its wait for each lock.
const hastyDefinitionWait = 10 * time.Millisecond

// Defer makes the definition hasty if it begins its transaction, and a failure would waste little work and
// leave no trace.
func (d definer) Defer(before *catalog.Catalog, change ddl.Change, f catalog.Footprint) bool {
	if d.s.attempt.ordered() || len(d.t.order) > 0 || d.t.draft != nil || f.All || !d.t.r.o.reached(protocol.Groups) {
		return false
	}
	for _, fill := range change.Fills {
		_, existed := before.ByOID(fill.Table)
		if fill.Kind == ddl.SetSequence || existed && !slices.Contains([]ddl.FillKind{ddl.LockTable, ddl.FillEmpty, ddl.DropTable, ddl.DropSequence}, fill.Kind) {
			return false
		}
	}
	for _, rel := range change.Edit.Relations() { // units are given out before the flight
		own := slices.Contains([]catalog.Strategy{catalog.Range, catalog.Geo, catalog.Vector}, rel.Placement.Strategy)
		if own || change.Edit.Catalog().BranchOf(rel) != nil {
			return false
		}
	}
	d.hasty = &hastyDefinition{d.definition, f}
	return true
}

// send runs the flight. after is the transaction's draft with the definition.
func (h *hastyDefinition) send(ctx context.Context, after *catalog.Catalog) error {
	d, seals := h.d, h.seals(after)
	wait := d.wait
	d.s.attempt.setOptimistic(true)
	d.wait = hastyDefinitionWait
	defer func() {
		d.s.attempt.setOptimistic(false)
		d.wait = wait
	}()
	w, statements := d.s.newWork(), d.statements(ctx, d.text)
	for i, id := range serving(d.s.m) {
		lock, err := h.lock(i == 0)
		if err != nil {
			return err
		}
		for _, st := range append([]remote.Statement{lockTimeout(d.wait), lock}, statements...) {
			w.add(id, st, nil, nil)
		}
		if seals {
			h.addSeal(w, id, i == 0)
		}
	}
	if err := w.run(ctx, false); err != nil {
		if ctx.Err() != nil || remote.Held(err) {
			return err
		}
		d.t.r.stats.yields.Add(1)
		return errNotAtOnce
	}
	d.t.concurrent = !seals
	return nil
}

// lock returns the request that takes a shard's locks, and fails unless the assumption holds there.
func (h *hastyDefinition) lock(lowest bool) (remote.Statement, error) {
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

// seals reports whether the flight can carry the seal: the definition is all of its transaction, and no number
// of another transaction needs the lowest shard's decision.
func (h *hastyDefinition) seals(after *catalog.Catalog) bool {
	for range after.Passed(h.d.before) {
		return false
	}
	c := h.d.change
	return h.d.t.o.Alone && c.Then == nil && c.Rest == nil && len(c.Keys) == 0 && len(c.Online) == 0 &&
		!slices.ContainsFunc(c.Fills, func(f ddl.Fill) bool { return f.Kind == ddl.FillKeys || f.TakesOut() })
}

// addSeal seals on the assumed base. The lowest shard still decides, and must agree.
func (h *hastyDefinition) addSeal(w *work, id cluster.ShardID, lowest bool) {
	want := shardproto.SealOn(h.d.before.Version())
	request := want
	if lowest {
		request = "{}"
	}
	w.add(id, lockTimeout(h.d.wait), nil, nil)
	w.add(id, remote.Statement{SQL: shardproto.SealDefinitions, Params: []remote.Param{textParam(request)}}, nil, func(a answer) error {
		if string(a.rows[0][0]) != want {
			return errNotAtOnce
		}
		return nil
	})
}
