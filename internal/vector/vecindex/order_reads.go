package vecindex

import (
	"math"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// A flat scan reads each spilled blob that it needs once and whole, since a part of it would cost a disk as much.

// heldBytesMax bounds the spilled one-bit codes that a flat scan keeps until its end. It reads further chunks through one
// buffer, and again for each member that it compares.
var heldBytesMax = threshold.Of("vecindex.heldBytesMax", 2<<20, 1<<10, 64<<10)

// holdSpilled reads the spilled one-bit codes of the selection, in one round if reads are slow.
func (f *flatScan) holdSpilled() error {
	cache, c := &f.sel.o.cache, f.v.c
	var missing []*packed
	total := 0
	for i := 0; i < len(f.sel.parts) && total < heldBytesMax; i++ {
		if p := f.sel.parts[i].packed; p != nil && cache.touch(&p.coarse) == nil {
			missing, total = append(missing, p), total+inWords(p.coarseBytes(c))
		}
	}
	if len(missing) == 0 {
		return nil
	}
	if len(f.arena) < total {
		f.arena = aligned(total + total/4)
	}
	data, errs, free := make([][]byte, len(missing)), make([]error, len(missing)), f.arena
	for i, p := range missing {
		size := p.coarseBytes(c)
		data[i], free = free[:size], free[inWords(size):]
	}
	cache.budget.pace.each(len(missing), func(i int) { data[i], errs[i] = cache.fetch(&missing[i].coarse, data[i]) })
	f.Read, f.held = f.Read+len(missing), make(map[*packed][]byte, len(missing))
	for i, p := range missing {
		if f.held[p] = data[i]; errs[i] != nil {
			return errs[i]
		}
	}
	return nil
}

// inWords rounds a number of bytes up to whole words of codes.
func inWords(bytes int) int { return (bytes + 7) &^ 7 }

// fetch returns the bytes of a spilled blob: from the cache if that admits it, and otherwise in buffer, which has its size.
func (p *orderCache) fetch(b *blob, buffer []byte) ([]byte, error) {
	if data, err := p.admit(b, len(buffer)); data != nil || err != nil {
		return data, err
	}
	return buffer, p.read(b, buffer)
}

// needsFine reports whether one-bit codes admit so many rows that an order's spilled fine codes are worth reading: under
// strict bounds, and with few dimensions.
func (c *coder) needsFine() bool { return c.exact || c.packedFineBytes() > 0 }

// worthFine reports whether reading the spilled fine codes of the batch's chunks saves more reads of rows. It does for a few
// chunks, or if a later batch shows that the one-bit codes rule out little.
func (f *flatScan) worthFine(later bool) bool {
	chunks := len(f.sel.parts)
	return f.v.c.needsFine() || later && len(f.batch) > 2*chunks || 4*chunks <= f.K && len(f.batch) > 2*f.K
}

// refineSpilled reads the fine codes of a packed run, and refines all its members that may still be hits: those in the rest of
// the batch, and those that no batch has taken.
func (f *flatScan) refineSpilled(p *part, batch []bounded) error {
	size := f.v.c.recordBytes()
	f.Read++
	f.records = grow(f.records[:0], p.packed.rows*size)
	all, err := f.sel.o.cache.fetch(&p.packed.fine, f.records)
	if err != nil {
		return err
	}
	for i, b := range batch {
		if s, at := f.member(b.row()); s.part == p && !s.added {
			f.enqueue(b, all[at*size:][:size])
			batch[i] = boundedRow(infinite, b.row(), false)
		}
	}
	for _, s := range f.spans {
		for i := 0; s.part == p && !s.added && i < s.members; i++ {
			if bound := f.coarse[s.at+i]; bound <= min(f.codeLimit(), math.MaxFloat32) {
				f.enqueue(boundedRow(bound, s.at+i, false), all[(s.first+i)*size:][:size])
				f.coarse[s.at+i] = infinite
			}
		}
	}
	return nil
}

// locate returns the span and the place of the member at a position of f.coarse. The place is valid until the next call.
func (f *flatScan) locate(position int) (*span, place, error) {
	s, at := f.member(position)
	if s.added {
		return s, place{s.part.added, at}, nil
	}
	var err error
	f.opened, err = f.open(s.part.packed)
	return s, place{&f.opened, at}, err
}

// isSpared reports whether the search leaves a member unread. A fine code has bounded a candidate that is marked as accepted.
func (f *flatScan) isSpared(c bounded, s *span, m place) bool {
	return !c.accepted() && f.spares(c, s.weight**factorAt(m.factors, distance.FactorError, m.at))
}

// unread implements candidates. It omits a member whose chunk it would have to read again.
func (f *flatScan) unread(c bounded) (_ Hit, ok bool) {
	if s, _ := f.member(c.row()); !s.added && f.inMemory(s.part.packed) == nil {
		return Hit{}, false
	}
	s, m, err := f.locate(c.row())
	if err != nil || f.isSpared(c, s, m) {
		return Hit{}, false
	}
	info, ended := f.sel.infoAt(s.part, m, f.At)
	if ended || info.follows(f.At) {
		return Hit{}, false
	}
	r := f.rowOf(m, info.created)
	return Hit{Key: r.key, Created: r.created}, r.vector.Load() == nil
}

// refillBytes is the most that one call of Tidy reads into the cache.
var refillBytes = threshold.Of("vecindex.refillBytes", 32<<20, 4<<10, 256<<10)

// refill reads spilled blobs into the cache while the Ordered's share has free space, as after a start: all one-bit codes
// first, and then the fine codes. It leaves the slack that trim makes for what searches want.
func (o *Ordered) refill() error {
	p, left := &o.cache, refillBytes
	if p.excess()+p.budget.slack() >= 0 {
		return nil
	}
	runs := o.packedRuns()
	for kind := range 2 {
		for _, r := range runs {
			b, size := r.blobs()[kind], [2]int{r.coarseBytes(o.c), r.fineBytes(o.c)}[kind]
			if b.cached() != nil {
				continue
			}
			if left <= 0 || p.excess()+p.budget.slack()+int64(size) > 0 {
				return nil
			}
			if _, err := p.admit(b, size); err != nil {
				return p.failed()
			}
			left -= size
		}
	}
	return nil
}
