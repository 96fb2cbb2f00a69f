package vecindex

import (
	"errors"
	"math"
	"slices"
	"sort"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// flatScan is a search among the members of a Selection. It bounds all by their one-bit codes, and then takes
// them in the order of those bounds, in growing batches. It refines a batch by fine codes, and compares a member
// only when no other may be nearer. So it reads few more rows than it returns.
type flatScan struct {
	*search
	*flatMemory
	sel          *Selection
	weights      distance.CodeTerms
	residual     []float32          // what the levels of a fine code are multiplied with
	buffered     *packed            // the run that open has read last
	bufferedData []byte             // its coarse blob
	held         map[*packed][]byte // see holdSpilled
	opened       run                // see locate
	seen         map[string]uint64  // the rows that were compared, with the commit time if that was presumed
	one          list               // has the row that is compared
}

// flatMemory is the part of a flatScan that searches reuse.
type flatMemory struct {
	coarse       []float32 // the members' bounds, span by span; infinite outside the ranges, or once taken
	spans        []span
	batch, ready []bounded // by position in coarse; ready ones are refined, and not yet compared
	arena        []byte    // for flatScan.held
	buffer       []byte    // for one further spilled blob at a time
	records      []byte    // for the spilled fine records of one chunk

	local  distance.CodeQuery // see codesFor
	probes []rangeProbe       // see prefetchRanges
}

// span is consecutive members of a run, from the start of a group.
type span struct {
	at      int // its position in flatMemory.coarse
	first   int // and in the run
	members int
	part    *part
	added   bool    // the run is part.added, and not the packed one
	weight  float32 // distance.CodeTerms.Error of its bounds
}

// flatSigmas is added to the margin, in standard deviations, of both kinds of code in a flat scan. Codes relative
// to a single centre have larger errors than those in a list, so more neighbours are within the error of the last
// hit and could be missed. A flat scan has no other source of misses, so it does not apply fineSigmas.
const flatSigmas = 0.5

// SearchOrdered is like Search, but scans the members of a selection instead of lists, and ignores q.Effort. The
// view must serve the snapshot q.At.
//
// For a row that the index does not have in memory, Rows.Load gets a Created of 0, unless q.Presume is set. It must then
// read the row at the snapshot, and return nil if there is none or it has no vector.
//
// If the result needs rows without a distance (see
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
	f := &flatScan{search: v.begin(q, memory), flatMemory: &memory.flat, sel: sel, seen: map[string]uint64{}}
	if !f.codes || sel.o.c.Shape != v.c.Shape || sel.o.c.exact != v.c.exact || q.At < sel.floor {
		return Found{}, nil, ErrMany
	}
	f.one = list{rows: []*row{nil}, ids: []uint32{noID}}
	f.aim()
	if err := f.holdSpilled(); err != nil {
		return Found{}, nil, err
	}
	for i := range sel.parts {
		if i%prefetchParts == 0 {
			f.prefetchRanges(sel.parts[i:min(i+prefetchParts, len(sel.parts))])
		}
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
	f.weights = f.termsFor(centre)
	if f.residual = f.rotated; f.v.c.Metric == distance.InnerProduct { // begin has coded it
		return
	}
	f.coded.Set(f.rotated, centre)
	f.residual = make([]float32, len(centre))
	for i, x := range centre {
		f.residual[i] = f.rotated[i] - x
	}
}

// termsFor returns the bound coefficients for codes that are relative to a centre.
func (f *flatScan) termsFor(centre []float32) distance.CodeTerms {
	at := ranked{square: float32(distance.L2Squared.Distance(f.rotated, centre)), dot: distance.Dot(f.rotated, centre)}
	t := f.termsWith(at, f.roundingFor(distance.Dot(centre, centre)))
	if f.v.c.Metric == distance.InnerProduct {
		t.Base -= 1e-5 * f.length * float32(distance.Norm(centre)) // the rounding of at.dot
	}
	return t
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
	data := f.inMemory(p)
	if data == nil {
		size := p.coarseBytes(f.v.c)
		if f.Read++; len(f.buffer) < size {
			f.buffer = aligned(2 * size)
		}
		f.buffered = nil // a failed fetch may overwrite the buffer too
		if data, err = f.sel.o.cache.fetch(&p.coarse, f.buffer[:size]); err != nil {
			return run{}, err
		}
		f.buffered, f.bufferedData = p, data
	}
	return p.layOver(data, f.v.c), nil
}

// inMemory returns the coarse blob of a packed run, or nil if the search would have to read it.
func (f *flatScan) inMemory(p *packed) []byte {
	if data := f.sel.o.cache.touch(&p.coarse); data != nil {
		return data
	}
	if f.buffered == p {
		return f.bufferedData
	}
	return f.held[p]
}

// scanSpan appends to f.coarse the distance bounds of the members of r at positions [from, to), and returns them.
func (f *flatScan) scanSpan(p *part, r *run, from, to int) []float32 {
	first, at := from&^(distance.CodeGroup-1), len(f.coarse)
	f.coarse = slices.Grow(f.coarse, inGroups(to-first))[:at+to-first]
	bounds := f.coarse[at:]
	coded, terms := f.codesFor(r)
	coded.Bounds(bounds, r.codes[first*f.v.c.size/64:], r.factors[first*int(distance.Factors):], terms)
	for i := range from - first {
		bounds[i] = infinite
	}
	for i := from; i < to && (r == p.added || p.packed.worst != measurableMember); i++ {
		if r.infos[i].kind != measurableMember {
			bounds[i-first] = infinite
		}
	}
	f.spans, f.Codes = append(f.spans, span{at, first, to - first, p, r == p.added, terms.Error}), f.Codes+to-from
	return bounds[from-first:]
}

// member returns the span that has a position of f.coarse, and the member's position in that span's run.
func (f *flatScan) member(position int) (*span, int) {
	s := &f.spans[sort.Search(len(f.spans), func(i int) bool { return f.spans[i].at > position })-1]
	return s, s.first + position - s.at
}

// compareNearest compares members in the order of their bounds, until the rest cannot be hits.
func (f *flatScan) compareNearest() error {
	first := 4 * f.K
	if f.Slack > 0 && !f.v.c.needsFine() { // so that it has all that two rounds of reads need
		first *= 2
	}
	for n := first; ; n *= 4 {
		limit := min(f.codeLimit(), math.MaxFloat32)
		if ahead := n / 16; ahead > 0 && ahead <= len(f.ready) { // enough to let that many be compared
			limit = min(limit, float32(f.ready[ahead-1].bound()))
		}
		rest := f.take(n, limit)
		if err := f.refineBatch(f.worthFine(n > first)); err != nil {
			return err
		}
		done := 0
		for ; done < len(f.ready) && f.ready[done].bound() <= min(rest, f.worst); done++ {
			if err := f.compareMember(f.ready[done:]); err != nil {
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

// refineBatch adds the batch to the ready members, with the bounds of their fine codes: of all if reads is set, and otherwise
// of those in memory.
func (f *flatScan) refineBatch(reads bool) error {
	fetched := 0
	for i, b := range f.batch {
		for ; fetched < min(i+aheadRows, len(f.batch)); fetched++ {
			if r := f.cachedRecord(f.member(f.batch[fetched].row())); r != nil {
				distance.Prefetch(&r[0], len(r))
			}
		}
		var err error
		switch s, at := f.member(b.row()); {
		case math.IsInf(b.bound(), 1): // refineSpilled has taken it
		case reads:
			if r := f.cachedRecord(s, at); r != nil {
				f.enqueue(b, r)
			} else {
				err = f.refineSpilled(s.part, f.batch[i:])
			}
		default:
			f.enqueue(b, f.cachedRecord(s, at))
		}
		if i%checkRows == 0 && err == nil {
			err = f.check()
		}
		if err != nil {
			return err
		}
	}
	slices.Sort(f.ready)
	return nil
}

// enqueue adds a member to the ready ones if it may be a hit, by its fine record or, if that is nil, by its present bound.
func (f *flatScan) enqueue(b bounded, r fineRecord) {
	if r != nil && r.code() != nil {
		b = boundedRow(fineBoundOf(r.code(), r.square(), f.product(r.code()), f.weights), b.row(), true)
	}
	if b.bound() <= f.worst {
		f.ready = append(f.ready, b)
	}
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

// errPresumed ends a search with Query.Presume that has met two versions of one row.
var errPresumed = errors.New("vecindex: a presumed version has a rival")

// compareMember computes the exact distance of the first of the ready members near, from the version of its row that the
// snapshot sees, and adds it to the hits if it qualifies. It skips a member that the snapshot does not see, and a row that
// it has already compared.
func (f *flatScan) compareMember(near []bounded) error {
	s, m, err := f.locate(near[0].row())
	if err != nil {
		return err
	}
	info, ended := f.sel.infoAt(s.part, m, f.At)
	if ended {
		return f.check()
	}
	if f.noteNewer(info.created); info.follows(f.At) {
		return nil
	}
	if presumed, seen := f.seen[string(m.rowKey(m.at))]; seen {
		if presumed != 0 && presumed != info.created {
			return errPresumed
		}
		return nil
	}
	r := f.rowOf(m, info.created)
	if r.vector.Load() == nil && f.isSpared(near[0], s, m) {
		return nil
	}
	if err := f.countRow(); err != nil {
		return err
	}
	if f.Most > 0 && f.turns > f.Most {
		return ErrMany
	}
	if f.seen[r.key], f.one.rows[0] = 0, r; r.presumed {
		f.seen[r.key] = info.created
	}
	f.prefetchRows(f, near)
	return f.consider(&f.one, 0, false)
}

// rowOf returns the row by which the search compares a member: the one in memory, or one that it is to read. A stale
// member's row may have no vector by now, which only a read at the snapshot tolerates.
func (f *flatScan) rowOf(m place, created uint64) *row {
	if r := f.v.x.newestRow(m.rowKey(m.at)); r != nil && r.visible(f.At) && r.list != Void {
		return r
	}
	r := newRow(m.rowKey(m.at))
	if r.transient = true; f.Presume && created <= f.At {
		r.created, r.presumed = created, true
	}
	r.deleted.Store(Never)
	return r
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
			if info.kind < least || !p.has(r.key(at)) {
				continue
			}
			if _, ended := f.sel.infoAt(p, place{r, at}, f.At); ended {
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
