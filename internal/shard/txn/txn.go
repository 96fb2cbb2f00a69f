package txn

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/types"
)

// Tx is one transaction's part on one shard. It is used by one goroutine at a time.
type Tx struct {
	ID ID

	store       *storage.Store
	locks       *Locks
	lockTimeout time.Duration
	buf         buffer
	savepoints  []savepoint
	locked      int // locks asked for
	covers      []cover
	maxBytes    int64
	spill       func() (*storage.Scratch, error)
	share       share // of the node's memory
}

type savepoint struct {
	name  string
	undo  int
	locks int
}

// Options of a transaction. When its writes take more than MaxBytes in memory, or the node has
// little left for transactions, they go to the files that Spill makes; without Spill that is
// 53200.
type Options struct {
	LockTimeout time.Duration
	MaxBytes    int64
	Spill       func() (*storage.Scratch, error)
}

// New begins a transaction.
func New(id ID, store *storage.Store, locks *Locks, o Options) *Tx {
	t := new(Tx)
	t.Begin(id, store, locks, o)
	return t
}

// Begin is New for a Tx that is a part of something else and has not begun before.
func (t *Tx) Begin(id ID, store *storage.Store, locks *Locks, o Options) {
	t.ID, t.store, t.locks, t.lockTimeout, t.maxBytes = id, store, locks, o.LockTimeout, o.MaxBytes
	t.spill, t.share.budget = o.Spill, locks.budget
}

// SetLockTimeout changes the longest wait for a lock; 0 is none.
func (t *Tx) SetLockTimeout(d time.Duration) { t.lockTimeout = d }

// NewerError says that a row has a version newer than the snapshot: under READ COMMITTED
// the statement runs again above Time, under REPEATABLE READ it is 40001.
type NewerError struct {
	Time hlc.Timestamp
	gone bool // that version is the row's removal
}

func (e *NewerError) Error() string { return "a newer version of the row was committed" }

// Lock locks a row (or any key). With at not 0 it then returns *NewerError if the row's
// content was written after at; the lock of a row that is gone is given back.
func (t *Tx) Lock(ctx context.Context, key []byte, mode Mode, wait Wait, at hlc.Timestamp) error {
	if err := t.acquire(ctx, key, mode, wait); err != nil || at == 0 || t.nothingSince(at) {
		return err
	}
	_, err := t.stillThere(key, at)
	return err
}

// LockRow is Lock for a row that was read at at and is to be changed, and tells whether it is
// still there. It is, if nothing at all was committed since.
func (t *Tx) LockRow(ctx context.Context, key []byte, mode Mode, wait Wait, at hlc.Timestamp) (exists bool, err error) {
	if err := t.acquire(ctx, key, mode, wait|Pass); err != nil {
		return false, err
	}
	if t.nothingSince(at) {
		w, own, err := t.buf.get(key, now)
		return !own || !w.deleted, err
	}
	return t.stillThere(key, at)
}

// nothingSince reports whether no row at all has a version above at.
func (t *Tx) nothingSince(at hlc.Timestamp) bool {
	return !t.store.HasMarked() && t.store.Visible() <= at
}

// stillThere is unchanged for a row that has just been locked. A statement that runs again keeps
// its locks, but not that of a place which the row has left: it will wait for the row at another
// one, and who has it there may want to bring it back.
func (t *Tx) stillThere(key []byte, at hlc.Timestamp) (exists bool, err error) {
	exists, err = t.unchanged(key, at)
	if newer, ok := errors.AsType[*NewerError](err); ok && newer.gone {
		floor := 0
		if n := len(t.savepoints); n > 0 {
			floor = t.savepoints[n-1].locks
		}
		t.locks.releaseLast(t.ID, string(key), floor)
	}
	return exists, err
}

func (t *Tx) acquire(ctx context.Context, key []byte, mode Mode, wait Wait) error {
	if len(t.covers) > 0 && t.covered(string(key)) {
		return nil
	}
	if err := t.locks.Acquire(ctx, t.ID, string(key), mode, wait, t.lockTimeout); err != nil {
		return err
	}
	return t.holds(1)
}

// Unchanged returns *NewerError if the content of a row, locked or not, was written after at by
// another transaction.
func (t *Tx) Unchanged(key []byte, at hlc.Timestamp) error {
	_, err := t.unchanged(key, at)
	return err
}

// LockMark is a point in the transaction's row of locks, for Unlock.
func (t *Tx) LockMark() int { return t.locks.Mark(t.ID) }

// Unlock gives back the locks first taken since a mark, none of which guards a write.
func (t *Tx) Unlock(mark int) {
	if mark > 0 { // a statement that writes has locked its table before
		t.locks.ReleaseSince(t.ID, mark)
	}
}

// unchanged returns *NewerError if the content of a locked row was written after at by another
// transaction, else whether the row is there.
func (t *Tx) unchanged(key []byte, at hlc.Timestamp) (exists bool, err error) {
	if w, own, err := t.buf.get(key, now); own || err != nil {
		return !w.deleted, err
	}
	v, ok, err := t.store.NewestTimes(key)
	if err == nil && ok && v.WriteTime > at && !seeded("T12 the first committer wins") {
		return false, &NewerError{Time: v.Time, gone: v.Tombstone}
	}
	return ok && !v.Tombstone, err
}

// locksFree is how many locks a transaction may take whatever others hold.
var locksFree = threshold.Of("txn.locksFree", 1000, 16, 256)

// holds counts locks that were asked for: 53200 when the node has no memory for many, and they cannot spill.
func (t *Tx) holds(locks int) error {
	if t.locked += locks; t.locked > locksFree && t.locks.budget.full() && t.locks.refuses(t.ID) {
		return errFull(t.locks.budget)
	}
	return nil
}

// LockNew locks the keys of many rows of one table to be written anew, in ascending order and
// each once. The transaction keeps the slice. Once it is prepared, it may hold only those that it has written.
func (t *Tx) LockNew(ctx context.Context, keys []string) error {
	if len(keys) > 0 && t.covered(keys[0]) {
		return nil
	}
	if err := t.holds(len(keys)); err != nil {
		return err
	}
	if ok, err := t.locks.AcquireRun(t.ID, keys); ok || err != nil {
		return err
	}
	for _, key := range keys {
		if err := t.locks.acquire(ctx, request{id: t.ID, key: key, mode: Update, forNew: true}, t.lockTimeout); err != nil {
			return err
		}
	}
	return nil
}

// Newest is the latest committed version of a key, or the transaction's own write: what
// a uniqueness check looks at, under the key's lock. ok is false for a deleted row.
func (t *Tx) Newest(key []byte) (value []byte, ok bool, err error) {
	if w, own, err := t.ownValue(key, now); own || err != nil {
		return w.value, !w.deleted, err
	}
	v, ok, err := t.store.Newest(key)
	return v.Value, ok && !v.Tombstone, err
}

// Exists looks for many keys that the transaction has locked by now: what Newest says of
// each, but for its value. Close ends it.
type Exists struct {
	tx     *Tx
	stored *storage.Lookup
}

// Exists opens such a look, which must come after the locks.
func (t *Tx) Exists() (*Exists, error) {
	stored, err := t.store.Lookup()
	return &Exists{t, stored}, err
}

// Row tells whether there is a row at key.
func (e *Exists) Row(key []byte) (bool, error) {
	if w, own, err := e.tx.buf.get(key, now); own || err != nil {
		return !w.deleted, err
	}
	v, ok, err := e.stored.At(key, hlc.Max)
	return ok && !v.Tombstone, err
}

// Close ends the look.
func (e *Exists) Close() error { return e.stored.Close() }

// Put writes a row that the transaction has locked. It keeps value.
func (t *Tx) Put(key, value []byte) error { return t.set(key, write{value: value}) }

// PutNew is Put for a key of LockNew.
func (t *Tx) PutNew(key string, value []byte) error {
	t.buf.set(key, write{value: value})
	return t.fits()
}

// Delete removes a row that the transaction has locked.
func (t *Tx) Delete(key []byte) error { return t.set(key, write{deleted: true}) }

// PutMoved writes a row at its new place; its content was written at written.
func (t *Tx) PutMoved(key, value []byte, written hlc.Timestamp) error {
	return t.set(key, write{value: value, kept: written})
}

// Renew gives a key a new version with the content that it has, as PutMoved does, and reports whether it has one
// then. It declines if that content was written after at, or takes refuses it. The transaction's own write stays.
func (t *Tx) Renew(key []byte, at hlc.Timestamp, takes func(value []byte) bool) (bool, error) {
	if w, own, err := t.buf.get(key, now); own || err != nil {
		return !w.deleted, err
	}
	v, ok, err := t.store.Newest(key)
	if err != nil || !ok || v.Tombstone || v.WriteTime > at || !takes(v.Value) {
		return false, err
	}
	return true, t.PutMoved(key, v.Value, v.WriteTime)
}

// DeleteMoved removes a row from the place it leaves.
func (t *Tx) DeleteMoved(key []byte, written hlc.Timestamp) error {
	return t.set(key, write{deleted: true, kept: written})
}

// KeepWriteTime makes the transaction's write of a row a move: its content was written at written.
// It does nothing if written is 0, or if the transaction has not put the row. Undo need not take it back
// without that write.
func (t *Tx) KeepWriteTime(key []byte, written hlc.Timestamp) error {
	floor := 0
	if n := len(t.savepoints); n > 0 {
		floor = t.savepoints[n-1].undo
	}
	if i := t.buf.find(key); i != none && t.buf.first+int(i) >= floor && t.buf.log.at(int(i)).kept != keptPatch { // a second change would spill the row twice
		if c := t.buf.log.at(int(i)); !c.deleted && written != 0 {
			c.kept = written
		}
		return nil
	}
	w, own, err := t.ownValue(key, now)
	if err != nil || !own || w.deleted || written == 0 {
		return err
	}
	return t.PutMoved(key, w.value, written)
}

func (t *Tx) set(key []byte, w write) error {
	t.buf.set(string(key), w)
	return t.fits()
}

// fits holds that the writes are within what a transaction may keep in memory.
func (t *Tx) fits() error {
	size := t.buf.inLog()
	large := t.maxBytes > 0 && size > t.maxBytes
	switch {
	case t.spill != nil && (large || size > t.locks.budget.allowance()):
		if err := t.buf.spill(t.locks.writeScratch, t.spill); err != nil {
			return err
		}
	case large:
		return types.Errorf("53200", "transaction holds more than %d bytes of changes", t.maxBytes).
			WithHint("Commit more often, or use COPY in several parts.")
	}
	if t.share.set(t.buf.memory()); t.spill == nil && t.share.taken > 0 && t.locks.budget.full() {
		return errFull(t.locks.budget)
	}
	return nil
}

// Bytes is the size of keys and values written so far.
func (t *Tx) Bytes() int64 {
	if t.buf.spilled != nil {
		return t.buf.bytes + t.buf.spilled.bytes
	}
	return t.buf.bytes
}

// Spilled tells whether some of the writes are in files.
func (t *Tx) Spilled() bool { return t.buf.spilled != nil }

// Writes counts the keys written so far.
func (t *Tx) Writes() int { return t.buf.len() }

// Dirty tells whether the transaction has written or locked anything.
func (t *Tx) Dirty() bool { return t.buf.len() > 0 || t.locked > 0 }

// Written yields the keys from lo to before hi (nil: no end) that the transaction has written,
// in order, as long as they are all in memory. It must not write meanwhile.
func (t *Tx) Written(lo, hi []byte) iter.Seq[string] {
	return func(yield func(string) bool) {
		for i := range t.buf.keys(lo, hi) {
			if !yield(t.buf.log.at(int(i)).key) {
				return
			}
		}
	}
}

// add adds a write to a batch.
func (w *write) add(b *storage.Batch, key []byte) {
	switch {
	case w.kept == keptPatch:
		b.PutPatch(key, w.value)
	case w.deleted && w.kept != 0:
		b.DeleteMoved(key, w.kept)
	case w.deleted:
		b.Delete(key)
	case w.kept != 0:
		b.PutMoved(key, w.value, w.kept)
	default:
		b.Put(key, w.value)
	}
}

// Batch gives the writes, which are all in memory, as a log record's payload; with withLocks
// also what else a prepared transaction has to go on holding: rows locked without a write, and
// the modes of written ones that let others lock the row, too.
func (t *Tx) Batch(withLocks bool) *storage.Batch {
	var b storage.Batch
	b.Grow(t.buf.len(), t.buf.bytes)
	for i := range t.buf.keys(nil, nil) {
		c := t.buf.log.at(int(i))
		c.add(&b, []byte(c.key))
	}
	if withLocks {
		for key, mode := range t.locks.Of(t.ID) {
			if mode < Update || t.buf.find([]byte(key)) == none {
				b.Lock([]byte(key), uint8(mode))
			}
		}
	}
	return &b
}

// Savepoint marks the state that RollbackTo goes back to. A name may be used again: the
// newest one counts.
func (t *Tx) Savepoint(name string) {
	t.savepoints = append(t.savepoints, savepoint{name: name, undo: t.buf.mark(), locks: t.locks.Mark(t.ID)})
}

// RollbackTo undoes what was written and locked after the savepoint, which stays; false
// if there is none of that name.
func (t *Tx) RollbackTo(name string) bool {
	if !t.UndoTo(name) {
		return false
	}
	t.locks.ReleaseSince(t.ID, t.savepoints[len(t.savepoints)-1].locks)
	t.uncover()
	return true
}

// UndoTo is RollbackTo, but what was locked stays locked: for a statement that runs again.
func (t *Tx) UndoTo(name string) bool {
	i := t.find(name)
	if i < 0 {
		return false
	}
	t.savepoints = t.savepoints[:i+1]
	t.Undo(Mark{undo: t.savepoints[i].undo})
	return true
}

// Release forgets a savepoint and those after it; false if there is none of that name.
func (t *Tx) Release(name string) bool {
	i := t.find(name)
	if i < 0 {
		return false
	}
	t.savepoints = t.savepoints[:i]
	return true
}

func (t *Tx) find(name string) int {
	for i := len(t.savepoints) - 1; i >= 0; i-- {
		if t.savepoints[i].name == name {
			return i
		}
	}
	return -1
}

// Mark is a point in a transaction's writes.
type Mark struct{ undo int }

// After reports whether m lies behind more writes than another mark.
func (m Mark) After(other Mark) bool { return m.undo > other.undo }

// Mark notes the writes so far, for Undo.
func (t *Tx) Mark() Mark { return Mark{undo: t.buf.mark()} }

// MarkOf is the point of a savepoint; false if there is none of that name.
func (t *Tx) MarkOf(name string) (Mark, bool) {
	i := t.find(name)
	if i < 0 {
		return Mark{}, false
	}
	return Mark{undo: t.savepoints[i].undo}, true
}

// Undo takes back the writes since m and keeps the locks, as a statement that runs again does.
func (t *Tx) Undo(m Mark) {
	t.buf.rollback(m.undo)
	t.share.set(t.buf.memory())
}

// End gives memory and locks back: the transaction's record is applied, or it is rolled back.
func (t *Tx) End() {
	t.Clear()
	t.locks.Release(t.ID)
}

// Clear forgets the writes, which are logged, and keeps the locks: the transaction is prepared.
func (t *Tx) Clear() {
	if t.buf.spilled != nil {
		t.buf.spilled.files.close((*storage.Scratch).Close)
	}
	t.buf = buffer{}
	t.share.set(0)
}
