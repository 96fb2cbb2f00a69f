package exec

import (
	"context"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/sql/plpgsql"
	"github.com/heliosdb/helios/types"
)

// detachedHost runs routines without a client's session: on a shard for a router, and in index
// expressions. Such routines can compute, but not read tables. They find other functions in their
// own schema or in public.
type detachedHost struct {
	interpreter *plpgsql.Interpreter
	catalog     *catalog.Catalog
	path        []string
	pathText    string
	functions   builtin.Context
	memory      Memory
	variables   Variables
	author      types.OID // whose privileges the running routine's statements need; 0 if its caller has checked them
	steps       int       // left for this call; negative if a statement's context bounds it
}

// detachedSteps bounds the iterations and calls of a routine that no statement can cancel.
const detachedSteps = 10_000_000

func newDetachedHost(r *catalog.Routine) *detachedHost {
	h := &detachedHost{catalog: r.Catalog, path: []string{r.Schema, "public"}}
	h.interpreter = plpgsql.New(h)
	return h
}

// begin prepares a call and returns its context. An index keeps the environment that it was
// compiled in, whose context has ended long since.
func (h *detachedHost) begin(env *Env) context.Context {
	h.functions, h.memory, h.steps = builtin.Context{Ctx: context.Background(), Labels: h.catalog}, env.Memory, detachedSteps
	if env.Builtin.Settings != nil {
		h.functions, h.steps = *env.Builtin, -1
	}
	h.functions.SearchPath = h.path
	return h.functions.Ctx
}

func (h *detachedHost) Catalog() *catalog.Catalog { return h.catalog }
func (h *detachedHost) Context() *builtin.Context { return &h.functions }
func (h *detachedHost) Epoch() plpgsql.Epoch {
	return plpgsql.Epoch{Catalog: h.catalog, Settings: h.pathText}
}
func (h *detachedHost) NewRows() plpgsql.Rows { return NewSpool(h.memory) }
func (h *detachedHost) Notice(*types.Error)   {}

func (h *detachedHost) Reserve(bytes int64) error {
	if m := h.memory; m.Claim != nil && m.Work != nil && m.Work.Limit() > 0 && h.steps < 0 { // its statement can wait
		return m.Reserve(bytes)
	}
	return h.variables.Reserve(h.memory.Work, bytes)
}

func (h *detachedHost) Type(name sql.TypeName, ofColumn bool) (catalog.TypeRef, error) {
	return binder.ResolveDeclared(name, ofColumn, h.catalog, h.functions.SearchPath)
}

func errDetached() error {
	return types.Errorf("0A000", "a function that runs on a shard cannot read tables or run commands").
		WithHint("Functions in indexes and generated columns, and in checks of existing rows, may only compute.")
}

func (h *detachedHost) Prepare(_ context.Context, stmt sql.Parsed, vars *plpgsql.Bindings) (plpgsql.Query, error) {
	if _, ok := stmt.Statement.(*sql.Select); !ok {
		return nil, errDetached()
	}
	env := binder.Env{Catalog: h.catalog, SearchPath: h.functions.SearchPath, Builtin: &h.functions, Variables: vars}
	if h.author != 0 {
		described := env
		described.Meanings, described.Describes = &binder.Meanings{}, true
		_, _ = plan.Bind(stmt.Statement, described) // the next call reports errors
		if err := described.Meanings.MayExecute(h.catalog, h.author); err != nil {
			return nil, err
		}
	}
	q, err := plan.Bind(stmt.Statement, env)
	if err != nil {
		return nil, err
	}
	if len(q.Relations) > 0 {
		return nil, errDetached()
	}
	return NewComputation(q, vars, func(context.Context) Env {
		return Env{Builtin: &h.functions, Memory: h.memory, Routines: h.interpreter}
	})
}

// Authorize lets a volatile routine use the role of the statement that calls it. Any other runs as no
// role, and can change nothing: indexes, generated columns and partition keys are also computed by
// background work, ANALYZE and restores, whose sessions are a superuser's.
func (h *detachedHost) Authorize(f *catalog.Function, run func() error) error {
	outer := h.author
	defer func() { h.author = outer }()
	if h.author = 0; !f.Computes { // the catalog does not list its calls, which may be dynamic
		h.author = f.Owner
	}
	if f.Volatility == 'v' || h.interpreter.Running() && h.functions.SetSetting == nil {
		return run()
	}
	set, objects := h.functions.SetSetting, h.functions.Catalog
	defer func() { h.functions.SetSetting, h.functions.Catalog = set, objects }()
	if h.functions.SetSetting = nil; objects != nil {
		h.functions.Catalog = readOnlyCatalog{objects}
	}
	return run()
}

// readOnlyCatalog refuses the catalog functions that have side effects.
type readOnlyCatalog struct{ builtin.Catalog }

func (readOnlyCatalog) Nextval(types.OID) (int64, error)    { return 0, errDetached() }
func (readOnlyCatalog) Setval(types.OID, int64, bool) error { return errDetached() }

func (c readOnlyCatalog) Call(ctx context.Context, function string, args []types.Value) ([]types.Row, bool, error) {
	if slices.ContainsFunc(builtin.FuncsByName(function), func(f *builtin.Func) bool { return f.Volatility == 'v' }) {
		return nil, true, errDetached()
	}
	return c.Catalog.Call(ctx, function, args)
}

// Enter applies the settings that computations can depend on.
func (h *detachedHost) Enter(_ context.Context, f *catalog.Function) (leave func(), err error) {
	functions, pathText := h.functions, h.pathText
	for _, s := range f.Settings {
		switch strings.ToLower(s.Name) {
		case "search_path":
			h.functions.SearchPath, h.pathText = s.Names(), s.Value
		case "timezone":
			if h.functions.Location, err = types.LoadLocation(s.Value); err != nil {
				return nil, err
			}
			h.functions.SetTime(h.functions.TxnStart, h.functions.Now) // drops the cached zone
		}
	}
	return func() { h.functions, h.pathText = functions, pathText }, nil
}

func (h *detachedHost) Subtransaction(_ context.Context, run func() error) (failure, err error) {
	return run(), nil
}

func (h *detachedHost) EndTransaction(context.Context, bool, bool) error { return errDetached() }

func (h *detachedHost) Interrupted(ctx context.Context) error {
	if h.steps == 0 {
		return types.Errorf("54000", "a function in an index exceeded %d steps", detachedSteps)
	}
	h.steps--
	return interrupted(ctx)
}
