package vecstore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/internal/base/optional"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/resource/memlimit"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// Maintain is the maintenance worker; it runs until the context given to New ends. Every second,
// and after Wake, it loads the indexes in the catalog, so that a search rarely waits for one, warms
// their cache, and stores and packs the lists of those that have grown large. On the primary it also starts backfills
// and reorganizes lists, in small steps that take no locks.
func (v *Indexes) Maintain() {
	tick := time.NewTicker(passEvery)
	defer tick.Stop()
	defer v.presorter.close()
	loan := memlimit.Lend(v.Cache)
	defer loan.Close()
	v.pace.worker = v.Scheduler.Worker("vector indexes", throttle.Maintenance)
	for v.pace.endPass(v.ctx) == nil {
		wake := v.wake
		if cat := v.host.Catalog(); cat != nil && len(cat.VectorIndexed()) > wakeTablesMax {
			wake = nil
		}
		select {
		case <-tick.C:
		case <-wake:
		case <-v.ctx.Done():
			return
		}
		loan.Renew()
		err := optional.Step(v.logger, "vector index maintenance", func() error { return v.maintainAll(v.ctx) })
		if v.presorter.endPass(); v.pace.rests {
			v.Wake() // for the steps that it has left out
		}
		if err != nil && v.ctx.Err() == nil && v.host.Serving() == nil {
			v.logger.Warn("vector index maintenance failed", "err", err)
		}
	}
}

// wakeTablesMax is the number of tables with vector indexes above which the worker ignores Wake
// and waits for its next tick. A pass visits every table, which is too costly to repeat for each
// DDL statement.
var wakeTablesMax = threshold.Of("vecstore.wakeTablesMax", 64, 1, 4)

// Wake asks the maintenance worker for a pass without delay. It never blocks.
func (v *Indexes) Wake() {
	select {
	case v.wake <- struct{}{}:
	default:
	}
}

func (v *Indexes) maintainAll(ctx context.Context) error {
	cat := v.host.Catalog()
	if cat == nil {
		return nil
	}
	var tables []*tablecodec.Table
	defined := map[catalog.StorageID]bool{}
	for _, rel := range cat.VectorIndexed() {
		t, err := v.host.Table(ctx, cat, rel)
		if err != nil {
			return err
		}
		for _, x := range t.Vectors {
			defined[x.StorageID()] = true
		}
		tables = append(tables, t)
	}
	v.trim(defined)
	v.Sets.evict(func(s *setIndex) bool { return !s.definedIn(cat) })
	var failed error
	v.stillWarming = false
	for _, t := range tables {
		for _, x := range t.Vectors { // one that keeps failing must not hold up the others
			failed = cmp.Or(failed, v.maintain(ctx, t, x))
		}
	}
	failed = cmp.Or(failed, v.Orders.followAnnouncements(ctx, cat))
	if !v.stillWarming {
		v.warmed.Store(true)
	}
	return failed
}

// maintain gives one index its turn. A step that fails does not keep the later ones from running.
func (v *Indexes) maintain(ctx context.Context, t *tablecodec.Table, x *tablecodec.Index) error {
	ix, err := v.Index(ctx, x) // a standby loads it too, to be ready for promotion
	if err != nil {
		return err
	}
	if ix == nil { // damaged, or built for the column's previous type
		v.Evict(x.StorageID())
		return nil
	}
	if err := v.storeLists(ctx, x.StorageID()); err != nil {
		return err
	}
	err = optional.Step(v.logger, "vector cache warming", func() error { return v.warm(ctx, t, x) })
	if v.host.Serving() == nil {
		err = errors.Join(err, optional.Step(v.logger, "vector list reorganization", func() error { return v.maintainIndex(ctx, t, x, ix) }))
	} else {
		v.open(x.StorageID(), x.Shape).backlog.rows.Store(0)
	}
	packed := optional.Step(v.logger, "vector list packing", func() error { return v.packLists(ctx, t, x) })
	if packed != nil {
		v.presorter.fail(x.StorageID())
	}
	return errors.Join(err, packed)
}

// trim frees the memory of dropped indexes, and of entries that no snapshot can see.
func (v *Indexes) trim(defined map[catalog.StorageID]bool) {
	horizon := uint64(v.host.Store().Horizon())
	for _, x := range v.evictDropped(defined) { // outside mu, which the applier needs for every commit
		x.Forget(horizon)
	}
}

// evictDropped evicts the indexes that are not defined, and returns the others that are loaded.
func (v *Indexes) evictDropped(defined map[catalog.StorageID]bool) (loaded []*vecindex.Index) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for oid, o := range v.mu.open {
		if !defined[oid] {
			v.dropLocked(o)
		} else if o.isLoaded() {
			loaded = append(loaded, o.index)
		}
	}
	return loaded
}

// stepsPerPass bounds the steps for one index in a pass, so that it cannot starve the others.
var stepsPerPass = threshold.Of("vecstore.stepsPerPass", 64, 2, 16)

// maintainIndex starts the backfill of a new index, or runs the pending steps of a ready one.
func (v *Indexes) maintainIndex(ctx context.Context, t *tablecodec.Table, x *tablecodec.Index, ix *vecindex.Index) error {
	if !ix.View().State().Ready {
		v.startBackfill(t, x, ix)
		return nil
	}
	o := v.open(x.StorageID(), x.Shape)
	var previous []vecindex.Op
	for range stepsPerPass {
		if v.host.Serving() != nil {
			return nil
		}
		began, loaded := time.Now(), new(atomic.Int64)
		more, err := v.reorganize(ctx, t, x, o, func(load vecindex.Load) (vecindex.Work, bool, error) {
			if o.arrivals.Load() > 0 {
				o.backlog.rows.Store(0) // writers must not wait for a move
				return vecindex.Work{}, false, nil
			}
			if o.backlog.rows.Store(int64(ix.Backlog())); v.pace.skips(ix.View().Rows(), o.backlog.rows.Load()) {
				return vecindex.Work{}, false, nil
			}
			w, ok, err := ix.WorkPrefetching(counting(load, loaded), counting(v.loadAlone(t, x), loaded))
			// The host omits the entries of rows that are being dropped, so the same step may come again.
			repeated := len(w.Ops) > 0 && slices.EqualFunc(w.Ops, previous, sameWrite)
			if previous = w.Ops; !ok || repeated || err != nil { // waiting would not help
				o.backlog.rows.Store(0)
			}
			return w, ok && !repeated, err
		})
		if err != nil || !more {
			return err
		}
		if v.pace.charge(began, x, int(loaded.Load())); v.pace.yields(ix.View().Rows(), o.backlog.rows.Load()) {
			break
		}
	}
	v.Wake() // steps may remain
	return nil
}

func sameWrite(a, b vecindex.Op) bool {
	return a.Time == b.Time && bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value)
}

// reorganize plans one step and logs it. It reports false if there was none.
func (v *Indexes) reorganize(ctx context.Context, t *tablecodec.Table, x *tablecodec.Index, o *openIndex, plan func(vecindex.Load) (vecindex.Work, bool, error)) (bool, error) {
	if err := o.reorganizing.Acquire(ctx, 1); err != nil { // its holder may wait for a standby
		return false, err
	}
	defer o.reorganizing.Release(1)
	since, rows := v.host.Store().Visible(), vectorReader{host: v.host, t: t, x: x}
	w, ok, err := plan(rows.load)
	rows.close()
	if err != nil || !ok {
		return false, err
	}
	return true, v.host.LogOps(ctx, t, x, w.Ops, since)
}
