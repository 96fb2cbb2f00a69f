package vecstore

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/optional"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/syncutil"
	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/vecindex"
)

// An order keeps the codes of a vector index in the order of one of its table's B-trees, or of the rows' keys
// (see vecindex.Ordered). A node builds one for itself when its searches keep filtering that way, from the rows
// alone, so standbys and branches have them too. Nothing of it is logged or outlives the process.
//
// Its one invariant is that it has every row version that a snapshot at or above its floor sees, or a note of it:
//
//   - From before the build begins, the applier notes each version that gets an entry in the vector index.
//   - The build reads the versions that were there before, at snapshots at or below the floor.
//   - A note goes only when its version has become a member, or when the store can no longer get it.

var (
	// orderDemand is the number of searches that must have wanted an order before it is built.
	orderDemand = threshold.Of("vecstore.orderDemand", 8, 1, 4)
	// ordersMax limits the orders of one vector index, apart from that by row keys, which serves all other filters.
	ordersMax = threshold.Of("vecstore.ordersMax", 3, 1, 3)
	// orderIdle is how long an order is kept without a search.
	orderIdle = threshold.Of("vecstore.orderIdle", 24*time.Hour, 2*time.Second, time.Minute)
	// orderRetry is how long after a failure an order is not built again.
	orderRetry = threshold.Of("vecstore.orderRetry", time.Minute, 100*time.Millisecond, 5*time.Second)
)

// orderSet is the orders of one open index, and the demand for others.
type orderSet struct {
	all atomic.Pointer[[]*order] // replaced under mu

	mu struct {
		syncutil.Mutex
		demand map[catalog.StorageID]demand
		closed bool
	}
}

type demand struct {
	searches int
	after    time.Time
}

// order is one build of an order, with the goroutine that keeps it.
type order struct {
	layout orderLayout
	codes  *vecindex.Ordered
	store  *storage.Store
	notes  noteQueue
	stop   context.CancelCauseFunc

	floor    atomic.Uint64 // the oldest snapshot that it serves; 0 until it is built
	searches atomic.Int64
	fitted   atomic.Pointer[catalog.Relation] // the last definition that was found to fit
}

func (s *orderSet) list() []*order {
	if all := s.all.Load(); all != nil {
		return *all
	}
	return nil
}

func (s *orderSet) find(id catalog.StorageID) *order {
	for _, r := range s.list() {
		if r.layout.id == id {
			return r
		}
	}
	return nil
}

func (s *orderSet) anyBuilt() bool {
	return slices.ContainsFunc(s.list(), func(r *order) bool { return r.floor.Load() != 0 })
}

// permits reports whether an order exists, or is within the limit.
func (s *orderSet) permits(id catalog.StorageID) bool {
	others := 0
	for _, r := range s.list() {
		if r.layout.by != nil && r.layout.id != id {
			others++
		}
	}
	return id == orderID(nil) || others < ordersMax
}

// close stops the orders of an index that is evicted.
func (s *orderSet) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.closed = true
	for _, r := range s.list() {
		r.stop(errOrderObsolete)
	}
	s.all.Store(nil)
}

// remove forgets an order that has stopped. Searches must ask for it anew, and not before a pause.
func (s *orderSet) remove(r *order, pause time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all.Store(new(slices.DeleteFunc(slices.Clone(s.list()), func(o *order) bool { return o == r })))
	s.mu.demand[r.layout.id] = demand{after: time.Now().Add(pause)}
}

// errOrderObsolete ends an order that is no longer needed, or that is cheaper to build again than to keep.
var errOrderObsolete = errors.New("the order is obsolete")

// orderID returns the number by which an index knows its order by a B-tree, or by row keys if that is nil.
func orderID(by *tablecodec.Index) catalog.StorageID {
	if by == nil {
		return 0
	}
	return by.StorageID()
}

// opened returns the state of an index if it is open, without loading it.
func (v *Indexes) opened(x *tablecodec.Index) *openIndex {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.mu.open[x.StorageID()]
}

// MayOrder reports whether an index has an order by a B-tree, or may get one.
func (v *Indexes) MayOrder(x, by *tablecodec.Index) bool {
	o := v.opened(x)
	return o == nil || o.orders.permits(orderID(by))
}

// WantOrder counts a search of a loaded index that an order by a B-tree, or by row keys if by is nil, would have
// served better. Enough of them start its build.
func (v *Indexes) WantOrder(t *tablecodec.Table, x, by *tablecodec.Index) {
	o, id := v.opened(x), orderID(by)
	if o == nil || !o.isLoaded() || o.failed() || !o.index.Ready() || o.orders.find(id) != nil {
		return
	}
	view, cat, store := o.index.View(), v.host.Catalog(), v.host.Store()
	s := &o.orders
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.mu.demand[id]
	if s.mu.closed || !s.permits(id) || s.find(id) != nil || time.Now().Before(d.after) {
		return
	}
	if s.mu.demand == nil {
		s.mu.demand = map[catalog.StorageID]demand{}
	}
	d.searches++
	if s.mu.demand[id] = d; d.searches < orderDemand {
		return
	}
	r := &order{layout: newOrderLayout(t, x, by), store: store}
	if !r.definedIn(cat) { // the search's transaction has another definition
		return
	}
	spill := &orderSpill{create: v.host.CreateTemp, spareBytes: v.host.SpareBytes}
	if r.codes = view.NewOrdered(spill); r.codes == nil {
		return
	}
	var ctx context.Context
	ctx, r.stop = context.WithCancelCause(v.ctx)
	r.notes.wake = make(chan struct{}, 1)
	s.all.Store(new(append(slices.Clone(s.list()), r)))
	v.host.Go(func() { v.runOrder(ctx, s, r, spill) })
}

// runOrder builds and keeps an order until that fails or is obsolete, and then frees it.
func (v *Indexes) runOrder(ctx context.Context, s *orderSet, r *order, spill *orderSpill) {
	err := optional.Step(v.logger, "ordered vector codes", func() error {
		if err := r.build(ctx, v.host); err != nil {
			return err
		}
		return r.keep(ctx, v.host)
	})
	pause := time.Duration(0)
	if v.ctx.Err() == nil && !errors.Is(err, errOrderObsolete) && !errors.Is(context.Cause(ctx), errOrderObsolete) {
		pause = orderRetry
		v.logger.Warn("could not keep the codes of a vector index in the order of a filter, so its searches use the lists",
			"index", r.layout.x.Name, "by", r.layout.name(), "err", err)
	}
	s.remove(r, pause)
	r.stop(errOrderObsolete)
	r.codes.Close()
	_ = spill.close() // the next start removes what is left
}

// keep follows the writes, and tidies the order every second.
func (r *order) keep(ctx context.Context, host Host) error {
	tick := time.NewTicker(time.Second)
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
		if n := r.searches.Load(); n != searches {
			searches, used = n, time.Now()
		}
		members, _ := r.codes.Size()
		if time.Since(used) > orderIdle || !r.definedIn(host.Catalog()) || 2*r.notes.erased.Load() > int64(members) {
			return errOrderObsolete
		}
		if err := errors.Join(r.settle(ctx, host), r.tidy()); err != nil {
			return err
		}
	}
}

// tidy packs the order, and drops the members that no snapshot sees.
func (r *order) tidy() error { return r.codes.Tidy(uint64(r.store.Horizon())) }

func (r *order) definedIn(cat *catalog.Catalog) bool {
	rel, ok := cat.ByStorage(r.layout.t.Rel.StorageID())
	return ok && r.fits(rel)
}

// fits reports whether a definition of the table gives its rows the same keys and vectors as the order's own.
func (r *order) fits(rel *catalog.Relation) bool {
	own := r.layout.t.Rel
	if rel == own || rel == r.fitted.Load() {
		return true
	}
	if r.layout.need == nil { // the B-tree has an expression, whose functions may have changed before a REINDEX
		return false
	}
	has := func(x *tablecodec.Index) bool {
		return x == nil || slices.ContainsFunc(append([]*catalog.Index{rel.PrimaryKey}, rel.Indexes...), func(y *catalog.Index) bool {
			return y != nil && y.StorageID() == x.StorageID() && y.Where == x.Where && slices.EqualFunc(y.Keys, x.Keys, sameKey)
		})
	}
	same := func(a, b catalog.Column) bool {
		return a.Type == b.Type && a.Collation == b.Collation && a.Missing == b.Missing && a.Dropped == b.Dropped
	}
	n := len(own.Columns)
	if rel.StorageID() != own.StorageID() || len(rel.Columns) < n || !slices.EqualFunc(rel.Columns[:n], own.Columns, same) ||
		!slices.EqualFunc(rel.PrimaryKey.Keys, own.PrimaryKey.Keys, sameKey) || !has(r.layout.x) || !has(r.layout.by) {
		return false
	}
	r.fitted.Store(rel)
	return true
}

func sameKey(a, b catalog.IndexKey) bool {
	return a.Column == b.Column && a.Expr == b.Expr && a.OpClass == b.OpClass && a.Collation == b.Collation && a.Desc == b.Desc && a.NullsFirst == b.NullsFirst
}

// Order is the codes of a vector index in the order of a filter, as they serve one search.
type Order struct {
	*vecindex.Ordered
	// Uncertain has the keys of rows that it may lack, without the table's prefix. The search must read them.
	Uncertain []string
}

// Order returns the order of an index by a B-tree, or by row keys if by is nil. ok is false unless it has all rows
// of a snapshot, apart from those of prepared transactions. The caller must have taken the index's view before,
// which lists these.
func (v *Indexes) Order(t *tablecodec.Table, x, by *tablecodec.Index, at hlc.Timestamp) (_ Order, ok bool) {
	r := v.builtOrder(x, by)
	if r == nil || uint64(at) < r.floor.Load() || !r.fits(t.Rel) {
		return Order{}, false
	}
	r.searches.Add(1)
	uncertain, ok := r.catchUp(max(at, r.store.Visible()))
	return Order{r.codes, uncertain}, ok
}

func (v *Indexes) builtOrder(x, by *tablecodec.Index) *order {
	if o := v.opened(x); o != nil && !o.broken.Load() {
		if r := o.orders.find(orderID(by)); r != nil && r.floor.Load() != 0 {
			return r
		}
	}
	return nil
}

// describe returns the names of the B-trees by which an index has orders, and their bytes in memory.
func (s *orderSet) describe() (names []string, bytes int64) {
	for _, r := range s.list() {
		name := r.layout.name()
		if r.floor.Load() == 0 {
			name += " (building)"
		}
		_, own := r.codes.Size()
		names, bytes = append(names, name), bytes+own
	}
	slices.Sort(names)
	return names, bytes
}
