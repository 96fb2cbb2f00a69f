package router

import (
	"bytes"
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// NewHistory returns the history of row changes of the whole cluster, read through r.
func NewHistory(r *Router) history.Source { return clusterHistory{r} }

type clusterHistory struct{ r *Router }

// retryPause is the delay before a reader of the history retries.
const retryPause = 50 * time.Millisecond

// Recover prepares a retry after err: it refreshes the cluster map and pauses, or returns err if that is
// final. It never gives up on a shard without a primary, since a consumer of changes can only wait.
func (h clusterHistory) Recover(ctx context.Context, err error) error {
	switch v := classify(err); {
	case ctx.Err() != nil:
		return cancelled(ctx)
	case v == final && !remote.Held(err):
		return err
	}
	wait, cancel := context.WithTimeout(ctx, 5*retryPause)
	defer cancel()
	if err := h.r.refreshMap(wait, h.r.o.Map()); err != nil {
		return err
	}
	if sleep(ctx, retryPause) != nil {
		return cancelled(ctx)
	}
	return nil
}

// repeat calls f with the newest map until it succeeds, fails for good, or Limits.Hold has passed.
func (h clusterHistory) repeat(ctx context.Context, f func(m *cluster.Map) error) error {
	for limit := time.Now().Add(h.r.o.Limits.Hold); ; {
		m, err := h.r.clusterMap()
		if err == nil {
			err = f(m)
		}
		if err == nil {
			return nil
		}
		if time.Now().After(limit) && classify(err) != final {
			return unavailable(err)
		}
		if err := h.Recover(ctx, err); err != nil {
			return err
		}
	}
}

// hearClocks raises Router.Heard to a new snapshot. Shards that are all silent for a moment do not fail it.
func (h clusterHistory) hearClocks(ctx context.Context) error {
	return clientError(h.repeat(ctx, func(*cluster.Map) error {
		_, _, err := h.r.snapshot(ctx)
		return err
	}))
}

// eachShard calls f for all serving shards in parallel, and returns the first error. i is the shard's
// position among them.
func eachShard(m *cluster.Map, f func(i int, id cluster.ShardID) error) error {
	var g errgroup.Group
	for i, id := range serving(m) {
		g.Go(func() error { return types.Guarded(func() error { return f(i, id) }) })
	}
	return g.Wait()
}

// Now returns a timestamp at or above every acknowledged commit, and advances all shards' clocks to it.
// Unlike a statement's snapshot (T7), it waits for every shard.
func (h clusterHistory) Now(ctx context.Context) (at hlc.Timestamp, err error) {
	err = h.repeat(ctx, func(m *cluster.Map) error {
		views := make([]shardproto.View, len(m.Shards))
		err := eachShard(m, func(i int, id cluster.ShardID) (err error) {
			views[i], err = h.r.view(ctx, id, h.r.Heard())
			h.r.observe(views[i].Visible)
			return err
		})
		if at = h.r.Heard(); err != nil {
			return err
		}
		return eachShard(m, func(i int, id cluster.ShardID) (err error) {
			if views[i].Clock < at {
				_, err = h.r.view(ctx, id, at)
			}
			return err
		})
	})
	return at, err
}

func (h clusterHistory) CatalogAt(ctx context.Context, at hlc.Timestamp) (cat *catalog.Catalog, err error) {
	err = h.repeat(ctx, func(m *cluster.Map) error {
		// Opening an empty window waits for DDL that commits at or below its timestamp.
		c, err := openWindow(ctx, h.r, serving(m)[0], history.Request{After: at, Until: at, Ownership: m.Ownership})
		if err != nil {
			return err
		}
		c.Close()
		if _, err := h.r.refreshCatalog(ctx); err != nil {
			return err
		}
		cat, err = h.r.catalogAt(ctx, at)
		return err
	})
	return cat, err
}

func (h clusterHistory) Open(ctx context.Context, request history.Request) ([]history.Cursor, error) {
	m, err := h.r.clusterMap()
	if err != nil {
		return nil, err
	}
	request.RewriteEvents = true
	cursors := make([]history.Cursor, len(serving(m)))
	err = eachShard(m, func(i int, id cluster.ShardID) (err error) {
		r := request
		r.Ownership, r.Common = m.Ownership, i == 0
		cursors[i], err = openWindow(ctx, h.r, id, r)
		return err
	})
	if err == nil {
		return cursors, nil
	}
	for _, c := range cursors {
		if c != nil {
			c.Close()
		}
	}
	return nil, err
}

// remoteWindow is a history.Cursor over a window of changes that one shard session keeps open. It holds the
// connection only while chunks remain to be fetched.
type remoteWindow struct {
	conn    *remote.Conn
	chunk   []byte
	fetched bool // chunk is yet to be returned
}

func openWindow(ctx context.Context, r *Router, id cluster.ShardID, request history.Request) (history.Cursor, error) {
	conn, err := r.o.Shards.GetMore(ctx, id, remote.Primary)
	if err != nil {
		return nil, err
	}
	w := &remoteWindow{conn: conn}
	if err := w.fetch(ctx, shardproto.OpenWindow, textParam(string(history.Encode(request)))); err != nil {
		return nil, err
	}
	return w, nil
}

func (w *remoteWindow) fetch(ctx context.Context, query string, params ...remote.Param) error {
	rows, err := queryOn(ctx, w.conn, remote.Statement{SQL: query, Params: params, Result: remote.Binary})
	if err == nil && (len(rows) != 1 || len(rows[0][0]) == 0) {
		err = types.Errorf("XX000", "a shard returned no chunk of changes")
	}
	if err != nil {
		w.Close()
		return err
	}
	reply := rows[0][0]
	w.chunk, w.fetched = reply[:len(reply)-1], true
	if bytes.HasSuffix(reply, []byte{0}) {
		w.conn.Release()
		w.conn = nil
	}
	return nil
}

func (w *remoteWindow) Next(ctx context.Context) (chunk []byte, more bool, err error) {
	if !w.fetched {
		if err := w.fetch(ctx, shardproto.ReadWindow); err != nil {
			return nil, false, err
		}
	}
	w.fetched = false
	return w.chunk, w.conn != nil, nil
}

// Close discards the connection if the window is still open, which frees the window on the shard.
func (w *remoteWindow) Close() {
	if w.conn != nil {
		w.conn.Discard()
		w.conn = nil
	}
}

// Pins returns the history pins as stored on the lowest shard, which decides every change to them. If there are
// any, State.Floor, below which row versions are gone, is the greatest of all shards.
func (h clusterHistory) Pins(ctx context.Context) (state history.State, err error) {
	ask := func(id cluster.ShardID) (history.State, error) {
		text, err := h.r.queryValue(ctx, primaryOf(id), shardproto.PinState)
		if err != nil {
			return history.State{}, err
		}
		return history.Decode[history.State]([]byte(text))
	}
	err = h.repeat(ctx, func(m *cluster.Map) (err error) {
		if state, err = ask(serving(m)[0]); err != nil || len(state.Pins) == 0 {
			return err
		}
		others := make([]history.State, len(m.Shards))
		err = eachShard(m, func(i int, id cluster.ShardID) (err error) {
			if i > 0 {
				others[i], err = ask(id)
			}
			return err
		})
		for _, other := range others {
			state.Floor = max(state.Floor, other.Floor)
		}
		return err
	})
	return state, err
}

func (h clusterHistory) UpdatePin(ctx context.Context, name string, exclusive bool, edit history.Edit) error {
	return h.repeat(ctx, func(m *cluster.Map) error {
		tx := h.r.internal(0)
		err := writePin(ctx, &statement{t: tx, r: h.r, m: m, settings: tx.settings()}, name, exclusive, edit)
		if err == nil {
			err = tx.Commit(ctx)
		} else {
			err = errors.Join(err, tx.Rollback(context.WithoutCancel(ctx)))
		}
		if types.CodeOf(err) == "40001" { // a failover, or a change of the set of shards
			return types.Errorf("57P03", "could not write pin %q: %w", name, err)
		}
		return err
	})
}

// writePin applies edit to a history pin under its lock on the lowest shard, and writes the result to all
// shards. With exclusive it first takes the catalog lock on every shard.
func writePin(ctx context.Context, s *statement, name string, exclusive bool, edit history.Edit) error {
	ids := serving(s.m)
	for _, id := range ids {
		if !exclusive {
			break
		}
		w := s.newBatch()
		w.add(id, remote.Statement{SQL: shardproto.LockCatalog}, nil, nil)
		if err := w.run(ctx, false); err != nil {
			return err
		}
	}
	var state history.State
	w := s.newBatch()
	w.add(ids[0], remote.Statement{SQL: shardproto.LockPin, Params: []remote.Param{textParam(name)}}, nil, func(a answer) (err error) {
		state, err = history.Decode[history.State](a.rows[0][0])
		return err
	})
	if err := w.run(ctx, false); err != nil {
		return err
	}
	next, err := edit(state.Find(name), state.Now)
	if err != nil {
		return err
	}
	text := ""
	if next != nil {
		text = string(history.Encode(*next))
	}
	w = s.newBatch()
	for _, id := range ids {
		w.add(id, remote.Statement{SQL: shardproto.WritePin, Params: []remote.Param{textParam(name), textParam(text)}}, nil, nil)
	}
	return w.run(ctx, false)
}

// ShareSnapshot returns the transaction's fixed snapshot, or 0, and keeps retries from replacing it. It
// implements session.SnapshotSharer.
func (t *Tx) ShareSnapshot() uint64 {
	t.shown = t.fixed != 0
	return uint64(t.fixed)
}

// UseSnapshot makes the transaction read at the snapshot that another transaction has shared, with the catalog
// of that time. It implements session.SnapshotSharer.
func (t *Tx) UseSnapshot(ctx context.Context, at uint64) error {
	cat, err := clusterHistory{t.r}.CatalogAt(ctx, hlc.Timestamp(at))
	if err != nil {
		return err
	}
	t.fixed, t.snapshotCatalog, t.shown = hlc.Timestamp(at), cat.In(t.database), true
	t.r.snapshots.add(t, t.fixed)
	return nil
}
