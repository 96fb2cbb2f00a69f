package feed

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// The columns that a spooled change with an order has behind those of Commit.spool.
const (
	spooledOp = iota + 5
	spooledOrder
)

// readEvents takes the events of one row from m, and spools its changes. net is the row's net change, whose Old and New
// may both be nil. A row without events keeps that as its only change.
//
// Each event but the first has the row that the one before it left, so the changes lead from net.Old to net.New. They do
// so also if events are missing, as for a table that was published while the transaction ran.
func (c *Commit) readEvents(ctx context.Context, m *merger, net Change) (found bool, _ error) {
	var last history.Event
	for it, ok := m.current(); ok && it.Time() == c.Time; it, ok = m.current() {
		e, is := it.Event()
		if !is || e.Table != net.Table.Rel.OID || !bytes.Equal(e.PrimaryKey, net.Key) {
			break
		}
		if err := m.advance(ctx); err != nil {
			return false, err
		}
		if !c.ordered || slices.Contains(c.Backfilled, e.Table) {
			continue
		}
		switch {
		case found && last.Order.Joint(e.Order) && last.Order.Position == history.JointDelete && e.Op == history.EventInsert:
			e.Order.Position = history.JointUpdate // the router has moved an updated row to another unit
		case found && (e.Op == history.EventInsert || e.Rest != nil):
			if err := c.addOrdered(last.Order, Change{Table: net.Table, Key: net.Key, Old: net.Old, New: e.Rest}); err != nil {
				return false, err
			}
			net.Old = e.Rest
		}
		found, last = true, e
	}
	if !found {
		return false, nil
	}
	return true, c.addOrdered(last.Order, net)
}

// addOrdered spools a change of a row, unless the row exists neither before nor after it.
func (c *Commit) addOrdered(o history.Order, ch Change) error {
	switch {
	case ch.Old == nil && ch.New == nil:
		return nil
	case ch.Old == nil:
		ch.Op = Insert
	case ch.New == nil:
		ch.Op = Delete
	default:
		if ch.Op = Update; isUnordered(o, ch) {
			c.splittable++
		}
	}
	return c.spool(events, ch, types.Int(int64(ch.Op)), types.Bytes(o.Append(nil)))
}

// addMessage spools a message, if it is of the stream's database.
func (c *Commit) addMessage(e history.Event, o Options) error {
	message, err := history.DecodeMessage(e.Rest)
	if err != nil || !o.Ordered || o.Database != 0 && message.Database != o.Database {
		return err
	}
	ch := Change{Key: []byte(message.Prefix), New: message.Content}
	return c.spool(events, ch, types.Int(int64(Message)), types.Bytes(e.Order.Append(nil)))
}

// isUnordered reports whether a change is one of the updates that a router has sent to several shards at once.
func isUnordered(o history.Order, ch Change) bool {
	return ch.Op == Update && o.Call == 0 && o.Position == history.JointUpdate
}

// eachOrdered calls f with the changes that have events, in their order. The updates of a joint step have none among
// themselves, so they get the one that a commit's net changes have.
func (c *Commit) eachOrdered(ctx context.Context, maySplit func(*catalog.Relation) bool, f func(Change) error) (err error) {
	if c.count(events) == 0 {
		return nil
	}
	rows, err := c.spools[events].Sorted(ctx, spooledOrder)
	if err != nil {
		return err
	}
	step := jointUpdates{Commit: Commit{Catalog: c.Catalog, tables: c.tables, memory: c.memory}, maySplit: maySplit, emit: f}
	keys := keyChanges{emit: step.take}
	defer func() {
		step.close()
		err = errors.Join(err, rows.Close())
	}()
	for {
		batch, err := rows.Next(ctx)
		if err == io.EOF {
			if err := keys.flush(ctx); err != nil {
				return err
			}
			return step.flush(ctx)
		}
		for i := 0; i < len(batch) && err == nil; i++ {
			err = keys.take(ctx, history.DecodeOrder(batch[i][spooledOrder].AsBytes()), c.changeOf(batch[i], Op(batch[i][spooledOp].AsInt())))
		}
		if err != nil {
			return err
		}
	}
}

// keyChanges passes changes on, but rejoins the delete and the insert as which a shard stores an update of a primary key.
type keyChanges struct {
	emit    func(context.Context, history.Order, Change) error
	deleted Change // held back if its Op is set
	order   history.Order
}

func (k *keyChanges) take(ctx context.Context, o history.Order, ch Change) error {
	if k.deleted.Op == Delete && ch.Op == Insert && ch.Table == k.deleted.Table && k.order.SameRow(o) {
		ch.Op, ch.Old, k.deleted = Update, k.deleted.Old, Change{}
	}
	if err := k.flush(ctx); err != nil {
		return err
	}
	if ch.Op != Delete {
		return k.emit(ctx, o, ch)
	}
	ch.Key, ch.Old = bytes.Clone(ch.Key), bytes.Clone(ch.Old) // they outlive their batch
	k.deleted, k.order = ch, o
	return nil
}

func (k *keyChanges) flush(ctx context.Context) error {
	held := k.deleted
	if k.deleted = (Change{}); held.Op == 0 {
		return nil
	}
	return k.emit(ctx, k.order, held)
}

// jointUpdates passes changes on, but holds back the updates of a joint step until it has them all.
type jointUpdates struct {
	Commit
	order    history.Order // of the updates that it holds
	maySplit func(*catalog.Relation) bool
	emit     func(Change) error
}

func (j *jointUpdates) take(ctx context.Context, o history.Order, ch Change) error {
	if o != j.order || !isUnordered(o, ch) {
		if err := j.flush(ctx); err != nil {
			return err
		}
	}
	if j.order = o; isUnordered(o, ch) {
		return j.add(ch)
	}
	return j.emit(ch)
}

func (j *jointUpdates) flush(ctx context.Context) error {
	if j.Len() == 0 {
		return nil
	}
	defer j.close()
	return j.ChangesSplitting(ctx, j.maySplit, j.emit)
}
