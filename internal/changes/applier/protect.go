package applier

import (
	"context"
	"fmt"

	"github.com/heliosdb/helios/internal/changes/pgclient"
)

// guardFunction refuses the roles that no REVOKE reaches, such as the members of pg_write_all_data. It
// does not fire for the applier, whose session is a replica's.
const guardFunction = `CREATE OR REPLACE FUNCTION helios_replication.refuse_others() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog AS $$
BEGIN
	IF NOT pg_has_role((SELECT relowner FROM pg_catalog.pg_class WHERE oid = TG_RELID), 'USAGE') THEN
		RAISE 'permission denied for table %', TG_TABLE_NAME USING ERRCODE = '42501';
	END IF;
	RETURN NULL;
END$$`

// protection returns the statements that let only their owner write the state's tables. Those hold SQL
// that the applier runs, and default privileges may have opened them.
func protection(ctx context.Context, conn *pgclient.Conn) (string, error) {
	others, err := pgclient.Values[string](ctx, conn, `SELECT rolname::text FROM pg_roles WHERE rolname <> current_user AND NOT rolsuper
		AND oid NOT IN (SELECT nspowner FROM pg_namespace WHERE nspname = 'helios_replication')`)
	text := guardFunction + "; REVOKE INSERT, UPDATE, DELETE, TRUNCATE, REFERENCES, TRIGGER ON ALL TABLES IN SCHEMA helios_replication FROM PUBLIC"
	if len(others) > 0 {
		text += ", " + pgclient.List(others)
	}
	text += " CASCADE"
	for _, table := range []string{"streams", "tables", "statements"} {
		text += fmt.Sprintf("; CREATE TRIGGER refuse_others BEFORE INSERT OR UPDATE OR DELETE ON helios_replication.%s EXECUTE FUNCTION helios_replication.refuse_others()", table)
	}
	return text, err
}

// protect adds the protection to tables that an earlier version has created.
func (s Store) protect(ctx context.Context) error {
	open, err := pgclient.Value[bool](ctx, s.Conn, `SELECT count(*) > 0 FROM pg_namespace n WHERE nspname = 'helios_replication'
		AND NOT EXISTS (SELECT FROM pg_proc WHERE pronamespace = n.oid AND proname = 'refuse_others')`)
	if err != nil || !open {
		return err
	}
	text, err := protection(ctx, s.Conn)
	if err == nil {
		err = s.Conn.Run(ctx, text)
	}
	if pgclient.HasCode(err, "42710", "23505") { // another applier came first
		return nil
	}
	return err
}
