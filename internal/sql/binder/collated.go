package binder

import (
	"cmp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/collation"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// key returns the sort key of text, or of an array of text. Indexes of sort keys have the same
// expression, since their definitions are bound to it.
func (c collator) key(x ir.Expr, order collation.Order) (ir.Expr, error) {
	if order.Bytewise() {
		return x, nil
	}
	text := types.T(types.TextOID)
	if types.IsArray(x.Type().OID) {
		text = types.T(types.ArrayOf(types.TextOID))
	}
	arg, err := c.implicit(x, text)
	if err != nil {
		return nil, err
	}
	return c.callNamed(builtin.SortKey, arg, &ir.Const{Value: types.Text(order.Spec()), Typ: types.T(types.TextOID)})
}

// comparedKey is key for a value that is only compared: citext compares in lower case.
func (c collator) comparedKey(x ir.Expr, order collation.Order) (ir.Expr, error) {
	if x.Type().OID == types.CITextOID && !order.Bytewise() {
		var err error
		if x, err = c.callNamed("lower", x); err != nil {
			return nil, err
		}
	}
	return c.key(x, order)
}

// use is what an operation asks of two values.
type use bool

const (
	equality use = false
	ordering use = true
)

// compared returns what stands for a value of some collation in a comparison: the value itself, if its
// bytes compare as it does. The fields of a row have their own collations.
func (c collator) compared(x ir.Expr, d derivation, u use) (ir.Expr, error) {
	if c.b.collations.heed(x.Type()); !c.b.collations.linguistic {
		return x, nil
	}
	if types.IsRow(x.Type().OID) {
		return c.comparedRow(x, u)
	}
	if !isCollatable(x.Type()) && (u == ordering || c.equalByKey(x)) {
		return c.orderKey(x)
	}
	if !isCollatable(x.Type()) {
		return x, nil
	}
	order, err := c.order(d)
	if err != nil || u == equality && !order.Nondeterministic {
		return x, err
	}
	return c.comparedKey(x, order)
}

// mayCompareStrings reports whether two values are jsonb, and neither is a constant without strings.
func mayCompareStrings(l, r ir.Expr) bool {
	return !slices.ContainsFunc([]ir.Expr{l, r}, func(x ir.Expr) bool {
		c, constant := x.(*ir.Const)
		return x.Type().OID != types.JSONBOID || constant && (c.Value.IsNull() || !strings.Contains(c.Value.AsText(), `"`))
	})
}

func (c collator) comparedRow(x ir.Expr, u use) (ir.Expr, error) {
	out, changed := &ir.Row{Typ: types.T(types.RecordOID), Present: x}, false
	if row, ok := x.(*ir.Row); ok {
		out.Present = row.Present
	}
	fields := c.collated(rowFields(x), x)
	if fields == nil {
		fields = c.b.collations.rows[x]
	}
	for i, col := range fields {
		field := c.selectField(x, i, col)
		key, err := c.compared(field, c.of(field), u)
		if err != nil {
			return nil, err
		}
		out.Fields, out.Names, changed = append(out.Fields, key), append(out.Names, col.Name), changed || key != field
	}
	if !changed {
		return x, nil
	}
	return out, nil
}

// isKeyedRow reports whether an operand that was a column has become a row of keys.
func isKeyedRow(x ir.Expr) bool {
	row, ok := x.(*ir.Row)
	return ok && row.Present != nil
}

// own is compared under the value's own collation.
func (c collator) own(x ir.Expr, u use) (ir.Expr, error) {
	if !c.b.collations.linguistic {
		return x, nil
	}
	return c.compared(x, c.of(x), u)
}

// operands returns the sort keys that an operator has to compare instead of its operands, or nil.
func (c collator) operands(op string, l, r ir.Expr) ([]ir.Expr, error) {
	if !c.b.collations.linguistic || isSortKey(l) && isSortKey(r) {
		return nil, nil
	}
	if !types.IsRow(l.Type().OID) && !(isCollatable(l.Type()) && isCollatable(r.Type())) {
		return c.orderKeys(op, l, r, false)
	}
	u, d := equality, c.of(l, r)
	switch op {
	case "<", "<=", ">", ">=":
		u = ordering
	case "=", "<>", "@>", "<@", "&&":
	case "~~", "!~~", "~~*", "!~~*", "~", "!~", "~*", "!~*", "^@":
		order, err := c.order(d)
		if err == nil && order.Nondeterministic {
			err = types.Errorf("0A000", "nondeterministic collations are not supported for pattern matching").WithHint("Add a COLLATE clause with a deterministic collation.")
		}
		return nil, err
	default:
		return nil, nil
	}
	left, err := c.compared(l, d, u)
	if err != nil || left == l {
		return nil, err
	}
	right, err := c.compared(r, d, u)
	if types.IsRow(l.Type().OID) && right == r {
		return nil, err
	}
	return []ir.Expr{left, right}, err
}

// extreme prepares the arguments of an operation that returns one of them by their order. It replaces
// them by keys that hold them, and returns what takes such a key back; nil if bytes will do.
func (c collator) extreme(args []ir.Expr, least bool) (restore func(key ir.Expr, t types.Type) (ir.Expr, error), err error) {
	if !isCollatable(args[0].Type()) {
		return c.held(args, least)
	}
	order, err := c.orderOf(args...)
	if err != nil || order.Bytewise() {
		return nil, err
	}
	d := c.of(args...)
	order.Nondeterministic = false
	for i := range args {
		if args[i], err = c.key(args[i], order); err != nil {
			return nil, err
		}
	}
	return func(key ir.Expr, t types.Type) (ir.Expr, error) {
		x, err := c.callNamed(builtin.SortedText, key)
		if err == nil {
			x, err = c.explicit(x, t)
		}
		if err != nil {
			return nil, err
		}
		return c.note(x, d), nil
	}, nil
}

func (c collator) minMax(e *ir.MinMax) (ir.Expr, error) {
	restore, err := c.extreme(e.Args, e.Least)
	if restore == nil {
		return e, err
	}
	return restore(&ir.MinMax{Least: e.Least, Args: e.Args, Typ: e.Args[0].Type()}, e.Typ)
}

// aggregated has an aggregate compare by its arguments' collation, and calls place for the expression
// that stands for its result.
func (c collator) aggregated(a ir.AggCall, place func(ir.AggCall) ir.Expr) (ir.Expr, error) {
	if !c.b.collations.linguistic || len(a.Args) == 0 {
		return place(a), nil
	}
	var err error
	if a.Agg, err = c.standIn(a); err != nil {
		return nil, err
	}
	written, name, last := a.Args, a.Agg.Name, len(a.Args)-1
	if a.Args = slices.Clone(a.Args); ir.UserAggregateOf(a.Agg) != nil {
		name = ""
	}
	if name == "min" || name == "max" || name == "mode" || name == "percentile_disc" {
		restore, err := c.extreme(a.Args[last:], false)
		if err != nil {
			return nil, err
		}
		if restore != nil {
			return c.ofKeys(a, place, restore)
		}
	}
	for i := range a.OrderBy {
		if a.Agg.Hypothetical {
			var pair []ir.Expr
			if pair, err = c.sortedPair(a.Args[i], a.Args[a.Direct+i]); pair != nil {
				a.Args[i], a.Args[a.Direct+i], a.OrderBy[i].Expr = pair[0], pair[1], pair[1]
			}
		} else if !a.Agg.Ordered {
			a.OrderBy[i].Expr, err = c.own(a.OrderBy[i].Expr, ordering)
		}
		if err != nil {
			return nil, err
		}
	}
	for i := 0; a.Distinct && i < len(a.Args); i++ {
		key, err := c.own(a.Args[i], equality)
		switch {
		case err != nil:
			return nil, err
		case name == "count":
			a.Args[i] = key
		case key != a.Args[i]:
			a.ByOrder = true
		}
	}
	if a.Distinct && name != "count" {
		if a.OrderBy, err = c.distinctOrder(a); err != nil {
			return nil, err
		}
	}
	return c.inherit(place(a), written...), nil
}

// sortedPair returns the keys by which two values are sorted among others, or nil.
func (c collator) sortedPair(l, r ir.Expr) (_ []ir.Expr, err error) {
	if isCollatable(l.Type()) || types.IsRow(l.Type().OID) {
		return c.operands("<", l, r)
	}
	o, pair := c.ordering(l, r), []ir.Expr{l, r}
	if o == nil {
		return nil, nil
	}
	for i := 0; i < len(pair) && err == nil; i++ {
		pair[i], err = c.keyCall(builtin.OrderKey, pair[i], o)
	}
	return pair, err
}

// ofKeys places an aggregate whose last argument has become a key, and restores its result.
func (c collator) ofKeys(a ir.AggCall, place func(ir.AggCall) ir.Expr, restore func(ir.Expr, types.Type) (ir.Expr, error)) (ir.Expr, error) {
	call, err := builtin.Resolve(a.Agg.Name, ir.TypeOIDs(a.Args))
	if err != nil {
		return nil, err
	}
	typ := a.Typ
	if a.Agg, a.Typ = builtin.AggregateOf(call.Func.OID), types.T(call.Ret); a.Agg.Ordered {
		a.OrderBy[0].Expr = a.Args[len(a.Args)-1]
	}
	return restore(place(a), typ)
}

func errNondeterministic(what string) error {
	return types.Errorf("0A000", "%s is not supported with a nondeterministic collation", what).WithHint("Add a COLLATE clause with a deterministic collation.")
}

// column returns what stands for column i of a projection in comparisons. A key becomes a further
// column, and *p another projection if the column must not be computed twice.
func (c collator) column(p **ir.Project, i int, u use) (*ir.Column, error) {
	col := (*p).Columns[i]
	self, d := &ir.Column{Index: i, Typ: col.Type, Name: col.Name}, derivation{}
	if isCollatable(col.Type) {
		d = c.named(collationOf(col))
	}
	if d.strength == implicitConflict && !c.b.env.Checked {
		return nil, types.Errorf("42P21", "collation mismatch between implicit collations").
			WithHint("You can choose the collation by applying the COLLATE clause to one or both expressions.")
	}
	x := (*p).Exprs[i]
	if c.origin(x) == nil {
		c.noteFields(x, col.Fields)
	}
	key, err := c.compared(x, d, u)
	if err != nil || key == x {
		return self, err
	}
	if ir.IsVolatile(x) {
		*p = ir.PassThrough(*p)
		return c.column(p, i, u)
	}
	id := ir.Key(key)
	at := slices.IndexFunc((*p).Exprs, func(e ir.Expr) bool { return e.Type() == key.Type() && ir.Key(e) == id })
	if at < 0 {
		at = len((*p).Exprs)
		(*p).Exprs, (*p).Columns = append((*p).Exprs, key), append((*p).Columns, ir.Col{Name: "sort key", Type: key.Type(), Collation: "C"})
	}
	return &ir.Column{Index: at, Typ: key.Type(), Name: "sort key"}, nil
}

// sorted points the keys of ORDER BY and DISTINCT ON, which are columns of a projection, to their sort keys.
func (c collator) sorted(p *ir.Project, keys []ir.SortKey, on []ir.Expr) (_ *ir.Project, err error) {
	for i := 0; i < len(keys) && err == nil; i++ {
		keys[i].Expr, err = c.column(&p, keys[i].Expr.(*ir.Column).Index, ordering)
	}
	for i := 0; i < len(on) && err == nil; i++ {
		on[i], err = c.column(&p, on[i].(*ir.Column).Index, ordering)
	}
	return p, err
}

// distinct returns the distinct rows of a plan if a nondeterministic collation decides which those are,
// else nil.
func (c collator) distinct(n ir.Node) (ir.Node, error) {
	cols := n.Cols()
	if !c.hasNondeterministic(cols) {
		return nil, nil
	}
	p, on := ir.PassThrough(n), make([]ir.Expr, len(cols))
	for i := range cols {
		var err error
		if on[i], err = c.column(&p, i, equality); err != nil {
			return nil, err
		}
	}
	return firstColumns(&ir.Distinct{Input: &ir.Sort{Input: p, Keys: sortedOn(nil, on)}, On: on}, len(cols)), nil
}

func (c collator) hasNondeterministic(cols []ir.Col) bool {
	return slices.ContainsFunc(cols, func(col ir.Col) bool {
		if rel, ok := c.composite(types.T(cmp.Or(types.ElemOf(col.Type.OID), col.Type.OID))); ok {
			col.Fields = c.ofRelation(rel)
		}
		return col.Collation != "" && c.named(col.Collation).order.Nondeterministic || c.hasNondeterministic(col.Fields)
	})
}

// firstColumns drops the columns of a plan after the first count.
func firstColumns(n ir.Node, count int) ir.Node {
	if len(n.Cols()) == count {
		return n
	}
	p := ir.PassThrough(n)
	p.Exprs, p.Columns = p.Exprs[:count], p.Columns[:count]
	return p
}

// setOp derives the collations of a set operation's columns, and applies them to its comparisons.
func (c collator) setOp(n *ir.SetOp) (ir.Node, error) {
	left, right := n.Left.Cols(), n.Right.Cols()
	for i := range n.Columns {
		for _, fields := range [][]ir.Col{right[i].Fields, left[i].Fields} {
			if c.hasNondeterministic(fields) {
				n.Columns[i].Fields = fields
			}
		}
		if isCollatable(n.Columns[i].Type) {
			d := c.named(left[i].Collation).merge(c.named(right[i].Collation))
			if n.Columns[i].Collation = d.column(); d.strength == implicitConflict && !(n.Op == "union" && n.All) && !c.b.env.Checked {
				return nil, types.Errorf("42P21", "collation mismatch between implicit collations %q and %q", d.name, d.other).
					WithHint("You can choose the collation by applying the COLLATE clause to one or both expressions.")
			}
		}
	}
	if n.Op == "union" && n.All || c.b.env.Checked {
		return n, nil
	}
	all := *n
	all.All = true
	switch distinct, err := c.distinct(&all); {
	case distinct == nil:
		return n, err
	case n.Op == "union":
		return distinct, nil
	}
	return nil, errNondeterministic(strings.ToUpper(n.Op))
}

// group has GROUP BY compare the keys of nondeterministic collations. Where the query reads such an
// expression, it gets the group's first value in byte order. group returns the new HAVING.
func (c collator) group(by grouping, having ir.Expr, targets []target) (ir.Expr, error) {
	for i, x := range by.exprs {
		key, err := c.own(x, equality)
		if at := slices.IndexFunc(targets, func(t target) bool { return t.expr == x }); at >= 0 && isCollatable(x.Type()) {
			key, err = c.compared(x, c.named(collationOf(targets[at].from)), equality)
		}
		if err != nil {
			return nil, err
		}
		if key == x {
			continue
		}
		if by.sets != nil || !isSortKey(key) {
			return nil, errNondeterministic("grouping by sets or rows")
		}
		arg := key.(*ir.Call).Args[0]
		call, err := builtin.Resolve("min", []types.OID{arg.Type().OID})
		if err != nil {
			return nil, err
		}
		first, err := c.explicit(c.shareAggregate(ir.AggCall{Agg: builtin.AggregateOf(call.Func.OID), Args: []ir.Expr{arg}, Typ: arg.Type()}), x.Type())
		if err != nil {
			return nil, err
		}
		id := ir.Key(x)
		replace := func(e ir.Expr) ir.Expr {
			return ir.Map(e, func(e ir.Expr) (ir.Expr, bool) { return first, e.Type() == x.Type() && ir.Key(e) == id })
		}
		for t := range targets {
			targets[t].expr = replace(targets[t].expr)
		}
		for w := range c.windows {
			c.windows[w].rewrite(replace)
		}
		by.exprs[i], having = key, replace(having)
	}
	return having, nil
}
