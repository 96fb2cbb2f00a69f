package txn

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
)

// A transaction with many locks keeps the further ones in an overflow: a compact log that spills to files.
// They stay exact, so they block no other key. Two rules tie overflows to the lock table:
//
//   - A key enters an overflow only while it has no lock in the table, and no other overflow has it in a
//     conflicting mode. An ordered key is in at most one overflow, whose transaction came first.
//   - While a key of an overflow has a lock in the table, because another transaction shares or awaits it, that
//     lock lists each overflow's mode (holder.overflowed). Queues and deadlock detection need nothing else.

// Overflow configures how a lock table bounds the memory of transactions with many locks.
type Overflow struct {
	// Admits reports whether a key's locks may overflow. ReleaseKey, ReleaseWhere, Weaken, Of and List ignore
	// those that have.
	Admits func(key string) bool
	// Ordered reports whether a key may be passed to Settle, which needs the order of its holders. Only the table
	// records that.
	Ordered func(key string) bool
	// Bytes is about how much of one transaction's overflow stays in memory.
	Bytes int64
	// Open creates the files for the rest. Discard closes them, and must not block.
	Open    func() (*storage.Scratch, error)
	Discard func(*storage.Scratch)
}

var (
	// tableLocksMost is the number of a transaction's locks beyond which they overflow.
	tableLocksMost = threshold.Of("txn.tableLocksMost", 8<<10, 16, 512)
	// lockLogLeast and lockLogMost bound Overflow.Bytes.
	lockLogLeast = threshold.Of[int64]("txn.lockLogLeast", 64<<10, 1<<10, 4<<10)
	lockLogMost  = threshold.Of[int64]("txn.lockLogMost", 32<<20, 4<<10, 64<<10)
)

// overflow holds one transaction's later locks, numbered in the order in which it took them. Locks.mu guards
// it. Only that transaction changes log and files, and so reads them without the mutex.
type overflow struct {
	id       ID
	log      lockLog
	first    int            // the number of the log's first entry
	files    *lockFiles     // the locks before those of log; nil: none
	listed   map[string]int // its keys that have a lock in the table, with the number of the listed mode
	logged   keys           // spans the keys whose locks their writes do not imply; see Tx.LockNew
	counted  int64          // its share of Locks.mu.bytes
	stuck    bool           // a spill has failed, so the log grows until the budget refuses
	unusable error          // a rollback could not read the files, so the transaction gets no further lock
}

// overflowed is a lock in an overflow. The zero value is none.
type overflowed struct {
	modes  modeSet
	number int
}

// next returns the number of the next lock. o may be nil.
func (o *overflow) next() int {
	if o == nil {
		return 0
	}
	return o.first + len(o.log.entries)
}

// find returns the strongest lock of a key.
func (o *overflow) find(key string, hash uint64) (overflowed, error) {
	found, err := o.files.find(key, hash)
	if err != nil {
		return overflowed{}, fmt.Errorf("read the locks of a large transaction: %w", err)
	}
	if i := o.log.find(key, hash); i != none && !found.modes.covers(o.log.entries[i].mode) {
		found = overflowed{1 << o.log.entries[i].mode, o.first + i}
	}
	return found, nil
}

// overflowOf returns a transaction's overflow, or nil. mu is held.
func (l *Locks) overflowOf(id ID) *overflow {
	for _, o := range l.mu.overflows {
		if o.id == id {
			return o
		}
	}
	return nil
}

// overflowHolder is an overflow with its lock of some key.
type overflowHolder struct {
	in *overflow
	overflowed
}

// findOverflowed returns the overflows that have a key, apart from except. One that cannot be read counts as
// holding it exclusively, and causes an error. mu is held.
func (l *Locks) findOverflowed(key string, except *overflow) (holders []overflowHolder, failed error) {
	for _, o := range l.mu.overflows {
		if o == except || !l.Overflow.Admits(key) {
			continue
		}
		found, err := o.find(key, hashOfLock(key))
		if err != nil {
			found.modes, failed = 1<<Update, err
		}
		if found.modes != 0 {
			holders = append(holders, overflowHolder{o, found})
		}
	}
	return holders, failed
}

// keepOrAdd serves a request for a key that the table lacks. It grants the request in own, which may be nil, and
// returns nil, or else adds the key's lock to the table. mu is held.
func (l *Locks) keepOrAdd(own *overflow, r request) (*lock, error) {
	holders, err := l.findOverflowed(r.key, own)
	if err == nil && own != nil {
		needsTable := func(h overflowHolder) bool { return conflicts[r.mode]&h.modes != 0 || l.Overflow.Ordered(r.key) }
		if !slices.ContainsFunc(holders, needsTable) {
			l.keep(own, r.key, r.mode)
			return nil, nil
		}
		holders, err = l.findOverflowed(r.key, nil) // own may have the key in a weaker mode
	}
	if err != nil {
		return nil, err
	}
	lk := l.add(r.key)
	for _, h := range holders {
		h.in.list(lk, r.key, h.overflowed)
	}
	return lk, nil
}

// logBytes returns the memory that one overflow's log may take.
func (l *Locks) logBytes() int64 { return min(l.Overflow.Bytes, lockLogMost, l.budget.Limit()/8) }

// hasMany reports whether a transaction's locks, with some more, are too many for the table. Fewer are when the
// node's transactions are short of memory. mu is held.
func (l *Locks) hasMany(id ID, more int) bool {
	if l.Overflow.Admits == nil {
		return false
	}
	count := more + len(l.mu.held[id])
	for _, r := range l.mu.runs {
		if r.id == id {
			count += len(r.keys)
		}
	}
	scarce := l.budget.Crowded() || int64(count)*lockBytes > l.logBytes()
	return count > tableLocksMost || count > locksFree && scarce
}

// overflowFor returns the overflow in which a transaction is to keep a lock, or nil if that belongs in the table.
// mu is held, and is released while the overflow spills.
func (l *Locks) overflowFor(id ID, key string, mode Mode) *overflow {
	o := l.overflowOf(id)
	if overflows := o != nil || l.hasMany(id, 1); !overflows || mode > Update || !l.Overflow.Admits(key) {
		return nil
	}
	if o == nil {
		o = l.beginOverflow(id)
	}
	limit := l.logBytes()
	if l.budget.Crowded() {
		limit = min(limit/4, l.budget.allowance())
	}
	if o.stuck || 2*o.log.used() < max(limit, lockLogLeast) { // it allocates up to twice what it uses
		return o
	}
	l.spill(o)
	return l.overflowOf(id)
}

// refuses reports whether a transaction gets no further lock while the budget is full: its locks cannot spill, or
// those that must stay in the table exceed the budget alone.
func (l *Locks) refuses(id ID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if o := l.overflowOf(id); l.Overflow.Admits == nil || o != nil && o.stuck {
		return true
	}
	return int64(len(l.mu.held[id]))*lockBytes > l.budget.Limit()
}

func (l *Locks) beginOverflow(id ID) *overflow {
	o := &overflow{id: id, listed: map[string]int{}}
	l.mu.overflows = append(l.mu.overflows, o)
	return o
}

// spill moves an overflow's log to its files. mu is held, and is released meanwhile: others still find the locks
// in the log, and may end the transaction.
func (l *Locks) spill(o *overflow) {
	files := cmp.Or(o.files, new(lockFiles))
	files.filter.grow(min(max(lockLogLeast, l.logBytes())/2, l.budget.allowance()/4))
	l.mu.Unlock()
	var err error
	if files != o.files {
		files.files, err = l.lockScratch.get(l.Overflow.Open)
	}
	opened := err == nil && files != o.files
	if err == nil {
		err = files.write(&o.log, o.first)
	}
	l.mu.Lock()
	if o.stuck = err != nil || l.overflowOf(o.id) != o; o.stuck {
		if opened {
			files.files.close(l.Overflow.Discard)
		}
		return
	}
	o.files, o.first = files, o.next()
	if o.log.reset(); l.budget.Crowded() {
		o.log = lockLog{}
	}
	files.end = o.first
	l.recount(o)
}

// recount charges an overflow's memory to the budget. mu is held.
func (l *Locks) recount(o *overflow) {
	bytes := o.log.bytes()
	if o.files != nil { // spilling must help under any budget
		bytes += o.files.filter.bytes() + min(o.files.files.memory(), l.budget.Limit()/16)
	}
	if bytes != o.counted {
		l.grow(bytes - o.counted)
		o.counted = bytes
	}
}

// keep adds a lock to an overflow. It does not look for the key in the files, which may therefore have it
// several times. mu is held.
func (l *Locks) keep(o *overflow, key string, mode Mode) {
	hash := hashOfLock(key)
	if i := o.log.find(key, hash); i == none || o.log.entries[i].mode < mode {
		o.log.add(key, hash, mode)
		l.recount(o)
	}
}

// list records an overflow's lock of a key, or that it has none, in the key's lock in the table.
func (o *overflow) list(lk *lock, key string, found overflowed) {
	lk.holder(o.id).overflowed, o.listed[key] = found.modes, found.number
	if found.modes == 0 {
		delete(o.listed, key)
		lk.prune()
	}
}

// cutOverflow releases an overflow's locks from a number on. mu is held.
func (l *Locks) cutOverflow(o *overflow, from int) {
	if from >= o.next() {
		return
	}
	if from < o.first {
		o.files.undo(from, o.first)
	}
	o.log.cut(max(0, from-o.first))
	for key, number := range o.listed {
		if number < from {
			continue
		}
		found, err := o.find(key, hashOfLock(key))
		if err != nil {
			o.unusable = err
			continue
		}
		o.list(l.mu.locks[key], key, found)
		l.wake(key, l.mu.locks[key])
	}
}

// endOverflow releases all locks of an overflow. It leaves the log to a spill that may be reading it. mu is held.
func (l *Locks) endOverflow(o *overflow) {
	l.mu.overflows = slices.DeleteFunc(l.mu.overflows, func(other *overflow) bool { return other == o })
	for key := range o.listed {
		o.list(l.mu.locks[key], key, overflowed{})
		l.wake(key, l.mu.locks[key])
	}
	if l.grow(-o.counted); o.files != nil {
		o.files.files.close(l.Overflow.Discard)
	}
}

// Overflowed reports whether some of the transaction's locks have overflowed. Parts returns those, and Batch
// does not.
func (t *Tx) Overflowed() bool { return t.overflow().next() > 0 }

func (t *Tx) overflow() *overflow {
	t.locks.mu.Lock()
	defer t.locks.mu.Unlock()
	return t.locks.overflowOf(t.ID)
}
