package vecindex

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/distance"
)

// The codes of a list are cached as one block of memory. They are evicted when the cache is full, and the
// next search of the list reads them again from its rows' entries.
//
// While the codes are evicted, entries change in the store and in memory, at different moments. That is harmless,
// because a code only saves a comparison, and because a key, a commit time and a list always identify the same
// code. If the store lacks a row's entry, the row gets no code and is compared exactly. Codes that were read are
// cached only if the list still has the same rows, and no live row lacks its code.

// Entries is a reader of the index's entries in the store, from which evicted codes are reloaded. If the index may
// receive backdated versions, the reader must also have the method Entry of [ListStore]: [Index.Apply] then opens a
// reader to check whether such a version is already stored, or its row deleted.
type Entries interface {
	// At returns the value of the entry that was committed at exactly time, valid until the next call. ok is
	// false if the store has none.
	At(key string, time uint64) (value []byte, ok bool, err error)
	Close() error
}

// noCode is the placeholder for a missing code. Its error is infinite, so it never rules a row out.
var noCode = code{scale: float32(math.Inf(1))}

// coded reports whether a list's codes are in memory.
func (l *list) coded() bool {
	return !l.evicted && (l.number < FirstList || len(l.rows) == 0 || l.codes != nil)
}

func (l *list) codeBytes() int64 {
	return int64(8*cap(l.codes)+4*cap(l.factors)+cap(l.fine)) + l.compact.bytes()
}

// bytes returns the memory that evicting the list would free: its codes, and its rows if it is in a
// ListStore.
func (l *list) bytes() int64 {
	if l.changes == nil || l.evicted {
		return l.codeBytes()
	}
	return l.codeBytes() + int64((rowBytes+l.longKeyBytes())*len(l.rows))
}

// longKeyBytes estimates, from a few rows, by how much the list's mean key exceeds what rowBytes includes.
func (l *list) longKeyBytes() (bytes int) {
	const sampled = 4
	for i := 0; i < sampled && len(l.rows) > 0; i++ {
		bytes += max(0, len(l.rows[i*len(l.rows)/sampled].key)-shortKeyBytes)
	}
	return bytes / sampled
}

// rowSize is rowBytes for the keys that the index has seen last.
func (x *Index) rowSize() int { return rowBytes + int(x.longKeyBytes.Load()) }

// coded returns a list with its codes, and reports whether they had to be read from the store.
func (v *View) coded(l *list) (full *list, read bool, err error) {
	return v.codedIn(l, bufferFor(l))
}

// codedIn is like coded, but reads an evicted list into b if the cache does not admit the list. The result is then
// valid until b is reused.
func (v *View) codedIn(l *list, b *listBuffer) (full *list, read bool, err error) {
	x := v.x
	x.touch(l)
	if l.coded() {
		return l, false, nil
	}
	if l.evicted {
		return v.residentIn(l, b)
	}
	if now := x.published().list(l.number); now != nil && now.coded() && now.same(l) { // somebody else has read them
		mine := *l // a copy, since l's rows may have other ids
		mine.codes, mine.factors = now.codes, now.factors
		return &mine, false, nil
	}
	full, whole, err := x.readCodes(l)
	if err != nil {
		return nil, true, err
	}
	if whole {
		x.installCodes(full)
		x.cache.budget.evictFor(0)
	}
	return full, true, nil
}

// touch marks a list as recently used, for eviction.
func (x *Index) touch(l *list) {
	if age := x.cache.budget.age.Load(); l.seen.Load() != age {
		l.seen.Store(age)
	}
}

// same reports whether two versions of a list share the same rows.
func (l *list) same(o *list) bool { return len(l.rows) == len(o.rows) && &l.rows[0] == &o.rows[0] }

// readCodes returns a copy of l with codes read from its rows' stored entries. whole reports that every live
// row has one.
func (x *Index) readCodes(l *list) (full *list, whole bool, err error) {
	entries, err := x.entries()
	if err != nil {
		return nil, false, err
	}
	defer func() {
		if closeErr := entries.Close(); err == nil {
			err = closeErr
		}
	}()
	mine := *l
	words := x.c.size / 64
	mine.makeCodes(words, len(l.rows))
	none := noCode
	none.bits = make([]uint64, words)
	whole = true
	for i, r := range l.rows {
		value, ok, err := entries.At(r.key, r.created)
		if err != nil {
			return nil, false, err
		}
		k := none
		if ok {
			number, stored, readable := x.c.readEntry(value)
			if !readable {
				return nil, false, ErrCorrupt
			}
			if ok = number == l.number; ok {
				k = stored
			}
		}
		whole = whole && (ok || r.deleted.Load() != Never)
		mine.encode(i, k)
	}
	return &mine, whole, nil
}

// installCodes caches the codes that readCodes has read, unless the list has changed.
func (x *Index) installCodes(full *list) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.publishCoalescedLocked()
	if now := x.published().list(full.number); now == nil || now.coded() || !now.same(full) {
		return
	}
	c := x.change()
	l := c.mutableList(full.number)
	l.codes, l.factors = full.codes, full.factors
	c.publish()
}

// evictLists evicts the codes of some lists, and also the rows of those in a ListStore. Existing views keep
// them.
func (x *Index) evictLists(numbers []uint32) {
	x.mu.Lock()
	defer x.mu.Unlock()
	c := x.change()
	for _, number := range numbers {
		switch l := c.v.list(number); {
		case l == nil || l.evicted && l.compact == nil:
		case l.evicted:
			c.mutableList(number).compact = nil
		case l.changes != nil:
			c.evict(c.mutableList(number))
		default:
			l := c.mutableList(number)
			l.codes, l.factors = nil, nil
		}
	}
	c.publish()
}

// encode stores the code of the row at position at in the list's interleaved layout. Positions must be filled
// in order.
func (l *list) encode(at int, k code) {
	words := len(k.bits)
	group, lane := at/distance.CodeGroup, at%distance.CodeGroup
	if len(l.codes) == group*distance.CodeGroup*words {
		l.codes = grow(l.codes, distance.CodeGroup*words)
		l.factors = grow(l.factors, distance.CodeGroup*int(distance.Factors))
	}
	codes := l.codes[group*distance.CodeGroup*words+lane:]
	for i, w := range k.bits {
		codes[i*distance.CodeGroup] = w
	}
	factors := l.factors[group*distance.CodeGroup*int(distance.Factors)+lane:]
	set := func(f distance.Factor, x float32) { factors[int(f)*distance.CodeGroup] = x }
	set(distance.FactorSquare, k.square)
	set(distance.FactorScale, k.scale)
	set(distance.FactorOnes, float32(k.ones()))
	set(distance.FactorError, k.error(64*words))
}

// factorAt points to a factor of the code at a position.
func factorAt(factors []float32, f distance.Factor, at int) *float32 {
	const group = distance.CodeGroup
	return &factors[(at/group*int(distance.Factors)+int(f))*group+at%group]
}

// grow extends s by n elements. They are zero only if the memory is new.
func grow[T any](s []T, n int) []T {
	s = slices.Grow(s, n)
	return s[:len(s)+n]
}

// makeCodes allocates zeroed codes and factors for the list's rows, with space for capacity rows.
func (l *list) makeCodes(words, capacity int) {
	n, capacity := inGroups(len(l.rows)), inGroups(capacity)
	l.codes, l.factors = make([]uint64, n*words, capacity*words), make([]float32, n*int(distance.Factors), capacity*int(distance.Factors))
}

// inGroups rounds a number of rows up to whole groups of codes.
func inGroups(rows int) int { return (rows + distance.CodeGroup - 1) &^ (distance.CodeGroup - 1) }

// copyLane copies the n interleaved elements of one row, of codes or factors, from position from in src to
// position to in dst.
func copyLane[T any](dst []T, to int, src []T, from, n int) {
	const group = distance.CodeGroup
	dst, src = dst[to/group*group*n+to%group:], src[from/group*group*n+from%group:]
	for i := range n {
		dst[i*group] = src[i*group]
	}
}

// codeOf returns the code of the row at a position, or the zero code for the lists Void and Plain, which have none.
func (l *list) codeOf(at, words int) code {
	if l.number < FirstList {
		return code{}
	}
	return l.code(at, words)
}

// code returns the code of the row at a position. It is the inverse of encode.
func (l *list) code(at, words int) code {
	group, lane := at/distance.CodeGroup, at%distance.CodeGroup
	codes := l.codes[group*distance.CodeGroup*words+lane:]
	factors := l.factors[group*distance.CodeGroup*int(distance.Factors)+lane:]
	k := code{
		square: factors[int(distance.FactorSquare)*distance.CodeGroup], scale: factors[int(distance.FactorScale)*distance.CodeGroup],
		bits: make([]uint64, words),
	}
	for i := range k.bits {
		k.bits[i] = codes[i*distance.CodeGroup]
	}
	return k
}
