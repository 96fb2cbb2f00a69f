package ha

import (
	"testing"

	"google.golang.org/grpc"

	"github.com/heliosdb/helios/internal/net/rpc"
)

// disk is an applier whose state has a byte on disk for each step of the keys' first byte.
type disk struct{ Applier }

func (disk) SizeUpTo(end []byte) uint64 {
	if len(end) == 0 {
		return 200
	}
	return uint64(end[0])
}

// sink takes a copy.
type sink struct {
	grpc.BidiStreamingServer[rpc.BaseCopyRequest, rpc.BaseCopyChunk]
}

func (sink) Send(*rpc.BaseCopyChunk) error { return nil }

// TestProgressOfACopy: what was copied grows towards the total, in bytes on disk, also for a standby
// that has nothing: all is one part then.
func TestProgressOfACopy(t *testing.T) {
	n := &Node{}
	n.opts.Applier, n.mu.sendsBackupTo = disk{}, map[string]*baseBackupState{}
	c := &backupSender{node: n, to: "b", wire: sink{}}
	done := func(want uint64) {
		t.Helper()
		if got := n.BaseCopies()[0]; got.Done != want || got.Total != 200 {
			t.Errorf("%d of %d bytes are done, want %d of 200", got.Done, got.Total, want)
		}
	}
	step := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	step(c.Part([]byte{10}, true))
	done(10)
	step(c.Part([]byte{100}, false))
	done(10)
	value := make([]byte, rpc.MaxBatchBytes)
	step(c.Put([]byte{40}, value))
	done(40)
	step(c.Part(nil, false))
	done(40)
	step(c.Put([]byte{120}, value))
	done(120)
	step(c.Put([]byte{160}, value[:1]))
	done(120)
	step(c.flush(true))
	done(160)
}
