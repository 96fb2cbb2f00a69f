package vecindex

import (
	"encoding/binary"
	"math"
	"sync/atomic"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// Entries are stored in the order of their rows' keys, so a list is scattered over all of them. A large
// index therefore keeps a second copy of its live entries in a ListStore, ordered by list, with a
// directory of the lists' sizes. Memory is then only a cache of lists (liststore_paging.go), and the index opens
// by reading its centres and the directory. docs/format/vectors.md has the bytes.

// ListStore is an ordered key-value space that belongs to one index on one node.
type ListStore interface {
	// Set, Delete and DeleteRange buffer a change and copy their arguments. The owner stores the changes
	// atomically with the ops that caused them, and then calls [Index.Stored].
	Set(key, value []byte)
	Delete(key []byte)
	DeleteRange(from, before []byte)
	// Entry returns the newest stored version of an entry at or below a time. Its value is valid
	// until the next call. Only [Index.Apply] calls it.
	Entry(key []byte, at uint64) (op Op, ok bool, err error)
	// Scan calls f with the pairs under a prefix, without that prefix, from one state of the store.
	Scan(prefix []byte, f func(key, value []byte) error) error
	// Wait returns when the changes buffered so far are stored.
	Wait()
}

// The first bytes of the keys in a ListStore.
const (
	tagChanged   = 'c' // View.changed
	tagDirectory = 'd' // by list: list.size, squares, widest and delta, and the form of its pack
	tagFine      = 'f' // by list: the fine codes of its block
	tagMember    = 'm' // by list and row: the time and the code of a live entry; or the list's pack
)

const directoryBytes = 8 + 8 + 8 + 4 + 1

var changedStep = threshold.Of("vecindex.changedStep", 64, 1, 8) // View.changed is stored whenever it crosses a multiple of this

// disk is an index's connection to its ListStore.
type disk struct {
	ListStore
	stored  atomic.Uint64 // the last change whose writes the store has
	refused atomic.Uint32 // lists that were read while the cache was full

	// Guarded by Index.mu.
	unstored   map[string]member // rows changed after stored; the zero member if a row has no live entry
	leaving    map[string]member // see noteClosed
	changed    int               // as last written
	peak       int               // of len(Index.mu.rows), since that map was made
	key, value []byte            // buffers
}

// member describes a live entry: its commit time, its list, and its squared distance from the centre.
type member struct {
	created uint64
	list    uint32
	square  float32
}

func listPrefix(dst []byte, tag byte, number uint32) []byte {
	return binary.BigEndian.AppendUint32(append(dst, tag), number)
}

// WorthStoring reports whether the index is large enough for a ListStore. A smaller one is read in
// milliseconds, and is cheaper to write without.
func (x *Index) WorthStoring() bool {
	return int64(x.published().rows*x.rowSize()) > min(x.cache.budget.limit/8, storedBytesMin)
}

// storedBytesMin is the memory use of an index's rows above which WorthStoring is true, however large the cache.
var storedBytesMin = threshold.Of[int64]("vecindex.storedBytesMin", 2<<20, 1<<10, 64<<10)

// storeRows is about how many rows one call of StoreLists writes.
var storeRows = threshold.Of("vecindex.storeRows", 4096, 32, 256)

// StoreLists copies the next few lists to store, which must be empty at the first call, and reports whether all
// lists are copied. The index keeps the copied lists up to date. The owner calls StoreLists between two log
// records, then stores the changes that store has buffered, and calls [Index.Stored].
func (x *Index) StoreLists(store ListStore) (done bool, err error) {
	defer x.cache.budget.evictFor(0)
	x.mu.Lock()
	defer x.mu.Unlock()
	c := x.change()
	defer c.publish()
	if c.v.disk == nil {
		c.v.disk = &disk{ListStore: store, unstored: map[string]member{}}
	}
	c.v.disk.peak = max(c.v.disk.peak, len(x.mu.rows))
	rows := 0
	for _, l := range c.v.lists.from(0) {
		if l.changes != nil {
			continue
		}
		if rows >= storeRows {
			return false, nil
		}
		if !l.coded() {
			if l, _, err = x.readCodes(l); err != nil {
				return false, err
			}
		}
		mine := c.mutableList(l.number)
		mine.changes, mine.written, mine.delta = new(event), x.mu.batch, l.size()
		for i, r := range l.rows {
			if r.deleted.Load() == Never {
				c.v.disk.setMember(r, l.codeOf(i, x.c.size/64))
			}
		}
		rows += len(l.rows)
	}
	c.v.disk.saveChanged(c.v.changed)
	return true, nil
}

// OpenLists reads the directory of a store that StoreLists has completed. The index must be new; its
// centres and state are applied afterwards.
func (x *Index) OpenLists(store ListStore) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	c := x.change()
	d := &disk{ListStore: store, unstored: map[string]member{}}
	c.v.disk = d
	c.mutableList(Void).changes, c.mutableList(Plain).changes = new(event), new(event)
	le := binary.LittleEndian
	err := store.Scan([]byte{tagDirectory}, func(key, value []byte) error {
		if len(key) != 4 || len(value) != directoryBytes || le.Uint64(value) > math.MaxInt32 {
			return ErrCorrupt
		}
		l := c.mutableList(binary.BigEndian.Uint32(key))
		l.evicted, l.unread = true, int(le.Uint64(value))
		l.squares, l.widest = math.Float64frombits(le.Uint64(value[8:])), math.Float64frombits(le.Uint64(value[16:]))
		l.delta, l.packed, l.blocked = int(le.Uint32(value[24:])), value[28] != 0, value[28] > 1
		c.v.evicted++
		return nil
	})
	if err != nil {
		return err
	}
	err = store.Scan([]byte{tagChanged}, func(_, value []byte) error {
		if len(value) != 8 {
			return ErrCorrupt
		}
		d.changed = int(le.Uint64(value))
		return nil
	})
	c.v.changed = d.changed
	c.publish()
	return err
}

// Stored tells the index that its ListStore has all buffered changes.
func (x *Index) Stored() {
	x.mu.Lock()
	defer x.mu.Unlock()
	d := x.published().disk
	if d == nil {
		return
	}
	if len(d.unstored) > storeRows/16 { // clearing takes as long as the map has ever been
		d.unstored = map[string]member{}
	}
	clear(d.unstored)
	d.stored.Store(x.mu.batch)
}

func (d *disk) setMember(r *row, k code) {
	d.key = append(listPrefix(d.key[:0], tagMember, r.list), r.key...)
	d.value = appendEntry(binary.LittleEndian.AppendUint64(d.value[:0], r.created), r.list, k)
	d.Set(d.key, d.value)
}

// saveList writes the directory record of a modified list. For an empty list it deletes the record and any
// pack.
func (d *disk) saveList(l *list) {
	d.key = listPrefix(d.key[:0], tagDirectory, l.number)
	if l.size() <= 0 {
		if d.Delete(d.key); l.packed {
			d.clear(l.number, l.number)
		}
		if l.blocked {
			d.Delete(listPrefix(nil, tagFine, l.number))
		}
		l.packed, l.blocked, l.delta = false, false, 0
		return
	}
	le := binary.LittleEndian
	d.value = le.AppendUint64(d.value[:0], uint64(l.size()))
	d.value = le.AppendUint64(d.value, math.Float64bits(l.squares*float64(l.size())/float64(l.len())))
	d.value = le.AppendUint64(d.value, math.Float64bits(l.widest))
	if d.value = append(le.AppendUint32(d.value, uint32(min(l.delta, math.MaxInt32))), 0); l.packed {
		d.value[directoryBytes-1] = 1
	}
	if l.blocked {
		d.value[directoryBytes-1] = 2
	}
	d.Set(d.key, d.value)
}

// saveChanged stores View.changed periodically, so that a restart does not postpone calibration.
func (d *disk) saveChanged(changed int) {
	if changed/changedStep != d.changed/changedStep {
		d.changed = changed
		d.Set([]byte{tagChanged}, binary.LittleEndian.AppendUint64(nil, uint64(changed)))
	}
}

// storeMember adds a live row to its list's copy in the ListStore, if the list has such a copy. l must be the
// change's private copy of the list.
func (c *change) storeMember(l *list, r *row, k code) {
	if l.changes != nil {
		c.v.disk.setMember(r, k)
		c.v.disk.unstored[r.key] = member{r.created, r.list, r.square}
		l.record(r.key, member{}, c.x.mu.batch)
		l.compact = l.compact.with(r, k)
	}
}

// removeMember removes a live row from the stored copy of its list.
func (c *change) removeMember(r *row) {
	if l, d := c.mutableList(r.list), c.v.disk; l.changes != nil {
		d.key = append(listPrefix(d.key[:0], tagMember, r.list), r.key...)
		if l.packed {
			d.Set(d.key, nil)
		} else {
			d.Delete(d.key)
		}
		d.unstored[r.key] = member{}
		l.record(r.key, member{r.created, r.list, r.square}, c.x.mu.batch)
		if l.compact = l.compact.without(r.key); l.compact != nil && len(l.compact.gone) == l.compact.rows {
			l.compact = nil // an empty list may be removed
		}
	}
}

// newest returns the newest version of the row that an op changes, or nil if there is none. If that row is in
// an evicted list and the op replaces it, it is first brought into memory.
func (c *change) newest(op Op) (*row, error) {
	d := c.v.disk
	m, known := d.takeLeaving(op.Key)
	if r := c.x.mu.rows[string(op.Key)]; r != nil {
		return r, nil
	}
	if d == nil {
		return c.forgottenDeletion(op)
	}
	if !known {
		m, known = d.unstored[string(op.Key)]
	}
	if !known && (c.v.evicted > 0 || op.Time <= c.v.floor) { // above floor, no deletion is forgotten
		e, ok, err := d.Entry(op.Key, Never)
		if err != nil || !ok {
			return nil, err
		}
		if e.Delete {
			return tombstone(op.Key, e.Time), nil
		}
		var bits [16]uint64
		number, k, ok := c.v.c.readEntryTo(bits[:0], e.Value)
		if !ok {
			return nil, ErrCorrupt
		}
		m = member{e.Time, number, k.square}
	}
	if l := c.v.list(m.list); m.created == 0 || l == nil || !l.evicted {
		return nil, nil
	}
	r := m.fill(newRow(op.Key))
	if op.Erase || op.Time >= r.created {
		l := c.mutableList(r.list)
		l.unread--
		l.rows, l.ids = append(l.rows, r), append(l.ids, c.v.next)
		c.v.next++
		c.x.mu.rows[r.key] = r
		if op.Time > r.created && !op.Erase {
			c.absorbFormer(l, r)
		}
	}
	return r, nil
}

// fill initializes r as the live row that m describes, and returns it.
func (m member) fill(r *row) *row {
	r.created, r.first, r.list, r.square = m.created, m.created, m.list, m.square
	if r.deleted.Load() != Never { // skips the atomic store, a memory barrier, for a reused row
		r.deleted.Store(Never)
	}
	return r
}
