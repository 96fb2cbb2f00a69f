package txn

import (
	"bytes"
	"cmp"
	"errors"
	"hash/maphash"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
)

// PutFunc is PutMoved, except that it copies the value.
type PutFunc func(key, value []byte, written hlc.Timestamp) error

// sortedSpillBytes is the size from which sorted writes cost less in a file than in memory.
var sortedSpillBytes = threshold.Of[int64]("txn.sortedSpillBytes", 2<<20, 1<<10, 32<<10)

// PutSorted makes the writes that each passes to put. Their keys must be locked and ascend, and take about
// size bytes with their values. Many go straight to one sorted file. After an error some may have been made.
func (t *Tx) PutSorted(size int64, each func(put PutFunc) error) error {
	b, few := &t.buf, size < sortedSpillBytes && (t.maxBytes == 0 || size < t.maxBytes)
	toFile := t.spill != nil && !few
	if toFile {
		if err := b.spill(t.locks.writeScratch, t.spill); err != nil {
			return err
		}
	}
	if !toFile || b.spilled.files.shared != nil { // each may take long, and would keep the other users of the store out
		return each(func(key, value []byte, written hlc.Timestamp) error {
			return t.PutMoved(key, bytes.Clone(value), written)
		})
	}
	err := b.spilled.takeSorted(b.first, each)
	b.first = max(b.first, b.spilled.end)
	return cmp.Or(err, t.fits())
}

// errStopped ends the input of a file that has failed.
var errStopped = errors.New("txn: the file takes no more writes")

// takeSorted writes changes with the numbers from first on.
func (s *spilled) takeSorted(first int, each func(put PutFunc) error) (err error) {
	next, size := first, int64(0)
	var least, most []byte // of the table or index at hand
	noteKind := func() {
		if least != nil {
			s.noteKey(string(least))
			s.noteKey(string(most))
		}
	}
	s.failed = s.files.write(func(yield func(storage.Draft) bool) {
		err = each(func(key, value []byte, written hlc.Timestamp) error {
			if !yield(storage.Draft{Key: key, Value: value, Number: next, Written: written}) {
				return errStopped
			}
			if least == nil || !bytes.Equal(least[:min(kindBytes, len(least))], key[:min(kindBytes, len(key))]) {
				noteKind()
				least = bytes.Clone(key)
			}
			most = append(most[:0], key...)
			s.filter.add(maphash.Bytes(keyFilterSeed, key))
			next, size = next+1, size+int64(len(key)+len(value))
			return nil
		})
	})
	if s.failed != nil {
		return s.failed
	}
	noteKind()
	s.end, s.count, s.bytes = next, s.count+next-first, s.bytes+size
	return err
}
