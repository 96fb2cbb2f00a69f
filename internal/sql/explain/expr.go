package explain

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// exprPrinter prints expressions for EXPLAIN: short, casts only where they were written.
type exprPrinter struct {
	names []string // of the input columns
}

// printer prints expressions over the rows of some inputs, side by side.
func (x *explainer) printer(inputs ...ir.Node) *exprPrinter {
	p := &exprPrinter{}
	for _, in := range inputs {
		for i := range in.Cols() {
			p.names = append(p.names, origin(in, i, len(inputs) > 1))
		}
	}
	return p
}

// origin names column i of a node's output as the table column it comes from.
func origin(n ir.Node, i int, qualify bool) string {
	switch n := n.(type) {
	case *ir.Scan:
		name := sql.QuoteIdent(n.Columns[i].Name)
		if qualify {
			return sql.QuoteIdent(n.Alias) + "." + name
		}
		return name
	case *ir.Filter:
		return origin(n.Input, i, qualify)
	case *ir.Sort:
		return origin(n.Input, i, qualify)
	case *ir.Limit, *ir.Presorted, *ir.Pages:
		return origin(n.Inputs()[0], i, qualify)
	case *ir.Project:
		p := &exprPrinter{}
		for c := range n.Input.Cols() {
			p.names = append(p.names, origin(n.Input, c, qualify))
		}
		return p.expr(n.Exprs[i])
	case *ir.Aggregate:
		p := &exprPrinter{}
		for c := range n.Input.Cols() {
			p.names = append(p.names, origin(n.Input, c, qualify))
		}
		if i < len(n.Group) {
			return p.expr(n.Group[i])
		}
		a := n.Aggs[i-len(n.Group)]
		if a.Star {
			return a.Agg.Name + "(*)"
		}
		return a.Agg.Name + "(" + p.list(a.Args) + ")"
	case *ir.Join:
		left := len(n.Left.Cols())
		if i < left {
			return origin(n.Left, i, true)
		}
		return origin(n.Right, i-left, true)
	case *ir.Gather:
		return origin(n.Fragment, i, qualify)
	}
	return sql.QuoteIdent(n.Cols()[i].Name)
}

func (p *exprPrinter) list(list []ir.Expr) string { return strings.Join(p.exprs(list), ", ") }

func (p *exprPrinter) exprs(list []ir.Expr) []string {
	parts := make([]string, len(list))
	for i, e := range list {
		parts[i] = p.expr(e)
	}
	return parts
}

func (p *exprPrinter) keyList(keys []ir.SortKey) []string {
	parts := make([]string, len(keys))
	for i, k := range keys {
		parts[i] = p.expr(k.Expr)
		if k.Desc {
			parts[i] += " DESC"
		}
		if k.NullsFirst != k.Desc {
			parts[i] += map[bool]string{true: " NULLS FIRST", false: " NULLS LAST"}[k.NullsFirst]
		}
	}
	return parts
}

func (p *exprPrinter) expr(e ir.Expr) string {
	switch e := e.(type) {
	case nil:
		return ""
	case *ir.Const:
		return printConst(e)
	case *ir.Param:
		return fmt.Sprintf("$%d", e.N)
	case *ir.Outer:
		if e.Name != "" {
			return sql.QuoteIdent(e.Name)
		}
		return fmt.Sprintf("outer%d", e.Index+1)
	case *ir.Column:
		if e.Index < len(p.names) {
			return p.names[e.Index]
		}
		return e.Name
	case *ir.Call:
		return p.call(e)
	case *ir.And:
		return "(" + p.joined(e.Args, " AND ") + ")"
	case *ir.Or:
		return "(" + p.joined(e.Args, " OR ") + ")"
	case *ir.Not:
		return "(NOT " + p.expr(e.Arg) + ")"
	case *ir.IsNull:
		if e.Not {
			return "(" + p.expr(e.Arg) + " IS NOT NULL)"
		}
		return "(" + p.expr(e.Arg) + " IS NULL)"
	case *ir.AnyAll:
		word := "ANY"
		if e.All {
			word = "ALL"
		}
		return fmt.Sprintf("(%s %s %s (%s))", p.expr(e.Left), e.Op, word, p.expr(e.Array))
	case *ir.Cast:
		if !e.Explicit {
			return p.expr(e.Arg)
		}
		return "(" + p.expr(e.Arg) + ")::" + types.FormatType(e.Typ)
	}
	return p.rare(e)
}

func (p *exprPrinter) rare(e ir.Expr) string {
	switch e := e.(type) {
	case *ir.BoolTest:
		return "(" + p.expr(e.Arg) + " IS " + not(e.Not) + strings.ToUpper(e.Test) + ")"
	case *ir.IsDistinct:
		return "(" + p.expr(e.Left) + " IS " + not(e.Not) + "DISTINCT FROM " + p.expr(e.Right) + ")"
	case *ir.Case:
		out := "CASE"
		for _, w := range e.Whens {
			out += " WHEN " + p.expr(w.Cond) + " THEN " + p.expr(w.Result)
		}
		if e.Else != nil {
			out += " ELSE " + p.expr(e.Else)
		}
		return out + " END"
	case *ir.Once:
		return p.expr(e.Arg)
	case *ir.Coalesce:
		return "COALESCE(" + p.list(e.Args) + ")"
	case *ir.MinMax:
		if e.Least {
			return "LEAST(" + p.list(e.Args) + ")"
		}
		return "GREATEST(" + p.list(e.Args) + ")"
	case *ir.NullIf:
		return "NULLIF(" + p.expr(e.Left) + ", " + p.expr(e.Right) + ")"
	case *ir.ArrayExpr:
		return "ARRAY[" + p.list(e.Elems) + "]"
	case *ir.Row:
		return "ROW(" + p.list(e.Fields) + ")"
	case *ir.Subscript:
		return p.expr(e.Arg) + "[…]"
	case *ir.Field:
		return "(" + p.expr(e.Arg) + ")." + sql.QuoteIdent(e.Name)
	case *ir.SubPlan:
		return "(SubPlan)"
	case *ir.InitValue:
		return "(InitPlan " + strconv.Itoa(e.Index+1) + ")"
	}
	return "?"
}

func not(yes bool) string {
	if yes {
		return "NOT "
	}
	return ""
}

func (p *exprPrinter) joined(list []ir.Expr, word string) string {
	parts := make([]string, len(list))
	for i, e := range list {
		parts[i] = p.expr(e)
	}
	return strings.Join(parts, word)
}

func (p *exprPrinter) call(e *ir.Call) string {
	switch {
	case e.Op != "" && len(e.Args) == 1:
		return "(" + e.Op + " " + p.expr(e.Args[0]) + ")"
	case e.Op != "":
		return "(" + p.expr(e.Args[0]) + " " + e.Op + " " + p.expr(e.Args[1]) + ")"
	}
	args := p.exprs(e.Args)
	if e.Variadic {
		args[len(args)-1] = "VARIADIC " + args[len(args)-1]
	}
	return e.Fn.Name + "(" + strings.Join(args, ", ") + ")"
}

// maxConst is how much of a constant EXPLAIN shows.
const maxConst = 120

func printConst(c *ir.Const) string {
	if c.Value.IsNull() {
		return "NULL::" + types.FormatType(c.Typ)
	}
	text := types.ToText(types.T(c.Typ.OID), c.Value)
	if len(text) > maxConst {
		text = strings.ToValidUTF8(text[:maxConst], "") + "…"
	}
	switch c.Typ.OID {
	case types.BoolOID:
		return map[bool]string{true: "true", false: "false"}[c.Value.AsBool()]
	case types.Int4OID:
		if c.Value.AsInt() >= 0 {
			return text
		}
		return "'" + text + "'::integer"
	}
	return sql.QuoteLiteral(text) + "::" + types.FormatType(c.Typ)
}

// count prints a number of rows.
func (p *exprPrinter) count(e ir.Expr) string {
	if c, ok := e.(*ir.Const); ok && !c.Value.IsNull() {
		return strconv.FormatInt(c.Value.AsInt(), 10)
	}
	return p.expr(e)
}

// access prints the conditions that an index scan uses.
func (p *exprPrinter) access(n *ir.Scan, a *ir.Access) string {
	if a.Inverted() {
		return p.expr(ir.TermExpr(a.Terms))
	}
	var parts []string
	name := func(i int) string {
		k := a.Index.Keys[i]
		if k.Column != 0 {
			return sql.QuoteIdent(n.Rel.Columns[k.Column-1].Name)
		}
		return k.Shown()
	}
	for i, k := range a.Prefix {
		switch {
		case k.Null:
			parts = append(parts, fmt.Sprintf("(%s IS NULL)", name(i)))
		case k.Array != nil:
			parts = append(parts, fmt.Sprintf("(%s = ANY (%s))", name(i), p.expr(k.Array)))
		case len(k.Values) == 1:
			parts = append(parts, fmt.Sprintf("(%s = %s)", name(i), p.expr(k.Values[0])))
		default:
			parts = append(parts, fmt.Sprintf("(%s = ANY (ARRAY[%s]))", name(i), p.list(k.Values)))
		}
	}
	bound := func(b *ir.Bound, op string) {
		if b == nil {
			return
		}
		if b.Inclusive {
			op += "="
		}
		parts = append(parts, fmt.Sprintf("(%s %s %s)", name(len(a.Prefix)), op, p.expr(b.Value)))
	}
	bound(a.Low, ">")
	bound(a.High, "<")
	if a.Like != nil {
		parts = append(parts, fmt.Sprintf("(%s ~~ %s)", name(len(a.Prefix)), p.expr(a.Like.Args[1])))
	}
	return strings.Join(parts, " AND ")
}
