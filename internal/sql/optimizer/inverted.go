package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/inverted"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// IndexColumns marks the columns that the keys and the predicate of an index read.
func IndexColumns(rel *catalog.Relation, x *catalog.Index, cat *catalog.Catalog) ([]bool, error) {
	b, err := newEstimator(cat).bind(rel, x)
	if err != nil {
		return nil, err
	}
	read := make([]bool, len(rel.Columns))
	for i, e := range append(b.keys, b.where) {
		if e != nil {
			for column := range ir.ColumnsOf(e) {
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
type termKeys map[string][]ir.TermKey

func termKeysOf(e *estimator, s *ir.Scan) termKeys {
	if s.Rel.Local() || e.avoid.BitmapScan { // PostgreSQL reads GIN indexes only by bitmap scans
		return nil
	}
	var keys termKeys
	for _, x := range s.Rel.Indexes {
		if !x.Inverted || x.Filling {
			continue
		}
		b, ok := e.readable(s.Rel, x)
		if !ok {
			continue
		}
		if _, ok := b.covers(s); !ok {
			continue
		}
		for i, k := range x.Keys {
			own, ok := b.keys[i], false
			if own == nil {
				own, ok = scanColumn(s, k.Column)
			} else {
				own, ok = overScanRow(s, own)
			}
			if !ok {
				continue
			}
			if keys == nil {
				keys = termKeys{}
			}
			name := ir.Key(termOperand(own))
			keys[name] = append(keys[name], ir.TermKey{Index: x, Number: i, Kind: inverted.KindOf(x.Method, k.OpClass, own.Type().OID, x.Ranges)})
		}
	}
	return keys
}

// termOperand removes the casts that leave a value's terms unchanged.
func termOperand(e ir.Expr) ir.Expr {
	e = ir.Unrelabel(e)
	if c, ok := e.(*ir.Cast); ok && c.Typ.OID == types.TextOID && c.Arg.Type().OID == types.CITextOID {
		return c.Arg
	}
	return e
}

// find returns the key over an expression that accepts takes. It prefers the more selective: a
// partial index, or jsonb_path_ops.
func (keys termKeys) find(e ir.Expr, accepts func(ir.TermKey) bool) (found ir.TermKey, ok bool) {
	if len(keys) == 0 || !ir.ReadsColumn(e) {
		return found, false
	}
	for _, k := range keys[ir.Key(termOperand(e))] {
		if accepts(k) && (!ok || k.Index.Where != "" || k.Kind == inverted.JSONPath) {
			found, ok = k, true
		}
	}
	return found, ok
}

// commuted maps an operator to the one that takes its operands in the other order.
var commuted = map[string]string{
	"=": "=", "<": ">", "<=": ">=", ">": "<", ">=": "<=", "@>": "<@", "<@": "@>", "&&": "&&", "-|-": "-|-", "@@": "@@", "@@@": "@@@",
	"%": "%", "<%": "%>", "<<%": "%>>",
}

// cond returns the part of a condition that the keys can narrow down, or nil.
func (keys termKeys) cond(e ir.Expr) *ir.TermCond {
	switch e := e.(type) {
	case *ir.And:
		return keys.node(e.Args, false)
	case *ir.Or:
		return keys.node(e.Args, true)
	case *ir.AnyAll:
		if e.Op == "=" && !e.All {
			return keys.leaf(e, e.Left, "= ANY", e.Array)
		}
	case *ir.Call:
		if e.Op == "" || len(e.Args) != 2 {
			break
		}
		if subject, pattern, ok := ir.MatchInUnicode(e); ok {
			return keys.leaf(e, subject, e.Op, pattern)
		}
		if c := keys.leaf(e, e.Args[0], e.Op, e.Args[1]); c != nil {
			return c
		}
		return keys.leaf(e, e.Args[1], commuted[e.Op], e.Args[0])
	}
	return nil
}

func (keys termKeys) node(args []ir.Expr, either bool) *ir.TermCond {
	c := &ir.TermCond{Any: either}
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

func (keys termKeys) leaf(source, operand ir.Expr, op string, value ir.Expr) *ir.TermCond {
	if ir.ReadsColumn(value) || ir.Immovable(value) {
		return nil
	}
	typ := value.Type().OID
	if op == "= ANY" {
		typ = types.ElemOf(typ)
	} else if op == "@>" && isRange(operand.Type().OID) && !isRange(typ) {
		op = inverted.ContainsElement
	}
	key, ok := keys.find(operand, func(k ir.TermKey) bool {
		return k.Kind.Supports(op) && (k.Kind != inverted.Scalar || ir.SameFamily(operand.Type().OID, typ))
	})
	if !ok {
		return nil
	}
	return ir.TermLeaf(key, op, value, source)
}

func isRange(t types.OID) bool { return types.RangeElem(t) != 0 || types.RangeOf(t) != 0 }

// of returns the keys of one index.
func (keys termKeys) of(x *catalog.Index) termKeys {
	own := termKeys{}
	for name, list := range keys {
		own[name] = slices.DeleteFunc(slices.Clone(list), func(k ir.TermKey) bool { return k.Index != x })
	}
	return own
}

// invertedPoints ranks an inverted index for a table without statistics: below an equality on a
// B-tree, and above a range.
const invertedPoints = 6

// invertedAccess returns the access path by inverted indexes for a scan, or nil.
func invertedAccess(e *estimator, s *ir.Scan) *ir.Access {
	keys := termKeysOf(e, s)
	if keys == nil {
		return nil
	}
	c := keys.node(ir.Conjuncts(s.Filter), false)
	if c == nil {
		return nil
	}
	for _, x := range s.Rel.Indexes { // one that has a range beside equal keys finds just their rows
		if !x.Ranges || len(x.Keys) == 1 {
			continue
		}
		if own := keys.of(x).node(ir.Conjuncts(s.Filter), false); own != nil && len(own.Args) >= len(x.Keys) {
			c = own
		}
	}
	return &ir.Access{Index: ir.TermLeaves(c)[0].Key.Index, Terms: c}
}

// isWorthIntersecting reports whether a B-tree path excludes most rows, as a tenant's does. Whether the terms of
// an inverted index are rarer still is known only at run time.
func (e *estimator) isWorthIntersecting(s *ir.Scan, a *ir.Access) bool {
	rows, _, _ := e.tableRows(s.Rel)
	return 4*e.rowsFound(s, a) <= rows
}

// shareTerms is the assumed share of rows that have a term. ANALYZE keeps no statistics of terms.
const shareTerms = 0.005

// termShare estimates the share of a scan's rows that a tree, which may be nil, finds.
func termShare(c *ir.TermCond, e *estimator, s *ir.Scan) float64 {
	switch {
	case c == nil:
		return 1
	case c.Args == nil && c.Key.Kind == inverted.Scalar:
		return e.selectivity(s, ir.TermSource(c))
	case c.Args == nil:
		return shareTerms
	}
	all, none := 1.0, 1.0
	for _, arg := range c.Args {
		share := termShare(arg, e, s)
		all, none = all*share, none*(1-share)
	}
	if c.Any {
		return 1 - none
	}
	return all
}

// isContainment reports whether an expression tests containment or overlap of arrays, documents, paths or
// ranges. These operators fail for no value, except that an array of paths must have no NULL.
func isContainment(e ir.Expr) bool {
	c, ok := e.(*ir.Call)
	if !ok || len(c.Args) != 2 || ir.RoutineOf(c.Fn) != nil {
		return false
	}
	left, right := c.Args[0].Type().OID, c.Args[1].Type().OID
	switch c.Op {
	case "@>", "<@", "&&", "-|-":
		return types.IsArray(left) == types.IsArray(right)
	case "?", "?|", "?&":
		return left == types.JSONBOID || left == types.HstoreOID
	}
	return false
}
