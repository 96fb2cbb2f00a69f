package relay

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// Statement is the relayed form of a plan. Sessions share it.
type Statement struct {
	// Plan is one Gather of the whole statement, ready for a router to run.
	Plan *plan.Query
	// Routes lead to the rows that the plan itself needs. Without any, it reads only reference tables or calls functions.
	Routes []ir.Route
	// Beside and Arguments are what a router guesses by, without Routes: a table of the group beside the functions, or
	// nil, and those of their arguments that may be a shard key.
	Beside    *catalog.Relation
	Arguments []ir.Expr
	// Home is the catalog.Relation.Home of the only group that the statement is expected to use, or 0.
	Home types.OID
	// Text is what the shard gets. It begins with a digest of the result's columns, because a connection
	// keeps one prepared statement for a text, and the text may mean other tables to another client.
	Text string
	// Once says that the shard must plan the text anew each time.
	Once bool
	// Held says that the shard may refuse the statement after its first rows, or has something to report.
	// The router then reads all rows before it passes on any, or runs a large read by its usual plan.
	Held bool
	// Routines says that the plan calls routines or fires triggers that may run statements.
	Routines bool
	// LooksUpNames says that names may be resolved while it runs, as by routines and the triggers of cascades.
	LooksUpNames bool
	// IsCommand says that it is a Command.
	IsCommand bool

	draws map[types.OID]int // values that the plan itself is expected to draw, by sequence
}

// Table returns one of the tables that decide where the statement goes, or 0.
func (st *Statement) Table() types.OID {
	switch {
	case len(st.Routes) > 0:
		return st.Routes[0].Rel.OID
	case st.Beside != nil:
		return st.Beside.OID
	}
	return 0
}

// Prepare returns the relayed form of a router's plan, or nil if its usual plan is to run: because it needs several
// shards whatever its values are, or because that plan is one request anyway. q is the variant of generic for one
// execution. text gives the statement's SQL.
func Prepare(ctx context.Context, generic, q *plan.Query, cat *catalog.Catalog, text func() string) (*Statement, error) {
	if !hasTransferableValues(q) {
		return nil, nil
	}
	if one, err := isOneRequest(ctx, q, cat); one || err != nil {
		return nil, err
	}
	scope, calls := ScopeOf(generic, cat), callsOf(q, cat)
	if scope.Beyond != "" || scope.LocksReference || calls.notifies {
		return nil, nil
	}
	return assemble(q, scope, calls, cat, text), nil
}

func hasTransferableValues(q *plan.Query) bool {
	opaque := func(oid types.OID) bool { return !transferable(oid) }
	opaqueColumn := func(c plan.ResultColumn) bool { return opaque(c.Type.OID) }
	return !slices.ContainsFunc(q.ParamTypes, opaque) && !slices.ContainsFunc(q.Columns, opaqueColumn)
}

// assemble returns the relayed form of a plan that a shard may run, or nil if no shard is likely to have its rows.
func assemble(q *plan.Query, scope *Scope, calls calls, cat *catalog.Catalog, text func() string) *Statement {
	st := &Statement{Routines: q.Nests || len(q.Triggers) > 0, draws: calls.draws}
	st.LooksUpNames = st.Routines || q.Watched || catalog.ReadsDefinitions(q.Dependencies)
	if !st.route(q, scope, calls, cat) {
		return nil
	}
	sql, digest := text(), fnv.New32a()
	for _, c := range q.Columns {
		fmt.Fprint(digest, c.Name, c.Type)
	}
	st.Text = fmt.Sprintf("/* relayed %08x */ %s", digest.Sum32(), sql)
	st.Plan = &plan.Query{
		Root: ir.Relayed(q.Root, sql, q.ParamTypes), Columns: q.Columns, ParamTypes: q.ParamTypes, Kind: q.Kind, Command: q.Command,
		ReadOnly: q.ReadOnly && !(q.Nests && q.Volatile), Volatile: q.Volatile || q.Nests,
		Target: q.Target, Relations: q.Relations, Permissions: q.Permissions, CatalogVersion: q.CatalogVersion,
	}
	st.Held = !st.Plan.ReadOnly || st.Plan.Volatile || calls.ofSession
	return st
}

// route sets the fields by which a router finds the statement's shard. It returns false if there is no such shard.
func (st *Statement) route(q *plan.Query, scope *Scope, calls calls, cat *catalog.Catalog) bool {
	if scope.Keyed {
		needs := q.Confinement()
		if needs.Unbounded || needs.Scatters {
			return false
		}
		st.Routes = slices.DeleteFunc(slices.Concat(needs.Reads, needs.Writes), func(r ir.Route) bool { return r.Keys == nil })
	}
	for _, rel := range scope.Singles {
		st.Routes = append(st.Routes, ir.Route{Rel: rel})
	}
	var member *catalog.Relation
	switch {
	case len(st.Routes) > 0:
		member = st.Routes[0].Rel
	case q.Nests && calls.schema != "": // a function is likely to use the tables beside it
		member = cmp.Or(cat.GroupMember(catalog.SchemaGroup, calls.schema), cat.GroupMember(catalog.DatabaseGroup, ""))
		st.Beside, st.Arguments = member, calls.arguments
	default:
		return scope.Reference && !scope.Keyed && !st.Routines
	}
	if member != nil && member.Placement.Group != "" && len(st.Routes) <= 1 && !scope.Keyed {
		st.Home = member.Home()
	}
	return true
}

// isOneRequest reports whether the usual plan sends one fragment and passes its rows on, or writes rows
// that the router computes. It then does as well as a relayed statement, with less work.
func isOneRequest(ctx context.Context, q *plan.Query, cat *catalog.Catalog) (bool, error) {
	if q.Nests || q.Spread() || len(q.Triggers) > 0 {
		return false, nil
	}
	d, err := q.DistributedIn(ctx, cat)
	if err != nil {
		return false, err
	}
	gathers := 0
	ir.EachNode(d.Root, func(n ir.Node) bool {
		_, is := n.(*ir.Gather)
		if is {
			gathers++
		}
		return !is
	})
	root := d.Root
	for p, ok := root.(*ir.Project); ok && q.ReadOnly; p, ok = root.(*ir.Project) {
		root = p.Input
	}
	switch n := root.(type) {
	case *ir.Gather:
		return gathers == 1, nil
	case *ir.Insert:
		return gathers == 0 && (n.OnConflict == nil || ir.HashPlaced(n.Rel) && n.ShardUpsert() != nil), nil
	}
	return false, nil
}

// calls is what the expressions of a plan call.
type calls struct {
	schema    string // of the first user's function
	ofSession bool   // one of them, or a function that may need the client's session
	notifies  bool
	arguments []ir.Expr // of users' functions: those that are known in advance, and may be a shard key
	draws     map[types.OID]int
}

func callsOf(q *plan.Query, cat *catalog.Catalog) calls {
	found, rows := calls{draws: map[types.OID]int{}}, 1
	visit := func(e ir.Expr) bool {
		c, ok := e.(*ir.Call)
		if !ok || c.Fn == nil {
			return true
		}
		if ir.RoutineOf(c.Fn) != nil {
			found.ofSession = true
			found.arguments = append(found.arguments, slices.DeleteFunc(slices.Clone(c.Args), cannotBeKey)...)
			if f, ok := cat.FunctionByOID(c.Fn.OID); ok {
				found.schema = cmp.Or(found.schema, f.Schema)
			}
		} else if c.Fn.Name == "nextval" && len(c.Args) == 1 {
			if seq, ok := c.Args[0].(*ir.Const); ok && !seq.Value.IsNull() {
				found.draws[types.OID(seq.Value.AsInt())]++
			}
		}
		found.ofSession = found.ofSession || c.Fn.OfSession() && c.Fn.Name != "current_setting"
		found.notifies = found.notifies || c.Fn.Notifies()
		return true
	}
	ir.EachNode(q.Root, func(n ir.Node) bool {
		if values, ok := n.(*ir.Values); ok {
			rows = max(rows, len(values.Rows))
		}
		ir.EachExpr(n, func(e ir.Expr) { ir.Walk(e, visit) })
		return true
	})
	for seq, n := range found.draws { // a default is called for each row
		found.draws[seq] = max(n, rows)
	}
	return found
}

func cannotBeKey(arg ir.Expr) bool {
	oid := arg.Type().OID
	usual := ir.EqualByKey(types.Int8OID, oid) || ir.EqualByKey(types.TextOID, oid) || oid == types.UUIDOID
	return !usual || !ir.OneValue(arg) || ir.RunsStatements(arg)
}
