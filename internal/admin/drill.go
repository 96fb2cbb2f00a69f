package admin

import (
	"context"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/types"
)

// DrillStep is one switchover of a failover drill.
type DrillStep struct {
	Shard    cluster.ShardID
	From, To string
	Gap      time.Duration // the longest time for which the shard began no transaction
}

// drillFunction is helios.failover_drill(node). It is a function because it returns measurements.
func (p *Procedures) drillFunction() Function {
	return Function{
		Name: "helios.failover_drill", Superuser: true, Args: columns("node text"),
		Columns: columns("shard integer, from_node text, to_node text, gap_ms bigint"),
		Rows: func(ctx context.Context, args []types.Value) (rows []types.Row, err error) {
			if p.Drill == nil {
				return nil, types.Errorf("0A000", "a failover drill is not possible here").WithHint("Connect to a router or proxy.")
			}
			steps, err := p.Drill(ctx, args[0].AsText())
			for _, s := range steps {
				rows = append(rows, types.Row{positive(s.Shard), types.Text(s.From), types.Text(s.To), types.Int(s.Gap.Milliseconds())})
			}
			return rows, err
		},
	}
}
