package vecindex

import (
	"encoding/binary"
	"slices"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// A resident list has an object and a map entry for each row, which take more memory than its code. If the lists of an
// index do not all fit in that form, the cache keeps them compact: as the arrays of a block, without pointers. A compact
// list counts as evicted in every other respect, and its rows cache no vector, fine code or result of a filter.

// compactList mirrors the stored rows of one version of an evicted list. The next version shares its arrays, and may append
// beyond their length.
type compactList struct {
	block
	codes   []uint64
	factors []float32
	fine    []byte  // as in list
	gone    []int32 // positions of the rows that have left
}

// compactRowBytes is about what a row of a compact list takes beside its codes: its factors, time and key.
const compactRowBytes = 48

func (k *compactList) bytes() int64 {
	if k == nil {
		return 0
	}
	return int64(8*cap(k.codes) + 4*(cap(k.factors)+cap(k.gone)) + cap(k.fine) + cap(k.times) + cap(k.ends) + cap(k.keys))
}

// coded returns a list that has only k's codes.
func (k *compactList) coded() *list { return &list{codes: k.codes, factors: k.factors, fine: k.fine} }

// compacted returns the compact form of the live rows of a list that has its codes.
func (c *coder) compacted(l *list) *compactList {
	var live []int
	keyBytes := 0
	for i, r := range l.rows {
		if r.deleted.Load() == Never {
			live, keyBytes = append(live, i), keyBytes+len(r.key)
		}
	}
	words, size, lanes := c.size/64, c.packedFineBytes(), inGroups(len(live))
	k := &compactList{codes: withCapacity[uint64](nil, lanes*words)[:lanes*words]}
	k.factors = withCapacity[float32](nil, lanes*int(distance.Factors))[:lanes*int(distance.Factors)]
	k.times, k.ends, k.keys = withCapacity(k.times, 8*len(live)), withCapacity(k.ends, 4*len(live)), withCapacity(k.keys, keyBytes)
	if len(l.fine) > 0 {
		k.fine = make([]byte, len(live)*size)
	}
	for to, from := range live {
		copyLane(k.codes, to, l.codes, from, words)
		copyLane(k.factors, to, l.factors, from, int(distance.Factors))
		if k.name(l.rows[from]); k.fine != nil {
			copy(k.fine[to*size:], l.packedFine(from, c))
		}
	}
	return k
}

// withCapacity returns s with space for n more elements. Where append would add a quarter or more, it adds a sixteenth.
func withCapacity[T any](s []T, n int) []T {
	if len(s)+n <= cap(s) {
		return s
	}
	return append(slices.Grow([]T(nil), len(s)+n+len(s)/16), s...)
}

// name appends the time and the key of a row.
func (k *compactList) name(r *row) {
	k.keys = append(withCapacity(k.keys, len(r.key)), r.key...)
	k.times = binary.LittleEndian.AppendUint64(withCapacity(k.times, 8), r.created)
	k.ends = binary.LittleEndian.AppendUint32(withCapacity(k.ends, 4), uint32(len(k.keys)))
	k.rows++
}

// with returns the next version, which has one more row. A nil k stays nil.
func (k *compactList) with(r *row, own code) *compactList {
	if k == nil {
		return nil
	}
	next, l := *k, list{codes: k.codes, factors: k.factors}
	if k.rows%distance.CodeGroup == 0 {
		l.codes = withCapacity(l.codes, distance.CodeGroup*len(own.bits))
		l.factors = withCapacity(l.factors, distance.CodeGroup*int(distance.Factors))
	}
	l.encode(k.rows, own)
	next.codes, next.factors = l.codes, l.factors
	next.name(r)
	return &next
}

// without returns the next version, which lacks a row. It returns nil if k is nil or half of its rows have left, so that
// the list is read again.
func (k *compactList) without(key string) *compactList {
	if k == nil || 2*len(k.gone) > k.rows {
		return nil
	}
	for i := k.rows - 1; i >= 0; i-- { // an earlier row with this key has left already
		if string(k.key(i)) == key {
			next := *k
			next.gone = append(k.gone, int32(i))
			return &next
		}
	}
	return nil
}

// addTo builds the rows of k in a private list.
func (k *compactList) addTo(l *list, b *listBuffer, c *coder) {
	from, gone := k.coded(), slices.Sorted(slices.Values(k.gone))
	for i := range k.rows {
		if _, left := slices.BinarySearch(gone, int32(i)); left {
			continue
		}
		own := from.code(i, c.size/64)
		if len(k.fine) > 0 {
			l.addFine(from.packedFine(i, c))
		}
		l.add(member{binary.LittleEndian.Uint64(k.times[8*i:]), l.number, own.square}.fill(b.newRow(k.key(i))), noID, own)
	}
}

// leavingMax bounds the size of disk.leaving.
var leavingMax = threshold.Of("vecindex.leavingMax", 1<<15, 64, 1<<10)

// noteClosed remembers the rows of a compact list that has been closed, since maintenance is about to move them all. The
// applier would otherwise read each one's entry to learn its list. The first op on a row removes it again, so the map is
// never outdated.
func (d *disk) noteClosed(l *list) {
	k := l.compact
	if k == nil || len(d.leaving)+k.rows > leavingMax {
		return
	}
	if d.leaving == nil {
		d.leaving = make(map[string]member, k.rows)
	}
	gone := slices.Sorted(slices.Values(k.gone))
	for i := range k.rows {
		if _, left := slices.BinarySearch(gone, int32(i)); !left {
			square := *factorAt(k.factors, distance.FactorSquare, i)
			d.leaving[string(k.key(i))] = member{binary.LittleEndian.Uint64(k.times[8*i:]), l.number, square}
		}
	}
}

// takeLeaving removes a row from those of noteClosed, and returns it. d may be nil.
func (d *disk) takeLeaving(key []byte) (m member, ok bool) {
	if d == nil {
		return member{}, false
	}
	if m, ok = d.leaving[string(key)]; ok {
		if delete(d.leaving, string(key)); len(d.leaving) == 0 {
			d.leaving = nil // a map never shrinks
		}
	}
	return m, ok
}

// candidatesUsual is the number of rows that a buffer can build for a compact list without allocating.
const candidatesUsual = 128

// openCompact is readBlock for a compact list. It copies the codes only if the list has deleted rows to add.
func (v *View) openCompact(l *list, b *listBuffer) (*list, error) {
	full, k := *l, l.compact
	full.evicted, full.unread, full.compact = false, 0, nil
	b.arena, b.keys = slices.Grow(b.arena[:0], candidatesUsual), b.keys[:0]
	b.rows, b.ids = grow(b.rows[:0], k.rows), grow(b.ids[:0], k.rows)
	clear(b.rows)
	for i := range b.ids {
		b.ids[i] = noID
	}
	for _, i := range k.gone {
		b.rows[i] = replacedRow
	}
	full.block = &block{rows: k.rows, times: k.times, ends: k.ends, keys: k.keys, buffer: b}
	full.rows, full.ids, full.codes, full.factors, full.fine = b.rows, b.ids, k.codes, k.factors, k.fine
	if len(l.rows) > 0 {
		b.codes = copyCodes(b.codes, k.codes, k.rows, len(l.rows), v.c.size/64)
		b.factors = copyCodes(b.factors, k.factors, k.rows, len(l.rows), int(distance.Factors))
		full.codes, full.factors = b.codes, b.factors
		none := noCode
		none.bits = make([]uint64, v.c.size/64)
		for i, r := range l.rows {
			full.add(r, l.ids[i], none)
		}
	}
	full.squares, full.widest = l.squares*float64(full.len())/float64(l.len()), l.widest
	return &full, nil
}

// copyCodes copies the n interleaved elements of some rows into buffer, and leaves space for more rows. It reads no
// further lane of their last group, which the applier may be writing.
func copyCodes[T any](buffer, from []T, rows, more, n int) []T {
	buffer = slices.Grow(buffer[:0], inGroups(rows+more)*n)[:inGroups(rows)*n]
	whole := rows &^ (distance.CodeGroup - 1)
	copy(buffer, from[:whole*n])
	for i := whole; i < rows; i++ {
		copyLane(buffer, i, from, i, n)
	}
	return buffer
}

// rowsFit reports whether the cache has space for all lists of the index as resident ones, with extra bytes for each row.
func (v *View) rowsFit(extra int) bool {
	m, each := v.x.cache.budget, v.x.rowSize()+v.c.size/8+16+v.c.packedFineBytes()+extra
	return int64(v.rows)*int64(each) <= m.limit-m.slack()-min(m.ordered.Load(), m.limit/2)-m.centres.Load()
}

// mayCompact reports whether a list has a compact form, and the cache prefers that.
func (v *View) mayCompact(l *list) bool {
	return l.number >= FirstList && l.changes != nil && l.size() > 0 && v.prefersCompact()
}

// prefersCompact reports whether the objects of rows do not fit, or would cache too little to pay for the garbage
// collector's visits to them: under half of the fine codes, and no results of filters.
func (v *View) prefersCompact() bool {
	if v.x.hasMemos.Load() {
		return !v.rowsFit(0)
	}
	return !v.rowsFit((v.c.fineBytes() - v.c.packedFineBytes()) / 2)
}

// installCompact caches full, the rows just read for the list version evicted, unless the list's stored rows have changed
// since that version. Like install, it does not wait for the index's lock.
func (x *Index) installCompact(evicted, full *list) {
	k := x.c.compacted(full)
	if !x.mu.TryLock() {
		return
	}
	defer x.cache.budget.evictFor(0)
	defer x.mu.Unlock()
	now := x.published().list(evicted.number)
	if now == nil || !now.evicted || now.compact != nil || now.changes != evicted.changes || now.written != evicted.written {
		return
	}
	c := x.change()
	c.mutableList(evicted.number).compact = k
	c.publish()
}

// compactLists replaces resident lists by their compact forms.
func (x *Index) compactLists(numbers []uint32) {
	if len(numbers) == 0 {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	c := x.change()
	for _, number := range numbers {
		if l := c.v.list(number); l != nil && l.coded() && l.size() > 0 {
			k, mine := x.c.compacted(l), c.mutableList(number)
			c.evict(mine)
			mine.compact = k
		}
	}
	c.publish()
}

// compact frees about so many bytes by compacting lists of indexes that do not fit as resident ones, and reports whether
// there were any. mu must be held.
func (m *Room) compact(lists []evictable, bytes int64) bool {
	numbers := map[*Index][]uint32{}
	for _, h := range lists {
		if bytes > 0 && h.coded() && h.x.published().mayCompact(h.list) {
			numbers[h.x] = append(numbers[h.x], h.number)
			bytes -= int64(len(h.rows)) * (rowBytes - compactRowBytes)
		}
	}
	for x, own := range numbers {
		x.compactLists(own)
	}
	return len(numbers) > 0
}
