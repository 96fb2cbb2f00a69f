package vecstore

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/storage"
)

// TestNotesBeyondMemory adds notes faster than they are taken, and restarts the queue now and then. Memory holds a
// bounded number, and each note is taken once and in order.
func TestNotesBeyondMemory(t *testing.T) {
	defer func(before int) { notesMax = before }(notesMax)
	notesMax = 64
	store, err := storage.Open(storage.Options{FS: vfs.NewMem(), Dir: "store"})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	random, q := rand.New(rand.NewPCG(1, 2)), &noteQueue{id: 7}
	added, taken := 0, 0
	for step := 0; step < 300 || taken < added; step++ {
		var b storage.Batch
		for n := random.IntN(30); n > 0 && step < 300; n-- {
			added++
			q.add(fmt.Sprint("row", added), hlc.Timestamp(added))
		}
		q.store(&b)
		if q.applied(); step%37 == 0 {
			err = store.WriteDerived(&b)
			first := q.firstUnresolved()
			q = &noteQueue{id: 7}
			err = errors.Join(err, q.resume(store, first), q.refill(store))
		} else { // the order may look before the store has the record
			err = errors.Join(q.refill(store), store.WriteDerived(&b))
		}
		if err != nil || len(q.mu.notes) > 2*notesMax || q.count.Load() != int64(added-taken) {
			t.Fatalf("step %d: %d notes in memory, %d counted of %d: %v", step, len(q.mu.notes), q.count.Load(), added-taken, err)
		}
		notes := q.take(random.IntN(20))
		for _, n := range notes {
			if taken++; n != (note{uint64(taken), fmt.Sprint("row", taken), hlc.Timestamp(taken)}) {
				t.Fatalf("note %d is %+v", taken, n)
			}
		}
		q.done(notes, nil)
	}
	if q.hasUnread() {
		t.Error("the empty queue has unread notes")
	}
}
