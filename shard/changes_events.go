package shard

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Events tell the change stream of each change to a published table, and of its order: see history.Order. They are
// writes of the transaction, so savepoints, commits, failovers and moves treat them as they treat its rows.

// eventClock gives a transaction's events their order.
type eventClock struct {
	tx    uint64 // 0 while the transaction's writes get no events
	step  uint32
	calls uint32
}

// follow adopts the order that a router has sent with a statement. What the statement causes on the shard arrives
// without a context, and continues that step. The router's own writes, such as moved rows, have no order.
func (c *eventClock) follow(m *statementContext) {
	if m.Order.Tx != 0 || m.RouterChecksKeys {
		c.tx, c.step = m.Order.Tx, m.Order.Step
	}
}

// ordersEvents reports whether the transaction's writes now get events. A direct client's always do.
func (t *Tx) ordersEvents() bool {
	if t.events.tx == 0 && t.o.Info.Login != RouterRole {
		t.events.tx = rand.Uint64() | 1
	}
	return t.events.tx != 0
}

// nextCall returns the order of the first event of a batch of rows.
func (c *eventClock) nextCall() history.Order {
	c.calls++
	return history.Order{Tx: c.tx, Step: c.step, Call: c.calls}
}

// eventWriter writes the events of one batch of a table's rows. A nil *eventWriter writes nothing.
type eventWriter struct {
	tx    *txn.Tx
	clock *eventClock
	table *table
	order history.Order

	numbers []uint32 // the router's for the statement's rows that are still to come, in a joint step
}

// beginEvents makes the source's writes those of a new batch, until the caller passes the result to endEvents. An
// expression may write another batch meanwhile.
func (s *source) beginEvents(t *table, proposed int) (outer *eventWriter) {
	outer, s.events = s.events, s.eventsFor(t, proposed)
	return outer
}

func (s *source) endEvents(outer *eventWriter) { s.events = outer }

// eventsFor returns the writer for a batch of rows, or nil if the table is not published. proposed is the number of
// rows of an INSERT.
func (s *source) eventsFor(t *table, proposed int) *eventWriter {
	if s.backfill || !history.HasEvents(s.t.Catalog(), t.Rel) || !s.t.ordersEvents() {
		return nil
	}
	w, sent := &eventWriter{tx: s.t.tx, clock: &s.t.events, table: t}, &s.m.Order
	if !sent.Joint {
		w.order = s.t.events.nextCall()
		return w
	}
	w.order, w.numbers = history.Order{Tx: sent.Tx, Step: sent.Step}, sent.Rows
	sent.Rows = sent.Rows[min(proposed, len(sent.Rows)):]
	return w
}

// nextRow ends the events of one of an INSERT's rows, whether or not it had any.
func (w *eventWriter) nextRow() {
	if w != nil && len(w.numbers) > 0 {
		w.numbers = w.numbers[1:]
	}
}

// inserted records a new row.
func (w *eventWriter) inserted(key []byte) error {
	if w == nil {
		return nil
	}
	return w.put(key, []byte{history.EventInsert})
}

// changing records that the row at key is about to be deleted or, if next is not nil, replaced by the row at that
// key. Another primary key makes that a deletion and an insertion.
func (w *eventWriter) changing(key []byte, old types.Row, next []byte) error {
	if w == nil {
		return nil
	}
	value := []byte{history.EventDelete}
	if own, err := (txn.View{Tx: w.tx}).Owns(key); err != nil {
		return err
	} else if own { // no version will have this row
		value = append(value, w.table.Encode(old)...)
	}
	if next != nil && bytes.Equal(key[tablecodec.UnitPrefixBytes:], next[tablecodec.UnitPrefixBytes:]) {
		value[0] = history.EventUpdate
		return w.put(next, value)
	}
	if err := w.put(key, value); err != nil || next == nil {
		return err
	}
	return w.inserted(next)
}

func (w *eventWriter) put(rowKey, value []byte) error {
	if w.order.Call != 0 && w.order.Call != w.clock.calls { // a trigger has written since
		w.order = w.clock.nextCall()
	}
	w.order.Position = w.position(value[0])
	rel := w.table.Rel
	key := tablecodec.EventHead(placement.Unit{Space: spaceOf(rel), N: tablecodec.UnitOfRowKey(rowKey)}, rel.StorageID())
	return w.tx.Put(w.order.Append(append(key, rowKey[tablecodec.UnitPrefixBytes:]...)), value)
}

// position returns the history.Order.Position of the next event.
func (w *eventWriter) position(op byte) uint32 {
	switch {
	case w.order.Call != 0:
		return w.order.Position + 1
	case len(w.numbers) > 0 && op == history.EventDelete:
		return history.JointRows + 2*w.numbers[0]
	case len(w.numbers) > 0:
		return history.JointRows + 2*w.numbers[0] + 1
	case op == history.EventDelete:
		return history.JointDelete
	case op == history.EventUpdate:
		return history.JointUpdate
	}
	return history.JointInsert
}

// WriteMessage implements history.MessageWriter. A read-only transaction may write one, as in PostgreSQL.
func (t *Tx) WriteMessage(ctx context.Context, m history.Message) (hlc.Timestamp, error) {
	if !t.ordersEvents() {
		return 0, errNeedsRouter("pg_logical_emit_message")
	}
	t.e.mu.Lock()
	slots := t.e.mu.units.of(0).list
	t.e.mu.Unlock()
	if len(slots) == 0 {
		return 0, errNeedsRouter("pg_logical_emit_message")
	}
	err := t.putMessage(ctx, slots[0], m.Event())
	return t.e.Visible(), t.failoverError(err, false)
}

// putMessage stores a message's event in a slot, with which it moves if the slot does.
func (t *Tx) putMessage(ctx context.Context, slot uint32, event []byte) error {
	u := placement.Unit{N: slot}
	if err := t.e.pipeline.Serving(); err != nil {
		return err
	}
	if err := t.registerUnit(ctx, u); err != nil {
		return err
	}
	if err := t.admitWrite(); err != nil {
		return err
	}
	return t.tx.Put(t.events.nextCall().Append(tablecodec.EventHead(u, 0)), event)
}

// writeMessageCall implements helios.write_message(slot, event).
func writeMessageCall(ctx context.Context, t *Tx, a []types.Value) (types.Value, error) {
	event := []byte(a[1].AsText())
	if _, err := history.DecodeMessage(event[min(1, len(event)):]); err != nil || event[0] != history.EventMessage || !t.ordersEvents() {
		return types.Null, types.Errorf("22023", "helios.write_message needs a message's event, and its order in the statement context")
	}
	if err := t.e.syncOwnership(ctx, t.last); err != nil {
		return types.Null, err
	}
	return types.Text(""), t.putMessage(ctx, uint32(a[0].AsInt()), event)
}

// A window sorts an event under the key of its item, followed by the head of its stored key and by eventMark, where a
// row has its storage id.
var eventMark = []byte{0, 0, 0, 0}

// collectEvent adds the key of an event that was committed at ts to the sorter.
func (w *window) collectEvent(key []byte, ts hlc.Timestamp) error {
	_, id, _ := tablecodec.ParseEventHead(key)
	table, order := w.oids.of(id), len(key)-history.OrderBytes
	if table == 0 && id != 0 || history.DecodeOrder(key[order:]).Tx == 0 { // or a mark: see rowTrail
		return nil
	}
	w.key = history.AppendEventKey(w.key[:0], ts, table, key[tablecodec.EventHeadBytes:order], key[order:])
	w.key = append(append(w.key, key[:tablecodec.EventHeadBytes]...), eventMark...)
	return w.keys.add(w.key)
}

// appendEvent looks up the event that a sorted key names, and appends its item if this shard is to send it.
func (w *window) appendEvent(chunk, sorted []byte, versions *storage.Revisions) (_ []byte, err error) {
	end := len(sorted) - len(eventMark) - tablecodec.EventHeadBytes
	it, head := history.Item{Key: sorted[:end], New: []byte{0}}, sorted[end:len(sorted)-len(eventMark)]
	if !w.sendsEvents(head) {
		return chunk, nil
	}
	e, _ := it.Event()
	w.key = e.Order.Append(append(append(w.key[:0], head...), e.PrimaryKey...))
	if _, it.New, err = w.lookUp(versions); err != nil {
		return nil, err
	}
	return history.AppendItem(chunk, it), nil
}

// sendsEvents reports whether the shard sends the current commit's events whose keys have a head. Those of rows that
// the commit has truncated are left out.
func (w *window) sendsEvents(head []byte) bool {
	u, id, _ := tablecodec.ParseEventHead(head)
	if id == 0 {
		_, owned := w.owned[u]
		return owned
	}
	rel, ok := w.cat.ByStorage(id)
	former := !ok && w.before != nil
	if former {
		rel, ok = w.before.ByStorage(id)
	}
	if !ok || w.cat.Dropped(rel.OID) {
		return false
	}
	rewritten, emptied := w.emptied[rel.OID]
	if truncated := former && emptied && !rewritten; truncated {
		return false
	}
	return w.includes(rel) && reportsUnit(w.owned, w.r.Common, rel, u.N)
}

// eventRanges returns the key ranges of the units' events, or none if no slot can need them.
func eventRanges(s *Shard, units []placement.Unit) (ranges [][2][]byte, _ error) {
	state, err := pinState(s)
	if cat := s.Catalog(); err != nil || cat == nil || len(state.Pins) == 0 && !hasPublications(cat) {
		return nil, err
	}
	for _, u := range units {
		lo := tablecodec.EventsOf(u)
		ranges = append(ranges, [2][]byte{lo, tablecodec.PrefixEnd(lo)})
	}
	return ranges, nil
}

// hasPublications reports whether any database has a publication. A shard may apply a new pin a moment after the
// commits that it holds, whereas their publication is older.
func hasPublications(cat *catalog.Catalog) bool {
	return slices.ContainsFunc(cat.Databases(), func(db *catalog.Database) bool { return len(db.Publications) > 0 })
}
