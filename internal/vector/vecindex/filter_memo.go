package vecindex

import (
	linked "container/list"
	"sync"
	"sync/atomic"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// Memo caches for which rows a filter condition holds. A version of a row never changes, so a result stays
// valid as long as the version exists.
type Memo struct {
	memoKey
	// Two bits for each row: whether it is known, and whether it holds.
	words []atomic.Uint64

	credit  atomic.Int64 // rows that the next Sweep may scan, earned by wasted reads
	matches atomic.Pointer[matchCount]
	sweep   struct {
		sync.Mutex
		from string
	}
}

type memoKey struct {
	x    *Index
	era  uint32 // View.era, since rows are sometimes renumbered
	name string // the text of the condition
}

// memos holds the memos of all indexes that share a Room, within a part of its budget, and evicts the least
// recently used. Its lock is taken before the Room's.
type memos struct {
	sync.Mutex
	of    map[memoKey]*linked.Element
	order linked.List // of *Memo, the one asked for last in front
}

// memoShare limits the memos of a Room to 1/memoShare of its budget.
const memoShare = 8

// memoBytes approximates the size of a memo without its words and name.
const memoBytes = 200

func (m *Memo) bytes() int64 { return int64(memoBytes + len(m.name) + 8*len(m.words)) }

// Memo returns the memo of a condition, which it creates if necessary, or nil if that does not fit in the
// cache. name must identify everything that the condition depends on, other than the row.
func (v *View) Memo(name string) *Memo {
	if !v.x.hasMemos.Load() {
		v.x.hasMemos.Store(true)
	}
	return v.x.cache.budget.memo(memoKey{v.x, v.era, name}, int(v.next))
}

// matchCount is a lower bound on the rows that another index has found for a condition.
type matchCount struct {
	least         int
	rows, changed int // of the view at that time
}

// NoteMatches records that another index finds at least least rows for a memo's condition. m may be nil.
func (v *View) NoteMatches(m *Memo, least int) {
	if m != nil {
		m.matches.Store(&matchCount{least, v.rows, v.changed})
	}
}

// HasMatches reports whether NoteMatches has recorded at least least matches for the named condition, and no more
// than least/2 rows have been written or removed since. It creates no memo.
func (v *View) HasMatches(name string, least int) bool {
	all := &v.x.cache.budget.memos
	all.Lock()
	defer all.Unlock()
	e := all.of[memoKey{v.x, v.era, name}]
	if e == nil {
		return false
	}
	n := e.Value.(*Memo).matches.Load()
	return n != nil && n.least >= least && n.changed <= v.changed && v.changed-n.changed+max(n.rows-v.rows, 0) <= least/2
}

// numbersMin is the number of row ids that must be used before rows are renumbered.
var numbersMin = threshold.Of("vecindex.numbersMin", 1<<16, 16, 512)

// needsNumbers reports whether most row ids belong to rows that are gone, which wastes space in every memo.
// Index.mu must be held.
func (v *View) needsNumbers() bool {
	return int(v.next) >= max(numbersMin, 8*len(v.x.mu.rows), 2*int(v.numbered))
}

// number assigns consecutive new ids to all rows. Existing views keep their ids and memos.
func (c *change) number() {
	c.v.next = 0
	for _, l := range c.v.lists.from(0) {
		mine := c.mutableList(l.number)
		mine.ids = make([]uint32, len(l.ids))
		for i := range mine.ids {
			mine.ids[i] = c.v.next
			c.v.next++
		}
	}
	c.v.numbered = c.v.next
	c.v.era++
}

// memo finds, grows or creates a memo with space for the given number of rows. It returns nil if that does
// not fit.
func (m *Room) memo(key memoKey, rows int) *Memo {
	m.memos.Lock()
	defer m.memos.Unlock()
	var old *Memo
	if e := m.memos.of[key]; e != nil {
		if old = e.Value.(*Memo); 32*len(old.words) >= rows {
			m.memos.order.MoveToFront(e)
			return old
		}
		m.forget(e)
	}
	next := &Memo{memoKey: key, words: make([]atomic.Uint64, rows/32+rows/128+16)}
	if next.bytes() > m.limit/memoShare || key.x.cache.isClosed() {
		return nil
	}
	if old != nil {
		for i := range old.words {
			next.words[i].Store(old.words[i].Load())
		}
	}
	for m.conditions.Load()+next.bytes() > m.limit/memoShare {
		m.forget(m.memos.order.Back())
	}
	m.evictFor(next.bytes())
	if m.memos.of == nil {
		m.memos.of = map[memoKey]*linked.Element{}
	}
	m.memos.of[key] = m.memos.order.PushFront(next)
	m.conditions.Add(next.bytes())
	return next
}

// forget drops a memo. The lock of m.memos must be held.
func (m *Room) forget(e *linked.Element) {
	memo := m.memos.order.Remove(e).(*Memo)
	delete(m.memos.of, memo.memoKey)
	m.conditions.Add(-memo.bytes())
}

// forgetAll drops all memos of an index, after it was closed or its rows were renumbered.
func (m *Room) forgetAll(x *Index) {
	m.memos.Lock()
	defer m.memos.Unlock()
	for key, e := range m.memos.of {
		if key.x == x {
			m.forget(e)
		}
	}
}

func (m *Memo) get(row uint32) (known, holds bool) {
	at := int(row / 32)
	if m == nil || at >= len(m.words) {
		return false, false
	}
	bits := m.words[at].Load() >> (row % 32 * 2)
	return bits&1 != 0, bits&2 != 0
}

func (m *Memo) set(row uint32, holds bool) {
	at := int(row / 32)
	if m == nil || at >= len(m.words) {
		return
	}
	bits := uint64(1)
	if holds {
		bits = 3
	}
	m.words[at].Or(bits << (row % 32 * 2))
}
