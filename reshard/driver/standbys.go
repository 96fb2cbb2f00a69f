package driver

import (
	"context"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/cluster/redundancy"
	"github.com/heliosdb/helios/reshard"
)

// checkStandbys fails while the target of a move has fewer standbys in its sync set than the source, because
// the cutover would leave the rows with fewer copies. The job retries, and shows the error.
func checkStandbys(ctx context.Context, store consensus.Store, m *reshard.Move) error {
	return redundancy.Check(ctx, store, []cluster.ShardID{m.From}, []cluster.ShardID{m.To})
}
