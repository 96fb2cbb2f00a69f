// Package vecstore keeps a shard's vector indexes in memory and consistent with its store.
//
// A small index is loaded from its stored entries on first use, and a large one from the directory of
// its stored lists at the start. From then on the shard's applier passes
// every committed batch to both the store and the index. On a primary, a maintenance worker
// backfills new indexes and reorganizes existing ones. It writes through the log, so standbys
// receive the same changes.
//
// Each node also keeps codes in the order of the values by which its own searches filter, also for columns without
// a vector index (orders.go).
package vecstore

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sync/semaphore"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/shard/extsort"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/types"
)

// Indexes is the set of vector indexes of one shard. It is safe for concurrent use, except that
// Commit, Prepare, Resolve and Apply belong to the applier.
type Indexes struct {
	// Cache is the memory budget that the indexes share for codes and vectors. The owner may
	// replace it until the first index is opened.
	Cache *vecindex.Room

	// Scheduler paces background work. The owner sets it before it runs Maintain; nil paces nothing.
	Scheduler *throttle.Scheduler

	// Sets has the lists of MaxSim indexes.
	Sets *Sets

	// Orders has the codes that are sorted for filters.
	Orders *Orders

	// Recoded counts the copied rows whose entries this shard has computed, instead of taking the source's.
	Recoded atomic.Int64

	// PackingReads counts the rows that packing has read one by one.
	PackingReads atomic.Int64

	ctx     context.Context // ends when the shard closes
	host    Host
	logger  *slog.Logger
	count   atomic.Int32   // len(mu.open), so that the applier takes no lock if there is no index
	wake    chan struct{}  // wakes the maintenance worker
	turn    chan struct{}  // holds one token; a backfill runs only while it has the token
	scratch [4]vecindex.Op // the applier's buffer, which saves small records an allocation

	listed listedKeys

	warmed       atomic.Bool // a pass of the maintenance worker has left nothing to warm
	stillWarming bool        // belongs to the worker: its pass has left some
	presorter    presorter   // belongs to the worker
	pace         maintenancePace
	warmsStore   atomic.Bool // a goroutine of warmStore is running

	// These belong to the applier, or to who has paused it.
	derived storage.Batch // changes of stored lists that the store does not have yet
	touched []*openIndex  // the indexes that they belong to

	mu struct {
		syncutil.Mutex
		open      map[catalog.StorageID]*openIndex
		backfills map[catalog.StorageID]*Progress
	}
	// lookup is held besides mu to change mu.open. Searches read the map under it alone, because packing holds mu for long.
	lookup sync.RWMutex
}

// Host is the shard that owns the indexes.
type Host interface {
	// Store returns the current store. A base backup may replace it; the host then calls Reset.
	Store() *storage.Store
	// Catalog returns the newest applied catalog, or nil if there is none yet.
	Catalog() *catalog.Catalog
	// Table returns the compiled form of a relation.
	Table(ctx context.Context, cat *catalog.Catalog, rel *catalog.Relation) (*tablecodec.Table, error)
	// Serving returns an error unless the node is the primary and holds its lease.
	Serving() error
	// MayStoreLists reports whether the store may take derived data.
	MayStoreLists() bool
	// PauseApply stops the applier between two records until resume is called.
	PauseApply() (resume func())
	// LogOps logs changes to an index and waits until they are applied. The caller computed them
	// from rows read at or after since; the host omits those of rows that have changed or gone since.
	LogOps(ctx context.Context, t *tablecodec.Table, x *tablecodec.Index, ops []vecindex.Op, since hlc.Timestamp) error
	// LogBatch logs writes of keys that belong to no table, and waits until they are applied.
	LogBatch(ctx context.Context, b *storage.Batch) error
	// LogDrop logs the removal of a key range and waits until it is applied.
	LogDrop(ctx context.Context, lo, hi []byte) error
	// Writers returns the open transactions that hold a table's lock.
	Writers(table catalog.StorageID) []txn.ID
	// OldestPrepared returns the least prepare timestamp of the unresolved transactions and their parts, or
	// hlc.Max if there are none.
	OldestPrepared() hlc.Timestamp
	// NewSorter returns a sorter that spills to the node's disk.
	NewSorter() *extsort.Sorter
	// OrderDir returns the directory for the files of orders, which need not exist.
	OrderDir() (vfs.FS, string)
	// SpareBytes returns how much optional work may write before the disk counts as low.
	SpareBytes() int64
	// Go runs f in a goroutine that the host waits for when it closes.
	Go(f func())
}

// CacheBytes is the default size of Indexes.Cache.
const CacheBytes = 1 << 30

// New returns an empty set of indexes. Its background work stops when ctx ends. The host calls Reset
// and runs Maintain once its store is open.
func New(ctx context.Context, host Host, cacheBytes int64, logger *slog.Logger) *Indexes {
	v := &Indexes{
		Cache: vecindex.NewRoom(cmp.Or(cacheBytes, CacheBytes)), ctx: ctx, host: host, logger: logger,
		wake: make(chan struct{}, 1), turn: make(chan struct{}, 1),
	}
	v.mu.open, v.mu.backfills = map[catalog.StorageID]*openIndex{}, map[catalog.StorageID]*Progress{}
	v.Sets, v.Orders = &Sets{v: v}, newOrders(v)
	v.Sets.mu.refused = map[catalog.StorageID]int{}
	v.turn <- struct{}{}
	return v
}

// openIndex is an index that is loaded or being loaded.
type openIndex struct {
	oid       catalog.StorageID
	index     *vecindex.Index
	centroids chan struct{} // closed when the centroids are loaded, which is all that writers need
	loaded    chan struct{} // closed when index can be searched, or err is set
	err       error

	// The applier owns these fields. The loader uses them only while the applier is paused.
	loading  bool
	queue    [][]vecindex.Op // changes applied since the loader took its snapshot
	prepared map[string]bool // the GIDs of the prepared transactions that have written entries

	lists *listStore // nil while all rows are in memory; set under mu with the applier paused

	opened   hlc.Timestamp    // what the store had then
	warming  vecindex.Warming // belongs to the maintenance worker
	counting rowCount         // likewise; of the table, during the backfill

	storeWarming storeWarming // likewise; the last one
	presortAfter time.Time    // likewise; until then packing reads rows one by one

	backlog backlog

	broken atomic.Bool // the index rejected a change, so searches must scan the table

	reorganizing *semaphore.Weighted // held from the planning of a step until it is applied, since steps number lists
	arrivals     atomic.Int32        // moves that fill adopted lists; maintenance waits for them
	expected     atomic.Int64        // rows that the index will have after the latest of them

	shipment atomic.Pointer[shipment] // of that move, while its rows arrive
}

// failed reports whether the index could not be loaded or has rejected a change.
func (o *openIndex) failed() bool { return o.isLoaded() && (o.err != nil || o.broken.Load()) }

func (o *openIndex) isLoaded() bool {
	select {
	case <-o.loaded:
		return true
	default:
		return false
	}
}

// Index returns an index for searching, and waits for it to be loaded on first use. It returns nil
// if the index is damaged or was built for another column type; the caller then scans the table.
func (v *Indexes) Index(ctx context.Context, x *tablecodec.Index) (*vecindex.Index, error) {
	o := v.open(x.StorageID(), x.Shape)
	return v.await(ctx, x, o, o.loaded)
}

// Loaded reports whether Index would return at once. If not, it starts loading the index.
func (v *Indexes) Loaded(x *tablecodec.Index) bool { return v.open(x.StorageID(), x.Shape).isLoaded() }

// await returns an index once stage is closed, or nil if the index is unusable.
func (v *Indexes) await(ctx context.Context, x *tablecodec.Index, o *openIndex, stage <-chan struct{}) (*vecindex.Index, error) {
	select {
	case <-stage:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-v.ctx.Done():
		return nil, types.Errorf("57P01", "terminating connection due to administrator command")
	}
	if o.failed() || o.index.Shape() != x.Shape {
		return nil, nil
	}
	return o.index, nil
}

// open returns the state of an index, and starts its loader if the index is not open yet.
func (v *Indexes) open(oid catalog.StorageID, shape vecindex.Shape) *openIndex {
	v.lookup.RLock()
	o := v.mu.open[oid]
	v.lookup.RUnlock()
	if o != nil {
		return o
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if o = v.mu.open[oid]; o == nil {
		o = v.add(oid, shape)
		v.startLoader(o)
	}
	return o
}

// add registers an empty index that is still to be loaded; mu must be held.
func (v *Indexes) add(oid catalog.StorageID, shape vecindex.Shape) *openIndex {
	o := &openIndex{
		oid: oid, centroids: make(chan struct{}), loaded: make(chan struct{}), loading: true, prepared: map[string]bool{},
		opened: v.host.Store().Visible(), reorganizing: semaphore.NewWeighted(1),
	}
	o.index = vecindex.New(shape, v.Cache, func() (vecindex.Entries, error) { return v.storedEntries(oid) })
	v.lookup.Lock()
	v.mu.open[oid] = o
	v.lookup.Unlock()
	v.count.Add(1)
	return o
}

// Evict removes an index from memory, with its stored lists. Its next use loads it from its entries.
func (v *Indexes) Evict(oid catalog.StorageID) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if o := v.mu.open[oid]; o != nil {
		v.dropLocked(o)
	}
}

// Reset evicts all indexes, and opens those with stored lists. The host calls it before it applies
// records to a store: at the start, and when a base backup has replaced the store.
func (v *Indexes) Reset() error {
	v.Sets.evict(func(*setIndex) bool { return true })
	v.Orders.reset()
	v.listed.reset()
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, o := range v.mu.open {
		v.evictLocked(o)
	}
	return v.openStored()
}

func (v *Indexes) evictLocked(o *openIndex) {
	v.lookup.Lock()
	delete(v.mu.open, o.oid)
	v.lookup.Unlock()
	v.count.Add(-1)
	v.Orders.loseIndex(o.oid)
	o.index.Close()
}

// exceedsCache reports whether the vectors of so many rows of an index are larger than the cache.
func (v *Indexes) exceedsCache(x *tablecodec.Index, rows int64) bool {
	return rows*4*int64(x.Shape.Dims) > v.Cache.Limit()
}

// Placed is a row's vector together with the entry that assigns it to a list of an index.
type Placed struct {
	Key    []byte // the entry's key, which the caller sets before it calls Cache
	Value  []byte // the entry's value
	index  *vecindex.Index
	vector []float32
}

// Place computes the entry value of a row. It waits only for the centroids of the index, so that
// writes proceed while a large index loads. The entry may therefore name a list that has been
// retired since.
func (v *Indexes) Place(ctx context.Context, x *tablecodec.Index, row types.Row) (Placed, error) {
	o := v.open(x.StorageID(), x.Shape)
	if err := o.backlog.admit(ctx); err != nil {
		return Placed{}, err
	}
	p, err := v.unplaced(ctx, o, x, row)
	if err == nil {
		p.Value = p.index.Entry(p.vector)
	}
	return p, err
}

// Takes reports whether an update that keeps a row's vector may write its entry in x again as it is.
func (v *Indexes) Takes(x *tablecodec.Index, entry []byte) bool {
	ix := v.open(x.StorageID(), x.Shape).index
	return ix.Shape() == x.Shape && ix.Takes(entry)
}

// unplaced is Place without the value.
func (v *Indexes) unplaced(ctx context.Context, o *openIndex, x *tablecodec.Index, row types.Row) (Placed, error) {
	ix, err := v.await(ctx, x, o, o.centroids)
	if err != nil {
		return Placed{}, err
	}
	if ix == nil { // the column's type is changing; maintenance assigns the row to a list later
		ix = vecindex.New(x.Shape, vecindex.NewRoom(0), nil)
	}
	vector, _, err := x.VectorOf(row)
	return Placed{index: ix, vector: vector}, err
}

// Cache hands the vector to its index after the entry was committed at ts. A search or a list split
// will soon need it, and reading it from the store costs ten times as much. p may be nil.
func (p *Placed) Cache(ts hlc.Timestamp) {
	if p != nil {
		p.index.Keep([]vecindex.Op{{Key: p.Key[tablecodec.IndexPrefixBytes:], Time: uint64(ts)}}, [][]float32{p.vector})
	}
}
