package binder

import (
	"slices"
	"strconv"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// inlineDepth bounds how deeply inlined functions nest; deeper ones are called.
const inlineDepth = 8

// inlineBudget bounds the calls that one statement inlines, since bodies may call several others.
const inlineBudget = 1000

// arguments binds the parameters of an inlined function to the caller's expressions.
type arguments struct {
	function *catalog.Routine
	values   []ir.Expr // over the frame of the call
	frame    *frame
	uses     []int
}

func (*arguments) prefers() string { return "column" }

func (a *arguments) find(k *block, name sql.Name) (ir.Expr, error) {
	if len(name) == 2 && name[0] == a.function.Name {
		name = name[1:]
	}
	for i, p := range a.function.Inputs() {
		if len(name) == 1 && (name[0] == p.Name || name[0] == "$"+strconv.Itoa(i+1)) {
			a.uses[i]++
			x, err := a.inFrame(k.frame, a.values[i])
			if err != nil {
				return nil, err
			}
			return collator{k}.as(x, a.function.Collation), nil
		}
	}
	return nil, nil
}

// inFrame hands an argument down to a subquery of the body.
func (a *arguments) inFrame(f *frame, x ir.Expr) (ir.Expr, error) {
	if f == a.frame || ir.OneValue(x) {
		return x, nil
	}
	if f == nil {
		return nil, types.Errorf("0A000", "the argument is out of reach")
	}
	x, err := a.inFrame(f.parent, x)
	if err != nil {
		return nil, err
	}
	return f.pass(x), nil
}

// inlinableBody returns the only SELECT of a SQL function that may replace a call, or nil.
func inlinableBody(b *binder, call *ir.Call) *sql.Select {
	r := ir.RoutineOf(call.Fn)
	switch {
	case r.Language != "sql", r.Definer, len(r.Settings) > 0, b.env.Meanings != nil, b.env.Defines && r.SetOf,
		len(b.inlining) >= inlineDepth, b.inlined >= inlineBudget, slices.Contains(b.inlining, r.OID),
		r.Result.Type.OID == types.VoidOID, r.Returns.Domain != 0,
		slices.ContainsFunc(r.Types, func(t catalog.TypeRef) bool { return t.Domain != 0 }),
		slices.ContainsFunc(r.Params, func(p catalog.Parameter) bool { return types.IsRow(p.Type.OID) }),
		slices.ContainsFunc(call.Args, func(x ir.Expr) bool { return ir.Immovable(x) || isPlaceholder(x) }):
		return nil
	}
	stmt, _ := sql.ParseOne(r.Source) // a body that does not parse fails when it is called
	q, _ := stmt.(*sql.Select)
	return q
}

// withoutNeedlessChecks returns a call that can be inlined although its parameters have domains, if it passes columns of
// those. PostgreSQL then finds the function as immutable as its body. One that is declared so stays a call, as in stored
// indexes. So does one with any other use of a domain, whose later constraints would keep a dump from being restored.
func (f domainFinder) withoutNeedlessChecks(call *ir.Call, written *sql.FuncCall) *ir.Call {
	r := ir.RoutineOf(call.Fn)
	hasDomains := slices.ContainsFunc(r.Types, func(t catalog.TypeRef) bool { return t.Domain != 0 })
	if !hasDomains || r.Volatility == 'i' || written.ArgNames != nil || ir.AsksForTypes(r) {
		return call
	}
	for i, p := range r.Inputs() {
		if builtin.IsPolymorphic(p.Type.OID) {
			return call
		}
		if p.Domain != 0 && (i >= len(written.Args) || f.ofPassedColumn(written.Args[i], call.Args[i]) != p.Domain) {
			return call
		}
	}
	fn, unchecked := *call.Fn, *r
	unchecked.Types = slices.Clone(r.Types)
	for i := range unchecked.Types {
		unchecked.Types[i].Domain = 0
	}
	fn.Routine = &unchecked
	return &ir.Call{Fn: &fn, Args: call.Args, Typ: call.Typ}
}

// ofPassedColumn returns the domain of an argument that is a table's column, or 0. A printed definition casts it to its base type.
func (f domainFinder) ofPassedColumn(written sql.Expr, bound ir.Expr) types.OID {
	if _, unchanged := bound.(*ir.Column); !unchanged {
		return 0
	}
	if cast, ok := written.(*sql.Cast); ok {
		written = cast.Arg
	}
	return f.k.domainOf(written)
}

// isPlaceholder reports whether an expression has a set-returning call in it, which must stay
// even if the body does not use the argument.
func isPlaceholder(e ir.Expr) bool {
	return ir.AnyExpr(e, func(x ir.Expr) bool { _, ok := x.(*ir.SetRef); return ok })
}

// withArguments runs bind with the names of a function's body in force, and reports whether it
// succeeded. A body that fails to bind is called instead, and then reports its error.
func withArguments(b *binder, a *arguments, bind func() error) bool {
	names, env, as, viewed, queryless, permissions := b.names, b.env, b.as, b.viewed, b.queryless, len(b.permissions)
	b.names, b.as, b.viewed, b.queryless, b.env.Kept = a, 0, 0, "", a.function.Standard != ""
	if env.Checked || env.Kept && env.Role == 0 { // without a client's search path
		b.env.SearchPath = []string{a.function.Schema, "public"}
	}
	b.inlining, b.inlined = append(b.inlining, a.function.OID), b.inlined+1
	err := bind()
	b.inlining = b.inlining[:len(b.inlining)-1]
	b.names, b.env, b.as, b.viewed, b.queryless = names, env, as, viewed, queryless
	if err != nil {
		b.permissions = b.permissions[:permissions]
	}
	return err == nil
}

// inlineValue returns the expression of a SQL function of the form SELECT expression in place of
// its call, or nil. The function's declared volatility must cover that of the expression.
func inlineValue(k *block, call *ir.Call) ir.Expr {
	if call.Fn.SRF || types.IsRow(call.Typ.OID) || k.clause == clauseFrom && k.setOK {
		return nil
	}
	q := inlinableBody(k.b, call)
	if q == nil || len(q.Targets) != 1 || !sql.Equal(q, &sql.Select{Targets: q.Targets}) || HasQuery(q.Targets[0].Expr) {
		return nil
	}
	in := k.b.topBlock()
	in.scope = &scope{}
	a := &arguments{function: ir.RoutineOf(call.Fn), frame: in.frame, uses: make([]int, len(call.Args))}
	for i, x := range call.Args { // placeholders keep the arguments out of the checks below
		a.values = append(a.values, &ir.Column{Index: i, Typ: x.Type(), Name: ""})
	}
	var body ir.Expr
	if !withArguments(k.b, a, func() (err error) {
		if body, err = in.expr(q.Targets[0].Expr); err == nil {
			body, err = in.assign(body, call.Typ, "")
		}
		return err
	}) || body.Type() != call.Typ || !covers(call.Fn.Volatility, body) {
		return nil
	}
	var null []ir.Expr
	for i, x := range call.Args {
		if call.Fn.Strict {
			a.uses[i]++
			null = append(null, &ir.IsNull{Arg: a.values[i]})
		}
		if a.uses[i] > 1 && !cheap(x) {
			return nil
		}
	}
	if len(null) > 0 {
		null = append(null, &ir.Const{Value: types.Bool(false), Typ: ir.BoolType})
		body = &ir.Case{Whens: []ir.When{{Cond: &ir.Or{Args: null}, Result: ir.NullOf(call.Typ)}}, Else: body, Typ: call.Typ}
	}
	c := collator{k}
	if body = ir.Substitute(body, call.Args); c.b.collations.linguistic && isCollatable(call.Typ) {
		return c.noteCopy(body, c.of(call.Args...)) // as the result of the call would have
	}
	return body
}

// cheap reports whether computing an expression again costs next to nothing.
func cheap(e ir.Expr) bool {
	const nodesMax = 4
	nodes := 0
	return !ir.AnyExpr(e, func(x ir.Expr) bool {
		call, ok := x.(*ir.Call)
		nodes++
		return nodes > nodesMax || ok && call.Fn.Routine != nil
	})
}

// covers reports whether an expression is no more volatile than a function declares.
func covers(volatility byte, e ir.Expr) bool {
	return !ir.AnyExpr(e, func(x ir.Expr) bool {
		switch x := x.(type) {
		case *ir.Call:
			return volatility == 'i' && !x.Immutable() || volatility == 's' && x.Fn.Volatility == 'v'
		case *ir.Cast:
			return volatility == 'i' && (!stableCast(x.Arg.Type().OID, x.Typ.OID) || ir.OwnInfluence(x)&builtin.Mutable != 0)
		}
		return false
	})
}

// inlineTable returns the query of a set-returning SQL function in place of its scan, or the scan
// itself. The planner then treats a search inside the function like one written in the statement.
func inlineTable(k *block, scan *ir.FuncScan) ir.Node {
	call, ok := scan.Funcs[0].(*ir.Call)
	if !ok || len(scan.Funcs) > 1 || scan.Ordinality || call.Fn.Routine == nil {
		return scan
	}
	r := ir.RoutineOf(call.Fn)
	if !r.SetOf || r.Strict || r.Volatility == 'v' {
		return scan
	}
	q := inlinableBody(k.b, call)
	if q == nil {
		return scan
	}
	// The body shares the frame for the sake of its arguments, but sees no names around it.
	f := k.frame
	up, knows, aggregate := f.up, f.knows, f.aggregate
	f.up, f.knows, f.aggregate = nil, nil, nil
	defer func() { f.up, f.knows, f.aggregate = up, knows, aggregate }()
	in := &block{b: k.b, frame: f, clause: clauseSelect}
	var out *ir.Project
	a := &arguments{function: r, values: call.Args, frame: f, uses: make([]int, len(call.Args))}
	if !withArguments(k.b, a, func() error {
		n, err := in.query(q, true)
		if err != nil {
			return err
		}
		if len(n.Cols()) != len(scan.Columns) || !ir.ReadOnly(n) || (domainFinder{k}).needChecks(n.Cols(), scan.Columns) {
			return types.Errorf("42P13", "return type mismatch")
		}
		out = ir.PassThrough(n)
		out.Columns = scan.Columns
		for i := 0; i < len(out.Exprs) && err == nil; i++ {
			out.Exprs[i], err = in.assign(out.Exprs[i], scan.Columns[i].Type, "")
		}
		return err
	}) {
		return scan
	}
	return out
}

// needChecks reports whether some columns have to pass the checks of a domain to become the wanted ones.
func (f domainFinder) needChecks(cols, wanted []ir.Col) bool {
	for i, c := range wanted {
		if c.Domain != f.ofColumn(cols[i]) && f.k.b.env.Catalog.Constrains(c.Domain) {
			return true
		}
	}
	return false
}
