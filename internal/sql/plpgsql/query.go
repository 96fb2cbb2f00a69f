package plpgsql

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// query is an expression or a SQL statement of a body, with its cached plans.
type query struct {
	parsed sql.Parsed
	scope  *scope
	plans  []*cachedPlan // the newest last
}

// cachedPlan is a plan for one combination of variable types.
type cachedPlan struct {
	Query
	epoch   Epoch
	vars    *Bindings
	trigger types.OID // whose transition tables its names may mean
}

// plansMax bounds the plans of a query: a trigger function needs one for each table that it serves.
const plansMax = 32

// plan returns a plan of q for the frame's variables.
func (f *frame) plan(q *query) (*cachedPlan, error) {
	epoch, trigger := f.in.host.Epoch(), types.OID(0)
	if f.firing != nil && f.firing.Trigger.OldTable+f.firing.Trigger.NewTable != "" {
		trigger = f.firing.Trigger.OID
	}
	for _, p := range q.plans {
		if p.epoch == epoch && p.trigger == trigger && p.vars.callCollation == f.routine.Collation && p.vars.fits(f) {
			return p, nil
		}
	}
	p := &cachedPlan{epoch: epoch, trigger: trigger, vars: &Bindings{frame: f, scope: q.scope, stored: f.routine.Standard != "", callCollation: f.routine.Collation}}
	var err error
	if p.Query, err = f.in.host.Prepare(f.ctx, q.parsed, p.vars); err != nil {
		return nil, withoutPosition(err)
	}
	p.vars.frame = nil
	if p.Writes() && f.routine.Volatility != 'v' {
		command, _, _ := strings.Cut(sql.Print(q.parsed.Statement), " ")
		return nil, types.Errorf("0A000", "%s is not allowed in a non-volatile function", command)
	}
	q.plans = slices.DeleteFunc(q.plans, func(old *cachedPlan) bool { return old.epoch.Catalog != epoch.Catalog })
	q.plans = append(q.plans[max(0, len(q.plans)+1-plansMax):], p)
	f.in.cached().bytes = 0
	return p, nil
}

// bind makes the plan read a frame's variables, and returns the frame to restore: a recursive call
// uses the same plan.
func (p *cachedPlan) bind(f *frame) (previous *frame) {
	previous, p.vars.frame = p.vars.frame, f
	return previous
}

// runQuery executes a statement. The caller closes the result.
func (f *frame) runQuery(q *query, limit int) (*Result, error) {
	p, err := f.plan(q)
	if err != nil {
		return nil, err
	}
	defer p.bind(p.bind(f))
	res, err := p.run(f.ctx, limit)
	if err != nil && f.routine.Language != "sql" {
		return nil, withContext(withoutPosition(err), `SQL statement "`+q.parsed.Text+`"`)
	}
	return res, err
}

// close releases the rows. They have been read or are not wanted, so an error changes nothing.
func (r *Result) close() {
	if r.Rows != nil {
		_ = r.Rows.Close()
	}
	if r.Locked != nil {
		r.Locked.Close()
	}
}

// first returns the first row, or nil.
func (r *Result) first() (types.Row, error) {
	if r.Rows == nil || r.Rows.Len() == 0 {
		return nil, nil
	}
	return r.Rows.Row(0)
}

// errStop ends eachRow early.
var errStop = errors.New("stop")

func (f *frame) eachRow(res *Result, visit func(types.Row) error) error {
	for i := 0; res.Rows != nil && i < res.Rows.Len(); i++ {
		row, err := res.Rows.Row(i)
		if err == nil {
			err = cmp.Or(f.in.host.Interrupted(f.ctx), visit(row))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// value evaluates an expression.
func (f *frame) value(q *query) (types.Value, types.Type, error) {
	v, typ, _, err := f.declaredValue(q)
	return v, typ, err
}

// declaredValue is value, and also returns the declared type.
func (f *frame) declaredValue(q *query) (v types.Value, typ types.Type, has types.OID, err error) {
	p, err := f.plan(q)
	if err != nil {
		return types.Null, typ, 0, err
	}
	if e, ok := p.Query.(Expression); ok {
		defer p.bind(p.bind(f))
		v, typ, err = e.Value(f.ctx)
		return v, typ, e.Declared(), err
	}
	res, err := f.runQuery(q, 2)
	if err != nil {
		return types.Null, typ, 0, err
	}
	defer res.close()
	switch {
	case len(res.Columns) != 1:
		return types.Null, typ, 0, types.Errorf("42601", "query returned %d columns", len(res.Columns))
	case res.Count > 1:
		return types.Null, typ, 0, types.Errorf("21000", "query returned more than one row")
	}
	row, err := res.first()
	if row == nil {
		return types.Null, res.Columns[0].Type, res.Columns[0].Domain, err
	}
	return row[0], res.Columns[0].Type, res.Columns[0].Domain, nil
}

// valueAs evaluates an expression and converts it.
func (f *frame) valueAs(q *query, oid types.OID) (types.Value, error) {
	v, typ, err := f.value(q)
	if err != nil {
		return v, err
	}
	return f.convert(v, typ, types.T(oid))
}

func (f *frame) holds(q *query) (bool, error) {
	v, err := f.valueAs(q, types.BoolOID)
	return err == nil && v.IsTrue(), err
}

// source is a statement as written, or one that EXECUTE builds.
type source struct {
	static *query
	text   *query
	using  []*query
}

// statements returns the statements of a source and the frame that they run in.
func (f *frame) statements(s source) (*frame, []*query, error) {
	if s.static != nil {
		return f, []*query{s.static}, nil
	}
	text, err := f.valueAs(s.text, types.TextOID)
	if err != nil {
		return nil, nil, err
	}
	if text.IsNull() {
		return nil, nil, types.Errorf("22004", "query string argument of EXECUTE is null")
	}
	vars := make([]variable, len(s.using))
	for i, q := range s.using {
		v := &vars[i]
		if v.value, v.typ.Type, err = f.value(q); err != nil {
			return nil, nil, err
		}
		if v.value.Kind() == types.KindRecord {
			v.shape = shapeOfRecord(v.value)
		}
	}
	parsed, err := sql.Parse(text.AsText())
	if err != nil {
		return nil, nil, withoutPosition(err)
	}
	queries, names := make([]*query, len(parsed)), positionalScope(len(vars))
	for i, p := range parsed {
		queries[i] = &query{parsed: p, scope: names}
	}
	return f.with(vars), queries, nil
}

// runSource executes a source and returns the result of its last statement.
func (f *frame) runSource(s source, limit int) (*Result, error) {
	if s.static != nil {
		return f.runQuery(f.atCursor(s.static), limit)
	}
	in, queries, err := f.statements(s)
	if err != nil {
		return nil, err
	}
	f.in.atomic++
	defer func() { f.in.atomic-- }()
	res := &Result{}
	for _, q := range queries {
		res.close()
		if res, err = in.runQuery(q, limit); err != nil {
			return nil, err
		}
	}
	return res, nil
}

// runRows is runSource for a statement that has to return rows.
func (f *frame) runRows(s source, limit int) (*Result, error) {
	res, err := f.runSource(s, limit)
	if err == nil && res.Columns == nil {
		res.close()
		return nil, types.Errorf("42P11", "cannot open a statement that returns no rows as a cursor")
	}
	return res, err
}

func (f *frame) setFound(found bool) { f.vars[f.program.found.index].value = types.Bool(found) }

// sqlCommand is a SQL statement, PERFORM or EXECUTE.
type sqlCommand struct {
	position
	source
	into    []target
	strict  bool
	perform bool
}

func (s *sqlCommand) run(f *frame) (flow, error) {
	limit, selects := 0, false
	if s.static != nil {
		_, selects = s.static.parsed.Statement.(*sql.Select)
	}
	if s.into != nil {
		if limit = 1; s.strict {
			limit = 2
		}
	}
	res, err := f.runSource(s.source, limit)
	if err != nil {
		return flowNext, err
	}
	defer res.close()
	f.count = res.Count
	if s.static != nil && countsRows(s.static.parsed.Statement) {
		f.setFound(res.Count > 0)
	}
	switch {
	case s.into != nil:
		return flowNext, s.store(f, res, s.strict || s.static != nil && !selects)
	case res.Columns == nil, s.perform, s.static == nil:
		return flowNext, nil
	}
	if call, ok := s.static.parsed.Statement.(*sql.Call); ok {
		return flowNext, f.storeOutputs(call, s.static.scope, res)
	}
	e := types.Errorf("42601", "query has no destination for result data")
	if selects {
		e = e.WithHint("If you want to discard the results of a SELECT, use PERFORM instead.")
	}
	return flowNext, e
}

func countsRows(stmt sql.Statement) bool {
	switch stmt.(type) {
	case *sql.Select, *sql.Insert, *sql.Update, *sql.Delete, *sql.Merge:
		return true
	}
	return false
}

// store carries out INTO; single refuses a second row.
func (s *sqlCommand) store(f *frame, res *Result, single bool) error {
	switch {
	case res.Columns == nil:
		return types.Errorf("42601", "INTO used with a command that cannot return data")
	case res.Count == 0 && s.strict:
		return types.Errorf("P0002", "query returned no rows")
	case res.Count > 1 && single:
		return types.Errorf("P0003", "query returned more than one row").WithHint("Make sure the query returns a single row, or use LIMIT 1.")
	}
	row, err := res.first()
	if err != nil {
		return err
	}
	return f.assignRow(s.into, row, shapeOfFields(res.Columns))
}

// storeOutputs assigns the outputs of a procedure to the variables that were passed for them.
func (f *frame) storeOutputs(call *sql.Call, names *scope, res *Result) error {
	row, err := res.first()
	if err != nil {
		return err
	}
	for i, at := range res.Outputs {
		var t target
		if at >= 0 {
			if ref, ok := call.Func.Args[at].(*sql.ColumnRef); ok {
				t.decl, t.field = names.resolve(ref.Parts)
			}
		}
		if t.decl == nil || t.decl.constant {
			return types.Errorf("42601", "procedure parameter %q is an output parameter but corresponding argument is not writable", res.Columns[i].Name)
		}
		if err := f.assign(t, row[i], res.Columns[i].Type, res.Columns[i].Domain); err != nil {
			return err
		}
	}
	return nil
}

// endTransaction is COMMIT or ROLLBACK.
type endTransaction struct {
	position
	commit, chain bool
}

func (s *endTransaction) run(f *frame) (flow, error) {
	if f.in.atomic > 0 {
		return flowNext, types.Errorf("2D000", "invalid transaction termination")
	}
	for _, c := range f.in.loops {
		if err := c.hold(); err != nil {
			return flowNext, err
		}
	}
	return flowNext, f.in.host.EndTransaction(f.ctx, s.commit, s.chain)
}
