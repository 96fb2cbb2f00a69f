package sequence

import (
	"encoding/binary"
	"slices"

	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/types"
)

// MetaPrefix starts the keys of the meta rows that hold marks. The OID follows it.
const MetaPrefix = "seq/"

// An entry of a record is the OID (u32) and then the meta row's value: the mark's value (i64) and
// its called flag (u8), which the first format lacks.
const (
	oidBytes   = 4
	entryBytes = oidBytes + 9
)

type entry struct {
	seq types.OID
	Mark
}

// Record is the content of a SEQ_MARK record.
type Record []entry

// DecodeRecord reads the payload of a SEQ_MARK record.
func DecodeRecord(payload []byte) (Record, error) {
	size := entryBytes
	if len(payload) == entryBytes-1 {
		size = len(payload)
	}
	if len(payload) == 0 || len(payload)%size != 0 {
		return nil, record.ErrDamaged
	}
	var out Record
	for one := range slices.Chunk(payload, size) {
		m, err := decodeMark(one[oidBytes:])
		if err != nil {
			return nil, err
		}
		out = append(out, entry{types.OID(binary.BigEndian.Uint32(one)), m})
	}
	return out, nil
}

// Batch returns the meta rows that store the record's marks.
func (r Record) Batch() *storage.Batch {
	var b storage.Batch
	for _, e := range r {
		row := appendEntry(nil, e)
		b.PutMeta(append([]byte(MetaPrefix), row[:oidBytes]...), row[oidBytes:])
	}
	return &b
}

// EachStored calls f with every stored mark. On a primary that is the end of the sequence's reserve.
func EachStored(store *storage.Store, f func(types.OID, Mark) error) error {
	end := []byte(MetaPrefix)
	end[len(end)-1]++
	return store.MetaRange([]byte(MetaPrefix), end, func(key, value []byte) error {
		if len(key) != len(MetaPrefix)+oidBytes {
			return record.ErrDamaged
		}
		m, err := decodeMark(value)
		if err != nil {
			return err
		}
		return f(types.OID(binary.BigEndian.Uint32(key[len(MetaPrefix):])), m)
	})
}

func appendEntry(b []byte, e entry) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(e.seq))
	b = binary.BigEndian.AppendUint64(b, uint64(e.Value))
	if e.Called {
		return append(b, 1)
	}
	return append(b, 0)
}

func decodeMark(b []byte) (Mark, error) {
	switch {
	case len(b) == 8, len(b) == 9 && b[8] == 0:
		return Mark{Value: int64(binary.BigEndian.Uint64(b))}, nil
	case len(b) == 9 && b[8] == 1:
		return Mark{Value: int64(binary.BigEndian.Uint64(b)), Called: true}, nil
	}
	return Mark{}, record.ErrDamaged
}
