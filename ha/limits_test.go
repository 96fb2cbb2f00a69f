package ha

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/heliosdb/helios/internal/net/rpc"
)

// limitedSink counts the pairs of a copy, and refuses long messages as gRPC does.
type limitedSink struct {
	sink
	limit, pairs int
}

func (s *limitedSink) Send(m *rpc.BaseCopyChunk) error {
	if size := proto.Size(m); size > s.limit {
		return fmt.Errorf("a message has %d bytes, the limit is %d", size, s.limit)
	}
	s.pairs += int(m.GetChunk().GetCount())
	_, err := m.GetChunk().All()
	return err
}

// TestChunksKeepTheLimit draws the size of the largest record. However a pair divides that between key and value,
// its message exceeds it by at most a batch and the framing, for which rpc.MaxMessageBytes has room.
func TestChunksKeepTheLimit(t *testing.T) {
	zeros := make([]byte, 2*rpc.MaxBatchBytes)
	rapid.Check(t, func(rt *rapid.T) {
		record := rapid.IntRange(1, 16).Draw(rt, "record") * len(zeros) / 16
		n, wire := &Node{}, &limitedSink{limit: record + rpc.MaxBatchBytes + 100}
		n.mu.sendsBackupTo = map[string]*baseBackupState{}
		c := &backupSender{node: n, wire: wire}
		for range 3 {
			key := rapid.IntRange(0, 4).Draw(rt, "key") * record / 4
			if err := c.Put(zeros[:key], zeros[key:record]); err != nil {
				rt.Fatal(err)
			}
		}
		if err := c.flush(true); err != nil || wire.pairs != 3 {
			rt.Fatalf("%d pairs: %v", wire.pairs, err)
		}
	})
}
