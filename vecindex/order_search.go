package vecindex

import (
	"math"
	"slices"
	"sort"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/threshold"
)

// flatScan is a search among the members of a Selection. It bounds all by their one-bit codes, and then takes
// them in the order of those bounds, in growing batches. It refines a batch by fine codes, and compares a member
// only when no other may be nearer. So it reads few more rows than it returns.
type flatScan struct {
	*search
	*flatMemory
	sel      *Selection
	weights  distance.CodeTerms
	residual []float32 // what the levels of a fine code are multiplied with
	buffered *packed   // whose coarse blob is in flatMemory.buffer
	seen     map[string]bool
	one      list // has the row that is compared
}

// flatMemory is the part of a flatScan that searches reuse.
type flatMemory struct {
	coarse       []float32 // the members' bounds, span by span; infinite outside the ranges, or once taken
	spans        []span
	batch, ready []bounded  // by position in coarse; ready ones are refined, and not yet compared
	buffer       []byte     // for one spilled blob at a time, so that a search needs no memory for its matches' codes
	record       fineRecord // likewise
}

// span is consecutive members of a run, from the start of a group.
type span struct {
	at    int // its position in flatMemory.coarse
	first int // and in the run
	part  *part
	added bool // the run is part.added, and not the packed one
}

// flatSigmas is added to the margin, in standard deviations, of both kinds of code in a flat scan. Codes relative
// to a single centre have larger errors than those in a list, so more neighbours are within the error of the last
// hit and could be missed. A flat scan has no other source of misses, so it does not apply fineSigmas.
const flatSigmas = 0.5

// SearchOrdered is like Search, but scans the members of a selection instead of lists, and ignores q.Effort. The
// view must serve the snapshot q.At.
//
// For a row that the index does not have in memory, q.LoadHit gets a Created of 0. It must then read the row at the
// snapshot, and return nil if there is none or it has no vector. If the result needs rows without a distance (see
// Found.Void), unknown has the keys of the rows that may be such, for the caller to read. It always has those of rows
// with other dimensions. The search fails with ErrMany if it needs more than q.Most rows, or cannot use the codes for
// its query or snapshot. For an unlisted index it uses strict bounds, and misses no row.
func (v *View) SearchOrdered(q Query, sel *Selection) (found Found, unknown []string, err error) {
	memory := scratches.Get().(*scratch)
	defer scratches.Put(memory)
	defer memory.flat.reset()
	if q.Effort, q.Memo, q.Refusals = 0, nil, 0; v.c.exact {
		q.Effort = Exact
	}
	f := &flatScan{search: v.begin(q, memory), flatMemory: &memory.flat, sel: sel, seen: map[string]bool{}}
	if !f.codes || sel.o.c.Shape != v.c.Shape || sel.o.c.exact != v.c.exact || q.At < sel.floor {
		return Found{}, nil, ErrMany
	}
	f.one = list{rows: []*row{nil}, ids: []uint32{noID}}
	f.aim()
	for i := range sel.parts {
		if i+1 < len(sel.parts) {
			sel.parts[i+1].prefetch(v.c)
		}
		if err := f.scanPart(&sel.parts[i]); err != nil {
			return Found{}, nil, err
		}
	}
	if err := f.compareNearest(); err != nil {
		return Found{}, nil, err
	}
	f.sortHits()
	f.noteDeletedHits()
	f.hasRadius, f.radius, f.All = true, f.worst, true
	if prefetchPayloads(f.Hits); f.wantsVoid() {
		unknown, err = f.keysFrom(voidMember)
	} else {
		unknown, err = f.keysFrom(misfitMember)
	}
	return f.Found, unknown, err
}

func (m *flatMemory) reset() {
	clear(m.spans)
	m.coarse, m.spans, m.ready = m.coarse[:0], m.spans[:0], m.ready[:0]
}

// aim prepares the scan's quantized query, residual and bound coefficients, relative to the Ordered's centre.
func (f *flatScan) aim() {
	centre := f.sel.o.centre
	f.sigmas += flatSigmas
	at := ranked{square: float32(distance.L2Squared.Distance(f.rotated, centre)), dot: distance.Dot(f.rotated, centre)}
	f.weights = f.termsWith(at, f.roundingFor(distance.Dot(centre, centre)))
	if f.residual = f.rotated; f.v.c.Metric == distance.InnerProduct { // begin has coded it
		f.weights.Base -= 1e-5 * f.length * float32(distance.Norm(centre)) // the rounding of at.dot
		return
	}
	f.coded.Set(f.rotated, centre)
	f.residual = make([]float32, len(centre))
	for i, x := range centre {
		f.residual[i] = f.rotated[i] - x
	}
}

// scanPart appends to f.coarse the distance bounds, by one-bit codes, of the selected members of one chunk.
func (f *flatScan) scanPart(p *part) error {
	if err := f.check(); err != nil {
		return err
	}
	if p.added != nil {
		bounds := f.scanSpan(p, p.added, 0, p.added.len())
		for i := 0; !p.covered && i < len(bounds); i++ {
			if !p.has(p.added.key(i)) {
				bounds[i] = infinite
			}
		}
	}
	if p.packed == nil {
		return nil
	}
	sorted, err := f.open(p.packed)
	if err != nil {
		return err
	}
	for _, r := range p.ranges {
		from, to := 0, sorted.len()
		if !p.covered {
			from, to = sorted.between(r)
		}
		if from < to {
			f.scanSpan(p, &sorted, from, to)
		}
	}
	return nil
}

// open returns a packed run without its fine records. It is valid until the next call.
func (f *flatScan) open(p *packed) (_ run, err error) {
	cache, c := &f.sel.o.cache, f.v.c
	data, size := cache.touch(&p.coarse), p.coarseBytes(c)
	if data == nil && f.buffered != p {
		f.Read++
		if data, err = cache.admit(&p.coarse, size, size); data == nil && err == nil {
			if f.buffered = p; len(f.buffer) < size {
				f.buffer = aligned(2 * size)
			}
			err = cache.read(&p.coarse, 0, f.buffer[:size], p.coarse.intact)
		}
	}
	if err != nil {
		return run{}, err
	}
	if data == nil {
		data = f.buffer[:size]
	}
	return p.layOver(data, c), nil
}

// scanSpan appends to f.coarse the distance bounds of the members of r at positions [from, to), and returns them.
func (f *flatScan) scanSpan(p *part, r *run, from, to int) []float32 {
	first, at := from&^(distance.CodeGroup-1), len(f.coarse)
	f.coarse = slices.Grow(f.coarse, inGroups(to-first))[:at+to-first]
	bounds := f.coarse[at:]
	f.coded.Bounds(bounds, r.codes[first*f.v.c.size/64:], r.factors[first*int(distance.Factors):], f.weights)
	for i := range from - first {
		bounds[i] = infinite
	}
	for i := from; i < to && (r == p.added || p.packed.worst != measurableMember); i++ {
		if r.infos[i].kind != measurableMember {
			bounds[i-first] = infinite
		}
	}
	f.spans, f.Codes = append(f.spans, span{at, first, p, r == p.added}), f.Codes+to-from
	return bounds[from-first:]
}

// member returns the span that has a position of f.coarse, and the member's position in that span's run.
func (f *flatScan) member(position int) (*span, int) {
	s := &f.spans[sort.Search(len(f.spans), func(i int) bool { return f.spans[i].at > position })-1]
	return s, s.first + position - s.at
}

// compareNearest compares members in the order of their bounds, until the rest cannot be hits.
func (f *flatScan) compareNearest() error {
	for n := 4 * f.K; ; n *= 4 {
		limit := min(f.codeLimit(), math.MaxFloat32)
		if ahead := n / 16; ahead > 0 && ahead <= len(f.ready) { // enough to let that many be compared
			limit = min(limit, float32(f.ready[ahead-1].bound()))
		}
		rest := f.take(n, limit)
		if err := f.refineBatch(); err != nil {
			return err
		}
		done := 0
		for ; done < len(f.ready) && f.ready[done].bound() <= min(rest, f.worst); done++ {
			if err := f.compareMember(f.ready[done].row()); err != nil {
				return err
			}
		}
		if f.ready = slices.Delete(f.ready, 0, done); rest > f.worst || math.IsInf(rest, 1) {
			return nil
		}
	}
}

// takeStep is the number of bounds that take tests before it lowers its limit.
var takeStep = threshold.Of("vecindex.takeStep", 256, 4, 32)

// take fills f.batch with up to n members that have the least bounds, none above limit, and marks them as taken in
// f.coarse. It returns a lower bound on the bounds of the members that remain.
func (f *flatScan) take(n int, limit float32) (rest float64) {
	f.batch, rest = f.batch[:0], float64(limit)
	if limit == math.MaxFloat32 {
		rest = math.Inf(1)
	}
	for from := 0; from < len(f.coarse); from += takeStep {
		to := min(from+takeStep, len(f.coarse))
		f.places = distance.Within(f.places, f.coarse[from:to], limit)
		for _, i := range f.places {
			f.batch = append(f.batch, boundedRow(f.coarse[from+int(i)], from+int(i), false))
		}
		if len(f.batch) > 2*n || len(f.batch) > n && to == len(f.coarse) {
			slices.Sort(f.batch)
			f.batch, rest = f.batch[:n], f.batch[n-1].bound()
			limit = float32(rest)
		}
	}
	for _, b := range f.batch {
		f.coarse[b.row()] = infinite
	}
	return rest
}

// refineBatch adds the batch to the ready members, with the bounds of their fine codes.
func (f *flatScan) refineBatch() error {
	fetched := 0
	for i, b := range f.batch {
		for ; fetched < min(i+aheadRows, len(f.batch)); fetched++ {
			if r := f.cachedRecord(f.member(f.batch[fetched].row())); r != nil {
				distance.Prefetch(&r[0], len(r))
			}
		}
		r, err := f.fineRecord(f.member(b.row()))
		if i%checkRows == 0 && err == nil {
			err = f.check()
		}
		if err != nil {
			return err
		}
		if code := r.code(); code != nil {
			b = boundedRow(fineBoundOf(code, r.square(), f.product(code), f.weights), b.row(), false)
		}
		if b.bound() <= f.worst {
			f.ready = append(f.ready, b)
		}
	}
	slices.Sort(f.ready)
	return nil
}

// product returns the inner product of a record's levels with the query.
func (f *flatScan) product(code []byte) float32 {
	if f.v.c.exact {
		return distance.DotRough(f.residual, byteLevels(code))
	}
	return distance.Dot(f.fineLevels(code), f.residual)
}

// cachedRecord returns a member's fine record, or nil if that is not in memory.
func (f *flatScan) cachedRecord(s *span, at int) fineRecord {
	size := f.v.c.recordBytes()
	if s.added {
		return s.part.added.fine[at*size:][:size]
	}
	if all := f.sel.o.cache.touch(&s.part.packed.fine); all != nil {
		return all[at*size:][:size]
	}
	return nil
}

// fineRecord returns a member's fine record, which is valid until the next call.
func (f *flatScan) fineRecord(s *span, at int) (fineRecord, error) {
	if r := f.cachedRecord(s, at); r != nil {
		return r, nil
	}
	cache, p, size := &f.sel.o.cache, s.part.packed, f.v.c.recordBytes()
	f.Read++
	if all, err := cache.admit(&p.fine, p.rows*size, size); err != nil {
		return nil, err
	} else if all != nil {
		return all[at*size:][:size], nil
	}
	f.record = slices.Grow(f.record[:0], size)[:size]
	return f.record, cache.read(&p.fine, at*size, f.record, recordIsIntact)
}

// compareMember computes the exact distance of the member at a position of f.coarse, from the version of its row
// that the snapshot sees, and adds it to the hits if it qualifies. It skips a member that the snapshot does not
// see, and a row that it has already compared.
func (f *flatScan) compareMember(position int) error {
	s, at := f.member(position)
	m := place{s.part.added, at}
	if !s.added {
		sorted, err := f.open(s.part.packed)
		if err != nil {
			return err
		}
		m.run = &sorted
	}
	if f.sel.endedBy(s.part, m, f.At) {
		return f.check()
	}
	key := m.rowKey(m.at)
	if created := m.infos[m.at].created; created > f.At || f.seen[string(key)] {
		f.noteNewer(created)
		return nil
	}
	if err := f.countRow(); err != nil {
		return err
	}
	if f.Most > 0 && f.turns > f.Most {
		return ErrMany
	}
	r := f.v.x.newestRow(key)
	if r == nil || !r.visible(f.At) {
		r = newRow(key)
		r.transient = true
		r.deleted.Store(Never)
	}
	f.seen[r.key], f.one.rows[0] = true, r
	return f.consider(&f.one, 0, false)
}

// newestRow returns the newest version of a row, or nil if it is not in memory.
func (x *Index) newestRow(key []byte) *row {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.mu.rows[string(key)]
}

// keysFrom returns the keys of the selected rows that are not among the hits, and at the snapshot may be of a kind
// or a greater one.
func (f *flatScan) keysFrom(least memberKind) (keys []string, _ error) {
	for i := 0; i < len(f.undefined) && least == voidMember; i++ {
		keys = append(keys, f.undefined[i].key)
	}
	var hits map[string]bool
	add := func(p *part, r *run) {
		for at, info := range r.infos {
			if info.kind < least || !p.has(r.key(at)) || f.sel.endedBy(p, place{r, at}, f.At) {
				continue
			}
			if hits == nil {
				hits = make(map[string]bool, len(f.Hits))
				for _, h := range f.Hits {
					hits[h.Key] = true
				}
			}
			if !hits[string(r.rowKey(at))] {
				keys = append(keys, string(r.rowKey(at)))
			}
		}
	}
	for i := range f.sel.parts {
		p := &f.sel.parts[i]
		if p.added != nil {
			add(p, p.added)
		}
		if p.packed != nil && p.packed.worst >= least {
			sorted, err := f.open(p.packed)
			if err != nil {
				return nil, err
			}
			add(p, &sorted)
		}
	}
	return keys, nil
}
