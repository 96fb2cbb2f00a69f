package sql

import (
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
)

// Ignored is a statement that only tunes PostgreSQL's estimates or its upkeep of indexes, so that no
// result depends on it. Migrations contain such statements; Helios answers them with a notice.
type Ignored struct {
	Tag    string  // the command tag
	Reason string  // why it has no effect, for the notice
	Text   string  // an equivalent statement
	Names  *Select // a query that names what must exist, or nil
}

func (*Ignored) statement() {}

const noExtendedStatistics = "Helios keeps no extended statistics"

// absentKinds are the objects that users cannot create, so that DROP … IF EXISTS does nothing, each with a name of its form.
var absentKinds = map[pg.ObjectType]string{
	pg.ObjectType_OBJECT_EVENT_TRIGGER: "x", pg.ObjectType_OBJECT_RULE: "x ON t", pg.ObjectType_OBJECT_FOREIGN_TABLE: "x",
	pg.ObjectType_OBJECT_FOREIGN_SERVER: "x", pg.ObjectType_OBJECT_FDW: "x", pg.ObjectType_OBJECT_CONVERSION: "x",
	pg.ObjectType_OBJECT_CAST: "(x AS y)", pg.ObjectType_OBJECT_OPERATOR: "+ (x, y)", pg.ObjectType_OBJECT_TRANSFORM: "FOR x LANGUAGE y",
}

// ignored converts the statements about statistics objects and absent kinds of objects, and returns nil for any other.
func (c *converter) ignored(n *pg.Node) Statement {
	const object = pg.ObjectType_OBJECT_STATISTIC_EXT
	switch {
	case n.GetCreateStatsStmt() != nil:
		return c.createStatistics(n.GetCreateStatsStmt())
	case n.GetDropStmt().GetRemoveType() == object:
		return &Ignored{Tag: "DROP STATISTICS", Reason: noExtendedStatistics, Text: "DROP STATISTICS s"}
	case n.GetDropStmt().GetMissingOk() && absentKinds[n.GetDropStmt().RemoveType] != "":
		kind := n.GetDropStmt().RemoveType
		tag := "DROP " + strings.Replace(strings.Replace(objectWords(kind), "FDW", "FOREIGN DATA WRAPPER", 1), "FOREIGN SERVER", "SERVER", 1)
		return &Ignored{Tag: tag, Reason: "users cannot create such objects in Helios", Text: tag + " IF EXISTS " + absentKinds[kind]}
	case n.GetCommentStmt().GetObjtype() == object:
		return &Ignored{Tag: "COMMENT", Reason: noExtendedStatistics, Text: "COMMENT ON STATISTICS s IS NULL"}
	case n.GetAlterStatsStmt() != nil, n.GetRenameStmt().GetRenameType() == object,
		n.GetAlterOwnerStmt().GetObjectType() == object, n.GetAlterObjectSchemaStmt().GetObjectType() == object:
		return &Ignored{Tag: "ALTER STATISTICS", Reason: noExtendedStatistics, Text: "ALTER STATISTICS s SET STATISTICS -1"}
	case switchesIndexes(n.GetUpdateStmt()):
		return &Ignored{Tag: "UPDATE 0", Reason: "Helios always maintains its indexes", Text: "UPDATE pg_index SET indisready = true"}
	}
	return nil
}

func (c *converter) createStatistics(x *pg.CreateStatsStmt) Statement {
	if len(x.Relations) != 1 || x.Relations[0].GetRangeVar() == nil {
		unsupported("CREATE STATISTICS on several relations")
	}
	table := c.table(x.Relations[0].GetRangeVar())
	q, keys := &Select{From: []TableExpr{table}, At: -1}, ""
	for i, n := range x.Exprs {
		e := c.expr(n.GetStatsElem().GetExpr())
		if e == nil {
			e = &ColumnRef{Parts: Name{n.GetStatsElem().GetName()}, At: -1}
		}
		if q.Targets = append(q.Targets, Target{Expr: e}); i > 0 {
			keys += ", "
		}
		keys += "(" + PrintExpr(e) + ")"
	}
	return &Ignored{Tag: "CREATE STATISTICS", Reason: noExtendedStatistics, Text: "CREATE STATISTICS s ON " + keys + " FROM " + table.Name.String(), Names: q}
}

// switchesIndexes recognizes UPDATE pg_index SET indisready, by which a migration suspends the
// indexes of a table that it rewrites and then reindexes.
func switchesIndexes(x *pg.UpdateStmt) bool {
	table := x.GetRelation()
	return table.GetRelname() == "pg_index" && (table.Schemaname == "" || table.Schemaname == "pg_catalog") &&
		len(x.TargetList) == 1 && x.TargetList[0].GetResTarget().GetName() == "indisready" && x.WithClause == nil && len(x.ReturningList) == 0
}
