package vecindex

import (
	"errors"
	"iter"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/heliosdb/helios/distance"
)

// ErrCorrupt says that an entry or a centre in the store cannot be read.
var ErrCorrupt = errors.New("vecindex: a damaged entry")

// Never is the time of a deletion that has not happened.
const Never = math.MaxUint64

// Index is one vector index of one shard in memory. Searches take a view of it and are not
// in the way of writers, of whom there is one at a time.
type Index struct {
	c         *coder
	entries   func() (Entries, error)
	cache     *cacheShare
	view      atomic.Pointer[View]
	coalescer coalescer

	placing      bool           // the rows of the plain list have got lists; Work's own
	unsplittable map[uint32]int // how many rows a list had that could not be told apart; Work's own
	reviewing    struct {       // the progress of Work's review; Work's own
		upto uint32 // lists below are looked at
		next uint32 // number of the next list whose rows are
	}
	quiet     struct{ changed, looks int } // how often Work has found so many versions written; Work's own
	validated writeMark                    // when efforts last sufficed; Work's own

	mu struct {
		sync.Mutex
		rows        map[string]*row // the newest version of each
		deletedRows []*row          // deleted, not yet forgotten
		batch       uint64          // numbers the changes

		calibrating bool // this node has begun to measure efforts, which are not applied yet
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
	first   uint64                  // when the oldest version of the key was created that was here
	list    uint32
	square  float32 // distance to the list's centre
	moved   bool    // another row has taken its place: the writer's
	gone    bool    // its vector counts elsewhere or nowhere: guarded by part.mu

	transient bool // it was read for one search, so nothing is cached for it
}

// detached returns a row that outlives the buffer which a transient one may lie in.
func (r *row) detached() *row {
	if !r.transient {
		return r
	}
	own := member{r.created, r.list, r.square}.fill(newRow([]byte(r.key)))
	own.transient = true
	return own
}

// newRow makes a row with a copy of its key. A short one lies right behind it: the collector then has
// half as many places to go to.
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

// shortKey has room for a unit and a bigint.
const shortKey = 16

func (r *row) visible(at uint64) bool { return r.created <= at && at < r.deleted.Load() }

// View is an index at one moment. It is immutable but for what is cached in it.
type View struct {
	c     *coder
	x     *Index
	lists lists
	rows  int // the sum of their sizes

	disk    *disk // nil: all rows are in memory
	evicted int   // lists whose live rows are not

	centres       // of the lists from FirstList on
	state   State // Next is above all lists there are or were

	undecided []undecided // versions that only the store can tell about
	floor     uint64      // snapshots below may have had rows that are not here
	newest    uint64      // commit time of the last change
	changed   int         // versions written since efforts were measured

	next     uint32 // numbers the rows of the lists
	numbered uint32 // how many there were when they were numbered anew
	era      uint32 // and how often that was
}

// list is a posting list. What lies behind its length may be written by the next version of
// it, which shares the memory.
type list struct {
	number  uint32
	open    bool // takes new entries
	rows    []*row
	ids     []uint32       // of the rows, for memos
	tags    []uint32       // of the rows' keys, for a KeySet; nil in an evicted list, or one with a block
	block   *block         // has the rows that are nil in rows; only in a list that one search has read
	codes   []uint64       // in groups, see package distance; nil: in the store alone
	factors []float32      // the same
	fine    []byte         // the packed fine codes of its first rows; zeros for a row without
	dead    int            // rows that were deleted or moved
	squares float64        // sum of the rows' squared distances to the centre, these among them
	widest  float64        // the greatest of them
	batch   uint64         // the change that made this version
	seen    *atomic.Uint32 // age of the room when it was last searched, of all versions

	changes  *event // those after this version; nil if the list is in no ListStore
	written  uint64 // the last change that wrote to it there
	packed   bool   // it has a pack there
	blocked  bool   // which is a block
	delta    int    // changes since it was packed, or made
	evicted  bool   // rows has only the deleted ones, without codes
	unread   int    // the live rows of an evicted list
	readFrom uint64 // the batch of the evicted version, in one that differs from it only by being resident
}

// New makes an empty index; what it keeps of codes and vectors counts in room until Close. Codes
// that have no room are read by entries; without it they all stay.
func New(s Shape, room *Room, entries func() (Entries, error)) *Index {
	x := &Index{c: newCoder(s), entries: entries, cache: &cacheShare{budget: room, heap: newVectorHeap(s.Dims)}, unsplittable: map[uint32]int{}}
	x.cache.fineBytes = int64(cap(slices.Grow([]byte(nil), x.c.fineBytes())))
	x.mu.rows = map[string]*row{}
	plain := newList(Plain)
	plain.open = true
	v := &View{c: x.c, x: x}
	v.lists.insert(int(Void), newList(Void), 0)
	v.lists.insert(int(Plain), plain, 0)
	x.view.Store(v)
	room.mu.Lock()
	defer room.mu.Unlock()
	room.mu.indexes = append(room.mu.indexes, x)
	return x
}

func newList(number uint32) *list { return &list{number: number, seen: new(atomic.Uint32)} }

// Since says that older snapshots may see rows that the index was never told of.
func (x *Index) Since(at uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	c := x.change()
	c.v.floor = max(c.v.floor, at)
	c.publish()
}

// Entry is [View.Entry] of the lists that there are now. Unlike View it never waits.
func (x *Index) Entry(vector []float32) []byte { return x.published().Entry(vector) }

// Ready reports whether the index has been filled. Unlike View it does not end the batching of commits.
func (x *Index) Ready() bool { return x.published().state.Ready }

// Shape is what the index was made for.
func (x *Index) Shape() Shape { return x.c.Shape }

// Newest is the commit time of the last change.
func (v *View) Newest() uint64 { return v.newest }

// Serves tells whether a search at a snapshot sees all rows: the index was filled by then,
// and what was deleted since is still here.
func (v *View) Serves(at uint64) bool { return v.state.Ready && at >= v.floor && at >= v.state.since }

// Lists is how many lists have a centre.
func (v *View) Lists() int { return len(v.norms) }

// Bytes is what codes and centres take in memory now.
func (v *View) Bytes() int64 {
	n := int64(4*len(v.exact)+len(v.rough)) + v.level.bytes()
	for _, l := range v.lists.from(0) {
		n += l.codeBytes()
	}
	return n
}

// Undecided are the keys whose rows only the store can tell about.
func (v *View) Undecided() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, u := range v.undecided {
			for _, key := range u.keys {
				if !yield(key) {
					return
				}
			}
		}
	}
}

// Prepared returns the undecided keys by transaction. Each has at least one; read only.
func (v *View) Prepared() iter.Seq2[string, []string] {
	return func(yield func(string, []string) bool) {
		for _, u := range v.undecided {
			if !yield(u.gid, u.keys) {
				return
			}
		}
	}
}

// Entry gives the value of a new row's entry, for the list that is nearest now or, if the row
// is outside of all, for the plain one. A nil vector is NULL.
func (v *View) Entry(vector []float32) []byte { return v.entry(vector, v.outside) }

// place is Entry for a row whose turn it is to lie in a list.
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

// entryIn is the entry of a rotated vector in the list at a position.
func (v *View) entryIn(at int, rotated []float32) []byte {
	return appendEntry(nil, v.lists.at(at).number, v.c.encode(rotated, v.centre(at)))
}

func (v *View) centre(at int) []float32 { return v.at(at-int(FirstList), v.c.size) }

// outside tells whether a vector at a squared distance from the nearest centre belongs to no
// list: it would be found there by nobody who looks for it. Such rows wait in the plain list
// until they are enough for lists of their own.
func (v *View) outside(at int, square float32) bool {
	l := v.lists.at(at)
	if l.size() < mergeRows { // it may be new, and made for this one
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

// outlying is how many times as far as the others, squared, a row lies from its centre that
// is outside of all lists.
const outlying = 4

// nearest gives the position of the open list with the nearest centre, -1 for none, and its
// squared distance. Few centres are looked at: the sieve tells which cannot be nearer.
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
	try(near) // which is likely to find the one
	try(square)
	return at, square
}

// cancelled is the part of two squared lengths below which their difference is not exact enough.
const cancelled = 1e-3

// squared is the squared distance of a vector from the i-th centre, by the vector's squared length
// and their inner product. That is the difference of numbers that may be far greater, as for places
// in one town: then it is computed from the vectors.
func (v *View) squared(i int, x []float32, length, dot float32) float32 {
	sum := length + v.norms[i]
	if square := sum - 2*dot; !(square < cancelled*sum) {
		return square
	}
	return float32(distance.L2Squared.Distance(x, v.centre(i+int(FirstList))))
}

// position finds a list by its number.
func (v *View) position(number uint32) (int, bool) {
	return slices.BinarySearch(v.lists.numbers, number)
}

// list gives a list by its number, nil if it is gone.
func (v *View) list(number uint32) *list {
	if at, ok := v.position(number); ok {
		return v.lists.at(at)
	}
	return nil
}

// size is how many rows a list has that were not deleted or moved.
func (l *list) size() int { return l.len() - l.dead }

// len also counts the deleted ones.
func (l *list) len() int { return len(l.rows) + l.unread }

// hold appends a row without its code; the list is this change's own.
func (l *list) hold(r *row, id uint32) {
	if len(l.tags) == len(l.rows) && !l.evicted {
		l.tags = append(l.tags, tagOf(r.key))
	}
	l.rows, l.ids = append(l.rows, r), append(l.ids, id)
	l.measure(r)
}

// measure counts a row's distance from the centre.
func (l *list) measure(r *row) {
	l.squares += float64(r.square)
	l.widest = max(l.widest, float64(r.square))
}

// add appends a row with its code, which is of no use without those of the others.
func (l *list) add(r *row, id uint32, k code) {
	at, coded := len(l.rows), l.coded()
	l.hold(r, id)
	if coded && l.number >= FirstList {
		l.encode(at, k)
	}
}
