package session

import (
	"context"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// settleUsing writes values for what USING of ALTER COLUMN … TYPE says of the moment and the
// session, such as now(), so that all shards convert their rows alike.
func (s *Session) settleUsing(ctx context.Context, x *sql.AlterTable) (*sql.AlterTable, error) {
	out := *x
	out.Cmds = append([]sql.AlterCmd(nil), x.Cmds...)
	for i := range out.Cmds {
		c := &out.Cmds[i]
		if c.Kind != "alter type" || c.Expr == nil {
			continue
		}
		var failed error
		c.Expr = sql.Rewrite(c.Expr, func(e sql.Expr) sql.Expr {
			call, ok := e.(*sql.FuncCall)
			if _, moment := e.(*sql.CurrentValue); !moment && !(ok && len(call.Args) == 0) || failed != nil {
				return e
			}
			value, err := s.settled(ctx, e)
			if err != nil {
				failed = err
				return e
			}
			return value
		})
		if failed != nil {
			return nil, failed
		}
	}
	return &out, nil
}

// settled evaluates an expression without columns; one that is another with each row stays.
func (s *Session) settled(ctx context.Context, e sql.Expr) (sql.Expr, error) {
	x, err := binder.BindExpr(e, nil, types.Type{}, s.bindEnv(nil))
	if call, ok := x.(*ir.Call); err != nil || ok && call.Fn.Volatility == 'v' {
		return e, err
	}
	v, err := exec.EvalConst(ctx, x, s.execEnv(nil))
	if err != nil || v.IsNull() {
		return &sql.Literal{Kind: 'n', At: -1}, err
	}
	literal := &sql.Literal{Kind: 's', Text: string(s.builtinContext().AppendText(nil, x.Type(), v)), At: -1}
	return &sql.Cast{Arg: literal, Type: sql.TypeName{Name: sql.Name{"pg_catalog", types.Lookup(x.Type().OID).Name}, At: -1}, At: -1}, nil
}
