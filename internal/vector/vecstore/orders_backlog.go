package vecstore

import (
	"context"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// After a bulk commit an order has more notes than a search can resolve. A search that knows the keys of its matches then
// asks which of them have notes, and uses the order for the others. Any other search may wait for the order's goroutine.

var (
	// hashedNotesMax is the number of unresolved notes up to which an order can tell which keys have one.
	hashedNotesMax = threshold.Of("vecstore.hashedNotesMax", 1<<21, 1<<7, 1<<13)
	// orderStall is how long a search waits for an order that resolves no note, as during a long checkpoint.
	orderStall = threshold.Of("vecstore.orderStall", 2*time.Second, 10*time.Millisecond, 100*time.Millisecond)
)

const (
	// awaitPeriod is how often a waiting search looks at an order's progress.
	awaitPeriod = 2 * time.Millisecond
	// scannedRowTime is a generous time for each row that a search would read without the order. A search waits no longer
	// than those rows take, plus orderStall.
	scannedRowTime = 50 * time.Microsecond
)

// noteProgress is the progress of a noteQueue, by the numbers of notes. The queue's mutex guards it.
type noteProgress struct {
	resolved uint64   // all notes up to this one are resolved
	tried    uint64   // all notes up to this one are resolved, or the store has lacked their versions
	hashes   []uint32 // of the keys of the newest notes, in their order; its elements never change
}

func hashKey(key string) uint32 { return uint32(xxhash.Sum64String(key)) }

func (b *noteProgress) addHash(key string) {
	if len(b.hashes) >= hashedNotesMax {
		b.hashes = b.hashes[1:]
	}
	b.hashes = append(b.hashes, hashKey(key))
}

// resolve records that all notes up to one are resolved. last is the newest note.
func (b *noteProgress) resolve(upTo, last uint64) {
	if b.resolved = upTo; upTo == last {
		b.hashes = nil
	} else if len(b.hashes) > int(last-upTo) {
		b.hashes = b.hashes[len(b.hashes)-int(last-upTo):]
	}
}

// noted returns, in their order, those of some keys that may have an unresolved note. ok is false if the queue cannot tell,
// because its notes are too many or older than the process.
func (q *noteQueue) noted(keys []string) (noted []string, ok bool) {
	q.mu.Lock()
	hashes, unresolved := q.mu.hashes, q.mu.seq-q.mu.resolved
	q.mu.Unlock()
	if uint64(len(hashes)) < unresolved {
		return nil, false
	}
	found := make(map[uint32]bool, len(keys))
	for _, key := range keys {
		found[hashKey(key)] = false
	}
	for _, hash := range hashes {
		if _, asked := found[hash]; asked {
			found[hash] = true
		}
	}
	for _, key := range keys {
		if found[hashKey(key)] {
			noted = append(noted, key)
		}
	}
	return noted, true
}

// progress returns the number of the newest note, and noteProgress.tried.
func (q *noteQueue) progress() (last, tried uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.seq, q.mu.tried
}

// await waits until the order's goroutine has tried to resolve all present notes, and returns the keys of those that
// remain. ok is false if the notes are more than most or take longer than a scan of as many rows, if the goroutine stalls,
// many remain, or the context ends. After a stall, no search waits until the goroutine has advanced.
func (q *noteQueue) await(ctx context.Context, most int) (left []string, ok bool) {
	last, tried := q.progress()
	if last-tried > uint64(most) || q.stalledAt.Load() == tried+1 {
		return nil, false
	}
	deadline := time.Now().Add(orderStall + time.Duration(most)*scannedRowTime)
	for advanced := time.Now(); tried < last; {
		if q.signal(); time.Now().After(deadline) || retry.Sleep(ctx, awaitPeriod) != nil || q.lost.Load() {
			return nil, false
		}
		if _, now := q.progress(); now > tried {
			tried, advanced = now, time.Now()
		} else if time.Since(advanced) > orderStall {
			q.stalledAt.Store(tried + 1)
			return nil, false
		}
	}
	q.resolving.Lock() // the queue lacks the notes that are being resolved
	defer q.resolving.Unlock()
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, n := range q.mu.notes {
		if n.seq > last {
			continue
		}
		if left = append(left, n.key); len(left) > notesAwaited {
			return nil, false
		}
	}
	return left, true
}
