package admin

import (
	"context"

	"github.com/heliosdb/helios/types"
)

// Checked is what a comparison of a table with one of its indexes has found, Result as in
// Verified.
type Checked struct {
	Database, Table, Index string
	Result                 string
	Rows                   int64 // compared
	Detail                 string
}

// checkFunction is helios.check().
func (p *Procedures) checkFunction() Function {
	return Function{
		Name: "helios.check", Superuser: true,
		Columns: columns("database_name text, table_name text, index_name text, result text, rows_compared bigint, detail text"),
		Rows: func(ctx context.Context, _ []types.Value) ([]types.Row, error) {
			found, err := p.Check(ctx)
			rows := make([]types.Row, len(found))
			for i, c := range found {
				rows[i] = types.Row{types.Text(c.Database), types.Text(c.Table), types.Text(c.Index), types.Text(c.Result), types.Int(c.Rows), text(c.Detail)}
			}
			return rows, err
		},
	}
}
