// Package plpgsql runs functions, procedures and DO blocks written in PL/pgSQL or SQL.
//
// It parses bodies and executes their control flow. A Host plans and runs each expression and SQL
// statement, with the routine's variables as parameters.
package plpgsql

import (
	"context"
	"errors"
	"slices"
	"weak"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Interpreter runs routines for one session and caches their parsed bodies and plans. It is not
// safe for concurrent use, but a routine may call it again through the Host.
type Interpreter struct {
	host     Host
	cache    *Cache // nil while it is parked
	parked   weak.Pointer[Cache]
	top      *frame // the routine that is running
	depth    int
	memory   account
	triggers int           // trigger functions on the stack
	atomic   int           // functions and exception blocks on the stack, under which no transaction may end
	portals  int           // unnamed cursors opened so far
	loops    []*loopCursor // of the FOR loops under way
}

// Host is where a routine's SQL runs.
type Host interface {
	Catalog() *catalog.Catalog
	// Context serves type conversions.
	Context() *builtin.Context
	// Epoch changes whenever names may resolve differently.
	Epoch() Epoch
	// Type resolves a declared type, or with ofColumn that of a table's column.
	Type(name sql.TypeName, ofColumn bool) (catalog.TypeRef, error)
	// Prepare plans a statement. The Query takes its parameters from vars each time it runs.
	Prepare(ctx context.Context, stmt sql.Parsed, vars *Bindings) (Query, error)
	NewRows() Rows
	// Reserve takes memory for variables from the budget of statements, or with negative bytes returns it.
	Reserve(bytes int64) error
	Notice(*types.Error)
	// Authorize calls run under the role that a routine is to run as, or refuses if nobody has named
	// one. It is the only way into the body of a routine.
	Authorize(f *catalog.Function, run func() error) error
	// Enter applies a routine's SET clauses and SECURITY DEFINER until leave is called.
	Enter(ctx context.Context, f *catalog.Function) (leave func(), err error)
	// Subtransaction calls run and undoes its work if it fails. failure is then run's error; err
	// reports that the transaction cannot go on.
	Subtransaction(ctx context.Context, run func() error) (failure, err error)
	// EndTransaction commits or rolls back, and begins the next transaction.
	EndTransaction(ctx context.Context, commit, chain bool) error
	// Interrupted returns an error once the routine has to stop.
	Interrupted(ctx context.Context) error
}

// Epoch identifies a catalog and the settings that plans depend on.
type Epoch struct {
	Catalog  *catalog.Catalog
	Settings string
}

// Query is a prepared statement.
type Query interface {
	// Writes reports whether the statement changes or locks anything.
	Writes() bool
	// Run executes the statement. It keeps at most limit rows, or all if limit is 0.
	Run(ctx context.Context, limit int) (*Result, error)
}

// Expression is a Query of one value that needs no operators.
type Expression interface {
	Query
	Value(ctx context.Context) (types.Value, types.Type, error)
	// Declared returns the declared type of the value, as package catalog defines it.
	Declared() types.OID
}

// Result is the outcome of a statement.
type Result struct {
	Columns []builtin.Field // nil if the statement returns no rows
	Rows    Rows            // the caller closes them
	Count   int64           // rows returned or changed
	Outputs []int           // of CALL: the argument that each column belongs to

	Locked  LockedRows // of a Looped query that locks rows, or nil; the caller closes it
	InBlock bool       // with Locked: the routine runs in a transaction block
}

// Rows is a list of rows that may spill to disk.
type Rows interface {
	Add(rows ...types.Row) error
	Len() int
	Row(i int) (types.Row, error)
	Close() error
}

// programsMax bounds the cached bodies.
const programsMax = 1024

// New returns an interpreter over a host.
func New(host Host) *Interpreter {
	return &Interpreter{host: host, memory: account{host: host}}
}

// Running reports whether a routine is under way.
func (in *Interpreter) Running() bool { return in.top != nil }

// Functions yields the routines under way, innermost first. A DO block has no owner.
func (in *Interpreter) Functions(yield func(*catalog.Function) bool) {
	for f := in.top; f != nil && yield(f.routine.Function); {
		f = f.caller
	}
}

// TriggerDepth is the number of trigger functions under way.
func (in *Interpreter) TriggerDepth() int { return in.triggers }

// Call runs a function that returns one value, or a procedure, whose outputs form a record.
func (in *Interpreter) Call(ctx context.Context, r *catalog.Routine, args []types.Value) (types.Value, error) {
	if r.Strict && slices.ContainsFunc(args, types.Value.IsNull) {
		return types.Null, nil
	}
	defer in.memory.restore(in.memory.held)
	f, err := in.newFrame(ctx, r)
	if err == nil {
		err = f.pass(args)
	}
	if err == nil {
		err = in.run(f)
	}
	if err != nil {
		return types.Null, err
	}
	return f.result, nil
}

// CallRows runs a function for its rows: those of Routine.Columns if it is Spread, else one value each.
func (in *Interpreter) CallRows(ctx context.Context, r *catalog.Routine, args []types.Value) (Rows, error) {
	defer in.memory.restore(in.memory.held)
	f, err := in.newFrame(ctx, r)
	if err != nil {
		return nil, err
	}
	f.rows = in.host.NewRows()
	if !r.Strict || !slices.ContainsFunc(args, types.Value.IsNull) {
		if err = f.pass(args); err == nil {
			err = in.run(f)
		}
	}
	if err == nil && !r.SetOf {
		err = f.emit(f.result)
	}
	if err != nil {
		return nil, errors.Join(err, f.rows.Close())
	}
	return f.rows, nil
}

// Do runs an anonymous block.
func (in *Interpreter) Do(ctx context.Context, body string) error {
	void := catalog.TypeRef{Type: types.T(types.VoidOID)}
	f := &catalog.Function{Language: "plpgsql", Source: body, Procedure: true, Volatility: 'v', Result: void}
	defer in.memory.restore(in.memory.held)
	frame, err := in.newFrame(ctx, &catalog.Routine{Function: f, Returns: void})
	if err != nil {
		return err
	}
	return in.run(frame)
}

func (in *Interpreter) newFrame(ctx context.Context, r *catalog.Routine) (*frame, error) {
	cache := in.cached()
	p := cache.programs[r.OID]
	if p == nil || p.function != r.Function {
		var err error
		if p, err = compile(r.Function); err != nil {
			return nil, err
		}
		if !p.prefersOwn && r.Language != "sql" {
			p.prefers = preferences[in.setting("plpgsql.variable_conflict")]
		}
		if len(cache.programs) >= programsMax {
			clear(cache.programs)
		}
		if r.OID != 0 {
			cache.programs[r.OID], cache.bytes = p, 0
		}
	}
	f := &frame{in: in, ctx: ctx, routine: r, program: p, vars: make([]variable, p.variables)}
	f.vars[p.found.index] = variable{value: types.Bool(false), typ: plainType(types.BoolOID)}
	return f, nil
}

// setting returns a setting of the session, or "" without one.
func (in *Interpreter) setting(name string) (value string) {
	if c := in.host.Context(); c != nil && c.Settings != nil {
		value, _ = c.Settings(name)
	}
	return value
}

// run executes the body of a frame whose parameters are set.
func (in *Interpreter) run(f *frame) error {
	return in.host.Authorize(f.routine.Function, func() error { return in.runAuthorized(f) })
}

func (in *Interpreter) runAuthorized(f *frame) error {
	if err := in.checkStack(); err != nil {
		return err
	}
	if err := in.host.Interrupted(f.ctx); err != nil {
		return err
	}
	r, atomic := f.routine, 0
	scoped := r.Definer || len(r.Settings) > 0
	if scoped {
		leave, err := in.host.Enter(f.ctx, r.Function)
		if err != nil {
			return err
		}
		defer leave()
	}
	if scoped || !r.Procedure || r.Language == "sql" {
		atomic = 1
	}
	f.caller, in.top, f.started = in.top, f, true
	in.depth, in.atomic = in.depth+1, in.atomic+atomic
	f.atomic = in.atomic > 0
	defer func() { in.top, in.depth, in.atomic = f.caller, in.depth-1, in.atomic-atomic }()
	if r.Language == "sql" {
		return f.runSQL()
	}
	return f.runBody()
}

// Analysis is what the body of a routine shows without being run.
type Analysis struct {
	// Computes and Calls are the fields of catalog.Function.
	Computes bool
	Calls    []string
	// Statements are those of a body in SQL.
	Statements []sql.Statement
}

// Analyze parses the body of a routine.
func Analyze(f *catalog.Function) (Analysis, error) {
	p, err := compile(f)
	if err != nil {
		return Analysis{}, err
	}
	a := Analysis{Computes: !p.effects}
	for _, q := range p.queries {
		a.note(q.parsed.Statement)
		if f.Language == "sql" {
			a.Statements = append(a.Statements, q.parsed.Statement)
		}
	}
	if slices.Sort(a.Calls); !a.Computes {
		a.Calls = nil
	}
	a.Calls = slices.Compact(a.Calls)
	return a, nil
}

func (a *Analysis) note(stmt sql.Statement) {
	sql.Inspect(stmt, func(n any) bool {
		switch n := n.(type) {
		case *sql.Select:
		case sql.Statement, *sql.Table:
			a.Computes = false
		case *sql.FuncCall:
			name := n.Name[len(n.Name)-1]
			a.Calls, a.Computes = append(a.Calls, name), a.Computes && name != "set_config" && name != "ts_stat" && (name != "ts_rewrite" || len(n.Args) == 3)
		case *sql.CurrentValue:
			a.Calls = append(a.Calls, n.Name)
		}
		return a.Computes
	})
}

// Arguments returns the variables of a function in SQL without values, to check its body.
func Arguments(cat *catalog.Catalog, fn *catalog.Function) *Bindings {
	p := newProgram(fn)
	f := &frame{program: p, vars: make([]variable, p.variables)}
	for i, d := range p.params {
		f.vars[d.index] = declared(cat, fn.Params[i].TypeRef)
	}
	return &Bindings{frame: f, scope: p.scope, cat: cat}
}
