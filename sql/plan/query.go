package plan

import (
	"slices"
	"sync/atomic"

	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/builtin"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Query is a statement ready to run.
type Query struct {
	Root    Node
	Columns []ResultColumn // nil when the statement gives no rows
	// ParamTypes are the types of $1…, as given or inferred.
	ParamTypes []types.OID
	// Kind is "SELECT", "INSERT", "UPDATE", "DELETE" or "MERGE": the first word of the command tag.
	Kind string
	// Command is the word of the command tag, if a SELECT only sorts what that command returns.
	Command  string
	ReadOnly bool        // writes nothing and locks nothing
	Volatile bool        // calls a volatile function
	OfServer bool        // calls one about the server that the client is connected to
	Watched  bool        // changes rows that foreign keys concern
	Nests    bool        // functions or triggers may run other statements while it runs
	RowByRow bool        // each row passes through all nodes before the next is computed
	Triggers []*Triggers // those that the session fires before and after it
	Framed   bool        // of a distributed query: shards are asked for what belongs to single rows
	// Target is the relation that the statement writes to, nil for none.
	Target *catalog.Relation
	// Relations are all relations read or written, views expanded.
	Relations []*catalog.Relation
	// Permissions are what the statement needs; Permitted checks them.
	Permissions []*Permission
	// CatalogVersion is the version of the catalog it was bound to.
	CatalogVersion uint64

	catalog *catalog.Catalog // names the types in fragments
	point   *Point
	write   *PointWrite
	brief   bool
	direct  *Direct                    // of a distributed query
	spread  map[*catalog.Relation]bool // written relations whose writes need the router

	// normal is set if Root was chosen for a shard. A router that is handed the query, as a standby's
	// is, chooses again.
	normal *normalized

	sizes       sizeClasses            // of a specialized query
	variants    *variants              // see Pruned; nil if one plan serves all executions
	distributed *atomic.Pointer[Query] // the result of Distribute, once it has succeeded
}

// ResultColumn is a column of RowDescription.
type ResultColumn struct {
	Name  string
	Type  types.Type
	Table types.OID
	Num   int16

	Collation string // as in catalog.Column
}

// Bind resolves a statement against a catalog and plans it for one place: names,
// types and implicit casts, defaults, views, then the rewrites. Errors carry
// PostgreSQL's SQLSTATE and, as Position, the byte offset in the statement plus one.
func Bind(stmt sql.Statement, env Env) (*Query, error) {
	if env.KeyOrder {
		return bindInKeyOrder(stmt, env)
	}
	return bind(stmt, env)
}

func bind(stmt sql.Statement, env Env) (*Query, error) {
	w := sharedBudget(env.Builtin)
	defer w.release()
	s, err := bindStatement(stmt, env, w)
	if err != nil {
		return nil, err
	}
	q := &Query{
		Root: s.Root, Kind: kindOf(stmt),
		ParamTypes:     s.ParamTypes,
		ReadOnly:       readOnly(s.Root),
		Volatile:       s.Volatile,
		OfServer:       s.OfServer,
		Relations:      s.Relations,
		Permissions:    s.Permissions,
		CatalogVersion: env.Catalog.Version(),
	}
	if q.Kind == "SELECT" {
		q.Columns = []ResultColumn{} // rows without columns are rows
	}
	for _, c := range s.Root.Cols() {
		q.Columns = append(q.Columns, ResultColumn{c.Name, c.Type, c.Table, c.Num, collationName(c)})
	}
	EachNode(s.Root, func(n Node) bool {
		if rel, _ := relationOf(n); rel != nil && q.Target == nil {
			q.Target = rel
		}
		return q.Target == nil
	})
	p := planner{env: s.Env, barriers: s.Barriers, budget: w}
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
	env      Env
	budget   *budget
	barriers bool // the plan has security barriers
}

// complete optimizes the plan of a bound query, and derives from it what the session needs to know.
// partitions is nil unless the plan has partitioned tables to expand.
func (p *planner) complete(q *Query, partitions *expansion) (err error) {
	q.Root, q.normal, err = optimize(q.Root, &p.env, p.budget, optimizeOptions{Barriers: p.barriers, Partitions: partitions, Sizes: q.sizes})
	if err != nil {
		return err
	}
	EachNode(q.Root, func(n Node) bool {
		q.Watched = q.Watched || len(watchesOf(n)) > 0 || partitionsWritten(n) != nil
		return true
	})
	if partitions != nil {
		q.Relations = slices.Concat(q.Relations, partitions.leaves)
	}
	q.Triggers, q.Nests = queuedTriggers(q.Root), nests(q.Root)
	q.RowByRow = q.Volatile && readsOwnDraws(q.Root)
	q.Watched = q.Watched || len(q.Triggers) > 0
	q.spread, q.catalog = spreadWrites(p.env, q.Root), namingCatalog(q, p.env.Catalog)
	q.point, q.write = findPoint(q), findPointWrite(q)
	q.brief = q.point != nil || q.write != nil
	q.distributed = new(atomic.Pointer[Query])
	return nil
}

// Spread tells whether what the statement writes concerns keys over several shards: then the
// router looks after its keys, else the shards do.
func (q *Query) Spread() bool { return len(q.spread) > 0 }

// Reads tells whether a query reads a column of a relation, through views too.
func (q *Query) Reads(rel types.OID, column int16) bool {
	return needsColumn(q.Permissions, rel, column)
}

// Value returns the expression of a query that is one value without FROM and without subqueries,
// else nil.
func (q *Query) Value() Expr {
	steps := rowExprs(q.Root)
	if len(steps) != 2 || len(steps[0]) > 0 || len(steps[1]) != 1 || hasSubPlan(steps[1][0]) {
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
		out[i] = builtin.Field{Name: c.Name, Type: c.Type}
	}
	return out
}

// Untyped reports whether result column i may be an untyped literal that planning has made text.
func (q *Query) Untyped(i int) bool {
	if q.Columns[i].Type.OID != types.TextOID {
		return false
	}
	p, ok := q.Root.(*Project)
	if !ok {
		return q.Columns[i].Table == 0
	}
	_, literal := p.Exprs[i].(*Const)
	return literal || readsColumn(p.Exprs[i]) && q.Columns[i].Table == 0
}
