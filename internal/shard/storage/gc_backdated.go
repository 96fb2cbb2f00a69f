package storage

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// backdatedBytesMax bounds the memory of backdated.listed.
var backdatedBytesMax = threshold.Of("storage.backdatedBytesMax", 4<<20, 8, 4<<10)

// backdated holds bounds on the keys and commit times of the versions written by Batch.PutVersion, as in the
// backfill or reorganization of a vector index, or a move between shards. Those versions may be as old as the
// oldest row, so by their times alone Collect would have to read the whole store. The zero value means that there
// are none.
type backdated struct {
	exist       bool
	above       hlc.Timestamp // as in Changes
	first, last []byte        // keys

	// listed has each key after its length, until they are too many. A vector index moves rows with random keys from list to
	// list, so their bounds include the whole index.
	listed   []byte
	overflow bool
}

// note widens the bounds to include a version. It does not retain key.
func (b *backdated) note(key []byte, ts hlc.Timestamp) {
	if above := max(ts, 1) - 1; !b.exist || above < b.above {
		b.above = above
	}
	if !b.exist || bytes.Compare(key, b.first) < 0 {
		b.first = append(b.first[:0], key...)
	}
	if !b.exist || bytes.Compare(key, b.last) > 0 {
		b.last = append(b.last[:0], key...)
	}
	b.exist = true
	if b.overflow = b.overflow || len(b.listed)+len(key) > backdatedBytesMax; b.overflow {
		b.listed = nil
		return
	}
	b.listed = append(binary.AppendUvarint(b.listed, uint64(len(key))), key...)
}

// keys returns the distinct keys in ascending order, or nil if only their bounds are known.
func (b *backdated) keys() (keys [][]byte) {
	for rest := b.listed; len(rest) > 0; {
		length, n := binary.Uvarint(rest)
		keys, rest = append(keys, rest[n:][:length]), rest[n:][length:]
	}
	slices.SortFunc(keys, bytes.Compare)
	return slices.CompactFunc(keys, bytes.Equal)
}

// mayPrecede reports whether a backdated version may be an older version of the row at physical key k.
func (b *backdated) mayPrecede(k []byte) bool {
	n := split(k)
	ts, _ := suffixTime(k[n:])
	key := userKey(k[:n])
	return b.exist && b.above < ts && bytes.Compare(b.first, key) <= 0 && bytes.Compare(key, b.last) <= 0
}
