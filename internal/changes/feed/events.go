package feed

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// The columns that a spooled change with an order has behind those of Commit.spool.
const (
	spooledOp = iota + 6
	spooledOrder
)

// readEvents takes the events of the row that has a net change from m, and calls f with each.
func readEvents(ctx context.Context, m *merger, at hlc.Timestamp, net Change, f func(history.Event) error) error {
	for it, ok := m.current(); ok && it.Time() == at; it, ok = m.current() {
		e, is := it.Event()
		if !is || e.Table != net.Table.Rel.OID || !bytes.Equal(e.PrimaryKey, net.Key) {
			break
		}
		if err := cmp.Or(f(e), m.advance(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// rowChain spools the changes of the row at one key. A row without events keeps its net change as the only one.
//
// Each event but the first has the row that the one before it left, so the changes lead from net.Old to net.New. They do
// so also if events are missing, as for a table that was published while the transaction ran.
type rowChain struct {
	folds   *folding
	net     Change // Old and New may both be nil
	changed bool   // false if the row has only moved, or exists neither before nor after the commit

	last history.Event // its Op is 0 before the first
	old  []byte        // the row before last
}

// read takes the row's events from m, and ends the chain. Unless ordered is set, it ignores them.
func (r *rowChain) read(ctx context.Context, m *merger, ordered bool) error {
	c := r.folds.commit
	take := r.take
	if !ordered || slices.Contains(c.Backfilled, r.net.Table.Rel.OID) {
		take = func(history.Event) error { return nil }
	}
	if err := readEvents(ctx, m, c.Time, r.net, take); err != nil {
		return err
	}
	return r.end()
}

func (r *rowChain) take(e history.Event) (err error) {
	inserts := e.Op == history.EventInsert
	switch {
	case r.last.Op == 0:
		if r.old = r.net.Old; inserts != (r.old == nil) {
			r.folds.distrust(r.net.Table)
		}
	case r.last.Order.Joint(e.Order) && r.last.Order.Position == history.JointDelete && inserts:
		e.Order.Position = history.JointUpdate // the router has moved an updated row to another unit
	case inserts || e.Rest != nil:
		err = cmp.Or(r.folds.checkIntermediate(r.net.Table, e.Rest), r.addLast(e.Rest))
	}
	r.last = e
	return err
}

// addLast spools the change of the last event, which has left a row, or nil.
func (r *rowChain) addLast(left []byte) error {
	ch := Change{Table: r.net.Table, Key: r.net.Key, Old: r.old, New: left}
	r.old = left
	return r.folds.commit.addOrdered(r.last.Order, ch)
}

func (r *rowChain) end() error {
	if r.last.Op == 0 && !r.changed {
		return nil
	}
	if r.last.Op == 0 {
		if r.net.Old == nil || r.net.New == nil {
			r.folds.distrust(r.net.Table)
		}
		return r.folds.commit.add(r.net)
	}
	if (r.last.Op == history.EventDelete) != (r.net.New == nil) {
		r.folds.distrust(r.net.Table)
	}
	if err := r.addLast(r.net.New); err != nil || !r.changed {
		return err
	}
	return r.folds.add(r.net)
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
	return ch.Op == Update && o.Call == 0
}

// eachOrdered calls f with the changes that have events, by their Order.
func (c *Commit) eachOrdered(ctx context.Context, f func(context.Context, history.Order, Change) error) (err error) {
	if c.count(events) == 0 {
		return nil
	}
	rows, err := c.spools[events].Sorted(ctx, spooledOrder)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	keys := keyChanges{emit: f}
	err = eachSpooled(ctx, rows, func(row types.Row) error {
		return keys.take(ctx, history.DecodeOrder(row[spooledOrder].AsBytes()), c.changeOf(row, Op(row[spooledOp].AsInt())))
	})
	if err != nil {
		return err
	}
	return keys.flush(ctx)
}

func eachSpooled(ctx context.Context, rows exec.Rows, f func(types.Row) error) error {
	for {
		batch, err := rows.Next(ctx)
		if err == io.EOF {
			return nil
		}
		for i := 0; i < len(batch) && err == nil; i++ {
			err = f(batch[i])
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
		ch.Op, ch.Old, ch.oldKey, k.deleted = Update, k.deleted.Old, k.deleted.Key, Change{}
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

// jointUpdates passes changes on, but holds back the updates of a joint step until it has them all. Their shards
// did not know of each other, so it orders them by their unique values, as a commit's net changes are.
type jointUpdates struct {
	Commit
	order    history.Order // of the updates that it holds
	maySplit func(*catalog.Relation) bool
	emit     func(Change) error
}

func (j *jointUpdates) take(ctx context.Context, o history.Order, ch Change) error {
	if !o.Joint(j.order) || !isUnordered(o, ch) {
		if err := j.flush(ctx); err != nil {
			return err
		}
	}
	if j.order = o; isUnordered(o, ch) {
		return j.spool(rekeys, ch) // one class keeps the order of numbered rows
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
