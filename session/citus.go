package session

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// citusParameters returns the parameter names of a Citus function that is an alias of ALTER TABLE
// … SET, and how many of them are required; nil for any other function.
func citusParameters(function string) (names []string, required int) {
	switch function {
	case "create_distributed_table":
		return []string{"table_name", "distribution_column", "distribution_type", "colocate_with", "shard_count"}, 2
	case "create_reference_table":
		return []string{"table_name"}, 1
	}
	return nil, 0
}

// citusCall returns the call if a statement is SELECT of one such function and nothing else. The
// session runs it as DDL, not as a query.
func citusCall(stmt sql.Statement) (*sql.FuncCall, bool) {
	sel, ok := stmt.(*sql.Select)
	if !ok || len(sel.Targets) != 1 {
		return nil, false
	}
	call, ok := sel.Targets[0].Expr.(*sql.FuncCall)
	if !ok || len(call.Name) > 2 || len(call.Name) == 2 && call.Name[0] != "pg_catalog" {
		return nil, false
	}
	if names, _ := citusParameters(call.Name[len(call.Name)-1]); names == nil {
		return nil, false
	}
	return call, sql.Equal(sel, &sql.Select{Targets: sel.Targets, At: sel.At})
}

// citusColumns describes the result of such a statement.
func citusColumns(sel *sql.Select, call *sql.FuncCall) []pgwire.Column {
	name := sel.Targets[0].Alias
	if name == "" {
		name = call.Name[len(call.Name)-1]
	}
	return []pgwire.Column{{Name: name, Type: types.T(types.VoidOID)}}
}

// runCitus runs such a statement in the session's transaction.
func runCitus(ctx context.Context, s *Session, call *sql.FuncCall, po *portal, w pgwire.ResultWriter) (string, error) {
	args, err := citusArguments(ctx, s, call, po)
	if err != nil {
		return "", positioned(err, po.statement.parsed, po.statement.text)
	}
	table, err := sql.ParseExpr(args["table_name"])
	ref, ok := table.(*sql.ColumnRef)
	if err != nil || !ok || ref.Star {
		return "", types.Errorf("42602", "invalid name of a table: %q", args["table_name"])
	}
	option := func(name, value string) sql.Option { return sql.Option{Namespace: "helios", Name: name, Value: &value} }
	var options []sql.Option
	switch column, distributed := args["distribution_column"]; {
	case call.Name[len(call.Name)-1] == "create_reference_table":
		options = append(options, option("strategy", "reference"))
	case !distributed:
		options = append(options, option("strategy", "single"))
	default:
		options = append(options, option("strategy", "hash"), option("shard_key", sql.QuoteIdent(column)))
	}
	if kind, given := args["distribution_type"]; given && kind != "hash" {
		return "", types.Errorf("0A000", "distribution type %q is not supported", kind).
			WithHint("For ranges use ALTER TABLE … SET (helios.strategy = 'range').")
	}
	if with, given := args["colocate_with"]; given && with != "default" {
		options = append(options, option("colocate_with", with))
	}
	if _, given := args["shard_count"]; given {
		s.info.Notice(&types.Error{Code: "00000", Severity: "NOTICE", Message: "shard_count has no effect: all tables use the cluster's slots"})
	}
	alter := &sql.AlterTable{Kind: "table", Name: ref.Parts, Cmds: []sql.AlterCmd{{Kind: "set options", Options: options}}}
	if _, err := s.ddl(ctx, alter, po); err != nil {
		return "", err
	}
	columns := citusColumns(po.statement.parsed.Statement.(*sql.Select), call)
	return "SELECT 1", s.sendText(po, w, []string{columns[0].Name}, [][]string{{""}})
}

// citusArguments evaluates the arguments as text, by parameter name. It leaves out NULLs.
func citusArguments(ctx context.Context, s *Session, call *sql.FuncCall, po *portal) (map[string]string, error) {
	function := call.Name[len(call.Name)-1]
	names, required := citusParameters(function)
	mismatch := types.Errorf("42883", "function %s does not take these arguments", function)
	args, given := map[string]string{}, map[int]bool{}
	for i, arg := range call.Args {
		if call.ArgNames != nil && call.ArgNames[i] != "" {
			i = slices.Index(names, call.ArgNames[i])
		}
		if i < 0 || i >= len(names) || given[i] {
			return nil, mismatch
		}
		given[i] = true
		e, err := binder.BindArgument(&sql.Cast{Arg: arg, Type: sql.TypeName{Name: sql.Name{"text"}}}, "function argument", types.Type{}, s.bindEnv(po.statement.params))
		if err != nil {
			return nil, err
		}
		v, err := exec.EvalConst(ctx, e, s.execEnv(po.params))
		if err != nil {
			return nil, err
		}
		if !v.IsNull() {
			args[names[i]] = v.AsText()
		}
	}
	if !given[0] || !given[required-1] {
		return nil, mismatch
	}
	return args, nil
}
