package record

import (
	"encoding/binary"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/types"
)

// VersionHeadBytes is what AppendVersion writes before the value.
const VersionHeadBytes = 8 + 8 + 1

// AppendVersion appends the wire form of a row version, without its key: commit time u64, write
// time u64, tombstone u8, value.
func AppendVersion(b []byte, v storage.Version) []byte {
	b = binary.LittleEndian.AppendUint64(b, uint64(v.Time))
	b = binary.LittleEndian.AppendUint64(b, uint64(v.WriteTime))
	if v.Tombstone {
		return append(b, 1)
	}
	return append(append(b, 0), v.Value...)
}

// DecodeVersion is the inverse of AppendVersion. The version points into key and b. Damaged
// input fails with SQLSTATE XX001.
func DecodeVersion(key, b []byte) (storage.Version, error) {
	r := reader{b: b}
	v := storage.Version{Key: key, Time: hlc.Timestamp(r.uint64()), WriteTime: hlc.Timestamp(r.uint64())}
	v.Tombstone = r.byte() == 1
	v.Value = r.b
	if r.err != nil || v.Time == 0 || v.Time > hlc.Max || v.Tombstone && len(v.Value) > 0 {
		return storage.Version{}, types.Errorf("XX001", "a copied version is damaged")
	}
	return v, nil
}
