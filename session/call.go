package session

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// Signer is an Engine that tells the parameters of a procedure, nil for one that it does not
// have: $1 as an argument of CALL has the parameter's type unless the client declares another.
type Signer interface{ Signature(name sql.Name) []Arg }

// hasProcedure reports whether a procedure is the engine's own. Operators call those during outages, so
// they must not depend on a current catalog.
func hasProcedure(e Engine, name sql.Name) bool {
	signer, ok := e.(Signer)
	return ok && signer.Signature(name) != nil
}

// callTypes are the types of a CALL's parameters as far as the client or the procedure says.
func (s *Session) callTypes(x *sql.Call, declared []types.OID) []types.OID {
	e, ok := s.engine.(Signer)
	if !ok {
		return declared
	}
	out, signature := slices.Clone(declared), e.Signature(x.Func.Name)
	for i, a := range x.Func.Args {
		p, bare := a.(*sql.Param)
		at := i
		if x.Func.ArgNames != nil && x.Func.ArgNames[i] != "" {
			at = slices.IndexFunc(signature, func(arg Arg) bool { return arg.Name == x.Func.ArgNames[i] })
		}
		if !bare || at < 0 || at >= len(signature) {
			continue
		}
		for len(out) < p.N {
			out = append(out, 0)
		}
		if out[p.N-1] == 0 {
			out[p.N-1] = signature[at].Type.OID
		}
	}
	return out
}

// call is CALL. The procedure runs outside a transaction block.
func (s *Session) call(ctx context.Context, x *sql.Call, po *portal, w pgwire.ResultWriter) (string, error) {
	if call, err := bindProcedure(s, x, po.statement); err != nil {
		return "", err
	} else if call != nil {
		return "CALL", callProcedure(ctx, s, x, call, po, w)
	}
	if err := s.outsideBlock("CALL"); err != nil {
		return "", err
	}
	args := make([]Arg, len(x.Func.Args))
	for i, a := range x.Func.Args {
		e, err := binder.BindArgument(a, "CALL argument", types.Type{}, s.bindEnv(po.statement.params))
		if err != nil {
			return "", positioned(err, po.statement.parsed, po.statement.text)
		}
		args[i].Type = e.Type()
		if l, ok := a.(*sql.Literal); ok && (l.Kind == 's' || l.Kind == 'n') {
			args[i].Type = types.T(types.UnknownOID) // the procedure gives it its parameter's type
		}
		if x.Func.ArgNames != nil {
			args[i].Name = x.Func.ArgNames[i]
		}
		if args[i].Value, err = exec.EvalConst(ctx, e, s.execEnv(po.params)); err != nil {
			return "", err
		}
	}
	result, err := s.engine.Call(ctx, s.info, x.Func.Name, args)
	if err != nil || result == nil {
		return "CALL", err
	}
	out := &portal{statement: po.statement, result: result, columns: po.columns}
	if out.columns == nil {
		out.columns = queryColumns(&plan.Query{Columns: result.Columns})
	}
	out.rows = newRowReader(ctx, result.Rows)
	if err := w.RowDescription(out.columns); err != nil {
		return "", err
	}
	_, _, err = s.sendRows(ctx, out, 0, w)
	if closed := out.rows.close(); err == nil {
		err = closed
	}
	return "CALL", err
}
