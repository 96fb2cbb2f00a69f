package vecstore

import (
	"encoding/binary"
	"errors"
	"sync/atomic"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// notesMax is the number of notes that an order keeps in memory. It reads further ones from the store.
var notesMax = threshold.Of("vecstore.notesMax", 1<<17, 64, 1<<12)

// note names a row version or a deletion.
type note struct {
	seq  uint64 // from 1 on; it also tells apart two notes of one version, which a unit that returns has
	key  string // without the table's prefix
	time hlc.Timestamp
}

// noteQueue has the notes that an order has not resolved. The applier also writes each note to the store, together with
// its record, so that notes outlive the process and no load can make them too many.
type noteQueue struct {
	id    orderID
	count atomic.Int64 // includes those that are being resolved, and those that only the store has
	lost  atomic.Bool  // the order lacks a version, and serves no more searches
	wake  chan struct{}

	stalledAt atomic.Uint64 // the last note at which a search gave up waiting

	unstored []byte // the notes of the records that are being applied; the applier owns it

	resolving syncutil.Mutex // held from take until done
	mu        struct {
		syncutil.Mutex
		notes  []note
		seq    uint64 // of the last note
		unread uint64 // only the store has the notes from this one on; 0 if there are none such
		noteProgress
	}
}

// add is for the applier.
func (q *noteQueue) add(key string, ts hlc.Timestamp) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.seq++; q.mu.unread == 0 && len(q.mu.notes) >= notesMax {
		q.mu.unread = q.mu.seq
	}
	if q.mu.unread == 0 {
		q.mu.notes = append(q.mu.notes, note{q.mu.seq, key, ts})
	}
	q.mu.addHash(key)
	q.unstored = append(binary.AppendUvarint(binary.AppendUvarint(q.unstored, q.mu.seq), uint64(len(key))), key...)
	q.unstored = binary.LittleEndian.AppendUint64(q.unstored, uint64(ts))
	q.count.Add(1)
}

// store adds the unstored notes to a batch of derived data, under the number of the last. Only the applier calls it.
func (q *noteQueue) store(derived *storage.Batch) {
	if len(q.unstored) > 0 {
		derived.Put(q.id.dataKey(notesKind, q.mu.seq), q.unstored) // only the applier changes seq
	}
}

// applied wakes the order's goroutine if it has many notes, now that the store has their versions. Only the applier
// calls it.
func (q *noteQueue) applied() {
	if len(q.unstored) > 0 && q.count.Load() >= int64(notesPerBatch) {
		q.signal()
	}
	q.unstored = nil
}

// signal wakes the order's goroutine.
func (q *noteQueue) signal() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

var errEnoughNotes = errors.New("enough notes")

// stored returns the notes in the store from a number on. It stops soon after it has the most that are wanted.
func (q *noteQueue) stored(store *storage.Store, from uint64, most int) (notes []note, _ error) {
	err := store.EachDerived(q.id.dataKey(notesKind, from), q.id.dataKey(notesKind+1, 0), func(_, value []byte) error {
		for len(value) > 0 {
			seq, n := binary.Uvarint(value)
			size, m := binary.Uvarint(value[max(n, 0):])
			if n <= 0 || m <= 0 || uint64(len(value)-n-m) < size+8 {
				return vecindex.ErrCorrupt
			}
			key, rest := value[n+m:][:size], value[n+m:][size:]
			if value = rest[8:]; seq >= from {
				notes = append(notes, note{seq, string(key), hlc.Timestamp(binary.LittleEndian.Uint64(rest))})
			}
		}
		if len(notes) >= most {
			return errEnoughNotes
		}
		return nil
	})
	if errors.Is(err, errEnoughNotes) {
		err = nil
	}
	return notes, err
}

// resume continues after a restart, with the notes from a number on unresolved. The applier must not be running.
func (q *noteQueue) resume(store *storage.Store, from uint64) error {
	q.mu.seq, q.mu.resolved, q.mu.tried = from-1, from-1, from-1
	err := store.EachDerived(q.id.dataKey(notesKind, from), q.id.dataKey(notesKind+1, 0), func(key, _ []byte) error {
		q.mu.seq, q.mu.unread = binary.BigEndian.Uint64(key[len(key)-8:]), from
		return nil
	})
	q.count.Store(int64(q.mu.seq + 1 - from))
	return err
}

// hasUnread reports whether some unresolved notes are only in the store.
func (q *noteQueue) hasUnread() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.unread != 0
}

// refill reads notes that only the store has, if memory has few. Only the order's goroutine calls it.
func (q *noteQueue) refill(store *storage.Store) error {
	q.mu.Lock()
	from, queued := q.mu.unread, len(q.mu.notes)
	q.mu.Unlock()
	if from == 0 || queued > notesMax/2 {
		return nil
	}
	notes, err := q.stored(store, from, notesMax/4)
	if len(notes) == 0 || err != nil { // their record is still being applied
		return err
	}
	last := notes[len(notes)-1].seq
	if last+1-from != uint64(len(notes)) {
		return vecindex.ErrCorrupt
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.notes, q.mu.unread = append(q.mu.notes, notes...), last+1; last == q.mu.seq {
		q.mu.unread = 0
	}
	return nil
}

// firstUnresolved returns a number below which all notes are resolved, and frees their hashes. resolving must be held.
func (q *noteQueue) firstUnresolved() uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	first := q.mu.seq + 1
	if q.mu.unread != 0 {
		first = q.mu.unread
	}
	for _, n := range q.mu.notes {
		first = min(first, n.seq)
	}
	q.mu.resolve(first-1, q.mu.seq)
	return first
}

// take removes up to n of the oldest notes in memory.
func (q *noteQueue) take(n int) []note {
	q.mu.Lock()
	defer q.mu.Unlock()
	n = min(n, len(q.mu.notes))
	taken := q.mu.notes[:n:n]
	if q.mu.notes = q.mu.notes[n:]; len(q.mu.notes) == 0 {
		q.mu.notes = nil
	}
	return taken
}

// putFirst moves those of some notes that are still in memory to the front of the queue.
func (q *noteQueue) putFirst(notes []note) {
	wanted := make(map[uint64]bool, len(notes))
	for _, n := range notes {
		wanted[n.seq] = true
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	front := 0
	for i, n := range q.mu.notes {
		if wanted[n.seq] {
			q.mu.notes[front], q.mu.notes[i] = n, q.mu.notes[front]
			front++
		}
	}
}

// done ends the resolution of some notes, and puts back those that are left.
func (q *noteQueue) done(taken, left []note) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, n := range taken {
		q.mu.tried = max(q.mu.tried, n.seq)
	}
	q.mu.notes = append(q.mu.notes, left...)
	if q.count.Add(int64(len(left)-len(taken))) == 0 {
		q.mu.resolve(q.mu.seq, q.mu.seq)
	}
}
