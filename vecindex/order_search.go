package vecindex

import (
	"cmp"
	"encoding/binary"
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
	borrowed int64     // see orderCache.load
	seen     map[string]bool
	one      list // has the row that is compared
}

// flatMemory is the part of a flatScan that searches reuse.
type flatMemory struct {
	coarse       []float32 // the members' bounds, span by span; infinite outside the ranges, or once taken
	spans        []span
	batch, ready []bounded // by position in coarse; ready ones are refined, and not yet compared
	fines        [][]byte  // of the batch
}

// span is consecutive members of a run, from the start of a group.
type span struct {
	at    int // its position in flatMemory.coarse
	first int // and in the run
	part  *part
	run   *run
}

// flatSigmas widens the margin of the codes in a flat scan. Their errors are larger than those in a list, so that
// more of the neighbours count as the last.
const flatSigmas = 0.5

// SearchOrdered is Search among the members of a selection, whatever q.Effort. The view must serve the snapshot.
//
// For a row that the index does not have in memory, LoadHit gets a Created of 0. It must then read the row at the
// snapshot, and return nil if there is none or it has no vector. unknown has the keys of rows that may have no
// distance, if the query needs such; the caller reads them. The search fails with ErrMany if it has looked up
// q.Most rows, or cannot use the codes for its query or snapshot.
func (v *View) SearchOrdered(q Query, sel *Selection) (found Found, unknown []string, err error) {
	memory := scratches.Get().(*scratch)
	defer scratches.Put(memory)
	defer memory.flat.reset()
	q.Effort, q.Memo, q.Narrow, q.Refusals = 0, nil, nil, 0
	f := &flatScan{search: v.begin(q, memory), flatMemory: &memory.flat, sel: sel, seen: map[string]bool{}}
	if !f.codes || sel.o.c != v.c || q.At < sel.floor {
		return Found{}, nil, ErrMany
	}
	f.one = list{rows: []*row{nil}, ids: []uint32{noID}}
	defer func() { sel.o.cache.room.borrowed.Add(-f.borrowed) }()
	f.aim()
	for i := range sel.parts {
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
		unknown = f.voidKeys()
	}
	return f.Found, unknown, nil
}

func (m *flatMemory) reset() {
	clear(m.spans)
	clear(m.fines[:cap(m.fines)])
	m.coarse, m.spans, m.ready = m.coarse[:0], m.spans[:0], m.ready[:0]
}

// aim codes the query against the Ordered's centre.
func (f *flatScan) aim() {
	centre := f.sel.o.centre
	f.sigmas += flatSigmas
	at := ranked{square: float32(distance.L2Squared.Distance(f.rotated, centre)), dot: distance.Dot(f.rotated, centre)}
	f.weights = f.termsWith(at, f.roundingFor(distance.Dot(centre, centre)))
	if f.residual = f.rotated; f.v.c.Metric == distance.InnerProduct { // begin has coded it
		return
	}
	f.coded.Set(f.rotated, centre)
	f.residual = make([]float32, len(centre))
	for i, x := range centre {
		f.residual[i] = f.rotated[i] - x
	}
}

// scanPart bounds the selected members of one chunk.
func (f *flatScan) scanPart(p *part) (err error) {
	if err := f.check(); err != nil {
		return err
	}
	if p.added.len() > 0 {
		bounds := f.scanSpan(p, &p.added, 0, p.added.len())
		for i := 0; !p.covered && i < len(bounds); i++ {
			if !p.has(p.added.key(i)) {
				bounds[i] = infinite
			}
		}
	}
	if p.packed == nil {
		return nil
	}
	o := f.sel.o
	data := o.cache.touch(&p.packed.coarse)
	if data == nil {
		f.Read++
		if data, err = o.cache.load(&p.packed.coarse, p.packed.coarseBytes(o.c), &f.borrowed); err != nil {
			return err
		}
	}
	p.sorted = p.packed.layOver(data, o.c)
	for _, r := range p.ranges {
		from, to := 0, p.sorted.len()
		if !p.covered {
			if from = p.sorted.search(r.Lo); r.Hi != nil {
				to = p.sorted.search(r.Hi)
			}
		}
		if from < to {
			f.scanSpan(p, &p.sorted, from, to)
		}
	}
	return nil
}

// scanSpan bounds the members of a run from one position to before another, and returns their bounds.
func (f *flatScan) scanSpan(p *part, r *run, from, to int) []float32 {
	first, at := from&^(distance.CodeGroup-1), len(f.coarse)
	f.coarse = slices.Grow(f.coarse, inGroups(to-first))[:at+to-first]
	bounds := f.coarse[at:]
	f.coded.Bounds(bounds, r.codes[first*f.v.c.size/64:], r.factors[first*int(distance.Factors):], f.weights)
	for i := range from - first {
		bounds[i] = infinite
	}
	f.spans, f.Codes = append(f.spans, span{at, first, p, r}), f.Codes+to-from
	return bounds[from-first:]
}

// member returns the member at a position of f.coarse.
func (f *flatScan) member(position int) (*part, place) {
	s := &f.spans[sort.Search(len(f.spans), func(i int) bool { return f.spans[i].at > position })-1]
	return s.part, place{s.run, s.first + position - s.at}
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

// take moves up to n members with the least bounds, none above limit, to the batch. It returns a number that no
// bound of the others is below.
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

// fineReadFrom is the number of a chunk's members in a batch from which reading its fine codes costs less than
// reading their rows.
var fineReadFrom = threshold.Of("vecindex.fineReadFrom", 4, 1, 2)

// refineBatch adds the batch to the ready members, with the bounds of their fine codes. It leaves out those that
// have ended or have no distance.
func (f *flatScan) refineBatch() error {
	f.batch = slices.DeleteFunc(f.batch, func(b bounded) bool {
		p, m := f.member(b.row())
		return m.infos[m.at].void || f.sel.endedBy(p, m, f.At)
	})
	slices.SortFunc(f.batch, func(a, b bounded) int { return cmp.Compare(a.row(), b.row()) })
	f.fines = f.fines[:0]
	for i := range f.batch {
		code, err := f.fineCode(i)
		if err != nil {
			return err
		}
		f.fines = append(f.fines, code)
	}
	for i, b := range f.batch {
		if ahead := i + aheadRows; ahead < len(f.fines) && f.fines[ahead] != nil {
			distance.Prefetch(&f.fines[ahead][0], len(f.fines[ahead]))
		}
		if code := f.fines[i]; code != nil && binary.LittleEndian.Uint32(code) != 0 {
			_, m := f.member(b.row())
			b = boundedRow(f.fineBoundOf(code, m.square(m.at), distance.Dot(f.fineLevels(code), f.residual), f.weights), b.row(), false)
		}
		if b.bound() <= f.worst {
			f.ready = append(f.ready, b)
		}
	}
	slices.Sort(f.ready)
	return f.check()
}

// fineCode returns the fine code of the i-th member of the batch, or nil if that is not worth reading. The batch
// is in the order of positions.
func (f *flatScan) fineCode(i int) (_ []byte, err error) {
	p, m := f.member(f.batch[i].row())
	o, size := f.sel.o, f.v.c.fineBytes()
	if m.fine == nil {
		m.fine = o.cache.touch(&p.packed.fine)
	}
	if last := i + fineReadFrom - 1; m.fine == nil && last < len(f.batch) {
		if other, _ := f.member(f.batch[last].row()); other == p {
			f.Read++
			m.fine, err = o.cache.load(&p.packed.fine, p.packed.rows*size, &f.borrowed)
		}
	}
	if m.fine == nil {
		return nil, err
	}
	return m.fine[m.at*size:][:size], nil
}

// compareMember compares the version that the snapshot sees of a member's row.
func (f *flatScan) compareMember(position int) error {
	_, m := f.member(position)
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

// voidKeys returns the keys of the selected rows that are no hits, and may have no distance at the snapshot.
func (f *flatScan) voidKeys() (keys []string) {
	for _, r := range f.undefined {
		keys = append(keys, r.key)
	}
	hits := make(map[string]bool, len(f.Hits))
	for _, h := range f.Hits {
		hits[h.Key] = true
	}
	for i := range f.sel.parts {
		p := &f.sel.parts[i]
		for _, r := range []*run{&p.sorted, &p.added} {
			for at, info := range r.infos {
				if info.void && p.has(r.key(at)) && !hits[string(r.rowKey(at))] && !f.sel.endedBy(p, place{r, at}, f.At) {
					keys = append(keys, string(r.rowKey(at)))
				}
			}
		}
	}
	return keys
}
