package storage

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/heliosdb/helios/hlc"
)

// TestWrittenBatchIsReadable writes each op with lengths and timestamps at the bounds of their encodings.
func TestWrittenBatchIsReadable(t *testing.T) {
	field := rapid.Map(rapid.SampledFrom([]int{0, 1, 127, 128, 1<<14 - 1, 1 << 14, 1 << 16}), func(n int) []byte { return make([]byte, n) })
	times := []hlc.Timestamp{0, 1, hlc.Max}
	rapid.Check(t, func(rt *rapid.T) {
		key, value, written := field.Draw(rt, "key"), field.Draw(rt, "value"), rapid.SampledFrom(times).Draw(rt, "written")
		at, tombstone := rapid.SampledFrom(times[1:]).Draw(rt, "at"), rapid.Bool().Draw(rt, "tombstone")
		var b Batch
		b.PutMoved(key, value, written)
		b.DeleteMoved(key, written)
		b.DeleteRange(key, value)
		b.PutVersion(Version{Key: key, Value: value, Time: at, WriteTime: written, Tombstone: tombstone})
		b.PutMeta(key, value)
		b.DeleteMeta(key)
		b.Lock(key, rapid.Uint8().Draw(rt, "strength"))
		if got, err := DecodeBatch(b.Encode()); err != nil || got.Count() != b.Count() {
			rt.Fatal(err)
		}
	})
}
