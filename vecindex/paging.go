package vecindex

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"unsafe"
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

// record appends an event to the chain of a change's own list.
func (l *list) record(key string, left member, batch uint64) {
	e := l.changes
	l.changes, l.written = new(event), batch
	e.key, e.left = key, left
	e.next.Store(l.changes)
}

// rowBytes is about what a row of a resident list takes beside its code.
const rowBytes = 150

// noID stands for a row that no memo has room for.
const noID = math.MaxUint32

// resident returns a list with all its rows, and reports whether it had to be read.
func (v *View) resident(l *list) (full *list, read bool, err error) {
	if !l.evicted {
		return l, false, nil
	}
	x := v.x
	x.touch(l)
	if now := x.published().list(l.number); now != nil && now.readFrom == l.batch { // by another search
		return now, false, nil
	}
	admit := v.admits(l)
	if full, err = v.readList(l, admit); err != nil {
		return nil, true, err
	}
	if admit && x.install(l, full) {
		x.renumber()
		x.room.room.fit(0)
		return full, true, nil
	}
	for _, r := range full.rows[:len(full.rows)-len(l.rows)] {
		r.transient = true
	}
	return full, true, nil
}

// admits reports whether a list that is about to be read is to stay in the cache. As with vectors, a
// full cache admits only a few: a list that is read often still gets in.
func (v *View) admits(l *list) bool {
	m, bytes := v.x.room.room, int64(l.len())*int64(rowBytes+v.c.size/8+16)
	if m.Used()-m.vectors.Load()-m.fine.Load()+bytes <= m.limit-m.slack() {
		return true
	}
	return bytes <= m.limit/4 && v.disk.refused.Add(1)%(refusedPerAdmitted+1) == 0
}

// readList returns a private copy of an evicted list with the rows that it has in this view, the
// deleted ones last. Rows that will not be kept share their allocations.
func (v *View) readList(l *list, keep bool) (*list, error) {
	full, words := *l, v.c.size/64
	full.evicted, full.unread, full.squares, full.widest = false, 0, 0, 0
	full.rows, full.ids = make([]*row, 0, l.len()), make([]uint32, 0, l.len())
	none := noCode
	if l.number >= FirstList {
		none.bits = make([]uint64, words)
		full.makeCodes(words, l.len())
	}
	if l.unread > 0 {
		if err := v.readMembers(&full, l.unread, keep); err != nil {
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
func (v *View) readMembers(l *list, expected int, keep bool) error {
	if l.written > v.disk.stored.Load() {
		v.disk.Wait()
	}
	var arena rowArena
	if !keep {
		arena = rowArena{make([]row, expected), make([]byte, 0, expected*shortKey)}
	}
	bits := make([]uint64, 0, v.c.size/64)
	err := v.disk.Scan(listPrefix(nil, tagMember, l.number), func(key, value []byte) error {
		if len(value) < 8 {
			return ErrCorrupt
		}
		number, k, ok := v.c.readEntryTo(bits, value[8:])
		if !ok || number != l.number {
			return ErrCorrupt
		}
		l.add(member{binary.LittleEndian.Uint64(value), number, k.square}.fill(arena.newRow(key)), noID, k)
		return nil
	})
	if v.x.room.over() { // its store is no longer maintained, and may be gone
		return ErrMany
	}
	return err
}

// rowArena allocates rows that become garbage together.
type rowArena struct {
	rows []row
	keys []byte
}

func (a *rowArena) newRow(key []byte) *row {
	if len(a.rows) == 0 || len(key) == 0 {
		return newRow(key)
	}
	r := &a.rows[0]
	a.rows, a.keys = a.rows[1:], append(a.keys, key...)
	r.key = unsafe.String(&a.keys[len(a.keys)-len(key)], len(key))
	return r
}

// undo takes back, in a private list that was just read, the changes since its version. A row's first
// event says what it was then. One that has left gets no code, so a search compares it exactly.
func (l *list) undo(none code) {
	if l.changes.next.Load() == nil {
		return
	}
	var left []*event
	changed := map[string]bool{}
	for e := l.changes; e.next.Load() != nil; e = e.next.Load() {
		if !changed[e.key] && e.left.created != 0 {
			left = append(left, e)
		}
		changed[e.key] = true
	}
	l.drop(func(r *row) bool { return changed[r.key] }, len(none.bits))
	for _, e := range left {
		l.add(e.left.fill(&row{key: e.key}), noID, none)
	}
}

// install makes a list that was read resident, unless its evicted version is no longer the newest.
func (x *Index) install(evicted, full *list) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.published().list(evicted.number) != evicted {
		return false
	}
	c := x.change()
	for i, r := range full.rows[:len(full.rows)-len(evicted.rows)] {
		x.mu.rows[r.key], full.ids[i] = r, c.v.next
		c.v.next++
	}
	l := c.own(evicted.number)
	*l = *full
	l.batch, l.readFrom = x.mu.batch, evicted.batch
	c.v.evicted--
	c.publish()
	return true
}

// renumber reclaims the numbers of evicted rows, as Apply does those of deleted ones.
func (x *Index) renumber() {
	x.mu.Lock()
	due := x.published().needsNumbers()
	if due {
		c := x.change()
		c.number()
		c.publish()
	}
	x.mu.Unlock()
	if due {
		x.room.room.forgetAll(x)
	}
}

// evict drops the live rows of the change's own list from memory. Older views keep them.
func (c *change) evict(l *list) {
	rows, ids, known := l.rows, l.ids, c.x.mu.rows
	c.v.disk.peak = max(c.v.disk.peak, len(known))
	live := make([]*row, 0, len(rows))
	l.rows, l.ids, l.codes, l.factors = nil, nil, nil, nil
	for i, r := range rows {
		if r.deleted.Load() != Never {
			l.rows, l.ids = append(l.rows, r), append(l.ids, ids[i])
			continue
		}
		live = append(live, r)
		delete(known, r.key)
	}
	c.x.room.free(live...)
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

// affordableHorizon raises a horizon until the deleted rows above it take about a quarter of the cache.
// Searches at older snapshots then compare all rows. Without this, a pin would let them fill the memory.
func (x *Index) affordableHorizon(horizon uint64, graves []*row) uint64 {
	most := int(max(x.room.room.limit/4, 16<<20) / rowBytes)
	if x.published().disk == nil || len(graves) <= most {
		return horizon
	}
	times := make([]uint64, len(graves))
	for i, r := range graves {
		times[i] = r.deleted.Load()
	}
	slices.Sort(times)
	return max(horizon, times[len(times)-most*3/4])
}
