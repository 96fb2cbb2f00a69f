package plan

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/inverted"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// TermKey is one key of an inverted index.
type TermKey struct {
	Index  *catalog.Index
	Number int // its position in Index.Keys
	Kind   inverted.Kind
}

// TermCond is a tree of conditions that inverted indexes narrow down. A leaf is "Key Op Value". An
// inner node requires all of Args, or with Any one of them. Its leaves may use different indexes.
type TermCond struct {
	Key   TermKey
	Op    string
	Value Expr // reads no column

	Args []*TermCond
	Any  bool

	source Expr // the condition of a leaf
}

func (c *TermCond) mapExprs(f func(Expr) Expr) *TermCond {
	if c == nil {
		return nil
	}
	out := *c
	if c.Args == nil {
		out.Value = f(c.Value)
		return &out
	}
	out.Args = make([]*TermCond, len(c.Args))
	for i, arg := range c.Args {
		out.Args[i] = arg.mapExprs(f)
	}
	return &out
}

// leaves returns the leaves of a tree, which may be nil.
func (c *TermCond) leaves() (out []*TermCond) {
	if c == nil {
		return nil
	}
	if c.Args == nil {
		return []*TermCond{c}
	}
	for _, arg := range c.Args {
		out = append(out, arg.leaves()...)
	}
	return out
}

// expr returns the tree as a condition over the scan's row.
func (c *TermCond) expr() Expr {
	if c == nil {
		return nil
	}
	var args []Expr
	for _, arg := range c.Args {
		args = append(args, arg.expr())
	}
	switch {
	case args == nil:
		return c.source
	case c.Any:
		return &Or{args}
	}
	return &And{args}
}

// Inverted reports whether the access path reads inverted indexes. Such a path has no key ranges,
// and finds rows that the filter must recheck.
func (a *Access) Inverted() bool { return a != nil && a.Index.Inverted }

// indexNames lists the indexes of an access path for EXPLAIN.
func (a *Access) indexNames() string {
	names := []string{sql.QuoteIdent(a.Index.Name)}
	for _, leaf := range a.Terms.leaves() {
		if name := sql.QuoteIdent(leaf.Key.Index.Name); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

// IndexColumns marks the columns that the keys and the predicate of an index read.
func IndexColumns(rel *catalog.Relation, x *catalog.Index, cat *catalog.Catalog) ([]bool, error) {
	b, err := newEstimator(cat).bind(rel, x)
	if err != nil {
		return nil, err
	}
	read := make([]bool, len(rel.Columns))
	for i, e := range append(b.keys, b.where) {
		if e != nil {
			for column := range columnsOf(e) {
				read[column] = true
			}
		} else if i < len(x.Keys) {
			read[x.Keys[i].Column-1] = true
		}
	}
	return read, nil
}

// termKeys are the keys of the inverted indexes that have all rows of a scan, by the Key of their
// expression over the scan's row.
type termKeys map[string][]TermKey

func termKeysOf(e *estimator, s *Scan) termKeys {
	if s.Rel.Local() || e.avoid.BitmapScan { // PostgreSQL reads GIN indexes only by bitmap scans
		return nil
	}
	var keys termKeys
	for _, x := range s.Rel.Indexes {
		if !x.Inverted || x.Filling {
			continue
		}
		b, err := e.bind(s.Rel, x)
		if err != nil {
			continue
		}
		if _, ok := b.covers(s); !ok {
			continue
		}
		for i, k := range x.Keys {
			own, ok := b.keys[i], false
			if own == nil {
				own, ok = s.column(k.Column)
			} else {
				own, ok = s.over(own)
			}
			if !ok {
				continue
			}
			if keys == nil {
				keys = termKeys{}
			}
			name := Key(termOperand(own))
			keys[name] = append(keys[name], TermKey{x, i, inverted.KindOf(x.Method, k.OpClass, own.Type().OID)})
		}
	}
	return keys
}

// termOperand removes the casts that leave a value's terms unchanged.
func termOperand(e Expr) Expr {
	e = unrelabel(e)
	if c, ok := e.(*Cast); ok && c.Typ.OID == types.TextOID && c.Arg.Type().OID == types.CITextOID {
		return c.Arg
	}
	return e
}

// find returns the key over an expression that accepts takes. It prefers the more selective: a
// partial index, or jsonb_path_ops.
func (keys termKeys) find(e Expr, accepts func(TermKey) bool) (found TermKey, ok bool) {
	if len(keys) == 0 || !readsColumn(e) {
		return found, false
	}
	for _, k := range keys[Key(termOperand(e))] {
		if accepts(k) && (!ok || k.Index.Where != "" || k.Kind == inverted.JSONPath) {
			found, ok = k, true
		}
	}
	return found, ok
}

// commuted maps an operator to the one that takes its operands in the other order.
var commuted = map[string]string{
	"=": "=", "<": ">", "<=": ">=", ">": "<", ">=": "<=", "@>": "<@", "<@": "@>", "&&": "&&", "@@": "@@", "@@@": "@@@",
	"%": "%", "<%": "%>", "<<%": "%>>",
}

// cond returns the part of a condition that the keys can narrow down, or nil.
func (keys termKeys) cond(e Expr) *TermCond {
	switch e := e.(type) {
	case *And:
		return keys.node(e.Args, false)
	case *Or:
		return keys.node(e.Args, true)
	case *AnyAll:
		if e.Op == "=" && !e.All {
			return keys.leaf(e, e.Left, "= ANY", e.Array)
		}
	case *Call:
		if e.Op == "" || len(e.Args) != 2 {
			break
		}
		if c := keys.leaf(e, e.Args[0], e.Op, e.Args[1]); c != nil {
			return c
		}
		return keys.leaf(e, e.Args[1], commuted[e.Op], e.Args[0])
	}
	return nil
}

func (keys termKeys) node(args []Expr, either bool) *TermCond {
	c := &TermCond{Any: either}
	for _, arg := range args {
		if sub := keys.cond(arg); sub != nil {
			c.Args = append(c.Args, sub)
		} else if either {
			return nil
		}
	}
	switch len(c.Args) {
	case 0:
		return nil
	case 1:
		return c.Args[0]
	}
	return c
}

func (keys termKeys) leaf(source, operand Expr, op string, value Expr) *TermCond {
	if readsColumn(value) || fixed(value) {
		return nil
	}
	typ := value.Type().OID
	if op == "= ANY" {
		typ = types.ElemOf(typ)
	}
	key, ok := keys.find(operand, func(k TermKey) bool {
		return k.Kind.Supports(op) && (k.Kind != inverted.Scalar || sameFamily(operand.Type().OID, typ))
	})
	if !ok {
		return nil
	}
	return termLeaf(key, op, value, source)
}

// invertedPoints ranks an inverted index for a table without statistics: below an equality on a
// B-tree, and above a range.
const invertedPoints = 6

// invertedAccess returns the access path by inverted indexes for a scan, or nil.
func invertedAccess(e *estimator, s *Scan) *Access {
	keys := termKeysOf(e, s)
	if keys == nil {
		return nil
	}
	c := keys.node(conjuncts(s.Filter), false)
	if c == nil {
		return nil
	}
	return &Access{Index: c.leaves()[0].Key.Index, Terms: c}
}

// shareTerms is the assumed share of rows that have a term. ANALYZE keeps no statistics of terms.
const shareTerms = 0.005

// share estimates the share of a scan's rows that a tree, which may be nil, finds.
func (c *TermCond) share(e *estimator, s *Scan) float64 {
	switch {
	case c == nil:
		return 1
	case c.Args == nil && c.Key.Kind == inverted.Scalar:
		return e.selectivity(s, termSource(c))
	case c.Args == nil:
		return shareTerms
	}
	all, none := 1.0, 1.0
	for _, arg := range c.Args {
		share := arg.share(e, s)
		all, none = all*share, none*(1-share)
	}
	if c.Any {
		return 1 - none
	}
	return all
}
