package exec

import (
	"cmp"
	"context"
	"errors"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/sql/plpgsql"
	"github.com/heliosdb/helios/types"
)

// Computation is a query of a routine that reads no relation, and so needs no engine. It
// implements plpgsql.Query.
type Computation struct {
	query *plan.Query
	vars  *plpgsql.Bindings
	env   func(context.Context) Env
}

// expression is a Computation of one value, compiled once.
type expression struct {
	Computation
	compiled *run
	eval     evaluator
	borrows  bool // its value and the functions that it calls keep no array of a variable
}

// extension is an expression that appends to a variable. It implements plpgsql.Extension.
type extension struct {
	*expression
	call    *ir.Call
	operand *expression
}

// NewComputation prepares a query without relations; env supplies the environment of each run. A
// query of one plain value becomes a plpgsql.Expression.
func NewComputation(q *plan.Query, vars *plpgsql.Bindings, env func(context.Context) Env) (plpgsql.Query, error) {
	c := Computation{q, vars, env}
	value := q.Value()
	if value == nil {
		return &c, nil
	}
	e, err := c.compile(value)
	if call, ok := value.(*ir.Call); ok && err == nil && extendsParam(call) {
		operand, err := c.compile(call.Args[1])
		return &extension{e, call, operand}, err
	}
	return e, err
}

func (c Computation) compile(value ir.Expr) (*expression, error) {
	once := new(Env).start(context.Background())
	once.run.once = true // the parameters differ from one evaluation to the next
	eval, err := once.compile(value)
	return &expression{c, once.run, eval, borrows(value)}, err
}

func extendsParam(call *ir.Call) bool {
	if call.Fn.Routine != nil || call.Fn.Name != "array_append" && call.Fn.Name != "array_cat" {
		return false
	}
	_, param := call.Args[0].(*ir.Param)
	return param
}

// borrows reports whether no array parameter can outlive an evaluation, in the result or in the
// arguments of a user's function.
func borrows(value ir.Expr) bool {
	ok := !carriesArray(value)
	ir.Walk(value, func(e ir.Expr) bool {
		if call, is := e.(*ir.Call); is && call.Fn.Routine != nil {
			for _, arg := range call.Args {
				ok = ok && !carriesArray(arg)
			}
		}
		return ok
	})
	return ok
}

// carriesArray reports whether the value of an expression may share the storage of an array parameter.
func carriesArray(value ir.Expr) (found bool) {
	ir.Walk(value, func(e ir.Expr) bool {
		oid := e.Type().OID
		if s, ok := e.(*ir.Subscript); ok && !types.IsArray(oid) { // an element is immutable
			if _, param := s.Arg.(*ir.Param); param {
				return false
			}
		}
		_, param := e.(*ir.Param)
		found = found || param && types.IsArray(oid)
		return types.IsArray(oid) || types.IsRow(oid)
	})
	return found
}

// Writes is false.
func (*Computation) Writes() bool { return false }

// Run executes the query.
func (c *Computation) Run(ctx context.Context, limit int) (*plpgsql.Result, error) {
	env := c.env(ctx)
	env.Params = c.vars.Values()
	res, err := Run(ctx, c.query, &env)
	if err != nil {
		return nil, err
	}
	rows := NewSpool(env.Memory)
	for err == nil && (limit == 0 || rows.Len() < limit) {
		var batch []types.Row
		if batch, err = res.Rows.Next(ctx); limit > 0 {
			batch = batch[:min(len(batch), limit-rows.Len())]
		}
		if err == nil {
			err = cmp.Or(interrupted(ctx), rows.Add(batch...))
		}
	}
	if isEOF(err) {
		err = nil
	}
	if err := errors.Join(err, res.Rows.Close()); err != nil {
		return nil, errors.Join(err, rows.Close())
	}
	return &plpgsql.Result{Columns: c.query.Fields(), Rows: rows, Count: int64(rows.Len())}, nil
}

func (e *expression) Value(ctx context.Context) (types.Value, types.Type, error) {
	env := e.env(ctx)
	if env.run = e.compiled; e.borrows {
		env.Params = e.vars.Borrow()
	} else {
		env.Params = e.vars.Values()
	}
	v, err := e.eval(&env, nil)
	return v, e.query.Columns[0].Type, err
}

func (e *expression) Declared() types.OID { return e.query.Columns[0].Domain }

func (e *extension) Extends() (param int, fn *builtin.Func) {
	return e.call.Args[0].(*ir.Param).N, e.call.Fn
}

func (e *extension) Operand(ctx context.Context) (types.Value, error) {
	v, _, err := e.operand.Value(ctx)
	return v, err
}
