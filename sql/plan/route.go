package plan

import (
	"math"
	"slices"
	"strconv"

	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// cappedSum is LIMIT a plus OFFSET b: n + LEAST(GREATEST(b, 0), most - n) where n is
// GREATEST(COALESCE(a, most), 0). So nothing overflows, and it is for the Limit to refuse
// negative numbers.
func cappedSum(a, b Expr) Expr {
	bigint := types.T(types.Int8OID)
	most, zero := &Const{types.Int(math.MaxInt64), bigint}, &Const{types.Int(0), bigint}
	n := &MinMax{false, []Expr{&Coalesce{[]Expr{a, most}, bigint}, zero}, bigint}
	rest := operation(types.Int8OID, "-", most, n)
	skip := &MinMax{true, []Expr{&MinMax{false, []Expr{b, zero}, bigint}, rest}, bigint}
	return operation(types.Int8OID, "+", n, skip)
}

// isSharded tells whether different shards have different rows of a relation.
func isSharded(rel *catalog.Relation) bool {
	if rel.Local() || rel.Kind != catalog.KindTable {
		return false
	}
	return rel.Placement.Strategy != catalog.Reference
}

// routeOf finds what a scan's filter says about the shard key.
func routeOf(s *Scan) Route { return routeWith(s, false) }

// routeWith is routeOf; framed says that the values of the plan's frame are known when the
// way to the shards is looked for.
func routeWith(s *Scan, framed bool) Route {
	r := Route{Rel: s.Rel}
	p := s.Rel.Placement
	if s.Filter == nil {
		return r
	}
	t := keyTerms(s, nil)
	t.framed = framed
	if p.Strategy != catalog.Geo {
		r.Keys = t.fixing(p.KeyColumns)
		if p.Strategy == catalog.Range && r.Keys == nil {
			r.Low, r.High = known(t.low[p.KeyColumns[0]]), known(t.high[p.KeyColumns[0]])
		}
		if r.Keys == nil && s.byGlobalKey() {
			r.Unique = s.Access
		}
		return r
	}
	zone := t.fixing([]int16{p.ZoneColumn})
	if zone == nil {
		return r
	}
	r.Zone = &zone[0]
	if nums, _ := s.Rel.PrimaryKey.Columns(); slices.Contains(nums, p.ZoneColumn) {
		r.Keys = t.fixing(nums)
	}
	return r
}

// byGlobalKey reports whether a scan finds its row by one value for each column of a global unique index.
func (s *Scan) byGlobalKey() bool {
	a, p := s.Access, s.Rel.Placement
	if a == nil || !hashPlaced(s.Rel) || p.Shadow != 0 || p.OneSlot || !a.Index.Gathered() || a.Index.Deferrable || a.Index.Where != "" || !a.unique() {
		return false
	}
	for i, k := range a.Prefix {
		num := a.Index.Keys[i].Column
		if num == 0 || len(k.Values) != 1 || k.readsOuter() || !slices.Contains(conjuncts(s.Filter), k.source) {
			return false
		}
		if value, column := k.Values[0].Type().OID, s.Rel.Columns[num-1].Type.OID; !sameKey(column, value) || !keeps(value, column) {
			return false
		}
	}
	return true
}

// fixing gives what columns are compared with, nil unless each is with values that are
// known before a row is read.
func (t terms) fixing(nums []int16) []KeyCond {
	var out []KeyCond
	for _, num := range nums {
		k, ok := t.equal[num]
		if !ok || !t.framed && k.readsOuter() {
			return nil
		}
		out = append(out, k)
	}
	return out
}

func (k KeyCond) readsOuter() bool {
	return k.Array != nil && unknownYet(k.Array) || slices.ContainsFunc(k.Values, unknownYet)
}

// unknownYet tells whether an expression has no value before a row is read.
func unknownYet(e Expr) bool { return hasOuter(e) || hasSubPlan(e) || isVolatile(e) }

// known gives a bound whose value is known before a row is read, else nil.
func known(b *Bound) *Bound {
	if b == nil || unknownYet(b.Value) {
		return nil
	}
	return b
}

// pinned tells whether the route leads to one shard only: every key column has one
// value.
func (r Route) pinned() bool {
	return len(r.Keys) > 0 && !slices.ContainsFunc(r.Keys, func(k KeyCond) bool {
		return k.Array != nil || len(k.Values) != 1
	})
}

// signature identifies the values of a pinned route, to compare it with another of the
// same colocation group.
func (r Route) signature() string {
	out := strconv.Itoa(int(r.Rel.Placement.ColocationGroup()))
	for _, k := range r.Keys {
		out += "|" + Key(k.Values[0])
	}
	return out
}

// hashPlaced tells whether equal keys of colocated relations are on one shard by the
// hash of the key.
func hashPlaced(rel *catalog.Relation) bool {
	return rel.Placement.Strategy == catalog.Hash && len(rel.Placement.KeyColumns) > 0
}

// movesRow tells whether an update may change where a row lives: it sets a column of
// the shard key or, inside a zone, of the primary key.
func movesRow(n *Update) bool { return movesColumns(n.Rel, updateOf(n.Set).set) }

// movesColumns tells whether one of the columns decides where a row lives.
func movesColumns(rel *catalog.Relation, nums []int16) bool {
	p := rel.Placement
	if p.Strategy == catalog.Geo {
		p.KeyColumns, _ = rel.PrimaryKey.Columns()
	}
	return slices.ContainsFunc(nums, func(num int16) bool {
		return slices.Contains(p.KeyColumns, num) || num == p.ZoneColumn || num == p.VectorColumn
	})
}
