package vecindex

import (
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/heliosdb/helios/distance"
)

// ErrCorrupt reports that a stored entry or centre cannot be decoded.
var ErrCorrupt = errors.New("vecindex: a damaged entry")

// Never is the deletion time of a row that is not deleted.
const Never = math.MaxUint64

// Index is the in-memory state of one vector index on one shard. Searches use immutable views, so they do not
// block writers, which run one at a time.
type Index struct {
	longKeyBytes atomic.Int32 // of the list that was changed last

	c         *coder
	entries   func() (Entries, error)
	cache     *cacheShare
	view      atomic.Pointer[View]
	coalescer coalescer
	hasMemos  atomic.Bool // a search has asked for a Memo since the index was opened

	placing      bool           // lists were trained for the plain list's rows, which must now move; only Work uses it
	unsplittable map[uint32]int // by list, its size when training could not split it; only Work uses it
	reviewing    struct {       // the progress of a review; only Work uses it
		upto uint32 // the review covers the new lists below this number
		next uint32 // the next list whose rows it checks

		reach map[uint32]float32 // by new list: the squared distance of the farthest centre whose rows it checks
	}
	turns      turns
	prefetcher prefetcher
	quiet      struct{ changed, looks int } // View.changed, and how many calls of Work have found it unchanged
	validated  writeMark                    // when the efforts were last validated; only Work uses it

	mu struct {
		sync.Mutex
		rows        map[string]*row // the newest version of each
		deletedRows []*row          // deleted, not yet forgotten
		batch       uint64          // numbers the changes

		calibrating bool // this node has begun a calibration, whose result is not applied yet
	}
}

// row is one version of a row's entry.
type row struct {
	key     string // what follows the index's prefix: unit and primary key
	created uint64
	deleted atomic.Uint64
	vector  atomic.Pointer[float32] // its first element; nil: not in memory
	payload atomic.Pointer[[]byte]  // nil: not in memory
	fine    atomic.Pointer[byte]    // the first byte of its fine code; nil: none
	first   uint64                  // commit time of the key's oldest version that this index has seen
	list    uint32
	square  float32 // squared distance from the list's centre
	moved   bool    // it is in no list, or is leaving its list; only the writer uses it
	gone    bool    // its cache entries were freed or transferred; guarded by cacheShare.mu

	shared  bool // it also answers for the versions from first on, which have the same vector
	renewed bool // its next version has the same vector; only the writer uses it

	transient bool // it was read for one search, so nothing is cached for it
	presumed  bool // it is an order's member that the snapshot may not see
}

// detached returns r, or a copy if r is transient and may be in a buffer that will be reused.
func (r *row) detached() *row {
	if !r.transient {
		return r
	}
	own := member{r.created, r.list, r.square}.fill(newRow([]byte(r.key)))
	own.transient, own.presumed = true, r.presumed
	return own
}

// newRow returns a row with a copy of key. A short key shares the row's allocation, which halves the objects
// that the garbage collector visits.
func newRow(key []byte) *row {
	if len(key) > shortKey || len(key) == 0 {
		return &row{key: string(key)}
	}
	both := new(struct {
		row
		bytes [shortKey]byte
	})
	both.key = unsafe.String(&both.bytes[0], copy(both.bytes[:], key))
	return &both.row
}

// shortKey is the longest key that shares its row's allocation. It fits a unit and a bigint.
const shortKey = 16

func (r *row) visible(at uint64) bool { return r.created <= at && at < r.deleted.Load() }

// View is a snapshot of an index. It is immutable, except for what is cached in its rows.
type View struct {
	c     *coder
	x     *Index
	lists lists
	rows  int // live rows in all lists

	disk    *disk // nil: all rows are in memory
	evicted int   // number of lists whose live rows are not in memory

	centres       // of the lists from FirstList on
	state   State // its Next is above every list number ever used

	undecided []undecided // prepared versions, which callers must read from the store
	floor     uint64      // older snapshots may see rows that the index lacks
	newest    uint64      // commit time of the last change
	renewed   uint64      // no shared row is newer
	changed   int         // versions written since calibration

	next     uint32 // the next row id
	numbered uint32 // the value of next after the last renumbering
	era      uint32 // counts renumberings
}

// list is one version of a posting list. The next version shares its arrays, and may append beyond their
// length.
type list struct {
	number  uint32
	open    bool // takes new entries
	rows    []*row
	ids     []uint32       // of the rows, for memos
	block   *block         // source of the rows that are nil in rows; only in a search's private copy
	codes   []uint64       // in groups, see package distance; nil: in the store alone
	factors []float32      // the same
	fine    []byte         // the packed fine codes of its first rows; zeros for a row without
	dead    int            // rows that were deleted or moved
	squares float64        // sum of the rows' squared distances from the centre, including dead rows
	widest  float64        // the greatest of them
	batch   uint64         // the change that made this version
	copied  uint64         // the last change that has copied rows and ids
	seen    *atomic.Uint32 // Room.age when it was last searched; shared by all versions

	changes  *event // chain of the changes after this version; nil if the list is in no ListStore
	written  uint64 // the last change that wrote to the list in the ListStore
	packed   bool   // it has a pack in the ListStore
	blocked  bool   // that pack is a block
	delta    int    // changes since it was packed, or made
	evicted  bool   // rows has only the deleted ones, without codes
	unread   int    // the live rows of an evicted list
	readFrom uint64 // if this version only reloads an evicted one, that version's batch

	compact *compactList // the live rows of an evicted list; nil if they are in the store alone
}

// New returns an empty index, whose codes and vectors count against budget until Close. entries opens a reader
// for evicted codes; if it is nil, they are not evicted.
func New(s Shape, budget *Room, entries func() (Entries, error)) *Index {
	x := &Index{c: newCoder(s), entries: entries, cache: &cacheShare{budget: budget, heap: newVectorHeap(s.Dims)}, unsplittable: map[uint32]int{}}
	x.cache.fineBytes = int64(cap(slices.Grow([]byte(nil), x.c.fineBytes())))
	x.mu.rows = map[string]*row{}
	plain := newList(Plain)
	plain.open = true
	v := &View{c: x.c, x: x}
	v.lists.insert(int(Void), newList(Void), 0)
	v.lists.insert(int(Plain), plain, 0)
	x.view.Store(v)
	budget.mu.Lock()
	defer budget.mu.Unlock()
	budget.mu.indexes = append(budget.mu.indexes, x)
	return x
}

func newList(number uint32) *list { return &list{number: number, seen: new(atomic.Uint32)} }

// Since raises the index's floor to at: the index may lack rows that older snapshots see, so [View.Serves] is false
// for those snapshots.
func (x *Index) Since(at uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	c := x.change()
	c.v.floor = max(c.v.floor, at)
	c.publish()
}

// Entry is [View.Entry] on the last published view. Unlike [Index.View], it never waits for the index's lock.
func (x *Index) Entry(vector []float32) []byte { return x.published().Entry(vector) }

// Ready reports whether the index's backfill is complete. Unlike View it does not end the coalescing of
// commits.
func (x *Index) Ready() bool { return x.published().state.Ready }

// Shape returns the metric, order and dimensions of the index.
func (x *Index) Shape() Shape { return x.c.Shape }

// Newest returns the commit time of the last change.
func (v *View) Newest() uint64 { return v.newest }

// Serves reports whether the view has all rows of a snapshot: the backfill was complete by then, and no row
// deleted since has been forgotten.
func (v *View) Serves(at uint64) bool { return v.state.Ready && at >= v.floor && at >= v.state.since }

// Lists returns the number of lists other than Void and Plain.
func (v *View) Lists() int { return len(v.norms) }

// Bytes returns the memory that the view's codes and centres take.
func (v *View) Bytes() int64 {
	n := v.centreBytes()
	for _, l := range v.lists.from(0) {
		n += l.codeBytes()
	}
	return n
}

func (v *View) centreBytes() int64 { return int64(4*len(v.exact)+len(v.rough)) + v.level.bytes() }

// Entry returns the value of a new row's entry. It names the nearest open list, or Plain if the vector is an
// outlier to all lists. A nil vector is NULL.
func (v *View) Entry(vector []float32) []byte { return v.entry(vector, v.outside) }

// place is like Entry, but assigns an outlier to its nearest list too.
func (v *View) place(vector []float32) []byte {
	return v.entry(vector, func(int, float32) bool { return false })
}

func (v *View) entry(vector []float32, outside func(list int, square float32) bool) []byte {
	if vector == nil {
		return appendEntry(nil, Void, code{})
	}
	b := v.c.buffer()
	defer v.c.buffers.Put(b)
	b.floats = grow(b.floats[:0], v.c.size)
	rotated := b.floats
	if !v.c.rotate(rotated, vector) {
		if v.c.Metric == distance.Cosine {
			return appendEntry(nil, Void, code{})
		}
		return appendEntry(nil, Plain, code{})
	}
	at, square := v.nearest(rotated)
	if at < 0 || outside(at, square) {
		return appendEntry(nil, Plain, code{})
	}
	return v.entryIn(at, rotated)
}

// entryIn returns the entry of a rotated vector in the list at a position.
func (v *View) entryIn(at int, rotated []float32) []byte {
	return appendEntry(nil, v.lists.at(at).number, v.c.encode(rotated, v.centre(at)))
}

func (v *View) centre(at int) []float32 { return v.at(at-int(FirstList), v.c.size) }

// outside reports whether a vector is an outlier, given the position and squared distance of its nearest centre: it
// is much farther from that centre than is usual both in that list and in the whole index. Searches would miss it
// there, so outliers stay in the plain list until there are enough to train new lists.
func (v *View) outside(at int, square float32) bool {
	l := v.lists.at(at)
	if l.size() < mergeRows { // the list may be new, and made for this row
		return false
	}
	if float64(square) <= outlying*l.squares/float64(l.len()) {
		return false
	}
	all, rows := 0.0, 0
	for _, l := range v.lists.from(int(FirstList)) {
		all, rows = all+l.squares, rows+l.len()
	}
	return float64(square) > outlying*all/float64(rows)
}

// outlying is the ratio of a row's squared distance from its centre to the mean, above which the row is an
// outlier.
const outlying = 4

// nearest returns the position of the open list with the nearest centre, or -1, and its squared distance. The
// prefilter rules out most centres without reading them.
func (v *View) nearest(rotated []float32) (at int, square float32) {
	b := v.c.buffer()
	defer v.c.buffers.Put(b)
	defer b.prefilter.release()
	near, length := b.prefilter.bound(&v.centres, rotated), distance.Dot(rotated, rotated)
	at, square = -1, math.MaxFloat32
	try := func(limit float32) {
		for _, i := range b.prefilter.within(0, v.Lists(), limit) {
			if own := int(i) + int(FirstList); b.prefilter.squares[i] < square {
				s := v.squared(int(i), rotated, length, distance.Dot(rotated, v.centre(own)))
				if b.prefilter.squares[i] = s; s < square && v.lists.at(own).open {
					at, square = own, s
				}
			}
		}
	}
	try(near) // this usually finds the nearest
	try(square)
	return at, square
}

// cancelled is the threshold of catastrophic cancellation: a squared distance computed as |x|² + |c|² - 2x·c is too
// imprecise if it is below cancelled × (|x|² + |c|²).
const cancelled = 1e-3

// squared returns the squared distance of x from the i-th centre, given x's squared length and their inner
// product. If cancellation makes that formula imprecise, as for coordinates within one town, it uses the
// vectors instead.
func (v *View) squared(i int, x []float32, length, dot float32) float32 {
	sum := length + v.norms[i]
	if square := sum - 2*dot; !(square < cancelled*sum) {
		return square
	}
	return float32(distance.L2Squared.Distance(x, v.centre(i+int(FirstList))))
}

// position returns the index in v.lists of the list with a number, and whether it exists.
func (v *View) position(number uint32) (int, bool) {
	return slices.BinarySearch(v.lists.numbers, number)
}

// list returns the list with a number, or nil if there is none.
func (v *View) list(number uint32) *list {
	if at, ok := v.position(number); ok {
		return v.lists.at(at)
	}
	return nil
}

// size returns the number of live rows in a list.
func (l *list) size() int { return l.len() - l.dead }

// len returns the number of rows in a list, including deleted and evicted ones.
func (l *list) len() int { return len(l.rows) + l.unread }

// hold appends a row without its code. The list must be a private copy.
func (l *list) hold(r *row, id uint32) {
	l.rows, l.ids = append(l.rows, r), append(l.ids, id)
	l.measure(r)
}

// measure adds a row's distance from the centre to the list's statistics.
func (l *list) measure(r *row) {
	l.squares += float64(r.square)
	l.widest = max(l.widest, float64(r.square))
}

// add appends a row, and also its code if the list's codes are in memory.
func (l *list) add(r *row, id uint32, k code) {
	at, coded := len(l.rows), l.coded()
	l.hold(r, id)
	if coded && l.number >= FirstList {
		l.encode(at, k)
	}
}
