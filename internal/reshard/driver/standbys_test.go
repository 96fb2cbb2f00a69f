package driver

import (
	"strings"
	"testing"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/reshard"
)

func TestMissingStandbyIsNoFailure(t *testing.T) {
	store := consensus.NewFake().Client("router")
	if _, _, err := consensus.Lease[ha.Lease](store, 1).Swap(t.Context(), ha.Lease{Members: []ha.Member{{Node: "s1b"}}}, 0); err != nil {
		t.Fatal(err)
	}
	job, v := largeJob(1), &mover{Driver: New(Options{Store: store})}
	for _, kind := range []reshard.Kind{reshard.Copy, reshard.Compare} {
		e := v.Do(t.Context(), job, &job.Moves[0], reshard.Effect{Kind: kind})
		if e.Kind != reshard.Waiting || !strings.Contains(e.Text, "standby of shard 2") {
			t.Errorf("%s: got %+v, want a wait for the target's standby", kind, e)
		}
	}
}
