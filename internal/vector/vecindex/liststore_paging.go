package vecindex

import (
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"unsafe"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// An evicted list keeps only its deleted rows in memory, for older snapshots. A reader gets the live
// ones from the ListStore, which may be ahead of its view: rows may have been deleted, or have moved
// to a list that the reader has passed. So each version of a list points into a chain of the changes
// that follow it, and the reader undoes those. The garbage collector frees what no view reaches.

// event is a change of a list's stored rows. The last one of a chain is empty.
type event struct {
	key  string
	left member                // the row that has left; zero if one has arrived
	next atomic.Pointer[event] // set after the other fields
}

// record appends an event to the list's chain of changes. The list must be a change's private copy.
func (l *list) record(key string, left member, batch uint64) {
	e := l.changes
	l.changes, l.written, l.delta = new(event), batch, l.delta+1
	e.key, e.left = key, left
	e.next.Store(l.changes)
}

// rowBytes is about what a row of a resident list takes beside its code, with a key of up to shortKeyBytes.
const rowBytes, shortKeyBytes = 150, 32

// noID is the id of a row for which memos record nothing.
const noID = math.MaxUint32

// resident returns a list with all its rows, and reports whether it had to be read.
func (v *View) resident(l *list) (full *list, read bool, err error) {
	return v.residentIn(l, bufferFor(l))
}

// residentIn is like resident, but reads an evicted list into b if the cache does not admit the list. The result is
// then valid until b is reused.
func (v *View) residentIn(l *list, b *listBuffer) (full *list, read bool, err error) {
	return v.residentBy(l, b, v.readList)
}

// residentBy is like residentIn, but calls buffered to read a list that the cache does not admit.
func (v *View) residentBy(l *list, b *listBuffer, buffered func(*list, *listBuffer) (*list, error)) (full *list, read bool, err error) {
	if !l.evicted {
		return l, false, nil
	}
	x := v.x
	x.touch(l)
	if now := x.published().list(l.number); now != nil && now.readFrom == l.batch { // by another search
		return now, false, nil
	}
	read, compacts := l.compact == nil, v.mayCompact(l)
	admit := (read || !compacts) && v.admits(l, compacts)
	if admit {
		if buffered = v.readList; !compacts {
			b = nil
		}
	}
	if full, err = buffered(l, b); err != nil || full.block != nil {
		return full, read, err
	}
	if admit && compacts {
		x.installCompact(l, full)
	} else if admit && x.install(l, full) {
		x.renumber()
		x.cache.budget.evictFor(0)
		return full, read, nil
	}
	for _, r := range full.rows[:len(full.rows)-len(l.rows)] {
		r.transient = true
	}
	return full, read, nil
}

// refusedPerPacked is how many reads of packed lists a full cache rejects for each that it admits. It exceeds
// refusedPerAdmitted because such a list costs far less to read than to admit.
const refusedPerPacked = 127

// admits reports whether a list that is about to be read is to stay in the cache, in compact form or resident. As with
// vectors, a full cache admits only a few: a list that is read often still gets in.
func (v *View) admits(l *list, compact bool) bool {
	m, each, refused := v.x.cache.budget, v.x.rowSize()+v.c.size/8+16, uint32(refusedPerAdmitted)
	if l.packed {
		each, refused = each+v.c.packedFineBytes(), refusedPerPacked
	}
	if compact {
		each -= rowBytes + 16 - compactRowBytes
	}
	bytes := int64(l.len()) * int64(each)
	if m.Used()-m.vectors.Load()-m.fine.Load()+bytes <= m.capacity()-m.slack() || v.x.keepsLast(l) {
		return true
	}
	return bytes <= m.limit/4 && v.disk.refused.Add(1)%(refused+1) == 0
}

// readList returns a private copy of an evicted list with the rows that it has in this view, the deleted ones
// last. If b is not nil, the copy is valid until b is reused.
func (v *View) readList(l *list, b *listBuffer) (*list, error) {
	full, words := *l, v.c.size/64
	full.evicted, full.unread, full.squares, full.widest, full.compact = false, 0, 0, 0, nil
	b.lend(&full, l.len(), v.c)
	none := noCode
	if l.number >= FirstList {
		none.bits = make([]uint64, words)
	}
	if l.compact != nil {
		l.compact.addTo(&full, b, v.c)
	} else if l.unread > 0 {
		if err := v.readMembers(&full, b); err != nil {
			return nil, err
		}
		full.undo(none)
	}
	for i, r := range l.rows {
		full.add(r, l.ids[i], none)
	}
	return &full, nil
}

// readMembers adds the stored rows to a private list.
func (v *View) readMembers(l *list, b *listBuffer) error {
	if l.written > v.disk.stored.Load() {
		v.disk.Wait()
	}
	bits := make([]uint64, 0, v.c.size/64)
	return v.eachStored(l.number, func(r storedRow) error {
		number, k, ok := v.c.readEntryTo(bits, r.value[8:])
		if !ok || number != l.number {
			return ErrCorrupt
		}
		l.addFine(r.fine)
		l.add(member{r.created(), number, k.square}.fill(b.newRow(r.key)), noID, k)
		return nil
	})
}

// addFine sets the packed fine code, which may be nil, of the row that is added next to a private list.
func (l *list) addFine(code []byte) {
	if missing := len(l.rows)*len(code) - len(l.fine); missing > 0 {
		l.fine = append(l.fine, make([]byte, missing)...)
	}
	l.fine = append(l.fine, code...)
}

// listBuffer is memory for a list that is read for one use. A search of a large index reads megabytes
// of those, which would keep the garbage collector busy. A nil buffer allocates.
type listBuffer struct {
	list
	arena []row
	keys  []byte

	stored block
	delta  []byte // the keys and values before it
}

// bufferFor returns a new buffer if a list is evicted.
func bufferFor(l *list) *listBuffer {
	if !l.evicted {
		return nil
	}
	return new(listBuffer)
}

// lend gives a private list empty slices from the buffer, with capacity for the given number of rows.
func (b *listBuffer) lend(l *list, rows int, c *coder) {
	from := new(list)
	if b != nil {
		from, b.arena, b.keys = &b.list, slices.Grow(b.arena[:0], rows), slices.Grow(b.keys[:0], rows*shortKey)
	}
	from.rows, from.ids = slices.Grow(from.rows[:0], rows), slices.Grow(from.ids[:0], rows)
	l.rows, l.ids = from.rows, from.ids
	if l.number >= FirstList {
		from.codes = slices.Grow(from.codes[:0], inGroups(rows)*c.size/64)
		from.factors = slices.Grow(from.factors[:0], inGroups(rows)*int(distance.Factors))
		l.codes, l.factors = from.codes, from.factors
	}
	if l.packed {
		from.fine = slices.Grow(from.fine[:0], rows*c.packedFineBytes())
		l.fine = from.fine
	}
}

func (b *listBuffer) newRow(key []byte) *row {
	if b == nil || len(b.arena) == cap(b.arena) || len(key) == 0 {
		return newRow(key)
	}
	b.arena, b.keys = b.arena[:len(b.arena)+1], appendToChunk(b.keys, key)
	r := &b.arena[len(b.arena)-1]
	r.key = unsafe.String(&b.keys[len(b.keys)-len(key)], len(key))
	return r
}

// listBuffers is the pool of buffers of one search.
type listBuffers struct {
	all        []*listBuffer
	used, rows int
}

// bufferedMax is about how many rows a search holds in buffers.
var bufferedMax = threshold.Of("vecindex.bufferedMax", 1<<15, 64, 1<<10)

// take returns a buffer for a list, or nil if that is not evicted.
func (b *listBuffers) take(l *list) *listBuffer {
	if !l.evicted {
		return nil
	}
	if b.used == len(b.all) {
		b.all = append(b.all, new(listBuffer))
	}
	rows := l.len()
	if l.compact != nil && len(l.rows) == 0 { // its codes need no copy
		rows /= 4
	}
	b.used, b.rows = b.used+1, b.rows+rows
	return b.all[b.used-1]
}

// recycle makes all buffers available again, which invalidates the lists in them.
func (b *listBuffers) recycle() { b.used, b.rows = 0, 0 }

// undo rolls a private list that was just read from the ListStore back to the reader's version, by reverting the
// events chained after that version. A row that has left since is restored with the placeholder code none, so a
// search compares it exactly.
func (l *list) undo(none code) {
	changed, left := l.changesSince()
	if changed == nil {
		return
	}
	l.drop(func(r *row) bool { return changed[r.key] }, len(none.bits))
	for _, e := range left {
		l.add(e.left.fill(&row{key: e.key}), noID, none)
	}
}

// changesSince returns the keys that have changed after this version of the list. left has the first event of each
// such key that was in this version, which describes the row as it was then.
func (l *list) changesSince() (changed map[string]bool, left []*event) {
	for e := l.changes; e.next.Load() != nil; e = e.next.Load() {
		if changed == nil {
			changed = map[string]bool{}
		}
		if !changed[e.key] && e.left.created != 0 {
			left = append(left, e)
		}
		changed[e.key] = true
	}
	return changed, left
}

// install publishes full, the rows just read for the list version evicted, as the resident list, and reports
// whether it did. It does nothing if the list has changed since that version, or the index is locked: the applier holds
// the lock for a whole record, which takes far longer than reading the list again.
func (x *Index) install(evicted, full *list) bool {
	if !x.mu.TryLock() {
		return false
	}
	defer x.mu.Unlock()
	if x.published().list(evicted.number) != evicted {
		return false
	}
	c := x.change()
	for i, r := range full.rows[:len(full.rows)-len(evicted.rows)] {
		x.mu.rows[r.key], full.ids[i] = r, c.v.next
		c.v.next++
	}
	l := c.mutableList(evicted.number)
	*l = *full
	l.batch, l.readFrom = x.mu.batch, evicted.batch
	c.v.evicted--
	c.publish()
	return true
}

// renumber renumbers the rows if evictions have left most ids unused, as Apply does after deletions.
func (x *Index) renumber() {
	if x.numberIfDue() {
		x.cache.budget.forgetAll(x)
	}
}

func (x *Index) numberIfDue() (due bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if due = x.published().needsNumbers(); due {
		c := x.change()
		c.number()
		c.publish()
	}
	return due
}

// evict drops the live rows of a list from memory. l must be the change's private copy, and older views keep
// the rows.
func (c *change) evict(l *list) {
	rows, ids, known := l.rows, l.ids, c.x.mu.rows
	c.v.disk.peak = max(c.v.disk.peak, len(known))
	live := make([]*row, 0, len(rows))
	l.rows, l.ids, l.codes, l.factors, l.fine = nil, nil, nil, nil, nil
	for i, r := range rows {
		if r.deleted.Load() != Never {
			l.rows, l.ids = append(l.rows, r), append(l.ids, ids[i])
			continue
		}
		live = append(live, r)
		delete(known, r.key)
		c.keepEarlier(l, r)
	}
	c.x.cache.free(live...)
	l.evicted, l.unread = true, len(live)
	c.v.evicted++
	if d := c.v.disk; len(known) < d.peak/4 { // a map never shrinks
		c.x.mu.rows, d.peak = make(map[string]*row, len(known)), len(known)
		maps.Copy(c.x.mu.rows, known)
	}
}

// dropEvicted is drop for an evicted list, whose statistics include the rows on disk.
func (l *list) dropEvicted(gone func(*row) bool) {
	rows, ids := l.rows, l.ids
	l.rows, l.ids = nil, nil
	for i, r := range rows {
		if gone(r) {
			l.squares = max(0, l.squares-float64(r.square))
		} else {
			l.rows, l.ids = append(l.rows, r), append(l.ids, ids[i])
		}
	}
}

// deletedBytesMin is the memory that deleted rows may take however small the cache is.
var deletedBytesMin = threshold.Of[int64]("vecindex.deletedBytesMin", 16<<20, 4<<10, 64<<10)

// affordableHorizon raises a horizon for Forget, if necessary, until the deleted rows that remain take at most a
// quarter of the cache or deletedBytesMin, whichever is more. Otherwise a pinned snapshot would let deleted rows
// fill the memory. Searches at older snapshots must then do without the index. It returns horizon unchanged for an
// index without a ListStore.
func (x *Index) affordableHorizon(horizon uint64, deletedRows []*row) uint64 {
	most := int(max(x.cache.budget.limit/4, deletedBytesMin)) / x.rowSize()
	if x.published().disk == nil || len(deletedRows) <= most {
		return horizon
	}
	times := make([]uint64, len(deletedRows))
	for i, r := range deletedRows {
		times[i] = r.deleted.Load()
	}
	slices.Sort(times)
	return max(horizon, times[len(times)-most*3/4])
}
