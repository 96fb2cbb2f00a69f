package vecindex

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// Room is the cache budget that indexes share for codes, vectors, memos and orders. What does not fit is read from
// the store each time. It evicts from the least recently searched lists first, and vectors before codes,
// which are smaller and save more.
//
// A Room's lock is taken before the locks of its indexes.
type Room struct {
	limit      int64 // without the loan
	loan       loan
	codes      atomic.Int64
	centres    atomic.Int64 // never evicted
	vectors    atomic.Int64
	fine       atomic.Int64
	conditions atomic.Int64
	reserved   atomic.Int64
	ordered    atomic.Int64  // bytes of all orders
	orders     atomic.Int64  // their number
	refused    atomic.Int64  // bytes of vectors that did not fit since the last eviction for them
	age        atomic.Uint32 // counts evictions
	memos      memos
	pace       readPace

	mu struct {
		sync.Mutex
		indexes []*Index
	}
}

// NewRoom returns a cache with a budget of the given bytes.
func NewRoom(bytes int64) *Room { return &Room{limit: bytes} }

// Limit returns the budget in bytes, without what Borrow has added.
func (m *Room) Limit() int64 { return m.limit }

// Used returns the bytes in use, including reservations.
func (m *Room) Used() int64 {
	return m.codes.Load() + m.centres.Load() + m.vectors.Load() + m.fine.Load() + m.conditions.Load() + m.reserved.Load() + m.ordered.Load()
}

// Reserve takes up to the given bytes out of the budget for other work, until release is called. It evicts
// vectors and fine codes for that, but no stored codes.
func (m *Room) Reserve(bytes int64) (release func()) {
	bytes = max(0, min(bytes, m.capacity()-m.slack()-(m.Used()-m.vectors.Load()-m.fine.Load())))
	m.reserved.Add(bytes)
	m.evictFor(0)
	return func() { m.reserved.Add(-bytes) }
}

// slack returns how many extra bytes an eviction frees, since each one has to examine all lists.
func (m *Room) slack() int64 { return m.limit / 16 }

// evictFor makes space for the given bytes. If they exceed the free budget, it evicts the least needed data until
// they fit with the slack to spare, or nothing is left to evict. The caller must not hold an index's lock.
func (m *Room) evictFor(bytes int64) {
	if m.Used()+bytes <= m.capacity() {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	over := m.Used() + bytes - m.capacity()
	if over <= 0 { // another goroutine has evicted enough
		return
	}
	over += m.slack()
	age := m.age.Add(1)
	lists, outliers := m.lists()
	defer m.dropOutliers(outliers, bytes)
	for _, h := range lists {
		if over <= 0 || m.vectors.Load() == 0 {
			break
		}
		if over -= h.x.cache.dropVectors(h.rows); age-h.seen > fineAgeMax {
			over -= h.x.cache.dropFine(h.rows...)
		}
	}
	for _, h := range lists {
		if over > 0 {
			over -= h.x.cache.dropFine(h.rows...)
		}
	}
	if used := m.Used(); over > 0 && m.compact(lists, over) {
		if over -= used - m.Used(); over < m.slack()/2 {
			return
		}
		lists, _ = m.lists()
	}
	drop := map[*Index][]uint32{}
	for _, h := range lists {
		if over <= 0 {
			break
		}
		if bytes := h.bytes(); bytes > 0 && (h.x.entries != nil || h.changes != nil) {
			drop[h.x] = append(drop[h.x], h.number)
			over -= bytes
		}
	}
	for x, numbers := range drop {
		x.evictLists(numbers)
	}
}

// fineAgeMax is the number of evictions (Room.age) for which an unsearched list's fine codes take priority over
// cached vectors. After that they are evicted together with the list's vectors.
var fineAgeMax = threshold.Of[uint32]("vecindex.fineAgeMax", 64, 1, 8)

// evictable is a list that may have data in the cache, with its index and the time of its last use.
type evictable struct {
	*list
	x    *Index
	seen uint32
}

// lists returns the lists of all indexes that have rows in memory, least recently searched first, and apart from
// them those that are evicted last. mu must be held.
func (m *Room) lists() (out, outliers []evictable) {
	for _, x := range m.mu.indexes {
		for _, l := range x.published().lists.from(0) {
			if x.keepsLast(l) {
				outliers = append(outliers, evictable{l, x, 0})
			} else if len(l.rows) > 0 || l.compact != nil {
				out = append(out, evictable{l, x, l.seen.Load()})
			}
		}
	}
	slices.SortStableFunc(out, func(a, b evictable) int { return cmp.Compare(a.seen, b.seen) })
	return out, outliers
}

// keepsLast reports whether a list and its vectors take precedence over all codes. That holds for a short plain list, whose
// rows every search compares.
func (x *Index) keepsLast(l *list) bool {
	each := x.cache.heap.bytes + int64(x.longKeyBytes.Load())
	return l.number == Plain && l.len() > 0 && int64(l.len())*each <= x.cache.budget.slack()/2
}

// dropOutliers evicts plain lists until the given bytes fit. mu must be held.
func (m *Room) dropOutliers(lists []evictable, bytes int64) {
	for _, h := range lists {
		if m.Used()+bytes > m.capacity() {
			if h.x.cache.dropVectors(h.rows); h.changes != nil {
				h.x.evictLists([]uint32{Plain})
			}
		}
	}
}

// cacheShare accounts for what one index keeps in a Room. Searches may continue after the index is closed,
// but then cache nothing.
type cacheShare struct {
	budget    *Room
	heap      vectorHeap
	fineBytes int64 // allocated size of one fine code
	mu        struct {
		sync.Mutex
		codes, vectors, fine int64
		centres              int64
		closed               bool
	}
}

// refusedPerAdmitted is the ratio of rejected to admitted vectors in a full cache, which slows its turnover.
// Vectors that are read often still get in, and the others do not each cost a copy and its collection.
const refusedPerAdmitted = 7

// cacheVector caches a copy of a row's vector if there is free space. Otherwise it counts a rejection, and
// after enough of them evicts to make space for later vectors.
func (p *cacheShare) cacheVector(r *row, v []float32) {
	if r.transient {
		return
	}
	size := p.heap.bytes
	if p.budget.Used()+size > p.budget.capacity() {
		if p.budget.vectors.Load() > p.budget.slack() && p.budget.refused.Add(size) > refusedPerAdmitted*p.budget.slack() { // codes are not evicted for vectors
			p.budget.refused.Store(0)
			p.budget.evictFor(size)
		}
		return
	}
	p.attach(r, p.heap.clone(v))
}

// attach caches v itself as a row's vector, if that needs no eviction.
func (p *cacheShare) attach(r *row, v []float32) {
	size := p.heap.bytes
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closed || r.gone || r.vector.Load() != nil || p.budget.Used()+size > p.budget.capacity() {
		return
	}
	r.vector.Store(&v[0])
	p.vectors(size)
}

// vectors accounts for bytes of vectors and payloads. mu must be held.
func (p *cacheShare) vectors(bytes int64) {
	p.mu.vectors += bytes
	p.budget.vectors.Add(bytes)
}

// countCodes accounts for bytes of codes, unless the index is closed.
func (p *cacheShare) countCodes(bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.mu.closed {
		p.mu.codes += bytes
		p.budget.codes.Add(bytes)
	}
}

// setCentres accounts for the present bytes of the centres, unless the index is closed.
func (p *cacheShare) setCentres(bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.mu.closed {
		p.budget.centres.Add(bytes - p.mu.centres)
		p.mu.centres = bytes
	}
}

// isClosed reports whether the index is closed.
func (p *cacheShare) isClosed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.closed
}

// exceedsCache reports whether over an eighth of the vectors neither are cached nor would fit, so that
// reading them is most of a search's cost.
func (v *View) exceedsCache() bool {
	p := v.x.cache
	all, free := int64(v.rows)*p.heap.bytes, p.budget.capacity()-p.budget.Used()
	if all <= free {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.vectors+free < all/8*7
}

// cachedVector returns a row's vector if it is in memory.
func (r *row) cachedVector(dims int) ([]float32, bool) {
	if p := r.vector.Load(); p != nil {
		return unsafe.Slice(p, dims), true
	}
	return nil, false
}

// dropVectors evicts the vectors and payloads of rows, and returns the bytes freed.
func (p *cacheShare) dropVectors(rows []*row) (bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.dropVectorsLocked(rows)
}

func (p *cacheShare) dropVectorsLocked(rows []*row) (bytes int64) {
	if p.mu.closed {
		return 0
	}
	for _, r := range rows {
		if !r.gone && r.vector.Swap(nil) != nil {
			bytes += p.heap.bytes + payloadBytes(r.payload.Swap(nil))
		}
	}
	p.vectors(-bytes)
	return bytes
}

// transferVector passes a row's cached vector and payload to the row that replaces it in another list.
func (p *cacheShare) transferVector(from, to *row) {
	defer p.dropFine(from) // it is relative to the old list's centre
	p.mu.Lock()
	defer p.mu.Unlock()
	if !from.gone {
		to.vector.Store(from.vector.Load())
		to.payload.Store(from.payload.Load())
		from.gone = true
	}
}

// transferAll moves a row's cached vector, payload and fine code to the row that replaces it in the same list.
func (p *cacheShare) transferAll(from, to *row) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !from.gone {
		to.vector.Store(from.vector.Swap(nil))
		to.payload.Store(from.payload.Swap(nil))
		to.fine.Store(from.fine.Swap(nil))
	}
}

// free releases all that is cached for rows that are forgotten or evicted.
func (p *cacheShare) free(rows ...*row) {
	defer p.dropFine(rows...)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dropVectorsLocked(rows)
	for _, r := range rows {
		r.gone = true
	}
}

// Close returns the index's memory to the cache budget. No search may start afterwards, but running ones
// continue.
func (x *Index) Close() {
	m, p := x.cache.budget, x.cache
	m.mu.Lock()
	m.mu.indexes = slices.DeleteFunc(m.mu.indexes, func(o *Index) bool { return o == x })
	m.mu.Unlock()
	defer m.forgetAll(x) // last, when it can get no new memos
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.mu.closed {
		p.mu.closed = true
		p.vectors(-p.mu.vectors)
		p.countFine(-p.mu.fine)
		m.codes.Add(-p.mu.codes)
		m.centres.Add(-p.mu.centres)
	}
}
