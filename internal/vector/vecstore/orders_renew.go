package vecstore

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/storage"
)

// renewalBytes is the size of a coded renewal: the times of the member and of its next version, and a zero byte that tells
// it from an end.
const renewalBytes = endBytes + 1

// renew lets the members of a row's former version stand for its version at a time, if that has the same vector and keys.
// It reads only summaries, and reports whether it did. After a failed read the caller reads the version again.
func (r *order) renew(summaries *storage.Lookup, former storage.Version, at hlc.Timestamp) bool {
	v, ok, err := summaries.At(former.Key, at)
	if err != nil || !ok || v.Time != at || v.Tombstone {
		return false
	}
	v.Value = slices.Clone(v.Value)
	if !r.layout.t.KeepsStoredVector(r.layout.x, former.Value, v.Value, summaries.IsPatch(former.Key, at)) {
		return false
	}
	before, failed := r.layout.positions(former)
	keys, err := r.layout.positions(v)
	lacks := func(key []byte) bool { return !r.codes.Has(key, uint64(former.Time)) }
	if failed != nil || err != nil || !slices.EqualFunc(before, keys, bytes.Equal) || slices.ContainsFunc(keys, lacks) {
		return false
	}
	coded := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(make([]byte, 0, renewalBytes), uint64(former.Time)), uint64(at))
	for _, key := range keys {
		r.enterAndJournal(key, append(coded, 0))
	}
	return true
}
