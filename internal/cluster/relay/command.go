package relay

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// Command is a CALL of a user's procedure, or a DO. It is relayed like a query that calls a volatile function.
type Command struct {
	Text       string
	ParamTypes []types.OID
	Outputs    []plan.ResultColumn
	Schema     string // whose tables it is likely to use
	Arguments  []ir.Expr
}

// Query returns the plan that stands for the command where a session asks what a statement may do. It is never run.
func (c *Command) Query() *plan.Query {
	row := &ir.Values{}
	for _, out := range c.Outputs {
		row.Columns = append(row.Columns, ir.Col{Name: out.Name, Type: out.Type})
	}
	return &plan.Query{Root: row, Columns: c.Outputs, ParamTypes: c.ParamTypes, Kind: "SELECT", ReadOnly: true, Volatile: true, Nests: true}
}

// Prepare returns the relayed form of the command, or nil if it has none.
func (c *Command) Prepare(cat *catalog.Catalog) *Statement {
	q := c.Query()
	if q.CatalogVersion = cat.Version(); !hasTransferableValues(q) {
		return nil
	}
	arguments := slices.DeleteFunc(slices.Clone(c.Arguments), cannotBeKey)
	called := calls{schema: c.Schema, arguments: arguments, draws: map[types.OID]int{}}
	st := assemble(q, &Scope{}, called, cat, func() string { return c.Text })
	if st != nil {
		st.IsCommand = true
	}
	return st
}
