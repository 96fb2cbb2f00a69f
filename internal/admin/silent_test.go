package admin

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/types"
)

func TestNodeOfAnotherReleaseIsDown(t *testing.T) {
	v := newCluster()
	v.Nodes = nil
	v.Ask = func(context.Context, string, string) ([]types.Row, error) {
		return []types.Row{{types.Text("p1")}}, nil
	}
	if got, want := strings.Count(read(t, v, clusterNodes), down), 3; got != want {
		t.Errorf("%d nodes are down, want %d", got, want)
	}
}

// TestStoreDown: a control store that does not answer in time leaves the nodes of the map.
func TestStoreDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newCluster()
		v.Nodes = func(ctx context.Context) ([]consensus.Node, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		if got, want := strings.Count(read(t, v, replicationStatus), "\n"), 2; got != want {
			t.Errorf("%d line ends, want %d", got, want)
		}
	})
}
