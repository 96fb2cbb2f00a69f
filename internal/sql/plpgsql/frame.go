package plpgsql

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// frame is one call of a routine.
type frame struct {
	in      *Interpreter
	ctx     context.Context
	routine *catalog.Routine
	program *program
	caller  *frame
	vars    []variable
	firing  *Firing // of a trigger function

	started  bool // the arguments have been passed
	measured bool // the stack had room for a call from this frame
	atomic   bool // it is a function, or is called where no transaction may end

	at       *position    // the statement under way
	located  *types.Error // the last error that was given this frame's context
	handling *types.Error // in an exception handler
	label    string       // that EXIT or CONTINUE names
	count    int64        // ROW_COUNT

	result  types.Value
	rows    Rows   // of a call for rows
	columns *shape // of Routine.Columns, once needed
}

// program is a parsed body. It caches plans, so it belongs to one Interpreter.
type program struct {
	function   *catalog.Function
	body       *block   // nil for SQL
	queries    []*query // all expressions and statements; for SQL, the body
	effects    bool     // it has a statement that does more than compute
	prefers    string
	prefersOwn bool // the body has #variable_conflict
	variables  int
	scope      *scope // the parameters and predefined variables
	params     []*declaration
	found      *declaration
	returned   *declaration // $0, if the result is polymorphic
	trigger    *triggerVariables
}

func newProgram(f *catalog.Function) *program {
	p := &program{function: f}
	inputs := 0
	for i, param := range f.Params {
		d := p.newVariable(param.Name)
		p.params = append(p.params, d)
		number := i + 1
		if f.Language == "sql" { // which knows its inputs alone
			if !param.Input() {
				continue
			}
			inputs++
			number = inputs
		}
		p.predefine("$"+strconv.Itoa(number), d)
		p.predefine(param.Name, d)
	}
	p.found = p.newVariable("found")
	if f.Language == "sql" {
		p.prefers = "column"
		return p
	}
	p.predefine("found", p.found)
	if builtin.IsPolymorphic(f.Result.Type.OID) {
		p.returned = p.newVariable("$0")
		p.predefine("$0", p.returned)
	}
	if f.Result.Type.OID == types.TriggerOID {
		p.trigger = newTriggerVariables(p)
	}
	return p
}

func (p *program) newVariable(name string) *declaration {
	p.variables++
	return &declaration{name: name, index: p.variables - 1}
}

func (p *program) predefine(name string, d *declaration) {
	if name != "" {
		p.scope = &scope{up: p.scope, label: p.function.Name, name: name, decl: d}
	}
}

// positionalScope names the first n variables $1 to $n.
func positionalScope(n int) (s *scope) {
	for i := range n {
		name := "$" + strconv.Itoa(i+1)
		s = &scope{up: s, name: name, decl: &declaration{name: name, index: i}}
	}
	return s
}

// with returns a frame with other variables, for a statement that sees none of the routine's.
func (f *frame) with(vars []variable) *frame {
	other := *f
	other.vars = vars
	if t := f.program.trigger; t != nil { // transition tables stay visible
		p, moved := *f.program, *t
		moved.oldTable, moved.newTable = &declaration{index: len(vars)}, &declaration{index: len(vars) + 1}
		other.vars = append(vars, f.vars[t.oldTable.index], f.vars[t.newTable.index])
		other.program, p.trigger = &p, &moved
	}
	return &other
}

// pass assigns the arguments of a call.
func (f *frame) pass(args []types.Value) error {
	r := f.routine
	for i, d := range f.program.params {
		f.vars[d.index] = declared(r.Catalog, r.Types[i])
		if !r.Params[i].Input() && !r.Procedure {
			continue
		}
		if r.Params[i].Input() {
			has := r.Types[i].Declared() // the call has converted the argument, except to a domain or a row type that the routine names
			if has == r.Params[i].Domain || has == r.Params[i].Row {
				has = 0
			}
			if err := f.set(d, args[0], r.Types[i].Type, has); err != nil {
				return err
			}
		}
		args = args[1:]
	}
	if d := f.program.returned; d != nil {
		f.vars[d.index] = declared(r.Catalog, r.Returns)
	}
	return nil
}

// runBody executes a body in PL/pgSQL.
func (f *frame) runBody() error {
	flow, err := f.exec(f.program.body)
	r := f.routine
	switch {
	case err != nil || r.SetOf:
		return err
	case slices.ContainsFunc(r.Params, catalog.Parameter.Output):
		f.result = f.outputs()
	case r.Returns.Type.OID == types.VoidOID:
		f.result = types.Text("")
	case flow != flowReturn && f.firing != nil:
		return types.Errorf("2F005", "control reached end of trigger procedure without RETURN")
	case flow != flowReturn:
		return types.Errorf("2F005", "control reached end of function without RETURN")
	}
	return nil
}

// outputs returns the value that the output parameters make up.
func (f *frame) outputs() types.Value {
	var values []types.Value
	for i, d := range f.program.params {
		if f.routine.Params[i].Output() {
			values = append(values, f.vars[d.index].read())
		}
	}
	if len(values) == 1 && !f.routine.Procedure {
		return values[0]
	}
	return f.resultShape().record(values)
}

func (f *frame) resultShape() *shape {
	if f.columns == nil {
		f.columns = shapeOfColumns(f.routine.Columns)
	}
	return f.columns
}

// valueAsResult evaluates an expression and converts it to the routine's result type.
func (f *frame) valueAsResult(q *query) (types.Value, error) {
	v, typ, has, err := f.declaredValue(q)
	if err != nil {
		return v, err
	}
	return f.asResult(v, typ, has)
}

// variableAsResult converts a variable to the routine's result type. The fields of a record keep their domains.
func (f *frame) variableAsResult(v *variable) (types.Value, error) {
	if v.shape != nil && !v.value.IsNull() && f.routine.Columns != nil && types.IsRow(f.routine.Returns.Type.OID) {
		return f.recordAsResult(v.read(), v.typ.Declared(), v.shape.declared)
	}
	return f.asResult(v.read(), v.typ.Type, v.typ.Declared())
}

// asResult converts a value to the routine's result type.
func (f *frame) asResult(v types.Value, typ types.Type, has types.OID) (types.Value, error) {
	r := f.routine
	switch {
	case f.firing == nil && !types.IsRow(r.Returns.Type.OID):
		v, err := f.convert(v, typ, r.Returns.Type)
		if err == nil && r.Returns.Row != 0 && !v.IsNull() {
			v, err = f.asCheckedRows(v, r.Returns, has)
		}
		if err != nil {
			return v, err
		}
		return v, f.checkDomain(v, r.Returns, has)
	case v.IsNull():
		return v, f.checkDomain(v, r.Returns, has)
	case v.Kind() != types.KindRecord:
		return v, types.Errorf("42804", "cannot return non-composite value from function returning composite type")
	}
	if r.Columns == nil {
		return v, nil
	}
	return f.recordAsResult(v, has, f.resultShape().declaredIf(isRowOf(r.Returns, typ, has)))
}

// recordAsResult converts a record to the routine's result type. fields are the declared types of its fields.
func (f *frame) recordAsResult(v types.Value, has types.OID, fields []types.OID) (types.Value, error) {
	r := f.routine
	switch {
	case r.Columns == nil:
		return v, nil
	case len(v.AsRecord()) != len(r.Columns):
		return v, errColumnCount("returned record type does not match expected record type", len(v.AsRecord()), len(r.Columns))
	}
	v, err := f.reshape(v.AsRecord(), v.RecordTypes(), fields, f.resultShape())
	if err != nil {
		return v, err
	}
	if err := f.checkOutputs(v.AsRecord(), fields); err != nil {
		return v, err
	}
	return v, f.checkDomain(v, r.Returns, has)
}

func errColumnCount(message string, got, want int) error {
	return types.Errorf("42804", "%s", message).
		WithDetail("Number of returned columns (%d) does not match expected column count (%d).", got, want)
}

// rowAsResult converts a row of a query to the routine's result type.
func (f *frame) rowAsResult(row types.Row, s *shape) (types.Value, error) {
	r := f.routine
	if !types.IsRow(r.Returns.Type.OID) || len(row) == 1 && types.IsRow(s.types[0].OID) && (len(r.Columns) != 1 || r.Columns[0].Type.OID != s.types[0].OID) {
		return f.asResult(row[0], s.types[0], declaredAt(s.declared, 0))
	}
	return f.recordAsResult(s.record(row), 0, s.declared)
}

// checkOutputs holds the fields of a result to the domains of the output parameters.
func (f *frame) checkOutputs(fields []types.Value, has []types.OID) error {
	for i, domain := range f.routine.OutputDomains {
		output := catalog.TypeRef{Type: f.routine.Columns[i].Type, Domain: domain}
		if err := f.checkDomain(fields[i], output, declaredAt(has, i)); err != nil {
			return err
		}
	}
	return nil
}

// emit adds a value of the result type to the rows.
func (f *frame) emit(v types.Value) error {
	switch {
	case !f.routine.Spread:
		return f.rows.Add(types.Row{v})
	case v.IsNull():
		return f.rows.Add(make(types.Row, len(f.routine.Columns)))
	}
	return f.rows.Add(v.AsRecord())
}

// runSQL executes a body in SQL. The last statement supplies the result.
func (f *frame) runSQL() error {
	r, queries := f.routine, f.program.queries
	void := r.Returns.Type.OID == types.VoidOID
	if !void && len(queries) == 0 {
		return errResultMismatch(r)
	}
	for i, q := range queries {
		if err := f.sqlStatement(q, i == len(queries)-1 && !void); err != nil {
			return withContext(withoutPosition(err), fmt.Sprintf("SQL function %q statement %d", r.Name, i+1))
		}
	}
	return nil
}

func errResultMismatch(r *catalog.Routine) error {
	return types.Errorf("42P13", "return type mismatch in function declared to return %s", r.Catalog.TypeText(r.Returns, []string{r.Schema}))
}

func (f *frame) sqlStatement(q *query, last bool) error {
	limit := 0
	if last && !f.routine.SetOf {
		limit = 1
	}
	res, err := f.runQuery(q, limit)
	if err != nil {
		return err
	}
	defer res.close()
	if !last {
		return nil
	}
	if len(res.Columns) == 0 || len(res.Columns) > 1 && !types.IsRow(f.routine.Returns.Type.OID) {
		return errResultMismatch(f.routine)
	}
	s := shapeOfFields(res.Columns)
	return f.eachRow(res, func(row types.Row) (err error) {
		if f.result, err = f.rowAsResult(row, s); err != nil || !f.routine.SetOf {
			return err
		}
		return f.emit(f.result)
	})
}

// contextLine describes the statement under way, as a line of an error's context.
func (f *frame) contextLine() string {
	name := "inline_code_block"
	if r := f.routine; r.OID != 0 {
		name = r.Catalog.Signature(r.Function, f.in.host.Context().SearchPath)
	}
	if f.at == nil {
		return fmt.Sprintf("SQL function %q", f.routine.Name)
	}
	return fmt.Sprintf("PL/pgSQL function %s line %d %s", name, f.at.line, f.at.what)
}

// contextMax bounds the context of an error, which grows with each level of a recursion.
const contextMax = 8 << 10

func withContext(err error, line string) *types.Error {
	e := *types.AsError(err)
	switch {
	case e.Where == "":
		e.Where = line
	case len(e.Where) < contextMax:
		e.Where += "\n" + line
	}
	return &e
}

// withoutPosition removes a position, which the client would look for in its own statement.
func withoutPosition(err error) error {
	e := *types.AsError(err)
	e.Position = 0
	return &e
}
