package admin

import (
	"context"
	"maps"
	"slices"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/types"
)

// protocolRows returns helios.protocol_versions: the announcement of each node and router. It is
// empty for a process without a control store.
func protocolRows(ctx context.Context, store consensus.Store) ([]types.Row, error) {
	if store == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*askLimit)
	defer cancel()
	now, _, err := consensus.At[protocol.Cluster](store, protocol.Key).Load(ctx)
	if err != nil {
		return nil, types.Errorf("58000", "the protocol versions could not be read from the control store: %w", err)
	}
	var rows []types.Row
	for _, name := range slices.Sorted(maps.Keys(now.Processes)) {
		p := now.Processes[name]
		rows = append(rows, types.Row{
			types.Text(name), types.Text(string(p.Kind)), text(p.Release), types.Int(int64(p.Protocol)), types.Int(int64(now.Version)),
		})
	}
	return rows, nil
}
