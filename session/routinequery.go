package session

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/monitor/workload"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plpgsql"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// routineQuery is a query of a routine that the engine runs.
type routineQuery struct {
	host      *routineHost
	statement *prepared
	keyed     *routineQuery // the same with row keys; nil until a loop needs it
}

func (q *routineQuery) Writes() bool { return !q.statement.entry.query.ReadOnly }

// Bytes implements plpgsql.Sized.
func (q *routineQuery) Bytes() int64 { return q.statement.entry.query.Bytes() }

// RunForLoop implements plpgsql.Looped.
func (q *routineQuery) RunForLoop(ctx context.Context) (*plpgsql.Result, error) {
	if !mayLockRows(q.statement) {
		return q.Run(ctx, 0)
	}
	if q.keyed == nil {
		q.keyed = &routineQuery{host: q.host, statement: q.statement.withRowKeys()}
	}
	return q.keyed.Run(ctx, 0)
}

// inBlock reports whether the client's transaction keeps routines from ending it.
func (h *routineHost) inBlock() bool {
	s := h.session
	if s.standIn.active { // the router's transaction may be a block although the client's is none
		return !s.standIn.request.OutsideBlock
	}
	return s.tx.state != implicit || s.tx.several
}

func (q *routineQuery) Run(ctx context.Context, limit int) (*plpgsql.Result, error) {
	s := q.host.session
	q.host.nest()
	po := &portal{statement: q.statement, internal: true, whole: true}
	if err := s.open(ctx, po); err != nil {
		return nil, err
	}
	planned := po.statement.entry.query
	res := &plpgsql.Result{Columns: planned.Fields(), Rows: q.host.NewRows()}
	skipped := int64(0)
	if po.locks != nil { // it outlives the portal
		skipped = po.locks.keys.Skip
		res.Columns, res.Locked, res.InBlock = res.Columns[:len(po.columns)], po.locks, q.host.inBlock()
		po.locks = nil
	}
	var err error
	for more := true; more && err == nil; {
		var row types.Row
		if row, more, err = po.rows.next(ctx); more && (limit == 0 || res.Rows.Len() < limit) {
			err = res.Rows.Add(row)
		}
		more = more && (planned.Target != nil || res.Rows.Len() != limit)
	}
	if err = s.finish(po, err); err != nil {
		if res.Locked != nil {
			res.Locked.Close()
		}
		return nil, errors.Join(err, res.Rows.Close())
	}
	workloadRecorder{s}.ofRoutine(po.statement)
	if res.Count = max(0, int64(res.Rows.Len())-skipped); planned.Kind != "SELECT" {
		res.Count = po.result.Count()
	}
	return res, nil
}

// routineCommand is a statement of a routine that is not a query.
type routineCommand struct {
	host      *routineHost
	statement *prepared
}

func (c *routineCommand) Writes() bool {
	switch c.statement.parsed.Statement.(type) {
	case *sql.DeclareCursor, *sql.Fetch, *sql.CloseCursor, *sql.Show, *sql.Explain, *sql.Call:
		return false
	}
	return true
}

func (c *routineCommand) Run(ctx context.Context, _ int) (*plpgsql.Result, error) {
	s := c.host.session
	c.host.nest()
	out := &collector{session: s, result: &plpgsql.Result{Rows: c.host.NewRows()}}
	if !runsRoutine(c.statement.parsed.Statement) { // those may end the transaction
		several := s.tx.several
		s.tx.several = true
		defer func() { s.tx.several = several }()
	}
	po := &portal{statement: c.statement, internal: true}
	tag, err := s.run(ctx, po, 0, out)
	if s.portals.discard(po); err != nil {
		return nil, errors.Join(err, out.result.Rows.Close())
	}
	count, _ := strconv.ParseInt(tag[strings.LastIndexByte(tag, ' ')+1:], 10, 64) // 0 for a tag without one
	out.result.Count = max(count, int64(out.result.Rows.Len()))
	return out.result, nil
}

// collector takes what a statement of a routine would send to the client.
type collector struct {
	silent
	session *Session
	result  *plpgsql.Result
}

func (c *collector) RowDescription(columns []pgwire.Column) error {
	c.result.Columns = []builtin.Field{}
	for _, column := range columns {
		c.result.Columns = append(c.result.Columns, builtin.Field{Name: column.Name, Type: column.Type})
	}
	return nil
}

func (c *collector) DataRow(row types.Row) error { return c.result.Rows.Add(row) }

// RawDataRow reads back a row that was printed because it has names of catalog objects.
func (c *collector) RawDataRow(cells [][]byte) (err error) {
	row := make(types.Row, len(cells))
	for i, cell := range cells {
		if cell != nil && err == nil {
			row[i], err = c.session.inputContext().Input(c.result.Columns[i].Type, string(cell))
		}
	}
	return cmp.Or(err, c.DataRow(row))
}

// doBlock is DO.
func doBlock(ctx context.Context, s *Session, x *sql.Do) error {
	switch {
	case x.Language == "sql", x.Language == "c", x.Language == "internal":
		return types.Errorf("0A000", "language %q does not support inline code execution", x.Language)
	case x.Language != "plpgsql":
		return types.Errorf("42704", "language %q does not exist", x.Language)
	case s.inner():
		return types.Errorf("0A000", "a router's session cannot run DO")
	}
	s.tx.only = false
	s.builtinContext() // notes the statement's time
	return routinesOf(s).Do(ctx, x.Body)
}

// bindProcedure binds a CALL of a user's procedure; it returns nil for the engine's procedures.
func bindProcedure(s *Session, x *sql.Call, st *prepared) (*binder.ProcedureCall, error) {
	if name := x.Func.Name; s.inner() || len(name) > 1 && name[len(name)-2] == "helios" {
		return nil, s.standIn.forbid("calls a procedure of the engine")
	}
	bind := func() (*binder.ProcedureCall, error) {
		env := s.bindEnv(st.declared)
		st.bindIn(&env)
		return binder.BindCall(x.Func, env)
	}
	version := s.catalog().Version()
	call, err := bind()
	if call == nil {
		if refusal := s.standIn.forbid("names what the shard does not know"); refusal != nil {
			return nil, refusal
		}
		again, unbound := s.renewed(cmp.Or[error](err, types.Errorf("42883", "procedure %s does not exist", x.Func.Name.String())), version)
		switch {
		case again:
			call, err = bind()
		case types.CodeOf(unbound) == "57P03" && (err != nil || !hasProcedure(s.engine, x.Func.Name)):
			return nil, unbound
		}
	}
	return call, positioned(err, st.parsed, st.text)
}

// procedureColumns describes the row of a procedure's outputs; nil if it has none.
func procedureColumns(call *binder.ProcedureCall) (out []pgwire.Column) {
	for _, c := range call.Routine.Columns {
		out = append(out, pgwire.Column{Name: c.Name, Type: c.Type})
	}
	return out
}

// callProcedure runs a user's procedure and sends the row of its outputs.
func callProcedure(ctx context.Context, s *Session, x *sql.Call, call *binder.ProcedureCall, po *portal, w pgwire.ResultWriter) (err error) {
	s.tx.only = false
	env := s.execEnv(po.statement.values(po.params))
	args := make([]types.Value, len(call.Args))
	for i, e := range call.Args {
		if !call.Routine.Params[i].Input() {
			continue
		}
		if args[i], err = exec.EvalConst(ctx, e, env); err != nil {
			return err
		}
	}
	outputs, err := env.Routines.Call(ctx, call.Routine, args)
	if err != nil || call.Routine.Columns == nil {
		return err
	}
	if c, ok := w.(*collector); ok {
		c.result.Outputs = outputArguments(x.Func, call.Routine)
	}
	columns, row := po.columns, make(types.Row, len(call.Routine.Columns))
	if columns == nil {
		columns = procedureColumns(call)
	}
	if !outputs.IsNull() {
		row = outputs.AsRecord()
	}
	if err := w.RowDescription(columns); err != nil {
		return err
	}
	return s.rowSender(columns, w)(row)
}

// outputArguments returns the position among the written arguments of each output, or -1.
func outputArguments(f *sql.FuncCall, r *catalog.Routine) (out []int) {
	for i, p := range r.Params {
		switch {
		case !p.Output():
		case i < len(f.Args) && (f.ArgNames == nil || f.ArgNames[i] == ""):
			out = append(out, i)
		default:
			out = append(out, slices.IndexFunc(f.ArgNames, func(name string) bool { return name != "" && name == p.Name }))
		}
	}
	return out
}

// bindIn makes the variables of a routine's statement known to the binder.
func (st *prepared) bindIn(env *binder.Env) {
	if st.lifted != nil {
		env.FirstLiteral = st.lifted.first
	}
	if st.variables != nil {
		st.named = &workload.Variables{}
		env.Variables = notedVariables{st.variables, st.named}
	}
}

// values returns the parameters of a statement that has just been planned: a routine's variables,
// or else those given, with its lifted vectors.
func (st *prepared) values(given []types.Value) []types.Value {
	if st.lifted != nil {
		return slices.Concat(given[:len(st.params)], st.lifted.values)
	}
	if st.variables == nil {
		return given
	}
	return st.variables.Values()
}
