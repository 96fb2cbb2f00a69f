package ir

import (
	"math"
	"slices"
	"strconv"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// cappedSum is LIMIT a plus OFFSET b: n + LEAST(GREATEST(b, 0), most - n) where n is
// GREATEST(COALESCE(a, most), 0). So nothing overflows, and it is for the Limit to refuse
// negative numbers.
func cappedSum(a, b Expr) Expr {
	bigint := types.T(types.Int8OID)
	most, zero := &Const{types.Int(math.MaxInt64), bigint}, &Const{types.Int(0), bigint}
	n := &MinMax{false, []Expr{&Coalesce{[]Expr{a, most}, bigint}, zero}, bigint}
	rest := Operation(types.Int8OID, "-", most, n)
	skip := &MinMax{true, []Expr{&MinMax{false, []Expr{b, zero}, bigint}, rest}, bigint}
	return Operation(types.Int8OID, "+", n, skip)
}

// IsSharded tells whether different shards have different rows of a relation.
func IsSharded(rel *catalog.Relation) bool {
	if rel.Local() || rel.Kind != catalog.KindTable {
		return false
	}
	return rel.Placement.Strategy != catalog.Reference
}

// RouteOf finds what a scan's filter says about the shard key.
func RouteOf(s *Scan) Route { return RouteWith(s, false) }

// RouteWith is RouteOf; framed says that the values of the plan's frame are known when the
// way to the shards is looked for.
func RouteWith(s *Scan, framed bool) Route {
	r := Route{Rel: s.Rel}
	p := s.Rel.Placement
	if s.Filter == nil {
		return r
	}
	t := KeyTermsOf(s, nil)
	t.framed = framed
	if p.Strategy != catalog.Geo {
		r.Keys = t.fixing(p.KeyColumns)
		if p.Strategy == catalog.Range && r.Keys == nil {
			r.Low, r.High = known(t.Low[p.KeyColumns[0]]), known(t.High[p.KeyColumns[0]])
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
	if a == nil || !HashPlaced(s.Rel) || p.Shadow != 0 || p.OneSlot || !a.Index.Locates() || a.Index.Deferrable || a.Index.Where != "" || !UniqueAccess(a) {
		return false
	}
	for i, k := range a.Prefix {
		num := a.Index.Keys[i].Column
		if num == 0 || len(k.Values) != 1 || k.readsOuter() || !slices.Contains(Conjuncts(s.Filter), k.source) {
			return false
		}
		if value, column := k.Values[0].Type().OID, s.Rel.Columns[num-1].Type.OID; !EqualByKey(column, value) || !keeps(value, column) {
			return false
		}
	}
	return true
}

// fixing gives what columns are compared with, nil unless each is with values that are
// known before a row is read.
func (t KeyTerms) fixing(nums []int16) []KeyCond {
	var out []KeyCond
	for _, num := range nums {
		k, ok := t.Equal[num]
		if !ok || !t.framed && k.readsOuter() {
			return nil
		}
		out = append(out, k)
	}
	return out
}

func (k KeyCond) readsOuter() bool {
	return k.Array != nil && UnknownYet(k.Array) || slices.ContainsFunc(k.Values, UnknownYet)
}

// UnknownYet tells whether an expression has no value before a row is read.
func UnknownYet(e Expr) bool { return HasOuter(e) || HasSubPlan(e) || IsVolatile(e) }

// known gives a bound whose value is known before a row is read, else nil.
func known(b *Bound) *Bound {
	if b == nil || UnknownYet(b.Value) {
		return nil
	}
	return b
}

// PinnedRoute tells whether the route leads to one shard only: every key column has one
// value.
func PinnedRoute(r Route) bool {
	return len(r.Keys) > 0 && !slices.ContainsFunc(r.Keys, func(k KeyCond) bool {
		return k.Array != nil || len(k.Values) != 1
	})
}

// RouteSignature identifies the values of a pinned route, to compare it with another of the
// same colocation group.
func RouteSignature(r Route) string {
	out := strconv.Itoa(int(r.Rel.Placement.ColocationGroup()))
	for _, k := range r.Keys {
		out += "|" + Key(k.Values[0])
	}
	return out
}

// HashPlaced tells whether equal keys of colocated relations are on one shard by the
// hash of the key.
func HashPlaced(rel *catalog.Relation) bool {
	return rel.Placement.Strategy == catalog.Hash && len(rel.Placement.KeyColumns) > 0
}

// MovesRow tells whether an update may change where a row lives: it sets a column of
// the shard key or, inside a zone, of the primary key.
func MovesRow(n *Update) bool { return MovesColumns(n.Rel, UpdateOf(n.Set).Set) }

// MovesColumns tells whether one of the columns decides where a row lives.
func MovesColumns(rel *catalog.Relation, nums []int16) bool {
	p := rel.Placement
	if p.Strategy == catalog.Geo {
		p.KeyColumns, _ = rel.PrimaryKey.Columns()
	}
	return slices.ContainsFunc(nums, func(num int16) bool {
		return slices.Contains(p.KeyColumns, num) || num == p.ZoneColumn || num == p.VectorColumn
	})
}
