package admin

import (
	"context"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/types"
)

// Verified is what a comparison of a standby with its primary has found.
type Verified struct {
	Shard  cluster.ShardID `json:"shard"`
	Node   string          `json:"node"`
	LSN    uint64          `json:"lsn"` // where both states were kept
	Result string          `json:"result"`
	Rows   uint64          `json:"rows"` // compared, with index entries
	Bytes  uint64          `json:"bytes"`
	Detail string          `json:"detail,omitempty"`
}

// Results of a comparison.
const (
	Equal       = "equal"
	Different   = "different"
	NotCompared = "not compared" // the standby did not answer to the end
	Noted       = "noted"        // a definition that deserves a look, and is no fault
)

// verifyFunction is helios.verify().
func (p *Procedures) verifyFunction() Function {
	return Function{
		Name: "helios.verify", Superuser: true,
		Columns: columns("shard integer, node_id text, lsn bigint, result text, rows_compared bigint, bytes_compared bigint, detail text"),
		Rows: func(ctx context.Context, _ []types.Value) ([]types.Row, error) {
			if p.Verify == nil {
				return nil, noStandby()
			}
			found, err := p.Verify(ctx)
			rows := make([]types.Row, len(found))
			for i, v := range found {
				rows[i] = types.Row{positive(v.Shard), types.Text(v.Node), lsn(v.LSN), types.Text(v.Result), lsn(v.Rows), lsn(v.Bytes), text(v.Detail)}
			}
			return rows, err
		},
	}
}
