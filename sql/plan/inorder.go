package plan

import (
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// InOrderer tells in how many parts reading a table by an index gives its rows, each in the
// order of the index's keys: 1 is in their order as a whole.
type InOrderer func(rel *catalog.Relation, x *catalog.Index) (parts int)

// unknownShare is the share of rows that a LIMIT lets pass whose count is not yet known.
const unknownShare = 0.1

// inOrder takes away sorts of a table's rows where it costs less to read them in their order
// by an index, above all the first few of them.
func (e *estimator) inOrder(gives InOrderer) func(n Node) Node {
	var f func(n Node) Node
	f = func(n Node) Node {
		n = withInputs(n, f)
		switch x := n.(type) {
		case *Sort:
			if in := e.inItsOrder(x, gives); in != nil {
				return in
			}
		case *Limit:
			return e.lockInOrder(x, gives)
		case *Aggregate:
			if first := e.extremes(x, gives); first != nil {
				return first
			}
		}
		return n
	}
	return f
}

// inItsOrder gives what takes the place of a sort: its input in that order or, where an index has
// the order in parts or of the first sort keys alone, a sort of the rows that can be the first
// ones. It gives nil if neither is to be had or costs less.
func (e *estimator) inItsOrder(s *Sort, gives InOrderer) Node {
	keys, in := s.Keys, s.Input
	var between []*Project
	for {
		p, ok := in.(*Project)
		if !ok {
			break
		}
		if keys, ok = throughProject(keys, p); !ok {
			return nil
		}
		between, in = append(between, p), p.Input
	}
	scan, ok := in.(*Scan)
	if !ok || scan.Rel.Local() || scan.Nearest != nil || len(scan.Union) > 0 || e.avoid.IndexScan {
		return nil
	}
	best, sorted, least := (*Access)(nil), 0, e.node(s).Total
	indexes := e.indexes(scan.Rel)
	nums, exprs := scan.numbersOf(indexes)
	terms := keyTerms(scan, exprs)
	for i, x := range indexes {
		part, ok := x.covers(scan)
		parts := gives(scan.Rel, x.Index)
		if !ok || parts > 1 && s.Bound == nil {
			continue
		}
		a, _ := tryIndex(scan.Rel, x.Index, nums[i], terms)
		if a == nil {
			a = &Access{Index: x.Index}
		}
		a.part, a.Like = part, nil // without its pattern it may turn out to be of no use
		n := a.leading(scan, nums[i], keys, exprs)
		if n == 0 || n < len(keys) && (s.Bound == nil || parts > 1) {
			continue
		}
		if at := len(a.Prefix); at < len(nums[i]) {
			a.NotNull = terms.notNull[nums[i][at]]
		}
		cost := e.firstRows(scan, a, s.Bound, keys[:n], n < len(keys))
		if parts > 1 {
			a.First = s.Bound
			cost += float64(parts) * costSeek
		}
		if cost < least {
			best, sorted, least = a, n, cost
		}
	}
	if best == nil {
		return nil
	}
	c := *scan
	c.Access, c.Reach = best, nil
	var out Node = &c
	if sorted < len(keys) {
		out = &Limit{Input: out, Count: s.Bound, Ties: keys[:sorted]}
	}
	for i := len(between) - 1; i >= 0; i-- {
		out = &Project{out, between[i].Exprs, between[i].Columns}
	}
	if best.First != nil || sorted < len(keys) {
		return &Sort{out, s.Keys, s.Bound}
	}
	return out
}

// throughProject gives sort keys over the rows of a projection over those of its input, unless
// they would swell.
func throughProject(keys []SortKey, p *Project) ([]SortKey, bool) {
	out := make([]SortKey, len(keys))
	for i, k := range keys {
		if swells(k.Expr, p.Exprs) {
			return nil, false
		}
		k.Expr = substitute(k.Expr, p.Exprs)
		out[i] = k
	}
	return out, true
}

// firstRows is the cost of the first rows of an access path, as many as bound says; nil for
// all. With ties come all rows that are equal in the keys to the last one.
func (e *estimator) firstRows(n *Scan, a *Access, bound Expr, keys []SortKey, ties bool) float64 {
	startup, total := e.scanCost(n, a)
	if bound == nil {
		return total
	}
	share := unknownShare
	if k, ok := bound.(*Const); ok && k.Value.IsNull() {
		share = 1
	} else if ok {
		share = float64(k.Value.AsInt()) / max(e.node(n).Rows, 1)
	}
	if ties {
		groups := 1.0
		for _, k := range keys {
			if c, ok := unrelabel(k.Expr).(*Column); ok {
				groups *= e.distinct(n, c.Index)
			}
		}
		share += 1 / max(groups, 1)
	}
	return startup + (total-startup)*min(share, 1)
}

// leading is of how many of the sort keys the rows of an access path come in the order, be it
// that it is read backward.
func (a *Access) leading(n *Scan, nums []int16, keys []SortKey, exprs []keyExpr) int {
	for i := len(keys); i > 0; i-- {
		backward, ok := a.order(n, nums, keys[:i], exprs)
		if ok {
			a.Backward = backward
			return i
		}
	}
	return 0
}

// order tells whether the rows of an access path, by an index whose keys have these numbers,
// come in the order of sort keys, or do so when it is read backward.
func (a *Access) order(n *Scan, nums []int16, keys []SortKey, exprs []keyExpr) (backward, ok bool) {
	fixed := make(map[int16]bool) // keys of which the path finds one value
	for i, k := range a.Prefix {
		fixed[nums[i]] = k.Array == nil && len(k.Values) == 1
	}
	at, begun := 0, false
	for _, k := range keys {
		num, notNull := n.numberOf(k.Expr, exprs)
		if num == 0 || k.Expr.Type().OID == types.JSONBOID {
			return false, false
		}
		if fixed[num] {
			continue
		}
		for at < len(nums) && fixed[nums[at]] {
			at++
		}
		if at == len(nums) { // there are no two rows of one primary key
			return backward, a.Index == n.Rel.PrimaryKey
		}
		x := a.Index.Keys[at]
		against := k.Desc != x.Desc
		nulls := notNull || (k.NullsFirst != x.NullsFirst) == against
		if nums[at] != num || !nulls || begun && against != backward {
			return false, false
		}
		backward, begun = against, true
		at++
	}
	return backward, true
}

// numberOf is the number of a column or indexed expression, see numbersOf; 0 for another.
func (s *Scan) numberOf(e Expr, exprs []keyExpr) (num int16, notNull bool) {
	e = unrelabel(e)
	if c, ok := e.(*Column); ok {
		if s.Attrs[c.Index] < 0 {
			return 0, false
		}
		col := s.Rel.Columns[s.Attrs[c.Index]]
		return col.Num, col.NotNull
	}
	key := Key(e)
	for _, x := range exprs {
		if x.key == key {
			return x.num, false
		}
	}
	return 0, false
}
