package shard

import (
	"context"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// NewHistory returns the change stream and pins of a shard that is the whole cluster: a standalone server, or the
// primary of a one-shard cluster.
func NewHistory(e *Engine) history.Source { return localHistory{e} }

type localHistory struct{ e *Engine }

func (h localHistory) check() error {
	if h.e.o.Shards != nil && h.e.o.Shards() > 1 {
		return errNeedsRouter("using pins, replication slots and exported snapshots")
	}
	return h.e.pipeline.Serving()
}

func (h localHistory) Now(context.Context) (hlc.Timestamp, error) { return h.e.Visible(), h.check() }

func (h localHistory) CatalogAt(ctx context.Context, at hlc.Timestamp) (*catalog.Catalog, error) {
	if err := resolveUpTo(ctx, h.e.Shard, at, at); err != nil {
		return nil, historyError(err)
	}
	if cat := h.e.catalogs.At(at); cat != nil {
		return cat, nil
	}
	return nil, historyError(storage.ErrTooOld)
}

func (h localHistory) Open(ctx context.Context, r history.Request) ([]history.Cursor, error) {
	r.Common = true
	c, err := openCursor(ctx, h.e, r)
	if err != nil {
		return nil, err
	}
	return []history.Cursor{c}, nil
}

func (h localHistory) Recover(_ context.Context, err error) error {
	if types.CodeOf(err) == shardproto.StaleMap {
		return errNeedsRouter("reading the change stream")
	}
	return err
}

func (h localHistory) Pins(context.Context) (state history.State, err error) {
	if err := h.check(); err != nil {
		return state, err
	}
	err = h.e.pipeline.AsPrimary(func() (err error) {
		state, err = pinState(h.e.Shard)
		return err
	})
	return state, err
}

func (h localHistory) UpdatePin(ctx context.Context, name string, exclusive bool, edit history.Edit) error {
	if err := h.check(); err != nil {
		return err
	}
	s, id, term := h.e.Shard, txn.ID(h.e.txids.Add(1)), h.e.pipeline.Term()
	release := func() { s.locks.Release(id) }
	b, err := h.editPin(ctx, id, name, exclusive, edit)
	if err != nil {
		release()
		return err
	}
	_, err = s.pipeline.Commit(ctx, commit.Header{Type: wal.TypeTxn}, func(hlc.Timestamp) ([]byte, error) {
		if term != s.pipeline.TermLocked() {
			return nil, errLostLocks()
		}
		return b.Encode(), nil
	}, release)
	return err
}

// editPin locks the named pin for the lock owner id, and with exclusive also the catalog. It calls edit on the
// pin's current value, and returns a batch that stores the result, or deletes the pin if the result is nil.
func (h localHistory) editPin(ctx context.Context, id txn.ID, name string, exclusive bool, edit history.Edit) (*storage.Batch, error) {
	keys := [][]byte{pinKey(name)}
	if exclusive {
		keys = [][]byte{catalogcache.MarkKey, pinKey(name)}
	}
	for _, key := range keys {
		if err := h.e.locks.Acquire(ctx, id, string(key), txn.Update, txn.Block, 0); err != nil {
			return nil, err
		}
	}
	state, err := pinState(h.e.Shard)
	if err != nil {
		return nil, err
	}
	next, err := edit(state.Find(name), state.Now)
	var b storage.Batch
	if next == nil {
		b.Delete(pinKey(name))
	} else {
		b.Put(pinKey(name), history.Encode(*next))
	}
	return &b, err
}

// historyFunctions returns the SQL functions with which a router manages pins and reads this shard's part of
// the change stream.
func historyFunctions(e *Engine) []*builtin.Func {
	text := types.TextOID
	return []*builtin.Func{
		primaryQuery("pin_state", text, nil, func(context.Context, *conn, []types.Value) (types.Value, error) { return pinStateText(e) }),
		primaryQuery("lock_pin", text, []types.OID{text}, func(ctx context.Context, c *conn, a []types.Value) (types.Value, error) {
			if _, err := lockPin(ctx, c, a[0].AsText()); err != nil {
				return types.Null, err
			}
			return pinStateText(e)
		}),
		function("write_pin", types.VoidOID, []types.OID{text, text}, writePin),
		function("open_window", types.ByteaOID, []types.OID{text}, func(ctx context.Context, c *conn, a []types.Value) (types.Value, error) {
			c.closeWindow()
			r, err := history.Decode[history.Request]([]byte(a[0].AsText()))
			if err == nil {
				c.window, err = openCursor(ctx, e, r)
			}
			if err != nil {
				return types.Null, err
			}
			return readWindow(ctx, c, nil)
		}),
		function("read_window", types.ByteaOID, nil, readWindow),
		txFunction("write_message", types.VoidOID, []types.OID{types.Int8OID, types.ByteaOID}, writeMessageCall),
	}
}

func pinStateText(e *Engine) (types.Value, error) {
	state, err := pinState(e.Shard)
	return types.Text(string(history.Encode(state))), err
}

func lockPin(ctx context.Context, c *conn, name string) (*Tx, error) {
	t := c.tx()
	if t == nil {
		return nil, types.Errorf("25P01", "a pin can be changed only in a transaction")
	}
	if err := t.noteWriteToAllShards(t.last.Ownership); err != nil {
		return nil, err
	}
	return t, t.tx.Lock(ctx, pinKey(name), txn.Update, txn.Block, 0)
}

// writePin implements helios.write_pin(name, pin). It stores a pin in the caller's transaction, or deletes it
// if pin is empty.
func writePin(ctx context.Context, c *conn, a []types.Value) (types.Value, error) {
	name, value := a[0].AsText(), []byte(a[1].AsText())
	t, err := lockPin(ctx, c, name)
	if err != nil {
		return types.Null, err
	}
	if len(value) == 0 {
		return types.Text(""), t.tx.Delete(pinKey(name))
	}
	if _, err := history.Decode[history.Pin](value); err != nil {
		return types.Null, err
	}
	return types.Text(""), t.tx.Put(pinKey(name), value)
}

// readWindow implements helios.read_window(). It returns the next chunk of the session's window of changes,
// followed by one byte that is 1 if there is more.
func readWindow(ctx context.Context, c *conn, _ []types.Value) (types.Value, error) {
	if c.window == nil {
		return types.Null, types.Errorf("55000", "no window is open")
	}
	chunk, more, err := c.window.Next(ctx)
	if more && err == nil {
		return types.Bytes(append(chunk, 1)), nil
	}
	c.closeWindow()
	return types.Bytes(append(chunk, 0)), err
}

func (c *conn) closeWindow() {
	if c.window != nil {
		c.window.Close()
		c.window = nil
	}
}

// ShareSnapshot implements session.SnapshotSharer.
func (t *Tx) ShareSnapshot() uint64 { return uint64(t.fixed) }

// UseSnapshot implements session.SnapshotSharer.
func (t *Tx) UseSnapshot(_ context.Context, at uint64) error {
	t.e.fixSnapshot(t, hlc.Timestamp(at))
	return nil
}
