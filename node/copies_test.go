package node

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/backup"
	"github.com/heliosdb/helios/internal/changes/branchpush"
	"github.com/heliosdb/helios/internal/changes/migrate"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/test/postgres"
	"github.com/heliosdb/helios/logical"
)

// drawnDatabase is a random database with roles, access rules, settings and types. Its later half is
// for the commands that follow their source.
type drawnDatabase struct {
	*rand.Rand
	roles       []string // all but the last, which may read and write everything that policies admit
	tables      []string
	first, then []string // statements; DBNAME stands for the database
}

var copySeeds = flag.Int("copies", 2, "how many databases TestCopiesKeepRowsAndAccess draws")

var drawnRoles = []string{"ann", "bob", "cy", "auditor"}

func (d *drawnDatabase) one(choices ...string) string { return choices[d.IntN(len(choices))] }

func drawDatabase(seed uint64) *drawnDatabase {
	d := &drawnDatabase{Rand: rand.New(rand.NewPCG(seed, 0)), roles: drawnRoles[:len(drawnRoles)-1]}
	d.first = []string{
		`CREATE SCHEMA "a b"`, `GRANT ALL ON SCHEMA "a b", public TO PUBLIC`,
		"CREATE TYPE mood AS ENUM ('calm', 'wild')", "CREATE TYPE pair AS (m mood, t text)", "CREATE DOMAIN small AS int CHECK (VALUE < 100)",
		"CREATE TEXT SEARCH CONFIGURATION own (COPY = english)", "GRANT CONNECT ON DATABASE DBNAME TO auditor",
	}
	for n := range 6 {
		into := &d.first
		if n >= 4 {
			into = &d.then
		}
		*into = slices.Concat(*into, d.table(fmt.Sprint(d.one("public", `"a b"`), ".t", n)), d.sessionRules())
	}
	return d
}

func createRoles() (text string) {
	for _, role := range drawnRoles {
		text += fmt.Sprintf("CREATE ROLE %s LOGIN PASSWORD '%s'; ", role, testPassword)
	}
	return text + "GRANT pg_read_all_data, pg_write_all_data TO auditor; GRANT ann TO bob"
}

func (d *drawnDatabase) table(name string) []string {
	d.tables = append(d.tables, name)
	kinds := [][2]string{
		{"mood", "'wild'"},
		{"mood[]", "'{calm,NULL}'"},
		{"pair", "'(calm,own)'"},
		{"small", "7"},
		{"regconfig", "'own'"},
		{"regclass", "'" + name + "'"},
		{"regrole[]", "'{bob,cy}'"},
		{"timestamptz", "'2026-03-01 20:00+00'"},
		{"numeric(6,2)", "1.5"},
		{"jsonb", `'{"a": [1]}'`},
		{"bytea", `'\x00ff'`},
	}
	a, b := kinds[d.IntN(len(kinds))], kinds[d.IntN(len(kinds))]
	list := []string{
		fmt.Sprintf("CREATE TABLE %s (id int PRIMARY KEY, who text, a %s, b %s)", name, a[0], b[0]), "CREATE INDEX ON " + name + " (who)",
		fmt.Sprintf("INSERT INTO %s SELECT g, (ARRAY['ann', 'bob', 'cy', 'auditor'])[1 + g %% 4], %s, %s FROM generate_series(1, 12) g", name, a[1], b[1]),
	}
	if d.IntN(2) == 0 {
		list = append(list, "ALTER TABLE "+name+" OWNER TO "+d.one(d.roles...))
	}
	for range 1 + d.IntN(3) {
		privileges := d.one("SELECT", "SELECT (id, who)", "SELECT, UPDATE (who)", "SELECT, INSERT", "ALL")
		list = append(list, fmt.Sprintf("GRANT %s ON %s TO %s", privileges, name, d.one("PUBLIC", d.one(d.roles...))))
	}
	if d.IntN(4) == 0 {
		return list
	}
	list = append(list, "ALTER TABLE "+name+" ENABLE ROW LEVEL SECURITY", "ALTER TABLE "+name+d.one(" FORCE", " NO FORCE")+" ROW LEVEL SECURITY")
	for n := range 1 + d.IntN(3) {
		kind := "PERMISSIVE"
		if n > 0 {
			kind = d.one(kind, "RESTRICTIVE", "RESTRICTIVE")
		}
		list = append(list, fmt.Sprintf("CREATE POLICY p%d ON %s AS %s FOR %s TO %s USING (%s)", n, name, kind, d.one("ALL", "ALL", "SELECT", "UPDATE"),
			d.one("PUBLIC", "PUBLIC", d.one(drawnRoles...)), d.one("true", "who = current_user", "id % 3 > 0", "id < 9")))
	}
	return list
}

func (d *drawnDatabase) sessionRules() []string {
	role := d.one(d.roles...)
	anyones := d.one(`search_path = "a b", public`, "TimeZone = 'Asia/Tokyo'", "DateStyle = SQL, DMY", "app.tenant = 'it''s'")
	return []string{
		d.one("REVOKE CONNECT ON DATABASE DBNAME FROM PUBLIC", "GRANT CONNECT, CREATE ON DATABASE DBNAME TO "+role, "GRANT CONNECT ON DATABASE DBNAME TO ann",
			"REVOKE TEMPORARY ON DATABASE DBNAME FROM PUBLIC"),
		d.one("ALTER DATABASE DBNAME SET "+anyones, "ALTER ROLE "+role+" SET "+anyones, "ALTER ROLE "+role+" IN DATABASE DBNAME SET "+anyones,
			"ALTER ROLE "+role+" SET default_transaction_read_only = on"),
	}
}

func define(t *testing.T, conn *pgx.Conn, statements ...string) {
	t.Helper()
	for _, text := range statements {
		mustExec(t, conn, strings.ReplaceAll(text, "DBNAME", conn.Config().Database))
	}
}

const refused = "refused"

// attempt returns the rows or the tag of a statement whose effects it undoes, or why it has failed.
func attempt(ctx context.Context, conn *pgx.Conn, text string) string {
	defer conn.Exec(ctx, "ROLLBACK") //nolint:errcheck // the next attempt would fail
	results, err := conn.PgConn().Exec(ctx, "BEGIN; "+text).ReadAll()
	if err != nil {
		if pgclient.HasCode(err, "42501", "25006") { // PostgreSQL checks these in the other order
			return refused
		}
		return "failed " + cmp.Or(pgclient.Code(err), err.Error())
	}
	last := results[len(results)-1]
	return fmt.Sprintf("%s %s", last.CommandTag, last.Rows)
}

// observe returns what each role gets from each statement. With plain, sessions do not keep their own settings.
func (d *drawnDatabase) observe(t *testing.T, superuser *pgx.Conn, plain bool) map[[2]string]string {
	statements := []string{"SELECT 1"}
	if !plain {
		statements = append(statements, "SELECT current_setting('search_path'), timestamptz '2026-03-01 20:00+00', current_setting('app.tenant', true)",
			"CREATE TEMP TABLE own ()", "SELECT has_database_privilege(current_database(), 'create')")
	}
	for _, table := range d.tables {
		statements = append(statements, "SELECT * FROM "+table+" ORDER BY id", "SELECT id, who FROM "+table+" ORDER BY id",
			"INSERT INTO "+table+" VALUES (50, 'ann')", "UPDATE "+table+" SET who = who", "DELETE FROM "+table)
	}
	seen := map[[2]string]string{}
	for _, role := range append([]string{""}, drawnRoles...) {
		config := superuser.Config().Copy()
		if role != "" {
			config.User, config.Password = role, testPassword
		}
		if plain || role == "" {
			config.RuntimeParams = map[string]string{"search_path": "public", "timezone": "UTC", "datestyle": "ISO, MDY"}
		}
		conn, err := pgx.ConnectConfig(t.Context(), config)
		for _, text := range statements {
			if seen[[2]string{role, text}] = "no session " + pgclient.Code(err); err == nil {
				seen[[2]string{role, text}] = attempt(t.Context(), conn, text)
			}
		}
		if err == nil {
			conn.Close(t.Context()) //nolint:errcheck // it has nothing open
		}
	}
	return seen
}

// wantSame compares a copy that has the source's roles, privileges and settings.
func (d *drawnDatabase) wantSame(t *testing.T, source map[[2]string]string, copied *pgx.Conn) {
	t.Helper()
	for probe, got := range d.observe(t, copied, false) {
		if got != source[probe] {
			t.Errorf("%q:\nthe copy:   %s\nthe source: %s", probe, got, source[probe])
		}
	}
}

// wantNoMore compares a copy without owners and privileges. Only the superuser and the auditor have any there.
func (d *drawnDatabase) wantNoMore(t *testing.T, source, copied *pgx.Conn) {
	t.Helper()
	want := d.observe(t, source, true)
	for probe, got := range d.observe(t, copied, true) {
		closed := slices.Contains(d.roles, probe[0]) && (got == refused || probe[1] == "SELECT 1")
		if got != want[probe] && !closed {
			t.Errorf("%q:\nthe copy:   %s\nthe source: %s", probe, got, want[probe])
		}
	}
}

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// copyServer returns a session of a new server that has the drawn roles, if they are wanted.
func copyServer(t *testing.T, helios, roles bool) (conn *pgx.Conn) {
	if helios {
		p := newPair(t)
		conn = p.connect(p.alone())
	} else {
		conn = startPostgres(t)
	}
	if roles {
		mustExec(t, conn, createRoles())
	}
	return conn
}

func urlOf(conn *pgx.Conn) string { return conn.Config().ConnString() }

// TestCopiesKeepRowsAndAccess copies a drawn database by each command, and compares its rows and what each role may
// read and write.
func TestCopiesKeepRowsAndAccess(t *testing.T) {
	t.Parallel()
	postgres.Need15(t, "pg_dump")
	for name, test := range map[string]func(*testing.T, *drawnDatabase){
		"migration": copyByMigration, "restore": copyByRestore, "region": copyByRegion, "push": copyByPush,
		"pipeline in":     func(t *testing.T, d *drawnDatabase) { copyByPipeline(t, d, false, true) },
		"pipeline out":    func(t *testing.T, d *drawnDatabase) { copyByPipeline(t, d, true, false) },
		"pipeline within": func(t *testing.T, d *drawnDatabase) { copyByPipeline(t, d, true, true) },
		"dump in":         func(t *testing.T, d *drawnDatabase) { copyByDump(t, d, false, true) },
		"dump out":        func(t *testing.T, d *drawnDatabase) { copyByDump(t, d, true, false) },
		"dump within":     func(t *testing.T, d *drawnDatabase) { copyByDump(t, d, true, true) },
	} {
		for seed := range *copySeeds {
			t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) {
				d := drawDatabase(uint64(seed))
				if test(t, d); t.Failed() {
					t.Log(strings.Join(slices.Concat(d.first, d.then), ";\n"))
				}
			})
		}
	}
}

func copyByMigration(t *testing.T, d *drawnDatabase) {
	from, to := copyServer(t, false, true), copyServer(t, true, false)
	define(t, from, slices.Concat(d.first, d.then)...)
	want := d.observe(t, from, false)
	m, err := migrate.Open(t.Context(), urlOf(from), urlOf(to), func(string) {})
	check(t, err)
	defer m.Close()
	if findings, err := m.Start(t.Context(), migrate.Options{}); err != nil {
		t.Fatal(err, findings)
	}
	_, err = m.AwaitCopy(t.Context(), func(migrate.Status) {})
	check(t, err, m.Cutover(t.Context(), migrate.CutoverOptions{Timeout: time.Minute}))
	d.wantSame(t, want, to)
}

func copyByRestore(t *testing.T, d *drawnDatabase) {
	from, to := copyServer(t, true, true), copyServer(t, true, false)
	define(t, from, slices.Concat(d.first, d.then)...)
	mustExec(t, to, "CREATE ROLE earlier; CREATE ROLE oids; CREATE ROLE differ")
	repository, err := backup.Open(t.Context(), t.TempDir(), backup.Options{Create: true})
	check(t, err)
	_, err = repository.Backup(t.Context(), urlOf(from), backup.BackupOptions{})
	check(t, err)
	_, err = repository.Restore(t.Context(), urlOf(to), backup.RestoreOptions{})
	check(t, err)
	d.wantSame(t, d.observe(t, from, false), to)
}

// copyByDump copies the roles, and then a database that the target lacks, with PostgreSQL's programs.
func copyByDump(t *testing.T, d *drawnDatabase, fromHelios, toHelios bool) {
	from, to := copyServer(t, fromHelios, true), copyServer(t, toHelios, false)
	inShop := func(conn *pgx.Conn) *pgx.Conn {
		config := conn.Config().Copy()
		config.Database = "shop"
		shop, err := pgx.ConnectConfig(t.Context(), config)
		check(t, err)
		t.Cleanup(func() { shop.Close(context.Background()) }) //nolint:errcheck // its server may have ended
		return shop
	}
	run := func(program string, conn *pgx.Conn, script []byte, args ...string) []byte {
		c, complaint := conn.Config(), new(bytes.Buffer)
		cmd := exec.CommandContext(t.Context(), program, append(args, "-h", c.Host, "-p", fmt.Sprint(c.Port), "-U", c.User)...)
		cmd.Env = append(os.Environ(), "PGPASSWORD="+c.Password, "PGDATABASE="+c.Database)
		cmd.Stdin, cmd.Stderr = bytes.NewReader(script), complaint
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s: %v\n%s", program, err, complaint)
		}
		return out
	}
	mustExec(t, from, "CREATE DATABASE shop")
	shop := inShop(from)
	define(t, shop, slices.Concat(d.first, d.then)...)
	run("psql", to, run("pg_dumpall", from, nil, "--globals-only", "-l", "shop"), "-X") // the target has its superuser already
	run("psql", to, run("pg_dump", shop, nil, "--create"), "-X", "-v", "ON_ERROR_STOP=1")
	d.wantSame(t, d.observe(t, shop, false), inShop(to))
}

// copyByRegion gives the second region the first half as a snapshot, and defines the other half there.
func copyByRegion(t *testing.T, d *drawnDatabase) {
	g := newRegions(t, false)
	trunk := g.start("a", 0, 0)
	mustExec(t, trunk.conn, createRoles())
	define(t, trunk.conn, d.first...)
	other := g.start("b", 0, 0)
	g.settle()
	define(t, other.conn, d.then...)
	g.settle()
	alone := copyServer(t, true, true)
	define(t, alone, slices.Concat(d.first, d.then)...)
	want := d.observe(t, alone, false)
	d.wantSame(t, want, trunk.conn)
	d.wantSame(t, want, other.conn)
}

// copyByPush also compares the branch with its parent.
func copyByPush(t *testing.T, d *drawnDatabase) {
	from, to := copyServer(t, true, true), copyServer(t, false, true)
	define(t, from, d.first...)
	dev := createBranch(t, from, "dev")
	inherited := *d
	inherited.tables = d.tables[:4]
	inherited.wantSame(t, inherited.observe(t, from, false), dev)
	push := branchpush.Push{Branch: "dev", Source: urlOf(from), Destination: urlOf(to), Notice: func(string) {}}
	_, err := push.Run(t.Context())
	check(t, err)
	define(t, dev, d.then...)
	_, err = push.Run(t.Context())
	check(t, err)
	d.wantNoMore(t, dev, to)
}

func copyByPipeline(t *testing.T, d *drawnDatabase, fromHelios, toHelios bool) {
	from, to := copyServer(t, fromHelios, true), copyServer(t, toHelios, true)
	early, late := d.first, d.then
	if !fromHelios { // PostgreSQL sends no DDL
		early, late = slices.Concat(early, late), nil
	}
	define(t, from, early...)
	running, err := logical.Pipeline{Source: urlOf(from), Destination: urlOf(to)}.Start(t.Context())
	check(t, err)
	check(t, running.CatchUp(t.Context()))
	define(t, from, late...)
	check(t, running.CatchUp(t.Context()), running.Stop())
	d.wantNoMore(t, from, to)
}
