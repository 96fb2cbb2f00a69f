package vecindex

import (
	"hash/maphash"
	"slices"
	"sync"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// A bulk update calls Ordered.Has for each of its rows. They come in the order of their row keys, and so alternate between
// as many chunks as the sort key has values. To read a spilled chunk only once, Has keeps a digest of each of its members.
// A digest has 64 bits and a random seed, so Has takes an absent member for one of a chunk about once in 2^56 calls.

// digestCache has the digests of the spilled runs that Has has read lately. Their memory counts as that of the Ordered.
type digestCache struct {
	mu struct {
		sync.Mutex
		runs  map[uint64][]uint64 // by the id of the coarse blob, which is never reused
		bytes int64
		idle  int // calls of Tidy since the last use
	}
}

var (
	// digestsPerShare bounds the digests of an Ordered to this fraction of its share of the cache.
	digestsPerShare = threshold.Of[int64]("vecindex.digestsPerShare", 4, 4, 64)
	// digestsIdleMax is how many calls of Tidy the digests outlast unused.
	digestsIdleMax = threshold.Of("vecindex.digestsIdleMax", 8, 1, 2)
)

// digestedRunBytes approximates the memory of an entry of a digestCache without its digests.
const digestedRunBytes = 64

var digestSeed = maphash.MakeSeed()

func digestOf(key string, created uint64) uint64 {
	return maphash.Comparable(digestSeed, memberID{key, created})
}

// packedMembers has the members of a packed run, either themselves or as digests.
type packedMembers struct {
	sorted  run
	digests []uint64
}

// has reports whether there is a member with a time, before any renewal.
func (m *packedMembers) has(key []byte, created uint64) bool {
	if m.digests != nil {
		return slices.Contains(m.digests, digestOf(string(key), created))
	}
	for i := m.sorted.search(key); i < m.sorted.len() && m.sorted.key(i) == string(key); i++ {
		if m.sorted.infos[i].created == created {
			return true
		}
	}
	return false
}

// membersOf returns the members of a packed run, which may be nil. ok is false if it cannot be read.
func (o *Ordered) membersOf(p *packed) (m packedMembers, ok bool) {
	if p == nil {
		return m, true
	}
	spilled := p.coarse.cached() == nil
	if spilled {
		if m.digests = o.digests.get(p.coarse.id.Load()); m.digests != nil {
			return m, true
		}
	}
	if m.sorted, ok = o.sorted(p); ok && spilled {
		o.digests.put(&o.cache, p.coarse.id.Load(), &m.sorted)
	}
	return m, ok
}

// get returns the digests of a run, or nil.
func (d *digestCache) get(id uint64) []uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.idle = 0
	return d.mu.runs[id]
}

// put adds the digests of a run. At its bound it first drops all others: an update has passed most of their chunks, and
// reads the rest once more.
func (d *digestCache) put(cache *orderCache, id uint64, r *run) {
	digests := make([]uint64, r.len())
	for i, info := range r.infos {
		digests[i] = digestOf(r.key(i), info.created)
	}
	bytes, share := int64(digestedRunBytes+8*len(digests)), cache.budget.orderShare()/max(cache.budget.orders.Load(), 1)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.runs[id] != nil {
		return
	}
	if d.mu.bytes+bytes > share/digestsPerShare {
		d.dropLocked(cache)
	}
	if d.mu.runs == nil {
		d.mu.runs = map[uint64][]uint64{}
	}
	d.mu.runs[id], d.mu.bytes = digests, d.mu.bytes+bytes
	cache.count(bytes)
}

// dropIfIdle counts a call of Tidy, and drops the digests once the updates have ended.
func (d *digestCache) dropIfIdle(cache *orderCache) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.idle++; d.mu.idle > digestsIdleMax {
		d.dropLocked(cache)
	}
}

func (d *digestCache) dropLocked(cache *orderCache) {
	cache.count(-d.mu.bytes)
	d.mu.runs, d.mu.bytes = nil, 0
}
