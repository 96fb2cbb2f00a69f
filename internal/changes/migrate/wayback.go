package migrate

import (
	"context"
	"fmt"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
)

const wayBackPrefix = "it can break the way back of cutover --reverse: "

// wayBackObstacles are those that PostgreSQL's catalog alone shows.
const wayBackObstacles = `
SELECT 'max_logical_replication_workers', 'PostgreSQL needs a free worker to subscribe'
	WHERE current_setting('max_logical_replication_workers')::int <= (SELECT count(pid) FROM pg_stat_subscription WHERE subname <> $1)
UNION ALL SELECT 'role ' || current_user, 'PostgreSQL must let it create a subscription' WHERE current_setting('is_superuser') = 'off'
	AND NOT EXISTS (SELECT FROM pg_roles WHERE rolname = 'pg_create_subscription' AND pg_has_role(oid, 'USAGE'))
UNION ALL SELECT 'encoding ' || current_setting('server_encoding'), 'Helios accepts characters that this encoding lacks'
	WHERE current_setting('server_encoding') NOT IN ('UTF8', 'SQL_ASCII')
UNION ALL SELECT 'constraint ' || quote_ident(conname) || ' of ' || conrelid::regclass, 'Helios accepts rows that this exclusion constraint refuses'
	FROM pg_constraint WHERE contype = 'x'
UNION ALL SELECT 'trigger ' || quote_ident(tgname) || ' of ' || tgrelid::regclass, 'it also fires for the changes that PostgreSQL gets from Helios'
	FROM pg_trigger WHERE tgenabled IN ('A', 'R') AND NOT tgisinternal`

// wayBackFindings warns of what would stop PostgreSQL from following Helios, or change the rows on the way.
func wayBackFindings(ctx context.Context, pg *pgclient.Conn) (findings []Finding, err error) {
	type obstacle struct{ Object, Problem string }
	obstacles, err := pgclient.Rows[obstacle](ctx, pg, wayBackObstacles, reverse)
	if err != nil {
		return nil, err
	}
	keyless, err := pgclient.Values[string](ctx, pg, `SELECT c.oid::regclass::text FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
		WHERE relkind = 'r' AND `+pgclient.UserSchema+` AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indimmediate AND (indisprimary OR indisreplident))
		AND EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped) ORDER BY 1`, false)
	for _, table := range keyless {
		// PostgreSQL finds such a table's rows by the equality of each column's type, as DISTINCT does.
		switch err := pg.Run(ctx, "SELECT DISTINCT * FROM ONLY "+table+" LIMIT 0"); {
		case pgclient.Code(err) == "42883":
			obstacles = append(obstacles, obstacle{"table " + table, fmt.Sprintf("PostgreSQL cannot apply an UPDATE or DELETE without a key (%s): add a primary key", messageOf(err))})
		case err != nil && pgclient.Code(err) != "42501": // Check reports a table that is not the user's
			return nil, err
		}
	}
	for _, o := range obstacles {
		findings = append(findings, Finding{"warning", o.Object, wayBackPrefix + o.Problem})
	}
	return findings, err
}

// checkReverseCode returns schemacopy.ErrUntrusted if the way back would run an ordinary role's code as PostgreSQL's
// superuser. From version 16 on, PostgreSQL applies changes as each table's owner.
func (m *Migration) checkReverseCode(ctx context.Context) error {
	if pgclient.Major(m.from.PgConn()) >= 16 {
		return nil
	}
	return schemacopy.CheckWrites(ctx, m.source, m.from)
}
