package shard

import (
	"context"
	"errors"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/notify"
	"github.com/heliosdb/helios/types"
)

const (
	// notificationPoll bounds a wait for notifications.
	notificationPoll = time.Second
	// readerSilence is how long after its last call a router still counts as a reader of notifications.
	readerSilence = 3 * notificationPoll
)

// Notify implements session.Notifier. A read-only transaction may notify, as in PostgreSQL.
func (t *Tx) Notify(_ context.Context, batch []byte) error {
	if _, leading := t.e.Leading(); !leading {
		return t.failoverError(commit.NotPrimary(), !t.tx.Dirty())
	}
	t.notifies, t.grew = true, true
	return t.tx.Put(notify.Key, batch)
}

// wakeListeners wakes the readers of notifications if the transaction sent any. Its callers wait until the
// transaction's commit record is applied, or never will be.
func (t *Tx) wakeListeners() {
	if t.notifies {
		t.e.notified.Broadcast()
	}
}

// notificationLog reads the notifications that a primary has committed.
type notificationLog struct{ e *Engine }

// read returns the notifications committed in (after, until], once no further commit can fall in that range
// (T3).
func (l notificationLog) read(ctx context.Context, after, until hlc.Timestamp) (w notify.Window, err error) {
	err = l.e.pipeline.Serving()
	if err == nil {
		err = l.e.awaitReadable(ctx, until, nil)
	}
	if err == nil {
		err = l.checkNotLost(after)
	}
	if err == nil {
		w, err = notify.Read(l.e.store(), after, until)
	}
	return w, notificationError(err)
}

// checkNotLost returns an error if a failover may have lost commits above a timestamp (T16).
func (l notificationLog) checkNotLost(after hlc.Timestamp) error {
	l.e.mu.Lock()
	defer l.e.mu.Unlock()
	if after < l.e.mu.lossy {
		return errLossy(l.e.mu.lossy)
	}
	return nil
}

func notificationError(err error) error {
	if _, ok := errors.AsType[*lossyError](err); ok {
		return types.Errorf("55000", "a failover may have lost commits")
	}
	switch {
	case errors.Is(err, storage.ErrTooOld), types.CodeOf(err) == "72000":
		return types.Errorf("55000", "garbage collection has removed notifications that were not read in time")
	case errors.Is(err, storage.ErrClosed):
		return commit.NotPrimary()
	}
	return err
}

// state reports whether notifications above a timestamp exist, may still come, or never will because the
// shard has left the cluster.
func (l notificationLog) state(ctx context.Context, after hlc.Timestamp) (shardproto.NotificationState, error) {
	e := l.e
	e.mu.Lock()
	left := e.mu.roster.m != nil && e.mu.roster.left(e.opts.ID)
	e.mu.Unlock()
	err := e.pipeline.Serving()
	if left && err == nil { // it accepts no more commits, but some may be in flight
		err = e.awaitReadable(ctx, e.clock.Last(), nil)
	}
	if err == nil {
		err = l.checkNotLost(after)
	}
	found := false
	if err == nil {
		found, err = notify.AnyAbove(e.store(), after)
	}
	switch {
	case found || err != nil:
		return shardproto.NotificationsPending, notificationError(err)
	case left:
		return shardproto.NotificationsEnded, nil
	}
	return shardproto.NoNotifications, nil
}

// await returns what the method state reports, as a long poll: if that is NoNotifications, it waits up to
// notificationPoll for the shard to signal a change, and then asks again.
func (l notificationLog) await(ctx context.Context, after hlc.Timestamp) (shardproto.NotificationState, error) {
	signal := l.e.notified.Next()
	if state, err := l.state(ctx, after); state != shardproto.NoNotifications {
		return state, err
	}
	select {
	case <-signal:
	case <-time.After(notificationPoll):
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
	return l.state(ctx, after)
}

// hasReaders reports whether a router has polled for notifications within readerSilence. A leaving shard stays in
// the cluster map while that is so, in order to deliver its last notifications. Routers stop polling once the shard
// reports NotificationsEnded.
func (l notificationLog) hasReaders() bool {
	last := l.e.polled.Load()
	return last != nil && time.Since(*last) < readerSilence
}

// notificationFunctions returns the SQL functions with which routers send, await and read notifications.
func notificationFunctions(e *Engine) []*builtin.Func {
	log, big := notificationLog{e}, types.Int8OID
	timestamp := func(v types.Value) hlc.Timestamp { return hlc.Timestamp(max(0, v.AsInt())) }
	return []*builtin.Func{
		function("notify", types.VoidOID, []types.OID{types.ByteaOID, big}, func(ctx context.Context, c *conn, a []types.Value) (types.Value, error) {
			t := c.tx()
			if t == nil {
				return types.Null, types.Errorf("25P01", "helios.notify needs a transaction")
			}
			batch := []byte(a[0].AsText())
			if _, err := notify.Decode(batch); err != nil {
				return types.Null, err
			}
			e.clock.Observe(timestamp(a[1]))
			return types.Text(""), t.Notify(ctx, batch)
		}),
		primaryQuery("await_notifications", types.TextOID, []types.OID{big}, func(ctx context.Context, _ *conn, a []types.Value) (types.Value, error) {
			e.polled.Store(new(time.Now()))
			state, err := log.await(ctx, timestamp(a[0]))
			return types.Text(string(state)), err
		}),
		primaryQuery("read_notifications", types.ByteaOID, []types.OID{big, big, big}, func(ctx context.Context, _ *conn, a []types.Value) (types.Value, error) {
			e.polled.Store(new(time.Now()))
			w, err := log.read(ctx, timestamp(a[0]), timestamp(a[1]))
			if err == nil { // after the read: a shard that joins later commits above the window
				err = e.syncOwnership(ctx, routedBy(uint64(a[2].AsInt())))
			}
			return types.Bytes(w.Encode()), err
		}),
	}
}

// NewNotificationSource returns the notifications of a shard that is the only one: a standalone
// server, or the primary of a one-shard cluster.
func NewNotificationSource(e *Engine) notify.Source {
	return func(context.Context) (notify.Cursor, hlc.Timestamp, error) {
		c := &localNotifications{log: notificationLog{e}, after: e.Visible()}
		return c, c.after, c.check()
	}
}

// localNotifications implements notify.Cursor.
type localNotifications struct {
	log   notificationLog
	after hlc.Timestamp
}

func (c *localNotifications) check() error {
	e := c.log.e
	if e.o.Shards != nil && e.o.Shards() > 1 {
		return errNeedsRouter("LISTEN")
	}
	if _, leading := e.Leading(); !leading {
		return commit.NotPrimary()
	}
	return nil
}

func (c *localNotifications) Next(ctx context.Context) (notify.Window, error) {
	for {
		var w notify.Window
		_, err := c.log.await(ctx, c.after)
		if err == nil {
			w, err = c.log.read(ctx, c.after, c.log.e.Visible())
		}
		if err := c.check(); err != nil {
			return notify.Window{}, err
		}
		if err == nil {
			c.after = w.Until
		}
		if types.CodeOf(err) != "57P03" {
			return w, err
		}
		select { // the lease has lapsed: this node renews it, or steps down
		case <-time.After(commit.Patience):
		case <-ctx.Done():
			return notify.Window{}, context.Cause(ctx)
		}
	}
}

func (*localNotifications) Close() {}
