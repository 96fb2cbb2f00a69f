package admin

import (
	"context"
	"sync"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/monitor/routers"
	"github.com/heliosdb/helios/internal/monitor/sqlmetrics"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// Names of the views of SQL traffic.
const (
	statementHistory = "statement_history"
	shardTraffic     = "shard_traffic"
)

// loads returns the traffic of the session's process and of the other routers.
func loads(info *session.Info) (all []sqlmetrics.Load) {
	for _, reply := range info.AskRouters(routers.Request{Op: routers.Load}) {
		all = append(all, reply.Load)
	}
	return all
}

// statementHistoryRows are the rows of helios.statement_history.
func statementHistoryRows(info *session.Info) []types.Row {
	return sqlmetrics.HistoryRows(loads(info), time.Now())
}

// shardTrafficRows are the rows of helios.shard_traffic. The size of a shard whose primary does not
// answer is NULL.
func (v *ClusterViews) shardTrafficRows(ctx context.Context, info *session.Info, m *cluster.Map) []types.Row {
	all := loads(info)
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	rows := make([]types.Row, len(m.Shards))
	var asked sync.WaitGroup
	for i, s := range m.Shards {
		var statements int64
		for _, load := range all {
			statements += load.Shards[uint16(s.ID)]
		}
		rows[i] = types.Row{types.Int(int64(s.ID)), types.Int(statements), types.Null}
		if primary, _, ok := m.Node(s.Primary); ok {
			asked.Go(func() {
				if size, err := v.Ask(ctx, primary.SQL, "SELECT pg_database_size(current_database())"); err == nil && len(size) == 1 {
					rows[i][2] = size[0][0]
				}
			})
		}
	}
	asked.Wait()
	return rows
}
