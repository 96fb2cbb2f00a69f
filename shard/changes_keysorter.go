package shard

import (
	"bytes"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/txn"
)

// keySorter collects keys and returns the distinct ones in order. It spills to files once they exceed
// keySorterBytes, and earlier if the memory of transactions, to which it is charged, is short.
type keySorter struct {
	spill  func() (*storage.Scratch, error)
	charge txn.Charge
	keys   [][]byte
	bytes  int
	files  *storage.Scratch // nil while all keys are in memory
	scan   *storage.Drafts  // over files; nil at its end
}

var keySorterBytes = threshold.Of("shard.keySorterBytes", 16<<20, 128, 4<<10)

// keySorterShrink is by how much a sorter's runs shrink at most, since each becomes a file.
const keySorterShrink = 16

func newKeySorter(spill func() (*storage.Scratch, error), memory *txn.Budget) keySorter {
	return keySorter{spill: spill, charge: memory.NewCharge()}
}

// recharge reports the sorter's memory, and returns how many bytes of keys it may keep.
func (s *keySorter) recharge() int {
	held := int64(s.bytes)
	if s.files != nil {
		held += s.files.Memory()
	}
	return max(keySorterBytes/keySorterShrink, int(min(s.charge.Set(held), int64(keySorterBytes))))
}

func (s *keySorter) add(key []byte) error {
	const overhead = 32
	s.keys = append(s.keys, bytes.Clone(key))
	if s.bytes += len(key) + overhead; s.bytes < s.recharge() {
		return nil
	}
	return s.flush()
}

func (s *keySorter) flush() (err error) {
	if s.files == nil {
		if s.files, err = s.spill(); err != nil {
			return err
		}
	}
	slices.SortFunc(s.keys, bytes.Compare)
	keys := slices.CompactFunc(s.keys, bytes.Equal)
	s.keys, s.bytes = nil, 0
	s.recharge()
	return s.files.Write(func(yield func(storage.Draft) bool) {
		for _, key := range keys {
			if !yield(storage.Draft{Key: key}) {
				return
			}
		}
	})
}

// finish ends the input and moves to the first key.
func (s *keySorter) finish() error {
	if s.files == nil {
		slices.SortFunc(s.keys, bytes.Compare)
		s.keys = slices.CompactFunc(s.keys, bytes.Equal)
		return nil
	}
	if err := s.flush(); err != nil {
		return err
	}
	s.scan = s.files.Scan(nil, nil, false, func(int) bool { return true })
	return s.advance()
}

// current returns the key at the current position, or nil at the end. It is valid until advance.
func (s *keySorter) current() []byte {
	switch {
	case s.scan != nil:
		return s.scan.Draft().Key
	case len(s.keys) > 0:
		return s.keys[0]
	}
	return nil
}

func (s *keySorter) advance() error {
	if s.scan == nil {
		s.keys = s.keys[1:]
		return nil
	}
	if s.scan.Next() {
		return nil
	}
	scan := s.scan
	s.scan = nil
	return scan.Close()
}

func (s *keySorter) close() {
	if s.scan != nil {
		s.scan.Close() //nolint:errcheck // the files are removed next
	}
	if s.files != nil {
		s.files.Close()
	}
	s.charge.Set(0)
	*s = keySorter{}
}
