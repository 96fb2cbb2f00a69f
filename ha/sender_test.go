package ha_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/wal"
)

// TestWindow: a standby that reads its stream and writes nothing gets so much of the log, and the
// rest when it has written that.
func TestWindow(t *testing.T) {
	const window, batch = 16 << 20, rpc.MaxBatchBytes
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, pairRules(ha.Async), "a", "b")
		a := c.primary(0)
		c.state(a, "b", "streaming")
		c.crash("b")
		for a.log.End() < window+4*batch {
			if err := a.put(t.Context(), "k", string(make([]byte, batch/4))); err != nil {
				t.Fatal(err)
			}
		}
		conn := c.client("a")
		defer conn.Close()
		stream, err := rpc.NewReplicationClient(conn).Stream(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		fence := &rpc.Fence{Cluster: "test", Shard: 1, Term: a.node.Term()}
		say := func(m *rpc.StandbyMessage) {
			m.Fence = fence
			if err := stream.Send(m); err != nil {
				t.Error(err)
			}
		}
		chain, _ := a.log.ChainAt(0)
		say(&rpc.StandbyMessage{Body: &rpc.StandbyMessage_Hello{Hello: &rpc.Hello{Node: "b", SyncClass: "async", Chain: chain}}})
		var got atomic.Uint64
		go func() {
			for m, err := stream.Recv(); err == nil; m, err = stream.Recv() {
				got.Add(uint64(len(m.GetAppend().GetRecords())))
			}
		}()
		time.Sleep(time.Second)
		if n := got.Load(); n < window || n > window+batch {
			t.Errorf("it gets %d bytes, want %d and at most %d more", n, window, batch)
		}
		say(&rpc.StandbyMessage{Body: &rpc.StandbyMessage_Ack{Ack: &rpc.Ack{Write: got.Load()}}})
		time.Sleep(time.Second)
		if n := wal.LSN(got.Load()); n != a.log.End() {
			t.Errorf("it gets %d bytes in the end, want %d", n, a.log.End())
		}
	})
}

// checkRefused sends every call with a wrong cluster, then with a wrong shard.
func checkRefused(t *testing.T, conn *grpc.ClientConn) {
	t.Helper()
	replication, health := rpc.NewReplicationClient(conn), rpc.NewStatusClient(conn)
	for _, fence := range []*rpc.Fence{{Cluster: "other", Shard: 1, Term: 9}, {Cluster: "test", Shard: 2, Term: 9}, nil} {
		calls := map[string]func() error{
			"Seal": func() error {
				_, err := replication.Seal(t.Context(), &rpc.SealRequest{Fence: fence, Candidate: "x"})
				return err
			},
			"Handover": func() error {
				_, err := replication.Handover(t.Context(), &rpc.HandoverRequest{Fence: fence, Target: "x"})
				return err
			},
			"Node": func() error {
				_, err := health.Node(t.Context(), &rpc.NodeRequest{Fence: fence})
				return err
			},
			"Watch": func() error {
				stream, err := health.Watch(t.Context(), &rpc.NodeRequest{Fence: fence})
				if err == nil {
					_, err = stream.Recv()
				}
				return err
			},
			"BaseCopy": func() error {
				stream, err := replication.BaseCopy(t.Context())
				if err != nil {
					return err
				}
				if err := stream.Send(&rpc.BaseCopyRequest{Fence: fence, Node: "x"}); err != nil {
					return err
				}
				_, err = stream.Recv()
				return err
			},
			"Stream": func() error {
				stream, err := replication.Stream(t.Context())
				if err != nil {
					return err
				}
				hello := &rpc.StandbyMessage_Hello{Hello: &rpc.Hello{Node: "x"}}
				if err := stream.Send(&rpc.StandbyMessage{Fence: fence, Body: hello}); err != nil {
					return err
				}
				_, err = stream.Recv()
				return err
			},
		}
		for name, call := range calls {
			if err := call(); status.Code(err) != codes.FailedPrecondition {
				t.Errorf("%s with %v: got %v, want FailedPrecondition", name, fence, err)
			}
		}
	}
}
