package driver

import (
	"context"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/cluster/redundancy"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/types"
)

// unmetCondition is the error of a move that must wait for a standby, for disk space or for clients. It counts as
// no retry. Only the effects before the cutover return it.
type unmetCondition struct{ error }

func (c unmetCondition) Unwrap() error { return c.error }

// checkStandbys fails while the target of a move has fewer standbys in its sync set than the source, because
// the cutover would leave the rows with fewer copies. The job waits, and shows the error.
func checkStandbys(ctx context.Context, store consensus.Store, m *reshard.Move) error {
	err := redundancy.Check(ctx, store, []cluster.ShardID{m.From}, []cluster.ShardID{m.To})
	if err != nil && types.CodeOf(err) == "55000" {
		return unmetCondition{err}
	}
	return err
}
