package txn

import (
	"iter"
	"sort"
	"unsafe"

	"github.com/heliosdb/helios/hlc"
)

// write is a pending change of one key. Kept is the original write timestamp of a row
// that only changed its place (a cell move), keptPatch for a patch, and 0 otherwise.
type write struct {
	value   []byte
	deleted bool
	kept    hlc.Timestamp
}

// buffer holds a transaction's own writes in memory: the log of its changes, oldest first,
// in which each change knows the one of the same key before it. To undo is to cut the log;
// what a key was at an earlier point is found behind its newer changes. When the log is too
// long for memory, all of it goes to files and a new one begins.
//
// A point in the log, a mark, is the number of the change that comes next.
//
// As long as keys come in ascending order, as loads bring them, the log is its own index.
// The first that does not makes another one. A buffer is used by one goroutine at a time.
type buffer struct {
	log   changes
	last  keyIndex // each key's newest change; empty while the log is in order
	order keyOrder // the keys of last
	bytes int64    // of keys and values, those that were written over included

	spilled *spilled // the changes before those of log; nil: none
	first   int      // number of the first change in log
}

type change struct {
	key string
	write
	before int32 // the key's change before this one, or none
	stale  bool  // the key may have a later change
}

const none = -1

// changes is a list of changes that grows without being copied.
type changes struct {
	chunks [][]change // of chunkLen each, but for the last
	room   [1][]change
	n      int
}

const (
	chunkBits = 10
	chunkLen  = 1 << chunkBits
)

func (l *changes) at(i int) *change { return &l.chunks[i>>chunkBits][i&(chunkLen-1)] }

func (l *changes) add(c change) {
	if l.n&(chunkLen-1) == 0 {
		if l.n == 0 {
			l.chunks = l.room[:0]
		}
		l.chunks = append(l.chunks, make([]change, 0, min(chunkLen, max(1, l.n))))
	}
	last := &l.chunks[l.n>>chunkBits]
	*last = append(*last, c)
	l.n++
}

// cut forgets the changes from a place on.
func (l *changes) cut(from int) {
	for l.n > from {
		l.n--
		last := &l.chunks[l.n>>chunkBits]
		(*last)[len(*last)-1] = change{}
		if *last = (*last)[:len(*last)-1]; len(*last) == 0 {
			l.chunks = l.chunks[:len(l.chunks)-1]
		}
	}
}

func (b *buffer) indexed() bool { return b.last.slots != nil }

// len counts the keys written.
func (b *buffer) len() int {
	n := b.log.n
	if b.indexed() {
		n = b.last.keys
	}
	if b.spilled != nil { // those of its keys that are written again count twice
		n += b.spilled.count
	}
	return n
}

// mark is the point behind all changes.
func (b *buffer) mark() int { return b.first + b.log.n }

// find gives the newest change of a key in memory, or none.
func (b *buffer) find(key []byte) int32 {
	if b.indexed() {
		return b.last.find(&b.log, key)
	}
	if n := b.log.n; n == 0 || b.log.at(n-1).key < string(key) {
		return none
	}
	if at := b.seek(string(key)); b.log.at(at).key == string(key) {
		return int32(at)
	}
	return none
}

// seek gives the first change of a log in order whose key is not below key.
func (b *buffer) seek(key string) int {
	return sort.Search(b.log.n, func(i int) bool { return b.log.at(i).key >= key })
}

// get gives the write of a key as it was at a mark.
func (b *buffer) get(key []byte, mark int) (write, bool, error) {
	if w, ok := b.at(b.find(key), mark); ok || b.spilled == nil {
		return w, ok, nil
	}
	d, ok, err := b.spilled.find(key, mark)
	return write{value: d.Value, deleted: d.Deleted, kept: d.Written}, ok, err
}

// at gives the write in memory of a key, of which i is the newest change, as it was at a mark.
func (b *buffer) at(i int32, mark int) (write, bool) {
	for i != none && b.first+int(i) >= mark {
		i = b.log.at(int(i)).before
	}
	if i == none {
		return write{}, false
	}
	return b.log.at(int(i)).write, true
}

func (b *buffer) set(key string, w write) {
	c := change{key: key, write: w, before: none}
	if n := b.log.n; !b.indexed() && n > 0 && b.log.at(n-1).key >= key {
		b.index()
	}
	if b.indexed() {
		if c.before = b.last.set(&b.log, key, int32(b.log.n)); c.before != none {
			b.log.at(int(c.before)).stale = true
		} else {
			b.order.add(orderedKey{key, int32(b.log.n)})
		}
	}
	b.bytes += c.bytes()
	b.log.add(c)
}

func (c *change) bytes() int64 { return int64(len(c.key) + len(c.value)) }

// inLog is about what the changes in memory take there.
func (b *buffer) inLog() int64 {
	const indexed = 48 // of a key in last and order
	return b.bytes + int64(b.log.n)*int64(unsafe.Sizeof(change{})) + indexed*int64(b.last.keys)
}

// index makes the index of a log that is not going to be in order any more.
func (b *buffer) index() {
	b.last = newKeyIndex(b.log.n)
	sorted := make([]orderedKey, b.log.n)
	for i := range b.log.n {
		sorted[i] = orderedKey{b.log.at(i).key, int32(i)}
		b.last.set(&b.log, sorted[i].key, int32(i))
	}
	b.order = keyOrder{runs: [][]orderedKey{sorted}}
}

// memory is about what the buffer takes.
func (b *buffer) memory() int64 {
	if b.spilled == nil {
		return b.inLog()
	}
	return b.inLog() + b.spilled.files.memory() + b.spilled.filter.bytes()
}

// rollback undoes every change from a mark on.
func (b *buffer) rollback(to int) {
	if to < b.first {
		b.spilled.undo(to, b.first)
	}
	mark, removed := max(to-b.first, 0), false
	for i := b.log.n - 1; i >= mark; i-- {
		c := b.log.at(i)
		b.bytes -= c.bytes()
		switch {
		case !b.indexed():
		case c.before != none:
			b.last.set(&b.log, c.key, c.before)
		default:
			b.last.remove(&b.log, c.key)
			removed = true
		}
	}
	b.log.cut(mark)
	if removed {
		b.order.remove(func(k orderedKey) bool { return int(k.first) >= mark })
	}
}

// keys gives the newest changes of the keys in [lo, hi), in order; hi nil means no upper
// bound. Nothing may be written meanwhile.
func (b *buffer) keys(lo, hi []byte) iter.Seq[int32] {
	return func(yield func(int32) bool) {
		if !b.indexed() {
			for i := b.seek(string(lo)); i < b.log.n && (hi == nil || b.log.at(i).key < string(hi)); i++ {
				if !yield(int32(i)) {
					return
				}
			}
			return
		}
		for k := range b.order.between(lo, hi) {
			newest := k.first
			if b.log.at(int(newest)).stale {
				newest = b.last.find(&b.log, []byte(k.key))
			}
			if !yield(newest) {
				return
			}
		}
	}
}
