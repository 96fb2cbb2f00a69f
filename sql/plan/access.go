package plan

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// scanAccess gives a scan the index by which it costs least, none where it is cheaper to
// read the whole table.
func (e *estimator) scanAccess(s *Scan) Node {
	found, ok := e.byIndex(s).(*Scan)
	if !ok || s.Filter == nil || e.cat.Statistics(s.Rel.OID) == nil || e.avoid.SeqScan && found.Access != nil {
		return found
	}
	if e.avoid.HashJoin && found.Access != nil && found.Access.undecided() { // the lookups of a join must not depend on statistics
		return found
	}
	if found.Access == nil {
		_, whole := e.scanCost(s, nil)
		if e.avoid.SeqScan {
			whole = math.Inf(1)
		}
		return e.union(s, whole)
	}
	if found.Access.unique() && !found.Access.undecided() { // one row: see Point
		return found
	}
	least := e.node(found).Total
	if _, whole := e.scanCost(s, nil); found.Access.undecided() {
		found, least = e.withBreakeven(found, whole), min(least, whole)
	} else if whole < least {
		found, least = s, whole
	}
	if u := e.union(s, least); u != s {
		return u
	}
	return found
}

// byIndex gives a scan the best of the indexes that its filter can use: the cheapest one, or,
// of a table that nobody has analysed, the one whose columns the filter fixes best.
func (e *estimator) byIndex(s *Scan) Node {
	return e.byIndexAmong(s, func(*Access) bool { return true })
}

// byIndexAmong is byIndex for the access paths of B-trees that pass a test.
func (e *estimator) byIndexAmong(s *Scan, pass func(*Access) bool) Node {
	if s.Filter == nil || s.Rel.Virtual || e.avoid.IndexScan {
		return s
	}
	indexes := e.indexes(s.Rel)
	nums, exprs := s.numbersOf(indexes)
	terms := keyTerms(s, exprs)
	known := e.cat.Statistics(s.Rel.OID) != nil
	best, score, least := (*Access)(nil), 0, 0.0
	for i, x := range indexes {
		part, ok := x.covers(s)
		if !ok {
			continue
		}
		a, points := tryIndex(s.Rel, x.Index, nums[i], terms)
		if points == 0 || !pass(a) {
			continue
		}
		accessNotesOf(a).Partial = part
		if _, cost := e.scanCost(s, a); known && (best == nil || cost < least) || !known && points > score {
			best, score, least = a, points, cost
		}
	}
	if a := invertedAccess(e, s); a != nil {
		if _, cost := e.scanCost(s, a); best == nil || known && cost < least || !known && invertedPoints > score {
			best = a
		}
	}
	if best == nil {
		return s
	}
	c := *s
	accessNotesOf(best).Large = known && e.cat.Statistics(s.Rel.OID).Rows >= framedFrom
	c.Access, best.Few = best, known && e.rowsPerPrefix(s, best) <= fewRows
	return &c
}

// fewRows is up to how many rows fetching each one is cheaper than a seek in every slot of a shard.
const fewRows = 16

// rowsPerPrefix estimates the rows that an access path finds for one element of each array, without its range.
func (e *estimator) rowsPerPrefix(s *Scan, a *Access) float64 {
	rows, _, _ := e.tableRows(s.Rel)
	rows *= e.selectivity(s, accessNotesOf(a).Partial)
	for _, k := range a.Prefix {
		if rows *= e.selectivity(s, keySource(k)); k.Array != nil {
			rows /= elements(k.Array)
		}
	}
	return rows
}

// usable tells whether an index can be read.
func usable(x *catalog.Index) bool {
	return !x.Filling && (x.Method == "btree" || x.Method == "")
}

// terms are the conditions of a filter that an index can use, by the number of the column or
// indexed expression.
type terms struct {
	exprs     []keyExpr
	equal     map[int16]KeyCond
	low, high map[int16]*Bound
	like      map[int16]*Call // patterns that are known when the statement runs
	notNull   map[int16]bool
	null      map[int16]Expr // IS NULL
	framed    bool           // see routeWith
}

func keyTerms(s *Scan, exprs []keyExpr) terms {
	t := terms{exprs: exprs, equal: make(map[int16]KeyCond), low: make(map[int16]*Bound), high: make(map[int16]*Bound), like: make(map[int16]*Call), notNull: make(map[int16]bool), null: make(map[int16]Expr)}
	conds := conjuncts(s.Filter)
	for _, c := range conds {
		switch e := c.(type) {
		case *Call:
			t.addCall(s, e)
		case *IsNull:
			if num, ok := t.keyOf(s, e.Arg, e.Arg.Type().OID); ok && !types.IsRow(e.Arg.Type().OID) {
				if e.Not {
					t.notNull[num] = true
				} else if num < 0 || !s.Rel.Columns[num-1].NotNull {
					t.null[num] = e
				}
			}
		case *AnyAll:
			if e.Op == "=" && !e.All {
				t.addRows(s, e)
			}
			num, ok := t.keyOf(s, e.Left, types.ElemOf(e.Array.Type().OID))
			if ok && e.Op == "=" && !e.All && !readsColumn(e.Array) {
				k := anyCond(e.Array)
				k.source = c
				t.addEqual(num, k)
			}
		}
	}
	for _, c := range conds { // what is said outright comes first
		if or, ok := c.(*Or); ok {
			t.addOr(s, or)
			t.addLists(s, or)
		}
	}
	return t
}

// anyCond is the condition of = ANY (array): the elements where they are written out.
func anyCond(array Expr) KeyCond {
	switch a := array.(type) {
	case *ArrayExpr:
		if !a.Nested {
			return KeyCond{Values: a.Elems}
		}
	case *Const:
		if !a.Value.IsNull() {
			elem := types.T(types.ElemOf(a.Typ.OID))
			k := KeyCond{Values: []Expr{}}
			for _, v := range a.Value.AsArray().Elems {
				k.Values = append(k.Values, &Const{v, elem})
			}
			return k
		}
	}
	return KeyCond{Array: array}
}

func (t terms) addEqual(num int16, k KeyCond) {
	if old, ok := t.equal[num]; ok && old.Array == nil && len(old.Values) <= 1 {
		return
	}
	t.equal[num] = k
}

func (t terms) addCall(s *Scan, e *Call) {
	if len(e.Args) != 2 {
		return
	}
	if e.Op == "=" {
		t.addRow(s, e)
	}
	if e.Op == "~~" {
		t.addLike(s, e)
		return
	}
	num, op, r, ok := t.compared(s, e)
	if !ok {
		return
	}
	switch op {
	case "=":
		t.addEqual(num, KeyCond{Values: []Expr{r}, source: e})
	case "<", "<=":
		if t.high[num] == nil {
			t.high[num] = &Bound{r, op == "<=", e}
		}
	case ">", ">=":
		if t.low[num] == nil {
			t.low[num] = &Bound{r, op == ">=", e}
		}
	}
}

// compared reads a comparison of a column or indexed expression, by its number, with a value.
func (t terms) compared(s *Scan, e *Call) (num int16, op string, value Expr, ok bool) {
	if len(e.Args) != 2 {
		return 0, "", nil, false
	}
	l, r := e.Args[0], e.Args[1]
	if num, ok = t.keyOf(s, l, r.Type().OID); ok && !readsColumn(r) {
		return num, e.Op, r, true
	}
	op = map[string]string{"=": "=", "<": ">", "<=": ">=", ">": "<", ">=": "<="}[e.Op]
	num, ok = t.keyOf(s, r, l.Type().OID)
	return num, op, l, ok && !readsColumn(l)
}

// keyColumn tells which column an expression is, if it compares with a value of type
// other as keys compare.
func (s *Scan) keyColumn(e Expr, other types.OID) (num int16, ok bool) {
	c, ok := unrelabel(e).(*Column)
	if !ok || s.Attrs[c.Index] < 0 {
		return 0, false
	}
	col := s.Rel.Columns[s.Attrs[c.Index]]
	return col.Num, sameFamily(col.Type.OID, other)
}

// tryIndex matches conditions with an index; more points are better, 0 is no use.
// The index has keys of these numbers. One that is partial is of use by itself.
func tryIndex(rel *catalog.Relation, x *catalog.Index, nums []int16, t terms) (*Access, int) {
	a := &Access{Index: x}
	points := 0
	if x.Where != "" {
		points = 2
	}
	for i, num := range nums {
		k, ok := t.equal[num]
		if cond := t.null[num]; !ok && cond != nil && x != rel.PrimaryKey {
			k, ok = nullKey(cond), true
		}
		if ok {
			a.Prefix = append(a.Prefix, k)
			points += 10
			if k.Array != nil || len(k.Values) != 1 {
				points -= 2
			}
			continue
		}
		if a.Low, a.High = t.low[num], t.high[num]; a.Low != nil || a.High != nil {
			points += 3
			if a.Low != nil && a.High != nil {
				points++
			}
		} else if a.Like = t.like[num]; a.Like != nil {
			points += 3
		}
		if i == 0 && points == 0 {
			return nil, 0
		}
		break
	}
	if a.unique() {
		points += 1000
	}
	if x == rel.PrimaryKey {
		points++
	}
	return a, points
}

// unique reports whether an access path finds at most one row for each combination of its values.
func (a *Access) unique() bool {
	return a.Index.Unique && len(a.Prefix) == len(a.Index.Keys) && !slices.ContainsFunc(a.Prefix, func(k KeyCond) bool { return k.Null })
}

// unindexed are the conditions of the filter that the index does not answer.
func (s *Scan) unindexed() []Expr {
	used := make(map[Expr]bool)
	if a := s.Access; a != nil {
		for _, k := range a.Prefix {
			used[k.source] = true
		}
		for _, leaf := range a.Terms.leaves() {
			used[leaf.source] = true
		}
		for _, b := range []*Bound{a.Low, a.High} {
			if b != nil {
				used[b.source] = true
			}
		}
	}
	_, rest := split(conjuncts(s.Filter), func(e Expr) bool { return used[e] })
	return rest
}
