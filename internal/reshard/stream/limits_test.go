package stream

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/internal/shard/storage"
)

// TestTailMessagesKeepTheLimit packs a record under a drawn limit. The target must get all its versions before its end.
func TestTailMessagesKeepTheLimit(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		limit := rapid.IntRange(1, 500).Draw(rt, "limit")
		var versions []storage.Version
		for _, size := range rapid.SliceOf(rapid.IntRange(0, limit)).Draw(rt, "sizes") {
			versions = append(versions, storage.Version{Key: []byte("key"), Value: make([]byte, size), Time: 5, WriteTime: 5})
		}
		got, end := 0, uint64(1)
		for _, m := range tailMessages(1, 2, versions, limit) {
			x, err := decodeChunk(rpc.NewChunk(m.Payload, int(m.Type), nil))
			if err != nil || end != 1 || len(m.Payload) > limit && m.Type > 1 {
				rt.Fatalf("a message of %d bytes after position %d: %v", len(m.Payload), end, err)
			}
			got, end = got+len(x.versions), m.End
		}
		if got != len(versions) || end != 2 {
			rt.Fatalf("%d of %d versions, up to position %d", got, len(versions), end)
		}
	})
}
