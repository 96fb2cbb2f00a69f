package vecstore

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/internal/base/optional"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// An order keeps the codes of a table's vectors sorted by what searches filter by (see vecindex.Ordered and Sorting).
// A node builds one for itself when its searches keep filtering that way (orders_demand.go), from the rows alone, so
// it needs neither a B-tree nor a vector index, and standbys and branches have orders too. It outlives the process
// in a file of the node (orders_checkpoint.go). The log only says that it exists (orders_announce.go).
//
// Its one invariant is that it has every row version that a snapshot at or above its floor sees, or a note of it:
//
//   - From before the build begins, the applier notes each version of a row of the table (orders_follow.go).
//   - The build reads the versions that were there before, at snapshots at or below the floor (orders_build.go).
//   - A note goes only when its version has become a member, or when the store can no longer get it.

var (
	// orderIdle is how long an order is kept without a search.
	orderIdle = threshold.Of("vecstore.orderIdle", 24*time.Hour, 2*time.Second, time.Minute)
	// orderYield replaces orderIdle if another order waits for its place, or searches have turned orders off.
	orderYield = threshold.Of("vecstore.orderYield", 5*time.Minute, time.Second, 2*time.Second)
	// orderRetry is how long after a failure an order is not built again.
	orderRetry = threshold.Of("vecstore.orderRetry", time.Minute, 100*time.Millisecond, 5*time.Second)
)

// Orders has the orders of all tables of a shard. It is safe for concurrent use.
type Orders struct {
	v        *Indexes
	all      atomic.Pointer[ordersByTable] // replaced under mu
	prepared preparedByTable

	announced announcements

	mu struct {
		syncutil.Mutex
		demand map[subject]*demand
		ended  map[string]time.Time // by the key of their announcement
	}
}

// ordersByTable has orders that are built or being built. It is immutable.
type ordersByTable map[catalog.StorageID][]*order

func (m ordersByTable) all(yield func(*order) bool) {
	for _, orders := range m {
		for _, r := range orders {
			if !yield(r) {
				return
			}
		}
	}
}

// subject names the vectors that an order has codes of: those of a vector index, or of a column without one.
type subject struct {
	table, index catalog.StorageID
	column       int16
	shape        vecindex.Shape
}

func subjectOf(t *tablecodec.Table, x *tablecodec.Index) subject {
	return subject{t.Rel.StorageID(), x.StorageID(), x.Keys[0].Column, x.Shape}
}

// order is one build of an order, with the goroutine that keeps it.
type order struct {
	layout   orderLayout
	key      string // of its announcement
	host     Host
	spill    *orderSpill
	journal  orderJournal
	opening  chan struct{} // closed when its checkpoint is loaded, or that has failed; nil if it is built instead
	codes    *vecindex.Ordered
	unlisted *vecindex.Index // stands in for the vector index of a column without one; otherwise nil
	store    *storage.Store
	notes    noteQueue
	units    unitRows
	stop     context.CancelCauseFunc

	floor    atomic.Uint64 // the oldest snapshot that it serves; 0 until it is built
	searches atomic.Int64
	width    atomic.Int64                     // the members of the row that was coded last
	unwanted atomic.Bool                      // orderYield applies, until its next search
	mirrored atomic.Bool                      // this standby keeps it, because its primary has it
	fitted   atomic.Pointer[catalog.Relation] // the last definition that was found to fit
}

func (r *order) built() bool { return r.floor.Load() != 0 }

func newOrders(v *Indexes) *Orders {
	o := &Orders{v: v}
	o.all.Store(&ordersByTable{})
	o.mu.demand, o.mu.ended = map[subject]*demand{}, map[string]time.Time{}
	return o
}

func (o *Orders) byTable() ordersByTable { return *o.all.Load() }

// setLocked replaces the orders of a table.
func (o *Orders) setLocked(table catalog.StorageID, orders []*order) {
	next := maps.Clone(o.byTable())
	if next[table] = orders; len(orders) == 0 {
		delete(next, table)
	}
	o.all.Store(&next)
}

// of returns the orders of some vectors.
func (o *Orders) of(s subject) (out []*order) {
	for _, r := range o.byTable()[s.table] {
		if r.layout.subject == s {
			out = append(out, r)
		}
	}
	return out
}

func (o *Orders) ofIndex(index catalog.StorageID) (out []*order) {
	for r := range o.byTable().all {
		if r.layout.subject.index == index {
			out = append(out, r)
		}
	}
	return out
}

func (o *Orders) anyBuilt(index catalog.StorageID) bool {
	return slices.ContainsFunc(o.ofIndex(index), (*order).built)
}

// loseIndex gives up the orders of a vector index.
func (o *Orders) loseIndex(index catalog.StorageID) {
	for _, r := range o.ofIndex(index) {
		r.lose(errOrderObsolete)
	}
}

// reset gives up all orders, because the store or its derived data are replaced. The applier must not be running.
func (o *Orders) reset() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for r := range o.byTable().all {
		r.lose(errCheckpoint)
	}
	o.prepared.tables.Store(nil)
	o.announced.current.Store(false)
}

// errOrderObsolete ends an order that is no longer needed, or that is cheaper to build again than to keep.
var errOrderObsolete = errors.New("the order is obsolete")

func (o *Orders) newOrder(id orderID, layout orderLayout) *order {
	host := o.v.host
	fs, dir := host.OrderDir()
	r := &order{layout: layout, key: layout.definition().announcementKey(), host: host, store: host.Store()}
	r.spill = &orderSpill{fs: fs, path: fs.PathJoin(dir, id.String()), spareBytes: host.SpareBytes}
	r.notes.id, r.notes.wake, r.journal.notes = id, make(chan struct{}, 1), 1
	return r
}

// startLocked begins to build an order, unless the searching transaction has another definition of the table than
// the shard's catalog. index is the view of the vector index, or nil if the column has none.
func (o *Orders) startLocked(cat *catalog.Catalog, layout orderLayout, index *vecindex.View) {
	r := o.newOrder(orderID(rand.Uint64()), layout)
	if !r.definedIn(cat) {
		return
	}
	if index == nil {
		r.unlisted = vecindex.NewUnlisted(layout.x.Shape, o.v.Cache)
		index = r.unlisted.View()
	}
	if r.codes = index.NewOrdered(r.spill); r.codes != nil {
		o.launchLocked(r, func(ctx context.Context) error { return r.build(ctx, o.v) })
	}
}

// launchLocked has the applier note an order's rows, and starts its goroutine, which first calls fill.
func (o *Orders) launchLocked(r *order, fill func(context.Context) error) {
	var ctx context.Context
	ctx, r.stop = context.WithCancelCause(o.v.ctx)
	table := r.layout.subject.table
	o.setLocked(table, append(slices.Clone(o.byTable()[table]), r))
	delete(o.mu.ended, r.key)
	o.v.host.Go(func() {
		o.finish(ctx, r, optional.Step(o.v.logger, "ordered vector codes", func() error { return o.run(ctx, r, fill) }))
	})
}

// run fills and keeps an order until that fails or is obsolete.
func (o *Orders) run(ctx context.Context, r *order, fill func(context.Context) error) error {
	if err := fill(ctx); err != nil {
		return err
	}
	for _, shorter := range o.of(r.layout.subject) {
		if len(shorter.layout.Fields) > 0 && shorter != r && r.layout.serves(shorter.layout.Sorting) {
			shorter.stop(errOrderObsolete)
		}
	}
	if err := r.persist(); err != nil {
		return err
	}
	return r.keep(ctx)
}

// finish frees an order whose goroutine ends with an error. At a shutdown the order stays stored, and the applier goes on
// taking its notes.
func (o *Orders) finish(ctx context.Context, r *order, err error) {
	if r.codes.Close(); r.unlisted != nil {
		defer r.unlisted.Close()
	}
	if o.v.ctx.Err() != nil && !r.notes.lost.Load() {
		_ = r.spill.close() // its checkpoint is durable
		return
	}
	err = cmp.Or(context.Cause(ctx), err)
	r.lose(errOrderObsolete) // before the applier stops taking notes, since a search may just have chosen it
	failed := !errors.Is(err, errOrderObsolete) && err != errCheckpoint && o.v.ctx.Err() == nil && r.definedIn(r.host.Catalog())
	if failed {
		o.v.logger.Warn("could not keep the codes of vectors in the order of a filter, so their searches do without",
			"table", r.layout.t.Rel.Name, "vectors", r.layout.x.Name, "by", r.name(), "err", err)
	}
	_, _ = r.spill.close(), r.spill.fs.Remove(r.spill.path) // the next start removes what is left
	o.remove(r, failed, errors.Is(err, errCheckpoint))
}

// remove forgets an order that has stopped. If it has only lost its checkpoint, its announcement has it built again.
// Otherwise searches must ask for it anew, and after a failure not before a pause.
func (o *Orders) remove(r *order, failed, rebuild bool) {
	defer r.host.PauseApply()() // its header must go before the first record without its notes
	var b storage.Batch
	r.notes.id.erase(&b)
	_ = r.store.WriteDerived(&b) // fails only with the store, and the header is void without the file
	o.mu.Lock()
	defer o.mu.Unlock()
	table := r.layout.subject.table
	o.setLocked(table, slices.DeleteFunc(slices.Clone(o.byTable()[table]), func(other *order) bool { return other == r }))
	if rebuild {
		return
	}
	if o.mu.ended[r.key] = time.Now(); failed {
		o.demandLocked(r.layout.subject).after = time.Now().Add(orderRetry)
	}
}

// keep follows the writes, and tidies the order every second.
func (r *order) keep(ctx context.Context) error {
	host, tick := r.host, time.NewTicker(time.Second)
	defer tick.Stop()
	for searches, used := int64(0), time.Now(); ; {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-r.notes.wake:
			if err := r.drain(ctx); err != nil {
				return err
			}
			continue
		case <-tick.C:
		}
		if n := r.searches.Load(); n != searches || r.mirrored.Load() {
			searches, used = n, time.Now()
			r.unwanted.Store(false)
		}
		idle := time.Since(used) > orderIdle || r.unwanted.Load() && time.Since(used) > orderYield
		rows, erased := r.units.counts()
		if host.Store() != r.store {
			return errCheckpoint
		}
		if idle || 2*erased > max(rows, 0) || !r.definedIn(host.Catalog()) {
			return errOrderObsolete
		}
		if err := errors.Join(r.settle(ctx, host), r.tidyAndPersist()); err != nil {
			return err
		}
	}
}

// tidy packs the order, and drops the members that no snapshot sees.
func (r *order) tidy() error { return r.codes.Tidy(uint64(r.store.Horizon())) }

// tidyAndPersist is tidy, after which a built order stores its changes.
func (r *order) tidyAndPersist() error {
	if err := r.tidy(); err != nil || !r.built() {
		return err
	}
	return r.persist()
}

// describeOrders returns what some orders are sorted by, separated by commas, and their bytes in memory.
func describeOrders(orders []*order) (by string, bytes int64) {
	var names []string
	for _, r := range orders {
		name := r.name()
		if !r.built() {
			name += " (building)"
		}
		_, own := r.codes.Size()
		names, bytes = append(names, name), bytes+own
	}
	slices.Sort(names)
	return strings.Join(names, ", "), bytes
}

// OrderStatus describes the orders of one vector index, or of one column without an index.
type OrderStatus struct {
	Database, Table string
	Index           string // "" for a column without one
	OrderedBy       string // the B-trees and fields, separated by commas
	Bytes           int64  // in memory
}

// Statuses describes all orders, by table and name.
func (o *Orders) Statuses() (out []OrderStatus) {
	groups := map[subject][]*order{}
	for r := range o.byTable().all {
		groups[r.layout.subject] = append(groups[r.layout.subject], r)
	}
	cat := o.v.host.Catalog()
	for s, orders := range groups {
		rel, ok := cat.ByStorage(s.table)
		if !ok || !orders[0].fits(rel) {
			continue
		}
		status := OrderStatus{Database: cat.In(rel.Database).Database().Name, Table: rel.Name}
		if x := storedIndex(rel, s.index); x != nil {
			status.Index = x.Name
		}
		status.OrderedBy, status.Bytes = describeOrders(orders)
		out = append(out, status)
	}
	slices.SortFunc(out, func(a, b OrderStatus) int {
		return cmp.Or(cmp.Compare(a.Table, b.Table), cmp.Compare(a.Index, b.Index), cmp.Compare(a.OrderedBy, b.OrderedBy))
	})
	return out
}
