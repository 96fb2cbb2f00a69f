package plan

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/optimizer"
	"github.com/heliosdb/helios/types"
)

// Query is a statement ready to run.
type Query struct {
	Root    ir.Node
	Columns []ResultColumn // nil when the statement gives no rows
	// ParamTypes are the types of $1…, as given or inferred.
	ParamTypes []types.OID
	// Kind is "SELECT", "INSERT", "UPDATE", "DELETE" or "MERGE": the first word of the command tag.
	Kind string
	// Command is the word of the command tag, if a SELECT only sorts what that command returns.
	Command  string
	ReadOnly bool           // writes nothing and locks nothing
	Volatile bool           // calls a volatile function
	OfServer bool           // calls one about the server that the client is connected to
	Watched  bool           // changes rows that foreign keys concern
	Nests    bool           // functions or triggers may run other statements while it runs
	RowByRow bool           // each row passes through all nodes before the next is computed
	Triggers []*ir.Triggers // those that the session fires before and after it
	Framed   bool           // of a distributed query: shards are asked for what belongs to single rows
	// StableCalls counts its calls of STABLE and IMMUTABLE routines that may read tables, with its snapshot.
	StableCalls int
	// StoredEffect names a built-in function with side effects that a stored expression calls; "" if none does.
	StoredEffect string
	// Target is the relation that the statement writes to, nil for none.
	Target *catalog.Relation
	// Relations are all relations read or written, views expanded.
	Relations []*catalog.Relation
	// Permissions are what the statement needs; Permitted checks them.
	Permissions []*binder.Permission
	// CatalogVersion is the version of the catalog it was bound to.
	CatalogVersion uint64
	// Dependencies are what binding has looked up in that catalog, for Catalog.Spares.
	Dependencies []types.OID

	catalog *catalog.Catalog // names the types in fragments
	point   *optimizer.Point
	write   *optimizer.PointWrite
	brief   bool
	direct  *Direct                    // of a distributed query
	spread  map[*catalog.Relation]bool // written relations whose writes need the router

	// normal is set if Root was chosen for a shard. A router that is handed the query, as a standby's
	// is, chooses again.
	normal *optimizer.Normalized

	onFetch *onFetch    // of a cursor; see OnFetch
	rowKeys *ir.RowKeys // see RowKeysOf

	sketch bool  // see Sketch
	bytes  int64 // see Bytes; without the variants

	sizes       optimizer.SizeClasses    // of a specialized query
	variants    *variants                // see Pruned; nil if one plan serves all executions
	distributed *atomic.Pointer[Query]   // the result of Distribute, once it has succeeded
	subject     *atomic.Pointer[Subject] // likewise of Subject
	memos       *sync.Map                // see Memo
}

// ResultColumn is a column of RowDescription.
type ResultColumn struct {
	Name  string
	Type  types.Type
	Table types.OID
	Num   int16

	Collation string    // as in catalog.Column
	Domain    types.OID // as in ir.Col
}

// Bind resolves a statement against a catalog and plans it for one place: names,
// types and implicit casts, defaults, views, then the rewrites. Errors carry
// PostgreSQL's SQLSTATE and, as Position, the byte offset in the statement plus one.
func Bind(stmt sql.Statement, env binder.Env) (*Query, error) {
	if env.KeyOrder {
		return bindInKeyOrder(stmt, env)
	}
	return bind(stmt, env)
}

func bind(stmt sql.Statement, env binder.Env) (*Query, error) {
	w := ir.SharedBudget(env.Builtin)
	defer w.Release()
	s, err := binder.Bind(stmt, env, w)
	if err != nil {
		return nil, err
	}
	q := &Query{
		Dependencies: s.Dependencies,
		Root:         s.Root, Kind: kindOf(stmt),
		ParamTypes:     s.ParamTypes,
		ReadOnly:       ir.ReadOnly(s.Root),
		Volatile:       s.Volatile,
		OfServer:       s.OfServer,
		StoredEffect:   s.StoredEffect,
		Relations:      s.Relations,
		Permissions:    s.Permissions,
		CatalogVersion: env.Catalog.Version(),
		rowKeys:        s.RowKeys,
	}
	if q.Kind == "SELECT" {
		q.Columns = []ResultColumn{} // rows without columns are rows
	}
	for _, c := range s.Root.Cols() {
		q.Columns = append(q.Columns, ResultColumn{c.Name, c.Type, c.Table, c.Num, binder.CollationName(c), c.Domain})
	}
	ir.EachNode(s.Root, func(n ir.Node) bool {
		if rel, _ := ir.WrittenRelation(n); rel != nil && q.Target == nil {
			q.Target = rel
		}
		return q.Target == nil
	})
	if env.Describes {
		return q, nil
	}
	p := planner{env: s.Env, barriers: s.Barriers, budget: w}
	if env.Cursor {
		if q.onFetch, err = p.splitOnFetch(q.unshared()); err != nil {
			return nil, err
		}
	}
	if err := p.planGeneric(q); err != nil {
		return nil, err
	}
	return q, nil
}

func kindOf(stmt sql.Statement) string {
	switch stmt.(type) {
	case *sql.Insert:
		return "INSERT"
	case *sql.Update:
		return "UPDATE"
	case *sql.Delete:
		return "DELETE"
	case *sql.Merge:
		return "MERGE"
	}
	return "SELECT"
}

// planner holds what the optimizer needs of a bound statement besides its plan.
type planner struct {
	env      binder.Env
	budget   *ir.Budget
	barriers bool // the plan has security barriers

	variantBytes *atomic.Int64 // of all variants of the statement; nil until it has some
}

// complete optimizes the plan of a bound query, and derives from it what the session needs to know.
// partitions is nil unless the plan has partitioned tables to expand.
func (p *planner) complete(q *Query, partitions *optimizer.PartitionExpansion) (err error) {
	q.Root, q.normal, err = optimizer.Optimize(q.Root, &p.env, p.budget, optimizer.Options{Barriers: p.barriers, Partitions: partitions, Sizes: q.sizes})
	if err != nil {
		return err
	}
	ir.EachNode(q.Root, func(n ir.Node) bool {
		q.Watched = q.Watched || len(ir.WatchesOf(n)) > 0 || ir.PartitionsWritten(n) != nil
		return true
	})
	q.sketch, q.bytes = partitions != nil && partitions.Sketched, p.budget.Held()
	if partitions != nil && !q.sketch {
		q.Relations = slices.Concat(q.Relations, partitions.Leaves)
	}
	q.Triggers, q.Nests = ir.QueuedTriggers(q.Root), ir.NestsStatements(q.Root)
	if q.Nests {
		q.StableCalls = ir.StableCalls(q.Root)
	}
	q.RowByRow = q.Volatile && ir.InterleavesDraws(q.Root)
	q.Watched = q.Watched || len(q.Triggers) > 0
	q.spread, q.catalog = optimizer.SpreadWrites(p.env, q.Root), namingCatalog(q, p.env.Catalog)
	if !q.sketch {
		q.point, q.write = findPoint(q), findPointWrite(q)
	}
	q.brief = q.point != nil || q.write != nil
	q.distributed, q.subject, q.memos = new(atomic.Pointer[Query]), new(atomic.Pointer[Subject]), new(sync.Map)
	return nil
}

// Spread tells whether what the statement writes concerns keys over several shards: then the
// router looks after its keys, else the shards do.
func (q *Query) Spread() bool { return len(q.spread) > 0 }

// Reads tells whether a query reads a column of a relation, through views too.
func (q *Query) Reads(rel types.OID, column int16) bool {
	return binder.NeedsColumn(q.Permissions, rel, column)
}

// Value returns the expression of a query that is one value without FROM and without subqueries,
// else nil.
func (q *Query) Value() ir.Expr {
	steps := rowExprs(q.Root)
	if len(steps) != 2 || len(steps[0]) > 0 || len(steps[1]) != 1 || ir.HasSubPlan(steps[1][0]) {
		return nil
	}
	return steps[1][0]
}

// Fields returns the names and types of the result's columns; nil if the statement returns no rows.
func (q *Query) Fields() []builtin.Field {
	if q.Columns == nil {
		return nil
	}
	out := make([]builtin.Field, len(q.Columns))
	for i, c := range q.Columns {
		out[i] = builtin.Field{Name: c.Name, Type: c.Type, Collation: c.Collation, Domain: c.Domain}
	}
	return out
}

// Untyped reports whether result column i may be an untyped literal that planning has made text.
func (q *Query) Untyped(i int) bool {
	if q.Columns[i].Type.OID != types.TextOID {
		return false
	}
	p, ok := q.Root.(*ir.Project)
	if !ok {
		return q.Columns[i].Table == 0
	}
	_, literal := p.Exprs[i].(*ir.Const)
	return literal || ir.ReadsColumn(p.Exprs[i]) && q.Columns[i].Table == 0
}
