package driver

import (
	"context"
	"fmt"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/reshard"
)

// checkStandbys fails while the target of a move has fewer standbys in its sync set than the source, because
// the cutover would leave the rows with fewer copies. The job retries, and shows the error.
func checkStandbys(ctx context.Context, store consensus.Store, m *reshard.Move) error {
	from, _, err := consensus.Lease[ha.Lease](store, m.From).Load(ctx)
	if err != nil || len(from.Members) == 0 {
		return err
	}
	to, _, err := consensus.Lease[ha.Lease](store, m.To).Load(ctx)
	if err == nil && len(to.Members) < len(from.Members) {
		return fmt.Errorf("waiting for a standby of shard %d: it has %d in its sync set, and shard %d has %d", m.To, len(to.Members), m.From, len(from.Members))
	}
	return err
}
