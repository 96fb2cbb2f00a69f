package binder

import (
	"cmp"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Statement is a statement with its names and types resolved, before any rewrite.
type Statement struct {
	Root ir.Node
	// Env is the environment as the binder has completed it, for the later phases.
	Env          Env
	ParamTypes   []types.OID         // as given or inferred
	Relations    []*catalog.Relation // all that it reads or writes, views expanded
	Permissions  []*Permission
	Dependencies []types.OID // see catalog.Dependencies
	Volatile     bool        // it calls a volatile function
	StoredEffect string      // see binder.noteCall
	OfServer     bool        // it calls one about the server that the client is connected to
	Barriers     bool        // the plan has security barriers, which the optimizer must lower
	RowKeys      *ir.RowKeys // nil unless Env.RowKeys has added columns
}

// Bind binds a query or a writing statement. Errors carry PostgreSQL's SQLSTATE and, as
// Position, the byte offset in the statement plus one.
func Bind(stmt sql.Statement, env Env, w *ir.Budget) (Statement, error) {
	b := newBinderWithin(env, w)
	var dependencies *catalog.Dependencies
	b.env.Catalog, dependencies = env.Catalog.Recording()
	if env.RowKeys {
		b.keyed, _ = stmt.(*sql.Select)
	}
	root, err := b.statement(stmt)
	b.env.Catalog = env.Catalog
	if err = cmp.Or(env.Catalog.CheckLabels(b.relations), err); err != nil {
		return Statement{}, err
	}
	if err := env.checkLiterals(root); err != nil {
		return Statement{}, err
	}
	params, err := b.paramTypes()
	if err != nil {
		return Statement{}, err
	}
	var keys *ir.RowKeys
	if root = b.fillParams(root); b.keyed != nil {
		root, keys = withRowKeys(root)
	}
	return Statement{
		Root: root, RowKeys: keys, Env: b.env, ParamTypes: params,
		Relations: b.relations, Permissions: b.permissions, Dependencies: dependencies.End(),
		Volatile: b.volatile, StoredEffect: b.storedEffect, OfServer: b.ofServer, Barriers: b.barriers,
	}, nil
}

// BindExpr binds an expression over one relation's columns in order (position i of
// Rel.Columns is Column i), as CHECK, generated columns and index expressions need.
// With rel nil no columns are known: a DEFAULT. The result has the wanted type by
// assignment cast, unless want is 0.
func BindExpr(e sql.Expr, rel *catalog.Relation, want types.Type, env Env) (ir.Expr, error) {
	k := newBinder(env).topBlock()
	if rel != nil {
		k.scope, k.b.overRow = rowScope(rel), true
	}
	return k.alone(e, want)
}

// BindArgument binds what stands for itself in a command, as BindExpr does without a relation;
// subqueries are refused. what names the place, such as "EXECUTE parameter".
func BindArgument(e sql.Expr, what string, want types.Type, env Env) (ir.Expr, error) {
	k := newBinder(env).topBlock()
	k.clause, k.b.queryless = clause(what+"s"), what
	return k.alone(e, want)
}

// BindCopyCondition binds the WHERE of COPY FROM over a row of rel.
func BindCopyCondition(where sql.Expr, rel *catalog.Relation, env Env) (ir.Expr, error) {
	k := newBinder(env).topBlock()
	k.scope, k.clause, k.b.queryless = rowScope(rel), clauseCopy, "COPY FROM WHERE condition"
	cond, err := k.condition(where, "WHERE")
	if err != nil {
		return nil, err
	}
	return k.b.fold(cond), nil
}

// alone binds an expression that is all there is to bind.
func (k *block) alone(e sql.Expr, want types.Type) (ir.Expr, error) {
	x, err := k.expr(e)
	if err != nil {
		return nil, err
	}
	if want.OID == 0 {
		x = k.settle(x)
	} else if x, err = k.assign(x, want, ""); err != nil {
		return nil, err
	}
	if _, err := k.b.paramTypes(); err != nil {
		return nil, err
	}
	x = k.b.fold(k.b.fillParam(x))
	return x, k.b.budget.Err
}

// binder binds one statement.
type binder struct {
	env       Env
	params    []types.OID // inferred so far; 0 unknown
	relations []*catalog.Relation
	volatile  bool
	ofServer  bool
	barriers  bool // the plan has one
	overRow   bool // it binds an expression over a relation's row, such as an index's
	inRule    bool // see ofRule

	storedEffect string      // see noteCall
	keyed        *sql.Select // the statement, under Env.RowKeys

	permissions []*Permission
	as          types.OID // Permission.As of what is bound now
	viewed      int       // views around what is bound now

	queryless string // the place where there can be no subquery, "" elsewhere

	written, repeats, views int // expressions bound so far, nodes beyond them, views read

	fieldDomains map[ir.Expr][]types.OID         // of records, and of arrays of them
	wholeRows    map[*sql.ColumnRef][]scopeCol   // the columns of the rows of FROM that are named as values
	typedViews   map[types.OID]*catalog.Relation // see withQueryDomains

	budget     *ir.Budget
	collations collations
	domains    map[sql.Expr]types.OID // of the calls and subqueries that have one
	depth      int
	names      names                      // nil outside the body of a routine
	securing   []*catalog.Relation        // the tables whose policies' subqueries are being bound
	inlining   []types.OID                // the functions whose bodies are being bound
	inlined    int                        // calls replaced so far
	literals   map[*ir.Const]*sql.Literal // the source of each untyped literal
}

// maxDepth bounds the nesting of expressions and queries, with the chains that the parser accepts.
const maxDepth = 6000

// newBinder returns a binder with a budget of its own, for what is bound outside of a statement.
func newBinder(env Env) *binder {
	b := newBinderWithin(env, &ir.Budget{})
	b.budget.Ctx = b.env.Builtin.Ctx
	return b
}

func newBinderWithin(env Env, w *ir.Budget) *binder {
	env.Builtin = env.Builtin.WithLabels(env.Catalog)
	b := &binder{env: env, budget: w, literals: make(map[*ir.Const]*sql.Literal)}
	if order, _ := env.Catalog.OrderOf(""); !order.Bytewise() {
		b.collations.linguistic = true
	}
	if env.Variables != nil {
		b.names = parameterNames{env.Variables}
		if v, ok := env.Variables.(storedBody); ok && v.Stored() {
			b.env.Kept = true
		}
	}
	b.params = append(b.params, env.ParamTypes...)
	for i, p := range b.params {
		if p == types.UnknownOID {
			b.params[i] = 0
		}
	}
	return b
}

// block is one query block: a SELECT without its set operations, or a writing statement.
type block struct {
	b         *binder
	frame     *frame
	scope     *scope
	hidden    *scope // FROM items that exist but cannot be named here
	enclosing *block // its hidden items explain errors; nil at the top
	ctes      *cteScope
	clause    clause
	locks     []sql.Locking // FOR UPDATE and its like
	recurs    bool          // FROM has the recursive query that the block is part of
	around    *sql.Select   // the query of FROM; nil when it is another statement

	aggs       []ir.AggCall
	aggKeys    map[string]int
	inAgg      bool
	windows    []windowUse
	named      []sql.Window // WINDOW clause
	sets       []ir.Expr    // set-returning calls of the select list
	setOK      bool
	subqueries subqueries
	// refusedSet tells that a set-returning call stood where none may.
	refusedSet bool
}

// clause is the part of a statement being bound; its text serves error messages.
type clause string

const (
	clauseSelect     clause = "SELECT"
	clauseWhere      clause = "WHERE"
	clauseOn         clause = "JOIN conditions"
	clauseGroupBy    clause = "GROUP BY"
	clauseHaving     clause = "HAVING"
	clauseOrderBy    clause = "ORDER BY"
	clauseDistinctOn clause = "DISTINCT ON"
	clauseLimit      clause = "LIMIT"
	clauseOffset     clause = "OFFSET"
	clauseFrom       clause = "functions in FROM"
	clauseValues     clause = "VALUES"
	clauseReturning  clause = "RETURNING"
	clauseSet        clause = "UPDATE"
	clauseExpression clause = "this expression"
	clauseFilter     clause = "FILTER"
	clauseWindow     clause = "window definitions"
	clauseCopy       clause = "COPY FROM WHERE conditions"
	clauseMergeWhen  clause = "MERGE WHEN conditions"
	clauseRows       clause = "ROWS"
	clauseRange      clause = "RANGE"
	clauseGroups     clause = "GROUPS"
)

func (c clause) aggregates() bool {
	return c == clauseSelect || c == clauseHaving || c == clauseOrderBy || c == clauseDistinctOn || c == clauseWindow
}

func (c clause) windows() bool {
	return c == clauseSelect || c == clauseOrderBy || c == clauseDistinctOn
}

func (b *binder) topBlock() *block {
	return &block{b: b, frame: &frame{}, clause: clauseExpression}
}

// inner is a block in the same frame: a subquery in FROM, an arm of a set operation.
func (k *block) inner() *block {
	return &block{b: k.b, enclosing: k, frame: k.frame, ctes: k.ctes, clause: clauseSelect}
}

// framed is a block with a frame of its own, whose outer names are found by up.
func (k *block) framed(up func(sql.Name) (*scopeCol, error)) *block {
	return &block{b: k.b, enclosing: k, frame: &frame{up: up, parent: k.frame}, ctes: k.ctes, clause: clauseSelect}
}

func (b *binder) statement(stmt sql.Statement) (ir.Node, error) {
	k := b.topBlock()
	return k.statement(stmt, true)
}

// statement binds a query or a writing statement; settle gives unknown columns type text.
func (k *block) statement(stmt sql.Statement, settle bool) (ir.Node, error) {
	switch s := stmt.(type) {
	case *sql.Select:
		return k.query(s, settle)
	case *sql.Insert:
		return k.with(s.With, func() (ir.Node, error) { return k.insert(s) })
	case *sql.Update:
		return k.with(s.With, func() (ir.Node, error) { return k.update(s) })
	case *sql.Delete:
		return k.with(s.With, func() (ir.Node, error) { return k.delete(s) })
	case *sql.Merge:
		return k.with(s.With, func() (ir.Node, error) { return k.merge(s) })
	}
	if s, ok := stmt.(*sql.Unsupported); ok {
		return nil, types.Errorf("0A000", "%s is not supported", s.What)
	}
	return nil, types.Errorf("0A000", "statement cannot be planned").
		WithHint("Only SELECT, VALUES, INSERT, UPDATE, DELETE and MERGE have a plan.")
}

// paramTypes gives the type of each parameter; 42P18 for one that nothing determined.
func (b *binder) paramTypes() ([]types.OID, error) {
	for i, p := range b.params {
		if p == 0 {
			return nil, types.Errorf("42P18", "could not determine data type of parameter $%d", i+1)
		}
	}
	return b.params, nil
}

// fillParams gives every Param its final type.
func (b *binder) fillParams(n ir.Node) ir.Node {
	n = ir.WithInputs(n, b.fillParams)
	n = ir.MapSubPlans(n, b.fillParams)
	return ir.WithExprs(n, b.fillParam)
}

func (b *binder) fillParam(e ir.Expr) ir.Expr {
	return ir.Map(e, func(x ir.Expr) (ir.Expr, bool) {
		if p, ok := x.(*ir.Param); ok && p.Typ.OID == types.UnknownOID {
			return &ir.Param{N: p.N, Typ: types.T(b.params[p.N-1])}, true
		}
		return nil, false
	})
}

// inferred returns x, or, if x is a parameter that had no type when it was bound, that parameter
// with the type inferred since.
func (b *binder) inferred(x ir.Expr) ir.Expr {
	if p, ok := x.(*ir.Param); ok && b.params[p.N-1] != 0 && !b.env.isLiteral(p.N) {
		return &ir.Param{N: p.N, Typ: types.T(b.params[p.N-1])}
	}
	return x
}

func (b *binder) deeper() error {
	if !b.budget.Live() {
		return b.budget.Err
	}
	b.depth++
	if b.depth > maxDepth {
		return types.Errorf("54001", "stack depth limit exceeded").WithHint("The statement nests too deeply.")
	}
	return nil
}

// relation finds a table or view for reading or writing.
func (b *binder) relation(name sql.Name, at sql.At) (*catalog.Relation, error) {
	if err := b.mayLookIn(name); err != nil {
		return nil, errorAt(err, at)
	}
	resolve := b.env.Catalog.ResolveVisible
	if b.env.Role == 0 || b.env.Checked { // Helios wrote the statement
		resolve = b.env.Catalog.Resolve
	}
	rel, err := resolve(b.env.SearchPath, name)
	if err != nil {
		return nil, errorAt(err, at)
	}
	if rel.Kind == catalog.KindIndex {
		return nil, errorAt(types.Errorf("42809", "%q is an index", rel.Name), at)
	}
	b.uses(rel)
	return rel, nil
}

// mayLookIn refuses names in a schema that the role may not use; names in a view were found
// when it was made.
func (b *binder) mayLookIn(name sql.Name) error {
	if b.env.Role == 0 || b.env.AnySchema || b.viewed > 0 || b.env.Kept && b.env.Fills { // the last is REFRESH
		return nil
	}
	return b.env.Catalog.MayLookIn(b.env.Role, name)
}

func (b *binder) uses(rel *catalog.Relation) {
	for _, r := range b.relations {
		if r == rel {
			return
		}
	}
	b.relations = append(b.relations, rel)
}

// errorAt adds the position of a tree node to an SQL error that has none.
func errorAt(err error, at sql.At) error {
	if err == nil || at < 0 {
		return err
	}
	return types.AsError(err).At(int(at) + 1)
}
