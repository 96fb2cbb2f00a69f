package vecindex

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// Lists follow the geometry of the vectors, so each has a few rows of any one tenant, and a search for that
// tenant's rows would visit nearly all lists. An Ordered instead keeps a second code of each row, sorted by the
// row's key in a B-tree index, or by the values that filters ask for. Its codes do not depend on the lists, so a
// range of keys takes one sequential scan, and their splits do not affect it.

// Ordered holds codes of an index's row versions, its members, sorted by keys that its owner chooses.
//
// The owner must Add every version that a snapshot may see, before a search at that snapshot. That alone makes
// results correct: a search looks each candidate up at its snapshot, so members that are stale or repeated only
// cost time. An Ordered is safe for concurrent use, except that Tidy and Close must be called by one goroutine.
type Ordered struct {
	c       *coder
	centre  []float32
	sampled int // the weight of the vectors that Sample has got
	cache   orderCache
	digests digestCache
	bare    atomic.Bool // see MayHaveBare

	write sync.Mutex // serializes changes of the chunks; taken before mu
	mu    struct {
		sync.RWMutex
		chunks []*chunk // ascending; the first begins at the empty key
		heads  []uint64 // keyHead of each chunk's first key, so that a search for a chunk reads few of them
		floor  uint64   // older snapshots may see members that were dropped
	}
}

// chunk has the members from one key up to the next chunk's. Ordered.mu guards all but from and packed.
type chunk struct {
	from      string
	packed    *packed             // nil if it has none
	recent    run                 // added since it was packed, in no order
	ends      map[memberID]uint64 // when members were replaced or deleted
	endsBytes int64
	dueAt     uint64 // the horizon from which packing drops many members; 0 if none does

	renewals      map[string][]renewal // by key; ends name members by their times after these
	renewalsBytes int64
}

// memberID names a member.
type memberID struct {
	key     string
	created uint64
}

// Member is a row version in an Ordered.
type Member struct {
	Key     []byte // its sort key, which ends with the row's key
	RowKey  int    // the length of the row's key
	Created uint64
	Vector  []float32 // nil for NULL; in a column without declared dimensions it may have others than the index
}

// chunkRows is the target number of members in a chunk. Packing splits a chunk that has twice as many.
var chunkRows = threshold.Of("vecindex.chunkRows", 256, 4, 64)

// NewUnlisted returns the Index of a column that has no vector index. It never has rows or lists, and serves to make
// and search an Ordered, whose searches are then exact. Its views list the keys of [Index.Hold].
func NewUnlisted(s Shape, budget *Room) *Index {
	x := New(s, budget, nil)
	x.c.exact, x.published().newest = true, Never-1 // the store has every member, so each may count as Found.Newer
	return x
}

// NewOrdered returns an empty Ordered for the index, or nil if it is an index of lists of which none with a centre
// has rows. The Ordered counts against the index's Room until Close, and writes to spill what does not fit.
func (v *View) NewOrdered(spill Spill) *Ordered {
	centre, rows := make([]float32, v.c.size), 0
	for i, l := range v.lists.from(int(FirstList)) {
		if !v.hasCentre(l) || l.size() <= 0 {
			continue
		}
		rows += l.size()
		weight := float32(l.size()) / float32(rows)
		for d, x := range v.centre(i + int(FirstList)) {
			centre[d] += weight * (x - centre[d])
		}
	}
	if rows == 0 && !v.c.exact {
		return nil
	}
	return newOrdered(v.c, centre, v.x.cache.budget, spill)
}

// Sample makes the centre of the codes the weighted mean of the vectors that it is called with. It serves an unlisted
// index, which has no centres, and must not be called after the first Add.
func (o *Ordered) Sample(vector []float32, weight int) {
	b := o.c.buffer()
	defer o.c.buffers.Put(b)
	if b.floats = grow(b.floats[:0], o.c.size); len(vector) != o.c.Dims || !o.c.rotate(b.floats, vector) {
		return
	}
	o.sampled += weight
	for d, x := range b.floats {
		o.centre[d] += float32(weight) / float32(o.sampled) * (x - o.centre[d])
	}
}

// Add adds a row version, and copies what it keeps.
func (o *Ordered) Add(m Member) { o.AddCoded(m.Key, o.AppendCoded(nil, m)) }

// codedHeader is the size of a coded member before its entry and its fine record: the version's time, the length of
// the row's key, and its memberKind.
const codedHeader = 8 + 4 + 1

// AppendCoded appends to dst the codes and metadata of a member: all that AddCoded needs besides the key. A bulk
// load can thus sort members without their vectors.
func (o *Ordered) AppendCoded(dst []byte, m Member) []byte {
	k, fine, kind := o.encode(m.Vector)
	dst = binary.LittleEndian.AppendUint64(slices.Grow(dst, 2*codedHeader+o.c.size/8+o.c.recordBytes()), m.Created)
	dst = append(binary.LittleEndian.AppendUint32(dst, uint32(m.RowKey)), byte(kind))
	return o.c.appendRecord(appendEntry(dst, FirstList, k), fine, k.square)
}

// AddCoded is Add for a result of AppendCoded or AppendBare.
func (o *Ordered) AddCoded(key, coded []byte) {
	k, record := o.c.codesOf(coded)
	if len(coded) == codedHeader {
		o.bare.Store(true)
	}
	o.write.Lock()
	defer o.write.Unlock()
	c := o.mu.chunks[o.position(key)]
	next := c.recent // searches read only as far as their copy of it reaches
	created, rowKey := binary.LittleEndian.Uint64(coded), binary.LittleEndian.Uint32(coded[8:])
	next.add(key, memberInfo{created: created, rowKey: rowKey, kind: memberKind(coded[12])})
	if cap(next.fine)-len(next.fine) < o.c.recordBytes() { // the small steps of append would copy it five times
		next.fine = slices.Grow(next.fine, len(next.fine))
	}
	next.fine = append(next.fine, record...)
	next.encode(next.len()-1, k)
	o.cache.count(next.bytes() - c.recent.bytes())
	o.mu.Lock()
	defer o.mu.Unlock()
	c.recent = next
}

// encode returns the codes of a vector, and whether it has a distance.
func (o *Ordered) encode(vector []float32) (k code, fine []byte, kind memberKind) {
	b := o.c.buffer()
	defer o.c.buffers.Put(b)
	b.floats = grow(b.floats[:0], o.c.size)
	if len(vector) != o.c.Dims || !o.c.rotate(b.floats, vector) {
		k = noCode
		k.bits = make([]uint64, o.c.size/64)
		if vector != nil && len(vector) != o.c.Dims {
			kind = misfitMember
		} else if vector == nil || o.c.Metric == distance.Cosine {
			kind = voidMember
		}
		return k, nil, kind
	}
	if k = o.c.encode(b.floats, o.centre); o.c.exact {
		return k, o.c.encodeBytes(b.floats, o.centre), measurableMember
	}
	return k, o.c.encodeFine(b.floats, o.centre), measurableMember
}

// endBytes approximates the memory of an entry of chunk.ends without its key.
const endBytes = 64

// End records that a member's version was replaced or deleted at a time, so that later snapshots skip it.
func (o *Ordered) End(key []byte, created, at uint64) {
	o.write.Lock()
	defer o.write.Unlock()
	o.mu.Lock()
	defer o.mu.Unlock()
	c := o.mu.chunks[o.position(key)]
	before := c.endsBytes
	c.end(memberID{string(key), created}, at)
	o.cache.count(c.endsBytes - before)
}

func (c *chunk) end(v memberID, at uint64) {
	if c.ends == nil {
		c.ends = map[memberID]uint64{}
	}
	if _, known := c.ends[v]; !known {
		c.endsBytes += int64(endBytes + len(v.key))
	}
	if c.ends[v] = at; c.dueAt == 0 && 8*len(c.ends) > c.len() {
		for _, at := range c.ends {
			c.dueAt = max(c.dueAt, at)
		}
	}
}

func (c *chunk) len() int {
	if c.packed == nil {
		return c.recent.len()
	}
	return c.packed.rows + c.recent.len()
}

// unpackedBytes returns the memory of a chunk that only packing frees.
func (c *chunk) unpackedBytes() int64 { return c.recent.bytes() + c.endsBytes + c.renewalsBytes }

// Size returns the number of members, including stale ones, and their bytes in memory.
func (o *Ordered) Size() (members int, bytes int64) {
	o.mu.RLock()
	defer o.mu.RUnlock()
	for _, c := range o.mu.chunks {
		members += c.len()
	}
	return members, o.cache.bytes.Load()
}

// Tidy compacts the Ordered: it sorts recent additions into the chunks that have changed much, and drops their
// members that ended at or below the horizon. It also spills codes to stay within its share of the cache, or reads
// them back if that has space. After an error the caller must close the Ordered.
func (o *Ordered) Tidy(horizon uint64) error {
	if err := o.cache.failed(); err != nil {
		return err
	}
	o.cache.deleteRetired()
	o.digests.dropIfIdle(&o.cache)
	defer o.cache.budget.evictFor(0)
	for i, p := range o.packings(horizon) {
		if err := o.pack(p.chunk, p.horizon); err != nil {
			return err
		}
		if i%packsPerTrim == packsPerTrim-1 {
			if err := o.trim(); err != nil {
				return err
			}
		}
	}
	o.reportCodes()
	if err := o.trim(); err != nil {
		return err
	}
	return o.refill()
}

var packsPerTrim = threshold.Of("vecindex.packsPerTrim", 64, 1, 8)

// repacking is a chunk that is to be packed without the members that ended by a time.
type repacking struct {
	*chunk
	horizon uint64
	bytes   int64
}

// packings returns the chunks that Tidy is to pack: those with many recent or ended members. Unpacked data cannot
// be spilled, so while that of the other chunks exceeds half of the Ordered's cache share and deletedBytesMin, it
// adds the chunks with the most. If such a chunk's unpacked data is mostly chunk.ends, as under a pinned snapshot,
// its horizon is Never: all its ended members are dropped, and older snapshots cannot use the Ordered.
func (o *Ordered) packings(horizon uint64) (due []repacking) {
	var others []repacking
	over := -max(o.cache.budget.limit/4/max(o.cache.budget.orders.Load(), 1), deletedBytesMin)
	o.mu.RLock()
	for _, c := range o.mu.chunks {
		switch p := (repacking{c, horizon, c.unpackedBytes()}); {
		case 4*c.recent.len() >= chunkRows || c.dueAt != 0 && c.dueAt <= horizon:
			due = append(due, p)
		case p.bytes > 0:
			if 2*c.endsBytes > p.bytes {
				p.horizon = Never
			}
			others, over = append(others, p), over+p.bytes
		}
	}
	o.mu.RUnlock()
	if over > 0 {
		slices.SortFunc(others, func(a, b repacking) int { return cmp.Compare(b.bytes, a.bytes) })
	}
	for ; over > 0; others = others[1:] {
		due, over = append(due, others[0]), over-others[0].bytes
	}
	return due
}

// packedRuns returns the packed runs of all chunks.
func (o *Ordered) packedRuns() (out []*packed) {
	o.mu.RLock()
	defer o.mu.RUnlock()
	for _, c := range o.mu.chunks {
		if c.packed != nil {
			out = append(out, c.packed)
		}
	}
	return out
}

// pack replaces c by one or more sorted chunks, without the members that ended at or below the horizon, or removes
// c if no member remains and it is not the first. Running searches keep using the old chunk.
func (o *Ordered) pack(c *chunk, horizon uint64) error {
	var old run
	if c.packed != nil {
		var err error
		if old, err = o.whole(c.packed); err != nil {
			return err
		}
	}
	o.write.Lock()
	next := o.divide(c, c.survivors(&old, horizon))
	o.mu.Lock()
	for _, end := range c.ends {
		if end <= horizon {
			o.mu.floor = max(o.mu.floor, end)
		}
	}
	at := o.position([]byte(c.from))
	if next[0].len() == 0 && at > 0 { // the chunk before takes over its keys
		next = nil
	}
	o.replaceChunks(at, at+1, next)
	o.mu.Unlock()
	bytes := -c.unpackedBytes()
	for _, n := range next {
		o.cache.inherit(n.packed, c.packed)
		bytes += n.unpackedBytes() + n.packed.bytes()
	}
	o.cache.count(bytes)
	o.write.Unlock()
	o.cache.discard(c.packed)
	return nil
}

// place is a member in a run.
type place struct {
	*run
	at int
}

func (p place) id() memberID { return memberID{p.key(p.at), p.infos[p.at].created} }

func (p place) compare(o place) int {
	a, b := p.id(), o.id()
	return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.created, b.created))
}

// survivors returns the distinct members of a chunk that a snapshot above the horizon may see, in key order.
func (c *chunk) survivors(packed *run, horizon uint64) []place {
	all := make([]place, 0, c.len())
	for _, r := range []*run{c.renewed(packed), c.renewed(&c.recent)} {
		for i := range r.len() {
			p := place{r, i}
			if at, ended := c.ends[p.id()]; !ended || at > horizon {
				all = append(all, p)
			}
		}
	}
	slices.SortFunc(all, place.compare)
	distinct := all[:0]
	for _, p := range all {
		if last := len(distinct) - 1; last < 0 || distinct[last].compare(p) != 0 {
			distinct = append(distinct, p)
		} else if p.infos[p.at].shared {
			distinct[last] = p
		}
	}
	return distinct
}

// divide distributes members, the sorted survivors of c, over new packed chunks of about chunkRows each, and
// returns at least one. The versions of one key stay together.
func (o *Ordered) divide(c *chunk, members []place) (out []*chunk) {
	for from := c.from; ; from = strings.Clone(members[0].id().key) {
		n := len(members)
		if n >= 2*chunkRows {
			for n = chunkRows; n < len(members) && members[n].id().key == members[n-1].id().key; {
				n++
			}
		}
		next := &chunk{from: from, packed: newPacked(members[:n], o.c, o.c.formOf(members[:n]))}
		if p := next.packed; p != nil && p.form == centredRun {
			o.recentre(new(p.layOver(p.coarse.cached(), o.c)), members[:n])
		}
		for _, p := range members[:n] {
			v := p.id()
			if at, ended := c.ends[v]; ended {
				next.end(memberID{strings.Clone(v.key), v.created}, at)
			}
		}
		if out, members = append(out, next), members[n:]; len(members) == 0 {
			return out
		}
	}
}
