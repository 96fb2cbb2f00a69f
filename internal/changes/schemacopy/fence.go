package schemacopy

import (
	"context"
	"fmt"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
)

// fenceSchema holds the function of the triggers that close a database after a cutover. Dumps leave both out.
const fenceSchema = "helios_cutover"

// LiftFence is the statement that undoes Fence.
const LiftFence = "DROP SCHEMA IF EXISTS " + fenceSchema + " CASCADE"

// Fence makes all tables refuse writes, other than those of replication. It waits for the transactions that
// have written. Unlike a setting, triggers also hold for open sessions and for those that ask to write.
func Fence(ctx context.Context, conn *pgclient.Conn, successor string) error {
	const function = `CREATE FUNCTION %s.refuse() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	RAISE 'cannot write table %%, because the database has moved to %s', TG_TABLE_NAME USING ERRCODE = '25006',
		HINT = 'Connect there. To write here again, run DROP SCHEMA %[1]s CASCADE.';
END$$`
	return conn.Transaction(ctx, func() error {
		tables, err := pgclient.Rows[pgclient.Name](ctx, conn, `SELECT nspname::text, relname::text
			FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE relkind IN ('r', 'p') AND `+pgclient.UserSchema+`
			AND c.oid NOT IN (SELECT objid FROM pg_depend WHERE deptype = 'e' AND classid = 'pg_class'::regclass) ORDER BY 1, 2`, conn.Helios)
		if err != nil {
			return err
		}
		script := LiftFence + "; CREATE SCHEMA " + fenceSchema + "; " + fmt.Sprintf(function, fenceSchema, successor)
		for _, t := range tables {
			script += fmt.Sprintf("; CREATE TRIGGER %s BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON %s EXECUTE FUNCTION %[1]s.refuse()",
				fenceSchema, t)
		}
		return conn.Run(ctx, script)
	})
}

// isFence reports whether a statement is one of Fence.
func isFence(stmt sql.Statement) bool {
	switch s := stmt.(type) {
	case *sql.CreateTrigger:
		return len(s.Function) == 2 && s.Function[0] == fenceSchema
	case *sql.CreateRoutine:
		return len(s.Name) == 2 && s.Name[0] == fenceSchema
	case *sql.CreateSchema:
		return s.Name == fenceSchema
	case *sql.Drop:
		return s.Kind == "schema" && len(s.Names) == 1 && s.Names[0][0] == fenceSchema
	}
	return false
}
