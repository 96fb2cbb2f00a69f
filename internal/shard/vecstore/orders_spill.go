package vecstore

import (
	"encoding/binary"
	"errors"

	"github.com/heliosdb/helios/storage"
)

// spillTag begins the derived keys of the orders' spilled parts. Only the process that wrote them reads them.
const spillTag = 'o'

// orderSpill implements vecindex.Spill in the store's derived data.
type orderSpill struct {
	host   Host
	store  *storage.Store
	number uint64 // of the order, in this process
	used   bool
}

var errNoSpill = errors.New("they exceed their share of the vector cache, and cannot be stored")

func spillPrefix(number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{spillTag}, number)
}

func (s *orderSpill) key(id uint64) []byte {
	return binary.BigEndian.AppendUint64(spillPrefix(s.number), id)
}

func (s *orderSpill) Put(id uint64, data []byte) error {
	if !s.host.MayStoreLists() || s.host.SpareBytes() < int64(len(data)) {
		return errNoSpill
	}
	var b storage.Batch
	b.Put(s.key(id), data)
	s.used = true
	return s.store.WriteDerived(&b)
}

func (s *orderSpill) Get(id uint64, f func([]byte)) error {
	return s.store.EachDerived(s.key(id), s.key(id+1), func(_, value []byte) error { f(value); return nil })
}

func (s *orderSpill) Delete(id uint64) error {
	var b storage.Batch
	b.Delete(s.key(id))
	return s.store.WriteDerived(&b)
}

// clear deletes all that the order has spilled.
func (s *orderSpill) clear() error {
	if !s.used {
		return nil
	}
	var b storage.Batch
	b.DeleteRange(spillPrefix(s.number), spillPrefix(s.number+1))
	return s.store.WriteDerived(&b)
}

// clearSpills deletes what the orders of an earlier process have spilled, or those of a base backup's source.
func clearSpills(store *storage.Store) error {
	lo, hi, found := []byte{spillTag}, []byte{spillTag + 1}, errors.New("found")
	if err := store.EachDerived(lo, hi, func(_, _ []byte) error { return found }); !errors.Is(err, found) {
		return err
	}
	var b storage.Batch
	b.DeleteRange(lo, hi)
	return store.WriteDerived(&b)
}
