package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
)

// access returns the statements that give the target the source's owner, privileges and settings. A role that
// Helios has already gets its settings for the target database only.
func (c *checker) access(ctx context.Context) ([]schemacopy.Statement, error) {
	want, err := schemacopy.ReadAccess(ctx, c.from)
	if err != nil {
		return nil, fmt.Errorf("source: %w", err)
	}
	have, err := schemacopy.ReadAccess(ctx, c.to)
	existing, existingErr := pgclient.Values[string](ctx, c.to, "SELECT rolname::text FROM pg_roles")
	database, databaseErr := pgclient.Value[string](ctx, c.to, "SELECT current_database()::text")
	if err = cmp.Or(err, existingErr, databaseErr); err != nil {
		return nil, fmt.Errorf("target: %w", err)
	}
	for i, s := range want.Settings {
		want.Settings[i].InDatabase = s.InDatabase || slices.Contains(existing, s.Role)
	}
	have.Settings = nil // the target keeps its own
	return want.Statements(database, have), nil
}

// powers lists what lets a role past the privileges and policies of a database.
const powers = `SELECT rolname::text, power FROM pg_roles, unnest(ARRAY[CASE WHEN rolsuper THEN 'SUPERUSER' END,
		CASE WHEN rolsuper OR rolbypassrls THEN 'BYPASSRLS' END, CASE WHEN rolsuper OR rolcreaterole THEN 'CREATEROLE' END, 'exists']) power
	WHERE power IS NOT NULL AND rolname !~ '^pg_'`

// checkNamesakes reports the source's roles whose names belong to more powerful roles in Helios.
func (c *checker) checkNamesakes(ctx context.Context) error {
	type power struct{ Role, Name string }
	theirs, err := pgclient.Rows[power](ctx, c.from, powers)
	ours, oursErr := pgclient.Rows[power](ctx, c.to, powers)
	for _, p := range ours {
		if slices.Contains(theirs, power{p.Role, "exists"}) && !slices.Contains(theirs, p) {
			c.add("error", "role "+p.Role, errors.New("Helios has a role of this name with "+p.Name+", which it lacks here: rename one of them"))
		}
	}
	return cmp.Or(err, oursErr)
}

// accessRules digests who may do what with the roles and objects whose OIDs are at most $1. New ones do not count,
// because their owner has to create them in Helios anyway. Views and functions count with their definitions, which may hide
// rows. %s stands for the roleView.
const accessRules = `SELECT md5(coalesce(string_agg(rule, ' ' ORDER BY rule COLLATE "C"), '')) FROM (
		SELECT oid, ROW(oid, relowner, relacl, relrowsecurity, relforcerowsecurity)::text FROM pg_class
			WHERE relkind IN ('r', 'p', 'v', 'm', 'S') AND relpersistence <> 't'
		UNION ALL SELECT attrelid, ROW(attrelid, attnum, attacl)::text FROM pg_attribute WHERE attacl IS NOT NULL
		UNION ALL SELECT polrelid, ROW(polrelid, polcmd, polpermissive, polroles, polqual, polwithcheck)::text FROM pg_policy
		UNION ALL SELECT c.oid, ROW(c.oid, reloptions, md5(ev_action::text))::text FROM pg_class c JOIN pg_rewrite ON ev_class = c.oid
			WHERE c.oid >= 16384 AND relpersistence <> 't'
		UNION ALL SELECT oid, ROW(oid, proowner, proacl, prosecdef, proconfig, md5(prosrc), md5(to_jsonb(p) ->> 'prosqlbody'))::text
			FROM pg_proc p WHERE oid >= 16384
		UNION ALL SELECT oid, ROW(oid, nspowner, nspacl)::text FROM pg_namespace WHERE nspname !~ '^pg_|^helios_cutover$'
		UNION ALL SELECT oid, ROW(oid, rolsuper, rolinherit, rolcreaterole, rolcanlogin, rolbypassrls, rolvaliduntil, rolpassword)::text FROM %s
		UNION ALL SELECT member, ROW(roleid, member, admin_option)::text FROM pg_auth_members
		UNION ALL SELECT setrole, ROW(setdatabase, setrole, setconfig)::text FROM pg_db_role_setting
			WHERE setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
		UNION ALL SELECT 0::oid, ROW(datdba, datacl)::text FROM pg_database WHERE datname = current_database()
	) r (object, rule) WHERE object::int8 <= $1::int8`

// roleView returns the relation that has the roles, with their verifiers if the session may read them.
func roleView(source *pgclient.Conn) string {
	if source.PgConn().ParameterStatus("is_superuser") == "on" {
		return "pg_authid"
	}
	return "pg_roles"
}

// accessDigest returns the newest OID of the source, a colon, and the digest of its rules.
func accessDigest(ctx context.Context, source *pgclient.Conn) (string, error) {
	newest, err := pgclient.Value[int64](ctx, source, `SELECT max(oid::int8) FROM (SELECT oid FROM pg_class
		UNION ALL SELECT oid FROM pg_proc UNION ALL SELECT oid FROM pg_namespace UNION ALL SELECT oid FROM pg_roles) o`)
	if err != nil {
		return "", err
	}
	digest, err := pgclient.Value[string](ctx, source, fmt.Sprintf(accessRules, roleView(source)), newest)
	return fmt.Sprint(newest, ":", digest), err
}

var errAccessChanged = errors.New("roles, passwords, owners, privileges, policies, views, functions or settings of PostgreSQL " +
	"have changed since the start, and are not replicated: make the same changes in Helios, and pass --ignore-access-changes")

// checkAccess compares the source's rules with the accessDigest in a migration's Config, if that has one.
func checkAccess(ctx context.Context, source *pgclient.Conn, config string) error {
	fields := strings.Fields(config)
	if len(fields) < 3 {
		return nil
	}
	text, then, _ := strings.Cut(fields[1], ":")
	newest, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return err
	}
	if now, err := pgclient.Value[string](ctx, source, fmt.Sprintf(accessRules, roleView(source)), newest); err != nil || now != then {
		return cmp.Or(err, errAccessChanged)
	}
	return nil
}
