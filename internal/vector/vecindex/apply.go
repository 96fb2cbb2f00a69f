package vecindex

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/heliosdb/helios/distance"
)

// Op is one change of the index's keys in the store: a version that is written, deleted or erased.
type Op struct {
	Key    []byte // without the prefix
	Value  []byte
	Time   uint64
	Delete bool
	Erase  bool // all versions of the key are gone, at once
	// Moved marks the entry of a row that only changes its unit: the same record deletes the old unit's entry.
	// The row keeps what is cached of it, and does not count as written since calibration. Over a live entry with
	// the same code, it marks an update that keeps the vector.
	Moved bool
	// Loaded marks an entry that is read from the store to fill a new index. Apply then does not search the store
	// for a later deletion of it.
	Loaded bool
}

// Meta is the prefix of the keys that are not row entries; no unit has this number. A list's number follows
// it, or 0 for the index's state.
const Meta uint32 = math.MaxUint32

// ListKey returns the key of a list's centre.
func ListKey(number uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, Meta), number)
}

// StateKey returns the key of the index's state.
func StateKey() []byte { return ListKey(0) }

// IsMeta reports whether a key is that of a centre or the state, and not of a row's entry.
func IsMeta(key []byte) bool { return len(key) >= 4 && binary.BigEndian.Uint32(key) == Meta }

// change builds the next view, by copying what it modifies.
type change struct {
	x       *Index
	v       *View
	centres bool            // v.centres and the list numbers have been copied
	left    map[uint32]bool // lists that rows have moved out of
	owned   []*list         // lists that this change has copied
	bytes   int64           // growth of the lists' memory; publish adds that of the owned lists
	rows    int             // live rows that the owned lists had before
	deleted []*row          // rows whose cached vectors are dropped on publishing
	leaving map[string]*row // by primary key, the rows that a record with moves deletes
	entries Entries         // nil until a backdated version needs the store
}

// Apply applies the ops of one log record. A view has either all of them or none.
func (x *Index) Apply(ops []Op) error {
	defer x.cache.budget.evictFor(0)
	anew, err := x.apply(ops)
	if anew {
		x.cache.budget.forgetAll(x)
	}
	return err
}

func (x *Index) apply(ops []Op) (anew bool, err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.coalesce(ops) {
		return false, nil
	}
	c := x.change()
	defer c.closeVersions()
	c.noteLeaving(ops)
	for _, op := range ops {
		if err := c.apply(op); err != nil {
			return false, err
		}
	}
	if anew = c.v.needsNumbers(); anew {
		c.number()
	}
	if c.v.disk != nil {
		c.v.disk.saveChanged(c.v.changed)
	}
	c.publish()
	return anew, nil
}

// unitBytes is the length of the unit with which the key of an entry begins.
const unitBytes = 4

// noteLeaving fills c.leaving, if any of the ops is a move.
func (c *change) noteLeaving(ops []Op) {
	if !slices.ContainsFunc(ops, func(op Op) bool { return op.Moved }) {
		return
	}
	c.leaving = map[string]*row{}
	for _, op := range ops {
		if r := c.x.mu.rows[string(op.Key)]; op.Delete && r != nil && len(r.key) > unitBytes && r.deleted.Load() == Never {
			c.leaving[r.key[unitBytes:]] = r
		}
	}
}

// change begins a change, after publishing any coalesced commits. x.mu must be held.
func (x *Index) change() *change {
	x.publishCoalescedLocked()
	return x.draft()
}

// draft begins a change on the published view, without the coalesced commits. x.mu must be held.
func (x *Index) draft() *change {
	x.mu.batch++
	v := *x.published()
	v.lists.pages = slices.Clone(v.lists.pages)
	return &change{x: x, v: &v}
}

// publish completes a change, and makes its view the current one.
func (c *change) publish() {
	for number := range c.left {
		c.mutableList(number).drop(func(r *row) bool { return r.moved }, c.v.c.size/64)
	}
	for _, l := range c.owned {
		if c.bytes += l.bytes(); len(l.rows) > 0 {
			c.x.longKeyBytes.Store(int32(l.longKeyBytes()))
		}
		c.v.rows += l.size()
		if l.written == l.batch {
			c.v.disk.saveList(l)
		}
		if l.len() == 0 && l.number >= FirstList && c.v.list(l.number) == l && !c.v.hasCentre(l) {
			at, _ := c.v.position(l.number)
			c.remove(at)
		}
	}
	c.v.rows -= c.rows
	if c.centres {
		c.v.regroup(c.v.c)
		c.x.cache.setCentres(c.v.centreBytes())
	}
	if len(c.deleted) > 0 { // few snapshots still see them, and their successors need the cache space
		c.x.cache.dropVectors(c.deleted)
	}
	c.x.cache.countCodes(c.bytes)
	c.x.view.Store(c.v)
}

func (c *change) apply(op Op) error {
	if IsMeta(op.Key) {
		return c.meta(op)
	}
	if !op.Erase {
		c.v.newest = max(c.v.newest, op.Time)
	}
	old, err := c.newest(op)
	switch {
	case err != nil:
		return err
	case op.Erase:
		c.erase(op, old)
	case old != nil && op.Time < old.created:
		return c.skipSuperseded(op, old)
	case op.Delete:
		c.delete(op, old)
	default:
		return c.put(op, old)
	}
	return nil
}

// erase removes all versions of a row, of which old is the newest or nil. It leaves no tombstone, because the same
// version is written again if the row's unit moves back to this shard.
func (c *change) erase(op Op, old *row) {
	if old != nil {
		c.v.floor = max(c.v.floor, old.created) // older ones are still here
		c.markDeleted(old, 0)
		delete(c.x.mu.rows, old.key)
	}
	if c.v.disk != nil {
		c.v.disk.unstored[string(op.Key)] = member{}
	}
}

// put adds the version that an op writes, and supersedes old, which may be nil.
func (c *change) put(op Op, old *row) error {
	var bits [16]uint64
	number, k, ok := c.v.c.readEntryTo(bits[:0], op.Value)
	if !ok {
		return ErrCorrupt
	}
	r := member{op.Time, number, k.square}.fill(newRow(op.Key))
	l := c.mutableList(number)
	if renews(op, old, r) && c.renew(l, old, r, k) {
		return nil
	}
	// Over a live entry the op is an update. What leaves is then the row's boundary replica, with its former columns.
	arrives := op.Moved && (old == nil || op.Time > old.created && old.deleted.Load() != Never)
	if old != nil {
		if at := old.deleted.Load(); at != Never && (op.Time < at || op.Time == old.created) { // r is deleted too
			r.deleted.Store(at)
			c.x.mu.deletedRows = append(c.x.mu.deletedRows, r)
			l.dead++
		}
	}
	switch {
	case old == nil:
		c.count(op)
	case op.Time == old.created: // the same version, in another list
		r.first, r.shared, r.renewed = old.first, old.shared, old.renewed
		c.x.cache.transferVector(old, r)
		c.move(old)
	default:
		r.first = old.first
		c.count(op)
		c.markDeleted(old, op.Time)
	}
	if arrives && len(r.key) > unitBytes {
		if former := c.leaving[r.key[unitBytes:]]; former != nil && former.list == r.list && former.square == r.square {
			c.x.cache.transferAll(former, r)
		}
	}
	if r.deleted.Load() == Never {
		if c.storeMember(l, r, k); l.evicted {
			delete(c.x.mu.rows, r.key)
			c.x.cache.free(r)
			l.unread++
			l.measure(r)
			c.keepEarlier(l, r)
			return nil
		}
	}
	c.x.mu.rows[r.key] = r
	l.add(r, c.v.next, k)
	c.v.next++
	return nil
}

// count adds an op to View.changed, the versions written since calibration. It ignores an op that is Moved or that
// precedes the calibration, as many do while the index is loaded.
func (c *change) count(op Op) {
	if op.Time > c.v.state.measured && !op.Moved {
		c.v.changed++
	}
}

// markDeleted marks a row as deleted at a time, or lowers the time of its deletion. Older snapshots still see
// it.
func (c *change) markDeleted(r *row, at uint64) {
	if r.deleted.Load() != Never {
		if at < r.deleted.Load() {
			r.deleted.Store(at)
		}
		return
	}
	r.deleted.Store(at)
	c.x.mu.deletedRows, c.deleted = append(c.x.mu.deletedRows, r), append(c.deleted, r)
	if !r.moved {
		c.mutableList(r.list).dead++
		c.removeMember(r)
	}
}

// move marks a row for removal from its list when the change is published. Existing views keep the list as it
// was.
func (c *change) move(r *row) {
	if r.moved {
		return
	}
	r.moved = true
	if r.deleted.Load() != Never {
		c.mutableList(r.list).dead--
	} else {
		c.removeMember(r)
	}
	if c.left == nil {
		c.left = map[uint32]bool{}
	}
	c.left[r.list] = true
}

// drop rebuilds the list in new memory, without the rows for which gone is true.
func (l *list) drop(gone func(*row) bool, words int) {
	if l.evicted {
		l.dropEvicted(gone)
		return
	}
	old, stay := *l, make([]int32, 0, len(l.rows))
	for i, r := range old.rows { // a separate loop, so that the rows' cache misses overlap
		if !gone(r) {
			stay = append(stay, int32(i))
		}
	}
	l.rows, l.ids, l.codes, l.factors, l.fine, l.squares, l.widest = nil, nil, nil, nil, nil, 0, 0
	if len(stay) == 0 {
		return
	}
	capacity := withSpare(len(stay))
	l.rows, l.ids = make([]*row, 0, capacity), make([]uint32, 0, capacity)
	for _, i := range stay {
		l.hold(old.rows[i], old.ids[i])
	}
	if l.number < FirstList || !old.coded() {
		return
	}
	l.makeCodes(words, capacity)
	for to, from := range stay {
		copyLane(l.codes, to, old.codes, int(from), words)
		copyLane(l.factors, to, old.factors, int(from), int(distance.Factors))
	}
	size := fineHeader + 32*words
	if n, _ := slices.BinarySearch(stay, int32(len(old.fine)/size)); n > 0 {
		l.fine = make([]byte, 0, n*size)
		for _, from := range stay[:n] {
			l.fine = append(l.fine, old.fine[int(from)*size:][:size]...)
		}
	}
}

// mutableList returns the change's private copy of a list, which it makes on first use. If no list has the number,
// as for an entry written while its list was being removed, it creates a list without a centre, which every search
// scans, and which publish removes once it is empty.
func (c *change) mutableList(number uint32) *list {
	at, ok := c.v.position(number)
	if !ok {
		c.cloneCentres()
		c.v.state.Next = max(c.v.state.Next, number+1)
		l := newList(number)
		if c.v.disk != nil {
			l.changes = new(event)
		}
		c.v.lists.insert(at, l, c.x.mu.batch)
		c.v.centres.insert(at-int(FirstList), c.v.c.size)
	}
	if l := c.v.lists.at(at); l.batch != c.x.mu.batch {
		mine := *l
		mine.batch, mine.readFrom = c.x.mu.batch, 0
		c.v.lists.set(at, &mine, c.x.mu.batch)
		c.owned, c.bytes = append(c.owned, &mine), c.bytes-l.bytes()
		c.rows += l.size()
	}
	return c.v.lists.at(at)
}

// cloneCentres copies the centres and list numbers, once for each change, so that it may modify them.
func (c *change) cloneCentres() {
	if !c.centres {
		c.centres = true
		c.v.centres, c.v.lists.numbers = c.v.centres.clone(), slices.Clone(c.v.lists.numbers)
	}
}

// expectedMax bounds the number of rows for which the row map is preallocated.
const expectedMax = 1 << 24

// meta applies an op on a list's centre or on the index's state.
func (c *change) meta(op Op) error {
	if len(op.Key) != 8 {
		return ErrCorrupt
	}
	number := binary.BigEndian.Uint32(op.Key[4:])
	if number < FirstList {
		before := c.v.state.Efforts
		err := c.v.state.set(op)
		if len(c.x.mu.rows) == 0 && c.v.disk == nil { // the index is being loaded, and its rows follow
			c.x.mu.rows = make(map[string]*row, min(c.v.state.Rows, expectedMax))
		}
		if !slices.Equal(before, c.v.state.Efforts) {
			c.v.state.measured = max(op.Time, c.v.newest)
		}
		if c.v.state.MeasuredAt == op.Time && op.Time > c.v.floor { // a calibration, and not one that is being loaded
			if !c.x.mu.calibrating { // that of another node, which a promoted standby need not repeat
				c.v.changed = 0
			}
			c.x.mu.calibrating = false
		}
		return err
	}
	at, known := c.v.position(number)
	i := at - int(FirstList)
	if op.Delete || op.Erase {
		if !known {
			return nil
		}
		c.cloneCentres()
		if c.v.lists.at(at).len() == 0 {
			c.remove(at)
			return nil
		}
		c.mutableList(number).open = false
		c.v.norms[i] = float32(math.NaN())
		return nil
	}
	centre, open, ok := readCentre(op.Value, c.v.c.size)
	if !ok {
		return ErrCorrupt
	}
	l := c.mutableList(number)
	if l.open && !open {
		c.v.disk.noteClosed(l)
	}
	l.open = open
	c.cloneCentres()
	c.v.centres.set(i, centre)
	return nil
}

// remove removes the empty list at a position, with its centre.
func (c *change) remove(at int) {
	if c.v.lists.at(at).evicted {
		c.v.evicted--
	}
	c.cloneCentres()
	c.v.lists.remove(at, c.x.mu.batch)
	c.v.centres.remove(at-int(FirstList), c.v.c.size)
}

// appendCentre appends the stored value of a list: whether it is open, and its centre. readCentre decodes it.
func appendCentre(dst []byte, centre []float32, open bool) []byte {
	state := byte('d')
	if open {
		state = 'o'
	}
	dst = append(dst, state)
	for _, x := range centre {
		dst = binary.LittleEndian.AppendUint32(dst, math.Float32bits(x))
	}
	return dst
}

func readCentre(value []byte, size int) (centre []float32, open, ok bool) {
	if len(value) != 1+4*size || value[0] != 'o' && value[0] != 'd' {
		return nil, false, false
	}
	centre = make([]float32, size)
	for i := range centre {
		centre[i] = math.Float32frombits(binary.LittleEndian.Uint32(value[1+4*i:]))
		if centre[i]-centre[i] != 0 {
			return nil, false, false
		}
	}
	return centre, value[0] == 'o', true
}

// Keep caches the vectors of entries that were just applied, as far as the cache has free space.
func (x *Index) Keep(ops []Op, vectors [][]float32) {
	rows := make([]*row, len(ops))
	func() {
		x.mu.Lock()
		defer x.mu.Unlock() // the caller survives a panic
		for i, op := range ops {
			if len(vectors[i]) == x.c.Dims && !x.coalescer.keep(op, vectors[i], x.cache.heap) {
				rows[i] = x.mu.rows[string(op.Key)]
			}
		}
	}()
	for i, r := range rows {
		if r != nil && r.created == ops[i].Time {
			x.cache.cacheVector(r, vectors[i])
		}
	}
}
