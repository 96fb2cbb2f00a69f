package vecindex

import (
	"encoding/binary"
	"math"
	"slices"
	"sort"
	"unsafe"

	"github.com/heliosdb/helios/distance"
)

// A fine code is a row's code with four bits per dimension (extended RaBitQ, arXiv 2409.09913). Its error is about
// a seventh of the one-bit code's. An index whose vectors exceed the cache caches fine codes instead, and a search
// then reads hardly more rows than it returns. Entries do not contain fine codes; the packs of a ListStore may.
//
// Layout: the scale and the error as float32, then two dimensions per byte.
const (
	fineHeader = 8
	fineMiddle = 7.5   // the level that stands for zero
	fineStep   = 0.335 // in standard deviations: the best for 16 uniform levels of a normal distribution
	fineSigmas = 3.5   // least margin of a bound, so that fine codes add no measurable misses
)

func (c *coder) fineBytes() int { return fineHeader + c.size/2 }

// encodeFine returns the fine code of a rotated vector relative to a centre, and overwrites v. It returns nil
// if the two are too close for float32.
func (c *coder) encodeFine(v, centre []float32) []byte {
	for i, x := range centre {
		v[i] -= x
	}
	square := float64(distance.Dot(v, v))
	if !(square > 1e-30) {
		return nil
	}
	perStep := float32(math.Sqrt(float64(c.size)/square) / fineStep)
	out := make([]byte, c.fineBytes())
	var product, levels float32
	packed := out[fineHeader:]
	for i, pair := range unsafe.Slice((*[2]float32)(v), len(packed)) {
		b := byte(min(max(int(pair[0]*perStep+fineMiddle+0.5), 0), 15) | min(max(int(pair[1]*perStep+fineMiddle+0.5), 0), 15)<<4)
		k := finePairs[b]
		packed[i], product, levels = b, product+(k[0]*pair[0]+k[1]*pair[1]), levels+(k[0]*k[0]+k[1]*k[1])
	}
	scale := square / float64(product)
	deviation := math.Sqrt(max(0, scale*scale*float64(levels)-square) / float64(c.size-1))
	binary.LittleEndian.PutUint32(out, math.Float32bits(float32(scale)))
	binary.LittleEndian.PutUint32(out[4:], math.Float32bits(float32(deviation)))
	return out
}

// finePairs decodes a byte of a fine code.
var finePairs = func() (pairs [256][2]float32) {
	for b := range pairs {
		pairs[b] = [2]float32{float32(b&15) - fineMiddle, float32(b>>4) - fineMiddle}
	}
	return pairs
}()

// fineBound returns a lower bound of a row's distance by its fine code.
func (s *search) fineBound(r *row, code []byte, at ranked) float32 {
	levels := s.fineLevels(code)
	product := distance.Dot(levels, s.rotated)
	if s.v.c.Metric != distance.InnerProduct {
		product -= distance.Dot(levels, s.v.centre(at.at))
	}
	t := s.terms(at)
	t.Error *= max(1, fineSigmas/s.sigmas)
	return fineBoundOf(code, r.square, product, t)
}

// fineLevels decodes the levels of a fine code. They are valid until the next call.
func (s *search) fineLevels(code []byte) []float32 {
	s.levels = grow(s.levels[:0], s.v.c.size)
	packed := code[fineHeader:]
	pairs := unsafe.Slice((*[2]float32)(s.levels), len(packed))
	for i, b := range packed {
		pairs[i] = finePairs[b]
	}
	return s.levels
}

// fineBoundOf returns a lower bound of a row's distance by its fine code. square is the row's squared distance from
// the centre. product is the inner product of the code's levels with the rotated query, from which the centre is
// subtracted unless the metric is the inner product.
func fineBoundOf(code []byte, square, product float32, t distance.CodeTerms) float32 {
	scale, deviation := math.Float32frombits(binary.LittleEndian.Uint32(code)), math.Float32frombits(binary.LittleEndian.Uint32(code[4:]))
	return t.Square*square + t.Base - t.Product*scale*product - t.Error*deviation
}

// refine tightens the bounds of near, sorted candidates of the backlog, by their fine codes where they have any,
// and sorts near again. It skips rows with a cached vector, which can be compared without a read.
func (s *search) refine(near []bounded) error {
	count := sort.Search(len(near), func(i int) bool { return near[i].bound() > s.worst })
	for _, c := range near[:count] { // overlaps the cache misses, as in compare
		_, r := s.backlog.at(c)
		distance.Prefetch(r, int(unsafe.Sizeof(row{})))
	}
	fetched := 0
	for i, c := range near[:count] {
		for ; fetched < min(i+aheadRows, count); fetched++ {
			_, r := s.backlog.at(near[fetched])
			if code := r.fine.Load(); code != nil {
				distance.Prefetch(code, s.v.c.fineBytes())
			}
		}
		p, r := s.backlog.at(c)
		if err := s.v.loadFine(p.list); err != nil {
			return err
		}
		code := p.packedFine(int(s.backlog.rows[c.row()].row), s.v.c)
		if own := r.fine.Load(); own != nil {
			code = unsafe.Slice(own, s.v.c.fineBytes())
		}
		if code != nil && r.vector.Load() == nil {
			near[i] = boundedRow(s.fineBound(r, code, p.at), c.row(), c.accepted())
			s.backlog.rows[c.row()].margin = 0
		}
	}
	slices.Sort(near)
	return nil
}

// packedFine returns the fine code that the i-th row of a list has from its pack, or nil.
func (l *list) packedFine(i int, c *coder) []byte {
	size := c.fineBytes()
	if len(l.fine) <= i*size || binary.LittleEndian.Uint32(l.fine[i*size:]) == 0 {
		return nil
	}
	return l.fine[i*size:][:size]
}

// KeepFineCodes caches the fine codes of entries that were just applied. A backfill or a move calls it
// instead of Keep if the vectors will not fit in the cache.
func (x *Index) KeepFineCodes(ops []Op, vectors [][]float32) {
	v := x.View()
	for i, op := range ops {
		if r := x.rowOf(op); r != nil && vectors[i] != nil {
			v.keepFine(r, vectors[i])
		}
	}
}

// keepFine computes a row's fine code from its vector and caches it. It may evict vectors to make space, but caches
// nothing if codes of either kind would have to be evicted.
func (v *View) keepFine(r *row, vector []float32) {
	p, m := v.x.cache, v.x.cache.budget
	if r.transient || r.fine.Load() != nil || r.list < FirstList || m.Used()-m.vectors.Load()+p.fineBytes > m.limit-2*m.slack() {
		return
	}
	at, ok := v.position(r.list)
	if !ok || !v.hasCentre(v.lists.at(at)) {
		return
	}
	b := v.c.buffer()
	defer v.c.buffers.Put(b)
	if b.floats = grow(b.floats[:0], v.c.size); !v.c.rotate(b.floats, vector) {
		return
	}
	code := v.c.encodeFine(b.floats, v.centre(at))
	v.x.touch(v.lists.at(at))
	m.evictFor(p.fineBytes)
	p.mu.Lock()
	defer p.mu.Unlock()
	if code != nil && !p.mu.closed && !r.gone && r.fine.CompareAndSwap(nil, &code[0]) {
		p.countFine(p.fineBytes)
	}
}

// countFine accounts for bytes of fine codes; mu is held.
func (p *cacheShare) countFine(bytes int64) {
	p.mu.fine += bytes
	p.budget.fine.Add(bytes)
}

// dropFine evicts the fine codes of rows, and returns their bytes.
func (p *cacheShare) dropFine(rows ...*row) (bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.fine == 0 {
		return 0
	}
	for _, r := range rows {
		if r.fine.Swap(nil) != nil {
			bytes += p.fineBytes
		}
	}
	p.countFine(-bytes)
	return bytes
}
