package regionsync

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/changes/rowsync"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// applier is the session and the caches with which a process changes its region's state. Any process
// may: the state row's lock orders them, and its version shows when the caches are out of date.
type applier struct {
	turn    chan struct{} // holds a token while a transaction runs; guards the other fields
	db      *rowsync.DB
	version uint64
	index   *keyIndex
	stream  *feed.Stream
	schema  schema
}

// txn is one transaction of the applier. Everything that it does commits together with the state, so
// each batch and entry takes effect exactly once, also when the outcome of a commit is unknown.
type txn struct {
	*applier
	state
	o         *Options
	began     position
	previous  marker    // of the last transaction
	staged    *keyIndex // joins the index at the commit
	contended bool      // earlier attempts have lost races with local writers
	dirty     bool
	reindex   bool // items were removed from the queues' ends

	batch batch // being filled
	entry entry
	bytes int // of both
}

const (
	attempts           = 8
	optimisticAttempts = 3    // later ones lock whole tables
	lockTimeout        = "2s" // bounds how long local writers queue behind a blocked applier
)

var errRetry = types.Errorf("40001", "could not serialize access due to a concurrent change")

// transact runs f in a transaction, and again if local writers get in its way. f must call capture
// once it holds its locks.
func (a *Agent) transact(ctx context.Context, f func(*txn) error) (err error) {
	select {
	case a.applier.turn <- struct{}{}:
		defer func() { <-a.applier.turn }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	for i := range attempts {
		err = a.attempt(ctx, i >= optimisticAttempts, f)
		if code := types.CodeOf(err); code != "40001" && code != "40P01" {
			break
		}
		if a.attempt(ctx, false, func(t *txn) error { return t.capture(ctx, nil) }) != nil {
			break
		}
	}
	return err
}

func (a *Agent) attempt(ctx context.Context, contended bool, f func(*txn) error) error {
	t := &txn{applier: &a.applier, o: &a.o, staged: newKeyIndex(), contended: contended}
	err := types.Guarded(func() error {
		if err := t.begin(ctx); err != nil {
			return err
		}
		if err := f(t); err != nil {
			return err
		}
		return t.commit(ctx)
	})
	if err != nil {
		t.close()
	}
	return err
}

func (p *applier) close() {
	if p.db != nil {
		p.db.Close()
	}
	p.db, p.stream, p.schema = nil, nil, schema{}
}

func (t *txn) begin(ctx context.Context) (err error) {
	if t.db == nil {
		if t.db, err = rowsync.Open(ctx, t.o.Host, catalog.DatabaseOID, session.RegionApplierName); err != nil {
			return err
		}
		if err := t.db.Exec(ctx, "SET lock_timeout = '"+lockTimeout+"'"); err != nil {
			return err
		}
	}
	if err := t.db.Exec(ctx, "BEGIN; SET CONSTRAINTS ALL IMMEDIATE"); err != nil {
		return err
	}
	if t.db.Catalog().Database().Region == nil {
		t.ID, t.Name, t.index = t.o.ID, t.o.Name, newKeyIndex()
		return nil
	}
	if t.state, err = loadState(ctx, t.db.Local, true); err != nil {
		return err
	}
	t.began, t.previous, t.Wrote = t.Group.position(), t.Wrote, marker{}
	if t.index == nil || t.version != t.Version {
		index, err := loadKeyIndex(ctx, t.db.Local)
		if err != nil {
			return err
		}
		t.index, t.stream, t.version = index, nil, t.Version
	}
	return nil
}

func (t *txn) commit(ctx context.Context) error {
	if err := t.flush(ctx); err != nil {
		return err
	}
	if !t.dirty {
		return t.db.Exec(ctx, "ROLLBACK")
	}
	t.Version = rand.Uint64()
	slices.Sort(t.Wrote.Keys)
	_, err := t.db.Query(ctx, "INSERT INTO helios.region_state VALUES (1, $1, $2) ON CONFLICT (id) DO UPDATE SET state = $1, wrote = $2", new(encode(t.state)), new(encode(t.Wrote)))
	if err != nil {
		return err
	}
	if err := t.db.Exec(ctx, "COMMIT"); err != nil {
		return err
	}
	t.index.absorb(t.staged)
	if t.version = t.Version; t.reindex {
		t.index = nil
	}
	return nil
}

func (t *txn) trunk() bool { return t.Group.term().Trunk == t.ID }

// send adds a change to the batch being filled.
func (t *txn) send(table *rowsync.Table, c change) {
	if len(t.batch.Changes) == 0 {
		t.batch = batch{Number: max(t.Sent+1, uint64(cmp.Or(c.Time, t.Captured))), Seen: t.Seen, Schema: t.began, Tables: map[uint64]shape{}}
	}
	c.Table, c.Key = table.Rel.Region.ID, keyHash(table, rowsync.Either(c.New, c.Old))
	if _, ok := t.batch.Tables[c.Table]; !ok {
		t.batch.Tables[c.Table] = shapeOf(table)
	}
	t.batch.Changes = append(t.batch.Changes, c)
	t.bytes += rowsync.Size(c.Old) + rowsync.Size(c.New)
}

// flush stores the batch and the entry being filled. The trunk keeps its own batches too: another
// region may replace it without the end of its log.
func (t *txn) flush(ctx context.Context) error {
	b := t.batch
	if t.batch, t.bytes = (batch{}), 0; len(b.Changes) > 0 {
		t.staged.addBatch(b)
		if t.Sent, t.dirty = b.Number, true; t.trunk() {
			t.Group.Merged[t.ID] = b.Number
		}
		if err := outbox.put(ctx, t.db.Local, b.Number, encode(b)); err != nil {
			return err
		}
	}
	if len(t.entry.Rows) == 0 && !t.entry.defines() {
		return nil
	}
	return t.publish(ctx)
}

// publish appends the entry being filled to the log, even an empty one, which carries the group's progress.
func (t *txn) publish(ctx context.Context) error {
	e := t.entry
	t.entry, e.progress = entry{}, t.Group.progress
	e.Index++
	return t.store(ctx, e)
}

func (t *txn) store(ctx context.Context, e entry) error {
	t.staged.addEntry(e, t.index)
	t.Group.progress, t.dirty = e.clone(), true
	return trunkLog.put(ctx, t.db.Local, e.Index, encode(e))
}

func (t *txn) stamp(key uint64) conflict.Stamp { return t.loggedStamp(key).Stamp }

func (t *txn) loggedStamp(key uint64) loggedStamp {
	return cmp.Or(t.staged.stamps[key], t.index.stamps[key])
}

// written completes the write of a set: it captures what local writers committed before the locks
// were taken, and marks the rows.
func (t *txn) written(ctx context.Context, set *rowsync.Set) error {
	for _, c := range set.Changes {
		if c.Written() && !t.Wrote.All {
			t.Wrote.Keys = append(t.Wrote.Keys, keyHash(c.Table, c.Key))
		}
	}
	if err := t.capture(ctx, set); err != nil {
		return err
	}
	return t.raiseSequences(ctx, set)
}

// lockAll keeps local writers out of all tables.
func (t *txn) lockAll(ctx context.Context) error {
	t.Wrote.All = true
	return t.db.LockTables(ctx, slices.Collect(maps.Values(t.currentSchema().oids))...)
}

// setRole stores in the catalog whether the region is the trunk. That takes the catalog's lock, so
// no definition commits until this transaction ends.
func (t *txn) setRole(ctx context.Context, trunk bool) error {
	region := *cmp.Or(t.db.Catalog().Database().Region, &catalog.Region{Stride: cmp.Or(t.o.Stride, defaultStride)})
	region.Trunk = trunk
	return t.define(ctx, region)
}

func (t *txn) define(ctx context.Context, region catalog.Region) error {
	t.dirty = true
	return t.db.Exec(ctx, catalogcopy.Request{Stage: catalogcopy.DefineRegion, Region: &region}.Statement())
}
