package binder

import (
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// expr binds an expression that gives one value: a set-returning function in it is an
// error.
func (k *block) expr(e sql.Expr) (ir.Expr, error) {
	saved := k.setOK
	k.setOK = false
	x, err := k.exprAllowingSet(e)
	k.setOK = saved
	return x, err
}

func (k *block) exprs(list []sql.Expr) ([]ir.Expr, error) {
	out := make([]ir.Expr, len(list))
	for i, e := range list {
		x, err := k.exprAllowingSet(e)
		if err != nil {
			return nil, err
		}
		out[i] = x
	}
	return out, nil
}

// condition binds an expression that must be boolean.
func (k *block) condition(e sql.Expr, what string) (ir.Expr, error) {
	x, err := k.expr(e)
	if err != nil {
		return nil, err
	}
	return k.convert(x, ir.BoolType, "argument of "+what+" must be type boolean, not type %s", e.Pos())
}

// convert coerces x implicitly for a clause that wants one type; message has one %s
// for the type found.
func (k *block) convert(x ir.Expr, want types.Type, message string, pos int) (ir.Expr, error) {
	out, err := k.coerce(x, want, 'a')
	if err != nil {
		if types.CodeOf(err) != "42846" {
			return nil, errorAt(err, sql.At(pos))
		}
		if _, ok := x.(*ir.Const); !ok || x.Type().OID != types.UnknownOID {
			err = types.Errorf("42804", message, x.Type().OID.Name())
		}
		return nil, errorAt(err, sql.At(pos))
	}
	return out, nil
}

// exprAllowingSet binds any expression. A set-returning call in it is an ir.SetRef where
// the block allows them.
func (k *block) exprAllowingSet(e sql.Expr) (ir.Expr, error) {
	if err := k.b.deeper(); err != nil {
		return nil, err
	}
	if m := k.b.env.Meanings; m != nil {
		defer m.enter(e)()
	}
	before := k.b.written
	if k.b.written++; k.b.written > writtenMax {
		return nil, ir.TooComplex("It has too many expressions.")
	}
	if k.b.indirect() && !k.b.budget.Hold(ir.ExprBytes) {
		return nil, k.b.budget.Err
	}
	x, err := k.bindExpr(e)
	k.b.depth--
	if err == nil && repeats(e) {
		err = k.b.repeated(x, k.b.written-before)
	}
	if err != nil {
		return nil, errorAt(err, sql.At(e.Pos()))
	}
	collator{k}.noteRow(e, x)
	domainFinder{k}.noteRow(e, x)
	if o := k.b.env.Meanings.recording(); o != nil {
		o.bound[e] = x
	}
	return x, nil
}

func (k *block) bindExpr(e sql.Expr) (ir.Expr, error) {
	switch e := e.(type) {
	case *sql.Literal:
		return k.literal(e)
	case *sql.Param:
		if k.b.names != nil {
			return positional(k, e.N)
		}
		return domainFinder{k}.checkedParam(e.N)
	case *sql.ColumnRef:
		c, err := k.columnRef(e)
		if err != nil {
			return nil, err
		}
		return c.expr, nil
	case *sql.FuncCall:
		return k.funcCall(e)
	case *sql.Op:
		return k.opExpr(e)
	case *sql.And:
		args, err := k.conditions(e.Args, "AND")
		return &ir.And{Args: args}, err
	case *sql.Or:
		args, err := k.conditions(e.Args, "OR")
		return &ir.Or{Args: args}, err
	case *sql.Not:
		arg, err := k.conditionArg(e.Arg, "NOT")
		return &ir.Not{Arg: arg}, err
	case *sql.In:
		return k.in(e)
	case *sql.Between:
		return k.between(e)
	case *sql.AnyAll:
		return k.anyAll(e)
	case *sql.Subquery:
		return k.subquery(e)
	case *sql.Cast:
		return k.cast(e)
	case *sql.Collate:
		return k.collate(e)
	case *sql.CurrentValue:
		return k.currentValue(e)
	case *sql.Default:
		return nil, types.Errorf("42601", "DEFAULT is not allowed in this context")
	}
	return k.bindTest(e)
}

// bindTest binds tests, conditionals and constructors.
func (k *block) bindTest(e sql.Expr) (ir.Expr, error) {
	switch e := e.(type) {
	case *sql.IsNull:
		arg, err := k.exprAllowingSet(e.Arg)
		if err != nil {
			return nil, err
		}
		if p, ok := arg.(*ir.Param); ok { // the test asks for no type: another use of the parameter must tell it
			return &ir.IsNull{Arg: p, Not: e.Not}, nil
		}
		return &ir.IsNull{Arg: k.settle(arg), Not: e.Not}, nil
	case *sql.BoolTest:
		arg, err := k.conditionArg(e.Arg, "IS "+strings.ToUpper(e.Test))
		return &ir.BoolTest{Arg: arg, Test: e.Test, Not: e.Not}, err
	case *sql.IsDistinct:
		return k.isDistinct(e)
	case *sql.Case:
		return k.caseExpr(e)
	case *sql.Coalesce:
		sets := len(k.sets)
		args, typ, err := k.unified(e.Args, "COALESCE")
		if err == nil {
			err = k.noSets(sets, "COALESCE")
		}
		return &ir.Coalesce{Args: args, Typ: typ}, err
	case *sql.MinMax:
		name := "GREATEST"
		if e.Least {
			name = "LEAST"
		}
		args, typ, err := k.unified(e.Args, name)
		if err == nil {
			err = sortable(typ)
		}
		if err != nil {
			return nil, err
		}
		return collator{k}.minMax(&ir.MinMax{Least: e.Least, Args: args, Typ: typ})
	case *sql.NullIf:
		return k.nullIf(e)
	case *sql.ArrayExpr:
		return k.array(e)
	case *sql.RowExpr:
		return k.row(e)
	case *sql.Subscript:
		return k.subscript(e)
	case *sql.Field:
		return k.field(e)
	case *sql.GroupingCall:
		return k.groupingCall(e)
	}
	return nil, types.Errorf("0A000", "this expression is not supported")
}

func (k *block) conditions(list []sql.Expr, what string) ([]ir.Expr, error) {
	out := make([]ir.Expr, len(list))
	for i, e := range list {
		x, err := k.conditionArg(e, what)
		if err != nil {
			return nil, err
		}
		out[i] = x
	}
	return out, nil
}

func (k *block) conditionArg(e sql.Expr, what string) (ir.Expr, error) {
	x, err := k.exprAllowingSet(e)
	if err != nil {
		return nil, err
	}
	return k.convert(x, ir.BoolType, "argument of "+what+" must be type boolean, not type %s", e.Pos())
}

// literal gives a constant; a quoted string has type unknown until its use decides.
func (k *block) literal(e *sql.Literal) (ir.Expr, error) {
	switch e.Kind {
	case 's':
		c := &ir.Const{Value: types.Text(e.Text), Typ: types.T(types.UnknownOID)}
		k.b.literals[c] = e
		return c, nil
	case 'n':
		return &ir.Const{Value: types.Null, Typ: types.T(types.UnknownOID)}, nil
	case 'b':
		return &ir.Const{Value: types.Bool(e.Text == "true" || e.Text == "t"), Typ: ir.BoolType}, nil
	case 'i', 'f':
		return numberLiteral(e.Text)
	case 'x':
		return bitLiteral(e.Text)
	}
	return nil, types.Errorf("0A000", "this kind of constant is not supported")
}

// numberLiteral is int4, int8 or numeric: the first that holds the number.
func numberLiteral(text string) (ir.Expr, error) {
	if i, err := strconv.ParseInt(text, 10, 64); err == nil {
		if int64(int32(i)) == i {
			return &ir.Const{Value: types.Int(i), Typ: types.T(types.Int4OID)}, nil
		}
		return &ir.Const{Value: types.Int(i), Typ: types.T(types.Int8OID)}, nil
	}
	v, err := types.ParseText(types.T(types.NumericOID), text, nil)
	return &ir.Const{Value: v, Typ: types.T(types.NumericOID)}, err
}

// bitLiteral is B'…' or X'…', as the parser hands it on: b or x, then the digits.
func bitLiteral(text string) (ir.Expr, error) {
	info := types.LookupName("bit")
	if info == nil {
		return nil, types.Errorf("0A000", "bit strings are not supported")
	}
	if rest, ok := strings.CutPrefix(text, "x"); ok {
		var b strings.Builder
		for _, d := range rest {
			n, err := strconv.ParseUint(string(d), 16, 8)
			if err != nil {
				return nil, types.Errorf("22P02", "%q is not a valid hexadecimal digit", string(d))
			}
			b.WriteString(strconv.FormatUint(n+16, 2)[1:])
		}
		text = "b" + b.String()
	}
	digits := strings.TrimPrefix(text, "b")
	v, err := types.ParseText(types.T(info.OID), digits, nil)
	return &ir.Const{Value: v, Typ: types.T(info.OID)}, err
}

// param gives $N with its type so far.
func (k *block) param(n int) (ir.Expr, error) {
	if n < 1 || n > 65535 {
		return nil, types.Errorf("42P02", "there is no parameter $%d", n)
	}
	for len(k.b.params) < n {
		k.b.params = append(k.b.params, 0)
	}
	if t := k.b.params[n-1]; t != 0 && !k.b.env.isLiteral(n) {
		return &ir.Param{N: n, Typ: types.T(t)}, nil
	}
	return &ir.Param{N: n, Typ: types.T(types.UnknownOID)}, nil
}

func (k *block) columnRef(e *sql.ColumnRef) (*scopeCol, error) {
	if e.Star {
		c, err := k.rowOfStar(e)
		if err == nil {
			collator{k}.noteColumn(c)
			domainFinder{k}.noteColumn(e, c)
		}
		k.b.env.Meanings.source(e, c)
		k.b.env.Meanings.tracing().column(e, c, false)
		return c, err
	}
	column, err := k.resolve(e.Parts)
	c, err := columnOrVariable(k, e.Parts, column, err)
	k.b.env.Meanings.tracing().column(e, c, c != column)
	if c == nil && (err == nil || types.CodeOf(err) == "42703") {
		if computed := computedColumn(k, e); computed != nil {
			return computed, nil
		}
	}
	if err == nil && c == nil {
		err = k.noColumn(e.Parts)
	}
	if err == nil {
		collator{k}.noteColumn(c)
		domainFinder{k}.noteColumn(e, c)
		k.mean(e, c)
		k.b.env.Meanings.source(e, c)
	}
	return c, errorAt(err, e.At)
}

// opExpr binds an operator; over two rows field by field.
func (k *block) opExpr(e *sql.Op) (ir.Expr, error) {
	if row, ok := e.Left.(*sql.RowExpr); ok && len(row.Fields) > 1 {
		if q, ok := e.Right.(*sql.Subquery); ok && q.Kind == 's' {
			return k.rowQuery(e.Name, e.Schema, row, q.Query)
		}
	}
	if e.Left == nil {
		arg, err := k.exprAllowingSet(e.Right)
		if err != nil {
			return nil, err
		}
		return k.prefixOperator(e.Name, e.Schema, arg)
	}
	left, err := k.exprAllowingSet(e.Left)
	if err != nil {
		return nil, err
	}
	right, err := k.exprAllowingSet(e.Right)
	if err != nil {
		return nil, err
	}
	if left, err = (domainFinder{k}).checkedOperand(left, e.Right, right); err != nil {
		return nil, err
	}
	if right, err = (domainFinder{k}).checkedOperand(right, e.Left, left); err != nil {
		return nil, err
	}
	lrow, lok := left.(*ir.Row)
	rrow, rok := right.(*ir.Row)
	if lok && rok && !lrow.Named && !rrow.Named {
		return k.rowCompare(e.Name, e.Schema, lrow.Fields, rrow.Fields)
	}
	return k.operator(e.Name, e.Schema, left, right)
}

// rowCompare compares two rows field by field, as the standard says.
func (k *block) rowCompare(op, schema string, l, r []ir.Expr) (ir.Expr, error) {
	if len(l) != len(r) {
		return nil, types.Errorf("42601", "unequal number of entries in row expressions")
	}
	if len(l) == 0 {
		return nil, types.Errorf("0A000", "cannot compare rows of zero length")
	}
	each := func(op string, i int) (ir.Expr, error) { return k.operator(op, schema, l[i], r[i]) }
	switch op {
	case "=", "<>", "!=":
		var args []ir.Expr
		for i := range l {
			x, err := each(op, i)
			if err != nil {
				return nil, err
			}
			args = append(args, x)
		}
		if op == "=" {
			return ir.Conjoin(args), nil
		}
		if len(args) == 1 {
			return args[0], nil
		}
		return &ir.Or{Args: args}, nil
	case "<", "<=", ">", ">=":
		// (a,b) < (c,d)  is  a < c OR (a = c AND b < d)
		last, err := each(op, len(l)-1)
		if err != nil {
			return nil, err
		}
		for i := len(l) - 2; i >= 0; i-- {
			strict, err := each(op[:1], i)
			if err != nil {
				return nil, err
			}
			same, err := each("=", i)
			if err != nil {
				return nil, err
			}
			last = &ir.Or{Args: []ir.Expr{strict, &ir.And{Args: []ir.Expr{same, last}}}}
		}
		return last, nil
	}
	return nil, types.Errorf("0A000", "could not determine interpretation of row comparison operator %s", op)
}

// between binds the comparisons of BETWEEN one after the other, as PostgreSQL does: a parameter
// that the first one gives a type has that type in the second.
func (k *block) between(e *sql.Between) (ir.Expr, error) {
	arg, err := k.exprAllowingSet(e.Arg)
	if err != nil {
		return nil, err
	}
	var bounds, tests [2]ir.Expr
	for i, bound := range []sql.Expr{e.Low, e.High} {
		if bounds[i], err = k.exprAllowingSet(bound); err != nil {
			return nil, err
		}
		if tests[i], err = k.compare([]string{">=", "<="}[i], k.b.inferred(arg), bounds[i]); err != nil {
			return nil, err
		}
	}
	x := ir.Expr(&ir.And{Args: tests[:]})
	if e.Symmetric {
		reversed := make([]ir.Expr, 2)
		for i, op := range []string{">=", "<="} {
			if reversed[i], err = k.compare(op, k.b.inferred(arg), k.b.inferred(bounds[1-i])); err != nil {
				return nil, err
			}
		}
		x = &ir.Or{Args: []ir.Expr{x, &ir.And{Args: reversed}}}
	}
	if e.Not {
		x = &ir.Not{Arg: x}
	}
	return x, nil
}

// compare binds an operator over values or rows.
func (k *block) compare(op string, l, r ir.Expr) (ir.Expr, error) {
	lrow, lok := l.(*ir.Row)
	rrow, rok := r.(*ir.Row)
	if lok && rok {
		return k.rowCompare(op, "", lrow.Fields, rrow.Fields)
	}
	return k.operator(op, "", l, r)
}

// in binds [NOT] IN over a list or a subquery.
func (k *block) in(e *sql.In) (ir.Expr, error) {
	if e.Query != nil {
		x, err := k.quantified("=", "", false, e.Left, e.Query)
		if err != nil {
			return nil, err
		}
		if e.Not {
			return &ir.Not{Arg: x}, nil
		}
		return x, nil
	}
	left, err := k.exprAllowingSet(e.Left)
	if err != nil {
		return nil, err
	}
	items, err := k.exprs(e.List)
	if err != nil {
		return nil, err
	}
	op := "="
	if e.Not {
		op = "<>"
	}
	// As in PostgreSQL, only the items that read no column are brought to a common type.
	var args []ir.Expr
	columns, values := ir.SplitConds(items, ir.ReadsColumn)
	if x, ok := k.inArray(op, e.Not, left, values); ok {
		args, items = append(args, x), columns
		k.b.env.Meanings.recording().list(e, x)
	}
	for _, item := range items {
		x, err := k.compare(op, k.b.inferred(left), item)
		if err != nil {
			return nil, err
		}
		args = append(args, x)
	}
	switch {
	case len(args) == 1:
		return args[0], nil
	case e.Not:
		return &ir.And{Args: args}, nil
	}
	return &ir.Or{Args: args}, nil
}

// inArray binds a list of several values of one type as op ANY/ALL (ARRAY[…]).
func (k *block) inArray(op string, all bool, left ir.Expr, items []ir.Expr) (ir.Expr, bool) {
	if _, ok := left.(*ir.Row); ok || len(items) < 2 {
		return nil, false
	}
	list := append([]ir.Expr{left}, items...)
	typs := make([]types.Type, len(list))
	for i, x := range list {
		if _, ok := x.(*ir.Row); ok {
			return nil, false
		}
		typs[i] = x.Type()
	}
	typ, err := commonType(typs, "IN")
	if err != nil || types.ArrayOf(typ.OID) == 0 {
		return nil, false
	}
	typ.Mod = -1
	elems := make([]ir.Expr, len(items))
	for i, x := range items {
		if elems[i], err = k.implicit(x, typ); err != nil {
			return nil, false
		}
	}
	array := &ir.ArrayExpr{Elems: elems, Typ: types.T(types.ArrayOf(typ.OID))}
	x, err := k.arrayOperator(op, "", all, left, array)
	return x, err == nil
}

func (k *block) anyAll(e *sql.AnyAll) (ir.Expr, error) {
	if e.Query != nil {
		return k.quantified(e.Op, e.Schema, e.All, e.Left, e.Query)
	}
	left, err := k.exprAllowingSet(e.Left)
	if err != nil {
		return nil, err
	}
	array, err := k.exprAllowingSet(e.Array)
	if err != nil {
		return nil, err
	}
	return k.arrayOperator(e.Op, e.Schema, e.All, padder{k}.subject(e.Op, left, array), array)
}

func (k *block) collate(e *sql.Collate) (ir.Expr, error) {
	arg, err := k.exprAllowingSet(e.Arg)
	if err != nil {
		return nil, err
	}
	return collator{k}.clause(k.settle(arg), e.Name)
}
