package binder

import (
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Env is what a statement is bound in.
type Env struct {
	Catalog    *catalog.Catalog
	SearchPath []string
	// Role is who runs the statement: a schema that it may not use is refused; 0 may use all.
	Role types.OID
	// Fills tells that the statement may fill a materialized view and set an identity column that
	// is GENERATED ALWAYS, as no user's may: a router sends the values that it has drawn.
	Fills bool
	// Defines tells that the statement is kept, not run: a materialized view in it need have no
	// rows yet, and what it says must not be read otherwise later.
	Defines bool
	// Describes reports that only the columns and meanings are wanted, so the plan is not optimized and cannot run.
	Describes bool
	// Checked tells that a router has checked the rows of an INSERT or UPDATE: what their checks ask
	// of the session and the moment is not asked again, where both are others.
	Checked bool
	// Moved tells that the rows of an INSERT come from another shard: their domains are not asked
	// again, because a domain may have got a constraint since that is NOT VALID for them. Nor
	// are such checks of the table.
	Moved bool
	// Backfill reports that an UPDATE gives existing rows the values of new columns. It evaluates
	// only the checks and generation expressions of the columns that it assigns.
	Backfill bool
	// Policies applies the row-level security policies of Role. Without it, Permitted refuses a
	// statement that they would affect.
	Policies bool
	// AnySchema lets Role name objects in schemas on which it lacks USAGE.
	AnySchema bool
	// Meanings takes what names mean; nil when nobody asks.
	Meanings *Meanings
	// RowIDs gives simple views and subqueries that are locked the ctid of the table behind them.
	RowIDs bool
	// RowKeys appends the keys of the rows that a query locks to its columns; see Statement.RowKeys.
	RowKeys bool
	// ParamTypes are the types of parameters that the client declared; 0 (or a parameter
	// beyond the end) is inferred.
	ParamTypes []types.OID
	// FirstLiteral, unless 0, is the first of the parameters that stand for untyped literals. As for literals,
	// each reference gets its type from its own context. Binding fails with 42P08 unless these agree.
	FirstLiteral int
	// Spread says that a router of several shards asks: rows have to travel to be joined.
	Spread bool
	// Routed says that a router asks, even if it has only one shard.
	Routed bool
	// LargestShare returns the greatest fraction of a hash-placed table's rows that one shard has. If it is
	// nil or returns 0, plans assume a half.
	LargestShare func() float64
	// Fires reports that the statement fires triggers, as only those of a client's session do.
	Fires bool
	// Variables are those of the routine that the statement belongs to; nil for none.
	Variables Variables
	// Replica reports that session_replication_role is replica: foreign keys are neither checked
	// nor acted on.
	Replica bool
	// Changing are the tables that enclosing statements are updating or deleting from, or that open cursors
	// have locked. Writes to them are not left to the shards, because exec.Writers must see their rows.
	Changing []types.OID
	// Prunes reports that the caller runs only what Query.Pruned returns. A statement whose parameters select
	// partitions is then not planned for all of them.
	Prunes bool
	// Cursor reports that the client fetches the rows a few at a time, and may stop at any point.
	Cursor bool
	// KeyOrder returns the rows of tables in the order of their primary keys, where the statement
	// asks for no other.
	KeyOrder bool
	// Avoid says what plans shall not do where there is another way.
	Avoid Avoid
	// InOrder says which indexes give rows in their order, nil for none: sorts by them are left
	// out.
	InOrder InOrderer
	// Functions are further functions given by the engine, such as those of schema helios.
	Functions []*builtin.Func
	// Builtin serves the folding of constants and input of literals (time zone and the
	// like), and its Ctx cancels planning; nil means defaults.
	Builtin *builtin.Context
	// Kept tells that the statement, or the expression, is a text of the catalog, whose constants
	// are read under the standard settings: '01/02/2024' is the second of January, in UTC.
	Kept bool
}

// Avoid is what the enable_… settings switch off: to read whole tables, to use an index or
// several of them, to look up the partners of a join by an index, or not to.
type Avoid struct {
	SeqScan, IndexScan, BitmapScan, NestLoop, HashJoin, MergeJoin bool
	// Influenced excludes the indexes whose expressions depend on these settings. The optimizer sets it to those in
	// which the session differs from the standard ones, under which entries are computed.
	Influenced builtin.Influence
}

// InOrderer tells in how many parts reading a table by an index gives its rows, each in the
// order of the index's keys: 1 is in their order as a whole.
type InOrderer func(rel *catalog.Relation, x *catalog.Index) (parts int)

// isLiteral reports whether a parameter stands for a literal whose type is still to be inferred.
func (env *Env) isLiteral(n int) bool {
	return env.FirstLiteral > 0 && n >= env.FirstLiteral && n > len(env.ParamTypes)
}

// checkLiterals refuses a plan with a reference to such a parameter that no context has given a type.
func (env *Env) checkLiterals(root ir.Node) error {
	if env.FirstLiteral == 0 {
		return nil
	}
	untyped := false
	ir.EachNode(root, func(n ir.Node) bool {
		ir.EachExpr(n, func(e ir.Expr) {
			untyped = untyped || ir.AnyExpr(e, func(x ir.Expr) bool {
				p, ok := x.(*ir.Param)
				return ok && p.Typ.OID == types.UnknownOID && env.isLiteral(p.N)
			})
		})
		return !untyped
	})
	if untyped {
		return types.Errorf("42P08", "a literal is used with and without a type")
	}
	return nil
}
