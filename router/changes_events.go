package router

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// eventSteps numbers the requests of a transaction that may write published tables. Shards store the numbers with
// their changes, and the change stream sorts by them: see history.Order. A nil *eventSteps numbers nothing.
type eventSteps struct {
	tx   uint64
	last atomic.Uint32
}

// next returns the order of a request that follows all earlier ones.
func (e *eventSteps) next() shardproto.Order {
	if e == nil {
		return shardproto.Order{}
	}
	return shardproto.Order{Tx: e.tx, Step: e.last.Add(1)}
}

// nextJoint returns the order of the requests that write one batch of rows together.
func (e *eventSteps) nextJoint() shardproto.Order {
	o := e.next()
	o.Joint = e != nil
	return o
}

// steps returns the transaction's eventSteps.
func (t *Tx) steps() *eventSteps {
	if t.events == nil {
		t.events = &eventSteps{tx: rand.Uint64N(1<<62) + 1}
	}
	return t.events
}

// mayPublish reports whether the statement, or what a shard runs for it, may write a published table.
func (s *statement) mayPublish() bool {
	if s.q.ReadOnly {
		return false
	}
	cat := s.t.Catalog()
	return len(cat.Database().Publications) > 0 && (s.env.Relay != nil || slices.ContainsFunc(s.q.Relations, func(rel *catalog.Relation) bool {
		return rel.Partitioned() || s.q.Watched && len(rel.Referenced) > 0 || history.HasEvents(cat, rel)
	}))
}

// rowsRequest is a request that inserts some rows.
type rowsRequest struct {
	remote.Statement
	rows int
}

// shardRows are the rows of a batch that go to one shard, with their positions in the batch.
type shardRows struct {
	rows      []types.Row
	positions []uint32
}

// batchRows divides the rows of a batch among their shards.
type batchRows map[cluster.ShardID]*shardRows

func (b batchRows) add(id cluster.ShardID, position int, row types.Row) {
	x := b[id]
	if x == nil {
		x = &shardRows{}
		b[id] = x
	}
	x.rows, x.positions = append(x.rows, row), append(x.positions, uint32(position))
}

// addRows adds the requests that insert a shard's rows, in the batch's joint step. Each tells the shard the positions
// of its rows, so that the change stream has them in the statement's order.
func (w *writeBatch) addRows(id cluster.ShardID, x *shardRows, requests []rowsRequest, done func(answer) error) {
	if !w.joint.Joint {
		w.joint = w.s.steps.nextJoint()
	}
	positions := x.positions
	for _, r := range requests {
		if w.add(id, r.Statement, nil, done); w.joint.Joint {
			added := w.shards[id].requests
			added[len(added)-1].Order.Rows, positions = positions[:r.rows], positions[r.rows:]
		}
	}
}

// WriteMessage implements history.MessageWriter.
func (t *Tx) WriteMessage(ctx context.Context, m history.Message) (hlc.Timestamp, error) {
	t.open.finish(ctx)
	event := remote.Param{Type: types.ByteaOID, Format: remote.Binary, Value: m.Event()}
	err := clusterHistory{t.r}.repeat(ctx, func(m *cluster.Map) error {
		slot := t.messageSlot(m)
		id := m.Slots[slot].Shard
		w, linked := (&statement{t: t, r: t.r, m: m, settings: t.settings(), steps: t.steps()}).newBatch(), t.links[id] != nil
		w.add(id, remote.Statement{SQL: shardproto.WriteMessage, Params: []remote.Param{unsignedParam(uint64(slot)), event}}, nil, nil)
		err := w.run(ctx, true)
		switch l := t.links[id]; {
		case err == nil || classify(err) == staleMap && linked:
		case linked && classify(err) != final: // the shard has lost the transaction's earlier work
			return errLostSession(id)
		case !linked && l != nil:
			t.unbind(ctx, l)
		}
		return err
	})
	return t.r.Heard(), clientError(err)
}

// messageSlot returns the slot that stores the transaction's next message, preferably on a shard that takes part in
// its commit anyway.
func (t *Tx) messageSlot(m *cluster.Map) int {
	for _, id := range append(slices.Clip(t.order), t.scope) {
		if slot := slices.IndexFunc(m.Slots, func(o cluster.Owner) bool { return o.Shard == id }); slot >= 0 {
			return slot
		}
	}
	return int(t.o.Info.PID) % len(m.Slots)
}
