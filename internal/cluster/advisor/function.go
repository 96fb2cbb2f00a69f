package advisor

import (
	"context"
	"math"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/sql/builtin"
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
		now, then = types.Float(math.Round(100*p.Now)/100), types.Float(math.Round(100*p.Then)/100)
	}
	return types.Row{types.Text(p.Table), types.Text(p.Options), now, then, types.Text(p.Reason), types.Text(p.SQL())}
}

// Over returns a Query that uses a connection.
func Over(conn *pgconn.PgConn) Query {
	return func(ctx context.Context, text string) ([][]string, error) {
		result := conn.ExecParams(ctx, text, nil, nil, nil, nil).Read()
		rows := make([][]string, len(result.Rows))
		for i, row := range result.Rows {
			for _, value := range row {
				rows[i] = append(rows[i], string(value))
			}
		}
		return rows, result.Err
	}
}
