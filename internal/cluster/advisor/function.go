package advisor

import (
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// Columns are those of helios.placement_advice.
var Columns = []builtin.Column{
	{Name: "table_name", Type: types.TextOID},
	{Name: "options", Type: types.TextOID},
	{Name: "one_shard_now", Type: types.Float8OID},
	{Name: "one_shard_then", Type: types.Float8OID},
	{Name: "reason", Type: types.TextOID},
	{Name: "sql", Type: types.TextOID},
}

// Row returns the proposal as Columns. The shares are NULL if no statement is recorded.
func (p Proposal) Row() types.Row {
	now, then := types.Null, types.Null
	if p.Calls > 0 {
		now, then = types.Float(p.Now), types.Float(p.Then)
	}
	return types.Row{types.Text(p.Table), types.Text(p.Options), now, then, types.Text(p.Reason), types.Text(p.SQL())}
}

// CandidateColumns are those of helios.placement_candidates.
var CandidateColumns = []builtin.Column{
	{Name: "table_name", Type: types.TextOID},
	{Name: "rank", Type: types.Int4OID},
	{Name: "options", Type: types.TextOID},
	{Name: "round_trips", Type: types.Float8OID},
	{Name: "shards_asked", Type: types.Float8OID},
	{Name: "skew", Type: types.Float8OID},
	{Name: "veto", Type: types.TextOID},
	{Name: "present", Type: types.BoolOID},
}

// Rows returns the candidates as CandidateColumns.
func (c Comparison) Rows() (rows []types.Row) {
	for i, x := range c.Candidates {
		skew, veto := types.Null, types.Null
		if x.Skew > 0 {
			skew = types.Float(x.Skew)
		}
		if x.Veto != "" {
			veto = types.Text(x.Veto)
		}
		rows = append(rows, types.Row{
			types.Text(c.Table), types.Int(int64(i + 1)), types.Text(x.Options), types.Float(x.RoundTrips), types.Float(x.Shards), skew, veto, types.Bool(x.Present),
		})
	}
	return rows
}
