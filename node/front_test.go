package node

import (
	"context"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/net/auth"
)

// unusedListener is for a process that never comes as far as to accept a connection.
type unusedListener struct{ net.Listener }

func (unusedListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 5400} }
func (unusedListener) Close() error   { return nil }

// TestRouterWaitsForShards: a router that starts while all nodes are down does not give up.
func TestRouterWaitsForShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		down := cluster.Node{ID: "s1a", Role: cluster.Candidate, SQL: "127.0.0.1:5410", Native: "127.0.0.1:5411"}
		_, err := StartFront(ctx, FrontConfig{
			Parts: Parts{Cluster: "test", Secret: auth.NewPassword(), Slots: 16}, ID: "router", Listen: "127.0.0.1:5400",
			Store: consensus.NewFake().Client("router"), First: []cluster.Shard{{ID: 1, Weight: defaultWeight, Nodes: []cluster.Node{down}}},
			World: World{
				Listen: func(string) (net.Listener, error) { return unusedListener{}, nil },
				Dial:   func(context.Context, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED },
			},
		})
		if ctx.Err() == nil {
			t.Errorf("it ends before its context: %v", err)
		}
	})
}
