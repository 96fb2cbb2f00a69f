package migrate

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
	"github.com/heliosdb/helios/internal/sql"
)

// Finding is something that would not work, or would work differently.
type Finding struct {
	Severity string // "error" prevents the migration; else "warning" or "advice"
	Object   string
	Problem  string
}

// ErrObstacles reports that some findings are errors.
var ErrObstacles = errors.New("the database cannot be migrated as it is; nothing was changed")

// Options name the losses that a migration may have.
type Options struct {
	// SkipUnsupported leaves out the definitions that Helios refuses, other than tables and what restricts access.
	SkipUnsupported bool
	// IgnoreCollation accepts a target database that orders text differently.
	IgnoreCollation bool
}

// Check returns the findings, and ErrObstacles if any is an error. It changes nothing: it tries the
// source's schema on Helios in a transaction that it rolls back.
func (m *Migration) Check(ctx context.Context, o Options) ([]Finding, error) {
	c := checker{Migration: m, Options: o}
	err := c.run(ctx)
	return c.findings, err
}

// checker is one Check.
type checker struct {
	*Migration
	Options

	findings []Finding
	accepted []schemacopy.Statement // that Helios has run
	digest   string                 // of the source's schema
	rules    string                 // its accessDigest
}

// sourceFindings are the findings that the source's catalog alone shows.
const sourceFindings = `
WITH rel AS (SELECT c.* FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE nspname !~ '^pg_' AND nspname <> 'information_schema'),
	db AS (SELECT * FROM pg_database WHERE datname = current_database())
SELECT 'error', 'wal_level', 'it must be logical: set it and restart PostgreSQL' WHERE current_setting('wal_level') <> 'logical'
UNION ALL SELECT 'error', 'server', 'it is a standby: connect to the primary' WHERE pg_is_in_recovery()
UNION ALL SELECT 'error', 'max_replication_slots', 'two must be free'
	WHERE current_setting('max_replication_slots')::int < (SELECT count(*) + 2 FROM pg_replication_slots)
UNION ALL SELECT 'error', 'max_wal_senders', 'two must be free'
	WHERE current_setting('max_wal_senders')::int < (SELECT count(*) + 2 FROM pg_stat_replication)
UNION ALL SELECT 'error', 'role ' || current_user, 'it must own table ' || oid::regclass || ' to publish it' FROM rel
	WHERE relkind = 'r' AND NOT pg_has_role(relowner, 'USAGE')
UNION ALL SELECT 'error', 'large objects', 'Helios has none: move them into bytea columns' WHERE EXISTS (SELECT FROM pg_largeobject_metadata)
UNION ALL SELECT 'error', 'table ' || oid::regclass, 'it is unlogged, so its changes are not published: run ALTER TABLE ' || oid::regclass || ' SET LOGGED'
	FROM rel WHERE relkind = 'r' AND relpersistence = 'u'
UNION ALL SELECT 'error', 'table ' || oid::regclass, 'it has no replica identity, so publishing it would make its UPDATE and DELETE fail: '
		|| 'add a primary key, or run ALTER TABLE ' || oid::regclass || ' REPLICA IDENTITY FULL'
	FROM rel WHERE relkind = 'r' AND relreplident <> 'f' AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = rel.oid AND indimmediate
		AND CASE relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident END)
UNION ALL SELECT 'warning', 'materialized view ' || oid::regclass, 'it is filled once, after the copy: refresh it after the cutover' FROM rel WHERE relkind = 'm'
UNION ALL SELECT 'warning', 'publication ' || pubname, 'it is not copied' FROM pg_publication
UNION ALL SELECT 'warning', 'subscription ' || subname, 'it is not copied' FROM pg_subscription, db WHERE subdbid = db.oid`

func (c *checker) run(ctx context.Context) (err error) {
	if c.findings, err = pgclient.Rows[Finding](ctx, c.from, sourceFindings); err != nil {
		return fmt.Errorf("source: %w", err)
	}
	wayBack, err := wayBackFindings(ctx, c.from)
	if err != nil {
		return fmt.Errorf("source: %w", err)
	}
	c.findings = append(c.findings, wayBack...)
	if conn, err := c.source.Replicate(ctx); err != nil {
		c.add("error", "replication connection", err)
	} else {
		pgclient.Disconnect(conn)
	}
	if err := cmp.Or(c.checkOrder(ctx), c.checkNamesakes(ctx), c.checkGenerated(ctx), c.checkCode(ctx)); err != nil {
		return err
	}
	if c.rules, err = accessDigest(ctx, c.from); err != nil {
		return fmt.Errorf("source: %w", err)
	}
	roles, err := c.roles(ctx)
	access, accessErr := c.access(ctx)
	if err = cmp.Or(err, accessErr); err != nil {
		return err
	}
	schema, err := schemacopy.Dump(ctx, c.source)
	if err != nil {
		return err
	}
	c.digest = digestOf(schema)
	if err := c.to.Run(ctx, "BEGIN"); err != nil {
		return err
	}
	if err := cmp.Or(c.try(ctx, slices.Concat(roles, access, schema)), c.tryBodies(ctx), c.to.Run(ctx, "ROLLBACK")); err != nil {
		return fmt.Errorf("target: %w", err)
	}
	slices.SortStableFunc(c.findings, func(a, b Finding) int { return cmp.Compare(a.Severity, b.Severity) })
	if len(c.findings) > 0 && c.findings[0].Severity == "error" {
		return ErrObstacles
	}
	return nil
}

func digestOf(schema []schemacopy.Statement) string {
	h := sha256.New()
	for _, s := range schema {
		fmt.Fprintln(h, s.Text)
	}
	return fmt.Sprintf("%x", h.Sum(nil))
}

func (c *checker) add(severity, object string, cause error) {
	c.findings = append(c.findings, Finding{severity, object, messageOf(cause)})
}

func messageOf(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Message
	}
	return strings.Join(strings.Fields(err.Error()), " ")
}

// try runs each statement under a savepoint. It does not report the parts of a table that failed.
func (c *checker) try(ctx context.Context, schema []schemacopy.Statement) error {
	var failed []pgclient.Name
	for _, s := range schema {
		table, ofTable := schemacopy.TableOf(s.Tree)
		if ofTable && slices.Contains(failed, table) {
			continue
		}
		object, _, _ := strings.Cut(s.Summary(), " PASSWORD ")
		if found, remains := removeMaintain(&s); found {
			c.add("warning", object, errors.New("the MAINTAIN privilege is left out, because Helios lacks it"))
			if !remains {
				continue
			}
		}
		switch err := s.Run(ctx, c.to, c.notice); {
		case err == nil:
			c.accepted = append(c.accepted, s)
		case s.Tree == nil && pgclient.Code(err) == "42601" && strings.HasPrefix(s.Text, "CREATE TABLE"):
			c.add("error", object, fmt.Errorf("its definition uses syntax of a later PostgreSQL than Helios follows: %s", messageOf(err)))
		case pgclient.Transient(err):
			return cmp.Or(errors.Unwrap(err), err) // without the statement, which may hold a verifier
		case strings.HasPrefix(s.Text, "CREATE TABLE"):
			failed = append(failed, table)
			c.add("error", object, err)
		case c.SkipUnsupported && (!schemacopy.Restricts(s.Tree) && !isRevoke(s) || lacksObject(s, err)):
			c.add("warning", "skipped: "+object, err)
		case isRevoke(s) && pgclient.Code(err) == "0A000":
			c.add("error", object, fmt.Errorf("%s, so Helios cannot keep this restriction: GRANT the privilege again in PostgreSQL", messageOf(err)))
		default:
			c.add("error", object, err)
		}
	}
	return nil
}

// isRevoke goes by the text, since Helios has no syntax tree for the privileges of every kind of object.
func isRevoke(s schemacopy.Statement) bool { return strings.HasPrefix(s.Text, "REVOKE ") }

// lacksObject reports whether an owner or a REVOKE has failed because its object was left out.
func lacksObject(s schemacopy.Statement, err error) bool {
	_, policy := s.Tree.(*sql.Policy)
	return !policy && pgclient.HasCode(err, "42P01", "42704", "42883", "3F000")
}

// checkGenerated reports the tables whose generated columns stand in the way of a publication.
func (c *checker) checkGenerated(ctx context.Context) error {
	tables, err := tablesWithGenerated(ctx, c.from)
	for _, t := range tables {
		if _, err := pgclient.GeneratedOption(pgclient.Major(c.from.PgConn()), t); err != nil {
			c.add("error", "table "+t.String(), err)
		} else if i := slices.IndexFunc(t.Columns, func(c pgclient.Column) bool { return c.Virtual }); i >= 0 {
			c.add("error", "table "+t.String(), fmt.Errorf("its column %s is virtual, which Helios lacks: make it STORED", t.Columns[i].Name))
		}
	}
	return err
}

// checkCode warns of the code for which cutover --reverse will refuse.
func (c *checker) checkCode(ctx context.Context) error {
	err := c.checkReverseCode(ctx)
	if errors.Is(err, schemacopy.ErrUntrusted) {
		c.add("warning", "code of ordinary roles", fmt.Errorf("%s%v", wayBackPrefix, err))
		return nil
	}
	return err
}

// removeMaintain takes the privilege of PostgreSQL 17 out of a GRANT or REVOKE, and reports whether
// others remain.
func removeMaintain(s *schemacopy.Statement) (found, remains bool) {
	grant, _ := s.Tree.(*sql.Grant)
	if d, ok := s.Tree.(*sql.DefaultPrivileges); ok {
		grant = d.Grant
	}
	maintain := func(p sql.Privilege) bool { return strings.EqualFold(p.Name, "maintain") }
	if grant == nil || !slices.ContainsFunc(grant.Privileges, maintain) {
		return false, true
	}
	grant.Privileges = slices.DeleteFunc(grant.Privileges, maintain)
	s.Text = sql.Print(s.Tree)
	return true, len(grant.Privileges) > 0
}

// tryBodies has Helios check the bodies of routines, now that everything they may use exists.
func (c *checker) tryBodies(ctx context.Context) error {
	unsupported := "error"
	if c.SkipUnsupported {
		unsupported = "warning"
	}
	for _, s := range c.accepted {
		routine, ok := s.Tree.(*sql.CreateRoutine)
		if !ok {
			continue
		}
		if routine.Options.Language == "plpgsql" {
			if lacked := lackedBy(s.Text); lacked != nil {
				c.add(unsupported, s.Summary(), errors.New("it will fail where it uses "+strings.Join(lacked, ", ")))
			}
		}
		again := schemacopy.Statement{
			Text: "SET LOCAL check_function_bodies = on; CREATE OR REPLACE" + strings.TrimPrefix(s.Text, "CREATE"), SearchPath: []string{"public"},
		}
		switch err := again.Run(ctx, c.to, c.notice); {
		case pgclient.Transient(err):
			return err
		case pgclient.Code(err) == "0A000":
			c.add(unsupported, s.Summary(), err)
		case err != nil:
			c.add("warning", s.Summary(), err)
		}
	}
	return nil
}

// roles returns the statements that create the source's roles which Helios lacks.
func (c *checker) roles(ctx context.Context) (statements []schemacopy.Statement, err error) {
	existing, err := pgclient.Values[string](ctx, c.to, "SELECT rolname::text FROM pg_roles")
	if err != nil {
		return nil, err
	}
	type role struct {
		Name, Create string
		LosesLogin   bool
	}
	roles, err := pgclient.Rows[role](ctx, c.from, `SELECT rolname::text, concat_ws(' ', 'CREATE ROLE', quote_ident(rolname),
		CASE WHEN rolsuper THEN 'SUPERUSER' END, CASE WHEN rolcanlogin THEN 'LOGIN' END, CASE WHEN NOT rolinherit THEN 'NOINHERIT' END,
		CASE WHEN rolcreaterole THEN 'CREATEROLE' END, CASE WHEN rolcreatedb THEN 'CREATEDB' END, CASE WHEN rolreplication THEN 'REPLICATION' END,
		CASE WHEN rolbypassrls THEN 'BYPASSRLS' END, 'CONNECTION LIMIT ' || rolconnlimit, 'VALID UNTIL ' || quote_literal(rolvaliduntil),
		CASE WHEN rolpassword LIKE 'SCRAM-%' THEN 'PASSWORD ' || quote_literal(rolpassword) END),
		rolcanlogin AND coalesce(rolpassword, '') NOT LIKE 'SCRAM-%'
		FROM `+roleView(c.from)+` WHERE rolname !~ '^pg_' AND rolname <> ALL ($1::text[]) ORDER BY 1`, existing)
	if err != nil {
		return nil, fmt.Errorf("source: %w", err)
	}
	for _, r := range roles {
		if statements = append(statements, schemacopy.Statement{Text: r.Create}); r.LosesLogin {
			c.add("warning", "role "+r.Name, errors.New("it has no SCRAM password that can be copied: set one in Helios"))
		}
	}
	memberships, err := pgclient.Rows[membership](ctx, c.from, `SELECT format('GRANT %s TO %I%s', roleid::regrole, rolname, CASE WHEN admin_option THEN ' WITH ADMIN OPTION' END),
		rolinherit, coalesce((to_jsonb(m) ->> 'inherit_option')::bool, rolinherit), coalesce((to_jsonb(m) ->> 'set_option')::bool, true)
		FROM pg_auth_members m JOIN pg_roles r ON r.oid = member WHERE rolname !~ '^pg_' AND rolname <> ALL ($1::text[]) ORDER BY 1`, existing)
	return append(statements, c.grants(memberships)...), err
}

// membership is a row of pg_auth_members. Since PostgreSQL 16 it has options of its own.
type membership struct {
	Grant                         string
	RoleInherits, Inherit, MaySet bool
}

// grants leaves out the memberships that would give more in Helios, where a member may always SET ROLE,
// and inherits as its role says.
func (c *checker) grants(memberships []membership) (statements []schemacopy.Statement) {
	for _, m := range memberships {
		if !m.MaySet || m.RoleInherits && !m.Inherit {
			c.add("warning", "skipped: "+m.Grant, errors.New("memberships WITH SET FALSE or INHERIT FALSE do not exist in Helios"))
			continue
		}
		if statements = append(statements, schemacopy.Statement{Text: m.Grant}); m.Inherit && !m.RoleInherits {
			c.add("warning", m.Grant, errors.New("the member is NOINHERIT, so in Helios it needs SET ROLE"))
		}
	}
	return statements
}
