package shard

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/wal"
)

// LoggedOwnership returns what s would own if all of its flushed log were applied, as it is once the
// node leads. A node without a primary does not know how much of its log is committed, so its
// ownership table alone may lack a cutover under which writes were acknowledged.
func LoggedOwnership(s *Shard) (record.Ownership, error) {
	from, end := s.Applied(), s.log.Flushed()
	own, err := loadUnits(s.store())
	if err != nil {
		return record.Ownership{}, err
	}
	r, err := s.log.ReadFrom(from)
	if err != nil {
		return record.Ownership{}, err
	}
	defer r.Close()
	var floor hlc.Timestamp
	for r.Pos() < end {
		rec, ok, err := r.TryNext()
		if err != nil {
			return record.Ownership{}, err
		}
		if !ok {
			break
		}
		if rec.Type != wal.TypeOwn && rec.Type != wal.TypeSeal && rec.Type != wal.TypeReadsOff {
			continue
		}
		o, err := record.DecodeOwnership(rec.Payload)
		if err != nil {
			return record.Ownership{}, err
		}
		own.version, floor = max(own.version, o.Version), max(floor, o.Floor)
		for _, x := range o.Units {
			if x.Epoch >= own.state[x.Unit].Epoch { // the table may have been read after this record was applied
				own.set(x)
			}
		}
	}
	return record.Ownership{Version: own.version, Floor: floor, Units: slices.Collect(maps.Values(own.state))}, nil
}

// loadUnits reads the ownership table of a store.
func loadUnits(store *storage.Store) (*units, error) {
	own := newUnits()
	err := store.MetaRange([]byte(versionMeta), tablecodec.PrefixEnd([]byte(ownedMeta)), func(key, value []byte) error {
		if string(key) == versionMeta {
			own.version = binary.BigEndian.Uint64(value)
			return nil
		}
		x, err := loadOwned(key, value)
		own.state[x.Unit] = x
		return err
	})
	return own, err
}
