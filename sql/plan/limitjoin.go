package plan

import (
	"slices"

	"github.com/heliosdb/helios/sql/catalog"
)

// A join with the table that a foreign key points to gives one row for each row of the table
// with the key. Its first rows then are those of the first rows there, which an index finds: a
// page of orders with their customers reads one page of orders. So does a left join by a unique
// key.

// limitJoins puts limits below the joins that allow it.
func limitJoins(n Node) Node {
	n = withInputs(n, limitJoins)
	if l, ok := n.(*Limit); ok {
		if in := limitedBelow(l); in != nil {
			return &Limit{in, l.Count, l.Offset, l.Ties}
		}
	}
	return n
}

// limitedBelow gives a limit's input with a limit below its join; nil where there is none.
func limitedBelow(l *Limit) Node {
	if l.Count == nil || len(l.Ties) > 0 || fixed(l.Count) || l.Offset != nil && fixed(l.Offset) {
		return nil
	}
	var above []Node
	var keys []SortKey
	in := l.Input
	for {
		switch n := in.(type) {
		case *Project:
			var ok bool
			if keys, ok = throughProject(keys, n); !ok {
				return nil
			}
		case *Sort:
			if keys != nil {
				return nil
			}
			keys = n.Keys
		case *Join:
			j := limitSide(n, keys, limitBound(l))
			for i := len(above) - 1; i >= 0 && j != nil; i-- {
				j = withInputs(above[i], func(Node) Node { return j })
			}
			return j
		default:
			return nil
		}
		above, in = append(above, in), in.Inputs()[0]
	}
}

// limitSide limits the side of a join that all its rows come from, one for each.
func limitSide(j *Join, keys []SortKey, count Expr) Node {
	if j.Lateral || slices.ContainsFunc(keys, func(k SortKey) bool { return fixed(k.Expr) || !readsColumn(k.Expr) }) {
		return nil
	}
	width, all := len(j.Left.Cols()), len(j.Columns)
	within := func(from, to int) bool {
		return !slices.ContainsFunc(keys, func(k SortKey) bool { return !readsBetween(k.Expr, from, to) })
	}
	if !within(0, width) || !onePartner(j) {
		if !within(width, all) || j.Kind != InnerJoin && j.Kind != RightJoin || limited(j.Right) {
			return nil
		}
		t := turned(j) // few rows on the left look their partners up
		if j = t.Input.(*Join); !onePartner(j) {
			return nil
		}
		t.Input = limitLeft(j, remapKeys(keys, func(i int) int { return i - width }), count)
		return t
	}
	if limited(j.Left) {
		return nil
	}
	return limitLeft(j, keys, count)
}

// limited tells whether a side has a limit already: one is enough.
func limited(n Node) bool {
	_, ok := n.(*Limit)
	return ok
}

func limitLeft(j *Join, keys []SortKey, count Expr) *Join {
	c := *j
	if len(keys) > 0 {
		c.Left = &Sort{c.Left, keys, count}
	}
	l := &Limit{Input: c.Left, Count: count}
	if in := limitedBelow(l); in != nil {
		l.Input = in
	}
	c.Left = l
	return &c
}

// turned gives an inner, left or right join with its sides exchanged, under a projection that
// brings the columns back to where they were.
func turned(j *Join) *Project {
	left, right := len(j.Left.Cols()), len(j.Right.Cols())
	moved := func(i int) int {
		if i < left {
			return i + right
		}
		return i - left
	}
	kind := map[JoinKind]JoinKind{InnerJoin: InnerJoin, LeftJoin: RightJoin, RightJoin: LeftJoin}[j.Kind]
	t := &Join{Kind: kind, Left: j.Right, Right: j.Left, Columns: slices.Concat(j.Right.Cols(), j.Left.Cols())}
	for _, k := range j.Keys {
		t.Keys = append(t.Keys, JoinKey{k.Right, k.Left, k.Eq})
	}
	if j.Cond != nil {
		t.Cond = remap(j.Cond, moved)
	}
	out := &Project{Input: t, Columns: slices.Clone(j.Cols())}
	for i, c := range out.Columns {
		out.Exprs = append(out.Exprs, &Column{moved(i), c.Type, c.Name})
	}
	return out
}

// onePartner tells whether a join gives exactly one row for each left row: there is at most one
// partner, by a unique key, and either a left join or, by a foreign key, always one.
func onePartner(j *Join) bool {
	var rel *catalog.Relation
	var columns []int16
	for _, k := range j.Keys {
		scan, num := partnerColumn(j.Right, k.Right)
		if scan == nil || j.Kind == InnerJoin && scan.Filter != nil {
			return false
		}
		rel, columns = scan.Rel, append(columns, num)
	}
	switch {
	case rel == nil:
		return false
	case j.Kind == InnerJoin:
		return j.Cond == nil && pointsTo(j, rel, columns)
	}
	return j.Kind == LeftJoin && slices.ContainsFunc(rel.AllIndexes(), func(x *catalog.Index) bool {
		lacks := func(k catalog.IndexKey) bool { return k.Column == 0 || !slices.Contains(columns, k.Column) }
		return x.Unique && x.Where == "" && !x.Deferrable && !x.GlobalFilling && usable(x) && !slices.ContainsFunc(x.Keys, lacks)
	})
}

// partnerColumn gives the table that a join's side reads, if it reads one alone, and the number
// of the column there that a join key is.
func partnerColumn(n Node, key Expr) (*Scan, int16) {
	for {
		c, ok := unrelabel(key).(*Column)
		if !ok {
			return nil, 0
		}
		switch in := n.(type) {
		case *Scan:
			if in.Attrs[c.Index] < 0 || in.Rel.Local() {
				return nil, 0
			}
			return in, in.Rel.Columns[in.Attrs[c.Index]].Num
		case *Project:
			n, key = in.Input, in.Exprs[c.Index]
		default:
			return nil, 0
		}
	}
}

// pointsTo tells whether the join keys are a foreign key to these columns of a table that each
// left row satisfies.
func pointsTo(j *Join, rel *catalog.Relation, columns []int16) bool {
	var from *Scan
	var own []int16
	for _, k := range j.Keys {
		c, ok := unrelabel(k.Left).(*Column)
		if !ok {
			return false
		}
		scan, num := storedColumn(j.Left, c.Index)
		if scan == nil || from != nil && from != scan || !scan.Rel.Columns[num-1].NotNull {
			return false
		}
		from, own = scan, append(own, num)
	}
	return slices.ContainsFunc(from.Rel.Constraints, func(c catalog.Constraint) bool {
		if c.Kind != 'f' || !c.Valid || c.Deferrable || c.RefTable != rel.OID || len(c.Columns) != len(own) {
			return false
		}
		for i := range own {
			if at := slices.Index(c.Columns, own[i]); at < 0 || c.RefColumns[at] != columns[i] {
				return false
			}
		}
		return true
	})
}

// storedColumn gives the scan whose rows have a column of a node's row, and its number there;
// nil if it is computed, or if an outer join may put NULL in its place.
func storedColumn(n Node, i int) (*Scan, int16) {
	switch n := n.(type) {
	case *Scan:
		if n.Attrs[i] >= 0 && !n.Rel.Local() {
			return n, n.Rel.Columns[n.Attrs[i]].Num
		}
	case *Project:
		if c, ok := unrelabel(n.Exprs[i]).(*Column); ok {
			return storedColumn(n.Input, c.Index)
		}
	case *Filter, *Sort, *Limit:
		return storedColumn(n.Inputs()[0], i)
	case *Join:
		width := len(n.Left.Cols())
		switch {
		case i < width && n.Kind != RightJoin && n.Kind != FullJoin:
			return storedColumn(n.Left, i)
		case i >= width && (n.Kind == InnerJoin || n.Kind == RightJoin):
			return storedColumn(n.Right, i-width)
		}
	}
	return nil, 0
}
