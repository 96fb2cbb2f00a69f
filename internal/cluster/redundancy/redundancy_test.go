package redundancy

import (
	"testing"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/types"
)

func TestCheck(t *testing.T) {
	store := consensus.NewFake().Client("router")
	for id, standbys := range map[cluster.ShardID]int{1: 0, 2: 1, 3: 1, 4: 2} {
		_, err := consensus.Lease[ha.Lease](store, id).Update(t.Context(), func(l *ha.Lease) error {
			l.Members = make([]ha.Member, standbys)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	type shards = []cluster.ShardID
	for _, c := range []struct {
		from, to shards
		waits    bool
	}{
		{shards{2}, shards{2, 3, 4}, false},
		{shards{1}, shards{1, 2}, false},
		{shards{2}, shards{3, 1}, true},
		{shards{1, 4}, shards{2}, true},
		{shards{1, 2}, shards{1, 2}, true},
	} {
		if err := Check(t.Context(), store, c.from, c.to); (err != nil) != c.waits || c.waits && types.CodeOf(err) != "55000" {
			t.Errorf("from %v to %v: %v", c.from, c.to, err)
		}
	}
}
