package advisor

import (
	"encoding/binary"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/relay"
	"github.com/heliosdb/helios/internal/monitor/workload"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// callsMin leaves out the statements that have run once, such as those of a load or a migration.
const callsMin = 1.5

// statement is a recorded statement with its plans.
type statement struct {
	workload.Statement
	tables []*table           // on whose placements its plan depends
	known  map[string]planned // by the numbers of their options
}

// planned is what the plan of a statement amounts to under one layout.
type planned struct {
	usual   cost // of one call that is not relayed
	writes  bool
	relayed bool // a router would relay it
	site    site
}

// site is where the rows of a statement are, if they are sure to be on one shard. The zero value is any shard.
type site struct {
	several    bool
	home       types.OID // of a group
	colocation uint32    // of the tables in which it uses one value of the shard key
}

// and returns the site of two statements together. It assumes that those of one call use the same value.
func (s site) and(other site) site {
	switch {
	case s == site{}:
		return other
	case other != site{} && other != s:
		return site{several: true}
	}
	return s
}

func siteOf(q *plan.Query, cat *catalog.Catalog) (s site) {
	scope, needs := relay.ScopeOf(q, cat), q.Confinement()
	if scope.Beyond != "" || scope.LocksReference || scope.Keyed && (needs.Unbounded || needs.Scatters) {
		return site{several: true}
	}
	for _, rel := range scope.Singles {
		s = s.and(site{home: rel.Home()})
	}
	routes := slices.DeleteFunc(slices.Concat(needs.Reads, needs.Writes), func(r ir.Route) bool { return r.Keys == nil })
	for _, r := range routes {
		if !ir.HashPlaced(r.Rel) || !ir.PinnedRoute(r) || ir.RouteSignature(r) != ir.RouteSignature(routes[0]) {
			return site{several: true}
		}
		s = s.and(site{colocation: r.Rel.Placement.ColocationGroup()})
	}
	return s
}

// call is a client's statement with those that its routines and triggers run. All are relayed, or none.
type call struct {
	sent   []*statement // for each role and kind of transaction; none for CALL and DO
	nested []*statement
}

// addStatements binds the statements, and notes what they do with tables.
func (a *Advisor) addStatements(list []workload.Statement) {
	calls := map[int64]*call{}
	for _, recorded := range list {
		if c, ok := (&usage{Advisor: a}).column(recorded.Table, recorded.Column); ok {
			moves := c.table.moves[c.name]
			moves.add(costOfMoving, recorded.Calls)
			moves.add(costOfMovedRow, recorded.Rows)
			c.table.moves[c.name] = moves
		}
		if _, exists := a.base.RoleByOID(recorded.Role); !exists || recorded.Calls < callsMin || a.Err() != nil {
			continue
		}
		s := &statement{Statement: recorded, known: map[string]planned{}}
		q, err := a.bind(s, a.base)
		if err != nil {
			continue
		}
		(&usage{Advisor: a, statement: s, query: q}).note()
		id := s.Query
		if s.Caller != 0 {
			id = s.Caller
		}
		if calls[id] == nil {
			calls[id] = &call{}
		}
		c := calls[id]
		if s.Caller == 0 {
			c.sent = append(c.sent, s)
		} else {
			c.nested = append(c.nested, s)
		}
		for _, t := range s.tables {
			if !slices.Contains(t.calls, c) {
				t.calls = append(t.calls, c)
			}
			for _, other := range slices.Concat(c.sent, c.nested) {
				if len(other.tables) > 0 {
					t.relate(other.tables[0])
				}
			}
		}
	}
}

func isQuery(tree sql.Statement) bool {
	switch tree.(type) {
	case *sql.Select, *sql.Insert, *sql.Update, *sql.Delete, *sql.Merge:
		return true
	}
	return false
}

// usage finds the tables and keys of one statement in its plan.
type usage struct {
	*Advisor
	statement *statement
	query     *plan.Query
}

func (u *usage) note() {
	for _, rel := range u.query.Relations {
		if t := u.use(rel.OID); t != nil && u.query.ReadOnly {
			t.read = true
		}
	}
	ir.EachNode(u.query.Root, u.node)
	var loaded *table
	if n, ok := u.query.Root.(*ir.Insert); ok && n.OnConflict == nil {
		loaded = u.byOID[n.Rel.OID]
	}
	for _, t := range u.statement.tables {
		t.used = t.used || t != loaded
	}
}

func (u *usage) use(oid types.OID) *table {
	t := u.byOID[oid]
	if t != nil && !slices.Contains(u.statement.tables, t) {
		u.statement.tables = append(u.statement.tables, t)
	}
	return t
}

// columnOf returns the column of a table that an expression over a node's row is.
func (u *usage) columnOf(n ir.Node, e ir.Expr) (_ column, ok bool) {
	ref, ok := ir.Unrelabel(e).(*ir.Column)
	if !ok {
		return column{}, false
	}
	c := n.Cols()[ref.Index]
	return u.column(c.Table, c.Num)
}

func (u *usage) column(oid types.OID, num int16) (_ column, ok bool) {
	rel, _ := u.base.ByOID(oid)
	if u.byOID[oid] == nil || num < 1 || int(num) > len(rel.Columns) {
		return column{}, false
	}
	return column{u.byOID[oid], rel.Columns[num-1].Name}, true
}

func (u *usage) node(n ir.Node) bool {
	switch n := n.(type) {
	case *ir.Scan:
		u.scan(n)
	case *ir.Join:
		for _, k := range n.Keys {
			left, known := u.columnOf(n.Left, k.Left)
			if right, ok := u.columnOf(n.Right, k.Right); ok && known {
				u.link(left, right)
			}
		}
	case *ir.Update:
		u.assigns(n.Rel, n.Set, nil)
	case *ir.Insert:
		if ir.IsUpsert(n) {
			u.assigns(n.Rel, n.OnConflict.Set, n.OnConflict.Arbiters)
		}
	}
	for _, w := range ir.WatchesOf(n) {
		u.use(w.Parent.OID)
		if u.use(w.Child.OID); w.Side == ir.ParentSide {
			eachAction(u.base, w.ForeignKey, 1, func(k *ir.ForeignKey, _ int) { u.use(k.Child.OID) })
		}
	}
	return true
}

func (u *usage) scan(n *ir.Scan) {
	if n.Filter != nil {
		fixed := ir.KeyTermsOf(n, nil).Equal
		for _, c := range n.Rel.Columns {
			if _, is := fixed[c.Num]; is && u.byOID[n.Rel.OID] != nil {
				u.byOID[n.Rel.OID].addKey(c.Name)
			}
		}
	}
	if knn := n.Nearest; knn != nil && operatorMetrics[knn.Op] != "" {
		if c, ok := u.column(n.Rel.OID, knn.Column); ok && c.table.metrics[c.name] == "" {
			c.table.metrics[c.name] = operatorMetrics[knn.Op]
		}
	}
}

// assigns notes the columns that an update sets. An upsert that sets the columns of its arbiters keeps their values.
func (u *usage) assigns(rel *catalog.Relation, set []ir.Assign, arbiters []*catalog.Index) {
	for _, num := range ir.UpdateOf(set).Set {
		kept := slices.ContainsFunc(arbiters, func(x *catalog.Index) bool {
			nums, _ := x.Columns()
			return slices.Contains(nums, num)
		})
		if c, ok := u.column(rel.OID, num); ok && !kept {
			c.table.updated[c.name] = true
		}
	}
}

// planned returns the plan of a statement under a layout. A statement that cannot be planned there costs more
// than any other.
func (a *Advisor) planned(s *statement, l layout) planned {
	var key []byte
	for _, t := range s.tables {
		key = binary.AppendUvarint(key, uint64(l.of(t).number))
	}
	p, ok := s.known[string(key)]
	if !ok {
		if err := types.Guarded(func() error { return a.plan(s, l, &p) }); err != nil {
			p = planned{usual: cost{trips: unplannedTrips, requests: unplannedTrips}, site: site{several: true}}
		}
		s.known[string(key)] = p
	}
	return p
}

const unplannedTrips = 100

func (a *Advisor) plan(s *statement, l layout, into *planned) error {
	cat, err := a.catalogOf(s.tables, l)
	if err != nil {
		return err
	}
	q, err := a.bind(s, cat)
	if err != nil {
		return err
	}
	distributed, err := q.DistributedIn(a.ctx, cat)
	if err != nil {
		return err
	}
	relayed, err := relay.Prepare(a.ctx, q, q, cat, func() string { return "" })
	*into = planned{usual: costOfPlan(distributed, cat, max(a.shards, assumedShards), !s.InBlock), writes: !q.ReadOnly}
	into.relayed, into.site = relayed != nil, siteOf(q, cat)
	return err
}

// costOf adds up the costs of calls under a layout.
func (a *Advisor) costOf(calls []*call, l layout) (sum cost) {
	for _, c := range calls {
		sum.add(a.costOfCall(c, l), 1)
	}
	return sum
}

func (a *Advisor) costOfCall(c *call, l layout) cost {
	var usual, relayed cost
	var at site
	whole, writes, oneShard := len(c.sent) > 0, false, true
	for _, s := range c.sent {
		p := a.planned(s, l)
		whole, at = whole && p.relayed, at.and(p.site)
	}
	for _, s := range c.nested {
		p := a.planned(s, l)
		at = at.and(p.site)
		writes, oneShard = writes || p.writes, oneShard && p.usual.oneShard > 0
		if len(c.sent) > 0 { // it is a part of their calls
			p.usual.calls, p.usual.oneShard = 0, 0
		}
		usual.add(p.usual, s.Calls)
	}
	for _, s := range c.sent {
		p := a.planned(s, l)
		if writes && !p.writes && !s.InBlock { // the commit of what its routines have written
			p.usual.trips, p.usual.requests = p.usual.trips+1, p.usual.requests+1
		}
		if !oneShard {
			p.usual.oneShard = 0
		}
		usual.add(p.usual, s.Calls)
		relayed.add(cost{calls: 1, oneShard: 1, trips: 1, requests: 1}, s.Calls)
	}
	if whole && !at.several {
		return relayed
	}
	return usual
}
