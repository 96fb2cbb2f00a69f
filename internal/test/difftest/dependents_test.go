package difftest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/backup"
	"github.com/heliosdb/helios/internal/test/sample"
)

const dependentsRecord = "testdata/generated/dependents.txt"

// usage is an expression or a statement that names a subject, in one of the places that store it.
type usage struct {
	subject
	user user
	text string
}

func (u usage) String() string { return u.name + " | " + u.user.name + " | " + u.text }

func (u usage) definition() string {
	return strings.ReplaceAll(u.user.create, "#", strings.ReplaceAll(u.text, "?", u.user.value))
}

func (s subject) usages() (all []usage) {
	for _, text := range s.expressions {
		for _, user := range users {
			all = append(all, usage{s, user, text})
		}
	}
	for _, text := range s.statements {
		all = append(all, usage{s, body, text})
	}
	return all
}

const (
	createSchemas = "CREATE SCHEMA lib; CREATE SCHEMA app; CREATE SCHEMA other; SET search_path = lib; "

	// inventory lists the objects of schema app.
	inventory = `
		WITH app AS (SELECT oid FROM pg_namespace WHERE nspname = 'app'),
			rel AS (SELECT oid, relname, relkind FROM pg_class WHERE relnamespace = (TABLE app))
		SELECT relname::text FROM rel
		UNION ALL SELECT relname || '.' || attname || CASE WHEN atthasdef THEN '=' ELSE '' END FROM rel JOIN pg_attribute ON attrelid = rel.oid
			WHERE attnum > 0 AND NOT attisdropped AND relkind = 'r'
		UNION ALL SELECT 'constraint:' || conname FROM pg_constraint WHERE connamespace = (TABLE app)
		UNION ALL SELECT 'trigger:' || tgname FROM pg_trigger WHERE NOT tgisinternal
		UNION ALL SELECT 'policy:' || polname FROM pg_policy
		UNION ALL SELECT proname || '()' FROM pg_proc WHERE pronamespace = (TABLE app)
		UNION ALL SELECT 'domain:' || typname FROM pg_type WHERE typnamespace = (TABLE app) AND typtype = 'd'`

	// dependencies lists the rows of pg_depend that lead into schema lib.
	dependencies = `
		WITH lib AS (SELECT oid FROM pg_namespace WHERE nspname = 'lib'), object (class, oid, name) AS (
			SELECT 'pg_class'::regclass, oid, relname FROM pg_class WHERE relnamespace = (TABLE lib)
			UNION ALL SELECT 'pg_type'::regclass, oid, typname FROM pg_type WHERE typnamespace = (TABLE lib)
			UNION ALL SELECT 'pg_proc'::regclass, oid, proname FROM pg_proc WHERE pronamespace = (TABLE lib)
				AND proname IN ('x', 'items', 'similarity')
			UNION ALL SELECT 'pg_constraint'::regclass, oid, conname FROM pg_constraint WHERE connamespace = (TABLE lib)
			UNION ALL SELECT 'pg_collation'::regclass, oid, collname FROM pg_collation WHERE collnamespace = (TABLE lib)
			UNION ALL SELECT 'pg_ts_config'::regclass, oid, cfgname FROM pg_ts_config WHERE cfgnamespace = (TABLE lib)
			UNION ALL SELECT 'pg_ts_dict'::regclass, oid, dictname FROM pg_ts_dict WHERE dictnamespace = (TABLE lib))
		SELECT format('%s>%s:%s.%s', classid::regclass, class, name, refobjsubid)
		FROM (SELECT DISTINCT * FROM pg_depend) d JOIN object ON class = refclassid AND object.oid = refobjid WHERE deptype = 'n'`
)

// TestDependents changes each subject under each of its usages. It compares with PostgreSQL the rows of
// pg_depend, the outcome of the change, the objects that it removes, and what the user answers afterwards.
func TestDependents(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	if *rewrite {
		recordDependents(t)
	}
	record := readDependents(t)
	shard, cluster := databaseAt(t, startShard(t)), databaseAt(t, startCluster(t))
	compared, refused, number := 0, 0, 0
	for _, s := range subjects {
		t.Run(s.name, func(t *testing.T) {
			c := connectProber(t, shard)
			c.must("BEGIN; " + createSchemas + s.create)
			for at, u := range s.usages() {
				want, ok := record[u.String()] // missing if PostgreSQL refuses the definition
				if !ok || !sample.Has(t, at, sampledShare) {
					continue
				}
				got := c.outcomes(u)
				if got == nil {
					refused += len(u.changes)
					continue
				}
				if got[0] != want[0] {
					t.Errorf("%s\npg_depend has %s\nwant          %s", u, got[0], want[0])
				}
				for i, change := range u.changes {
					if strings.HasPrefix(got[i+1], "0A000") && got[i+1] != want[i+1] {
						refused++
						t.Logf("refused: %s | %s", u, change)
					} else if compared++; got[i+1] != want[i+1] {
						t.Errorf("%s | %s\ngot  %s\nwant %s", u, change, got[i+1], want[i+1])
					} else if number++; strings.HasPrefix(want[i+1], "ok") && sample.Has(t, number, copiedShare) {
						t.Run("copied", func(t *testing.T) { copyResult(t, cluster, u, change, want[i+1]) })
					}
				}
			}
		})
	}
	t.Logf("compared %d combinations; %d are not supported", compared, refused)
	if refused > refusedMax {
		t.Errorf("%d combinations are not supported, want at most %d", refused, refusedMax)
	}
}

const (
	sampledShare = 5  // one in so many usages is tested, unless the run is long
	copiedShare  = 97 // one in so many results is committed on a cluster, and copied
	refusedMax   = 91 // renames of collations and of attributes in use, and nine definitions that Helios refuses
)

// copyResult commits a change on a cluster, and requires the same answer there, from a dump and from a backup.
func copyResult(t *testing.T, cluster *database, u usage, change, want string) {
	t.Log(u, "|", change)
	source := cluster.fresh(t)
	c := connectProber(t, source)
	c.must(createSchemas + u.create)
	c.must(u.definition())
	c.must(change)
	if faults := c.must("SELECT index_name, detail FROM helios.check() WHERE result <> 'equal'"); len(faults) > 0 {
		t.Errorf("helios.check() reports %q", faults)
	}
	copies := map[string]*database{"the cluster": source, "the backup": cluster.fresh(t)}
	copyByBackup(t, source, copies["the backup"])
	// Also in PostgreSQL, pg_dump cannot put an index before a default that names it, and it restores the
	// constructor of a moved or renamed range type under another name than its callers use.
	constructs := u.name == "range" && strings.Contains(u.text, "lib.x(")
	if u.name != "index" && !constructs {
		copies["the dump"] = cluster.fresh(t)
		copies["the dump"].restore(t, source.run(t, "", "pg_dump"))
	}
	_, want, _ = strings.Cut(want, " => ")
	for name, d := range copies {
		c := connectProber(t, d)
		if c.must("BEGIN"); c.probe(u) != want {
			t.Errorf("%s answers %s, want %s", name, c.probe(u), want)
		}
		c.must("ROLLBACK")
	}
}

func copyByBackup(t *testing.T, source, target *database) {
	url := func(d *database) string {
		return fmt.Sprintf("postgres://%s:%s@%s:%d/heliosdb", d.config.User, d.config.Password, d.config.Host, d.config.Port)
	}
	repository, err := backup.Open(t.Context(), t.TempDir(), backup.Options{Create: true})
	if err == nil {
		_, err = repository.Backup(t.Context(), url(source), backup.BackupOptions{})
	}
	if err == nil {
		_, err = repository.Restore(t.Context(), url(target), backup.RestoreOptions{Database: source.config.Database, As: target.config.Database})
	}
	if err != nil {
		t.Fatal(err)
	}
}

// prober runs statements in one session.
type prober struct {
	t    *testing.T
	conn *pgconn.PgConn
}

func connectProber(t *testing.T, d *database) prober {
	conn, err := pgconn.ConnectConfig(t.Context(), d.config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.WithoutCancel(t.Context())) })
	return prober{t: t, conn: conn}
}

func (c prober) try(text string) (rows []string, failure *pgconn.PgError) {
	results, err := c.conn.Exec(c.t.Context(), text).ReadAll()
	if err != nil && !errors.As(err, &failure) {
		c.t.Fatalf("%s: %v", text, err)
	}
	for _, r := range results {
		for _, row := range r.Rows {
			rows = append(rows, string(bytes.Join(row, []byte(","))))
		}
	}
	return rows, failure
}

func (c prober) must(text string) []string {
	c.t.Helper()
	rows, failure := c.try(text)
	if failure != nil {
		c.t.Fatalf("%s: %v", text, failure)
	}
	return rows
}

// undone runs a step in a subtransaction, which it rolls back.
func (c prober) undone(step func()) {
	c.must("SAVEPOINT s")
	step()
	c.must("ROLLBACK TO s; RELEASE s")
}

func (c prober) probe(u usage) (answer string) {
	c.undone(func() {
		rows, failure := c.try("SET LOCAL search_path = public; " + u.user.probe)
		if answer = strings.ReplaceAll(strings.Join(rows, ";"), "\n", ""); failure != nil {
			answer = failure.Code
		}
	})
	return answer
}

// outcomes defines a usage, and returns its rows of pg_depend and then the outcome of each change. It returns
// nil if the definition is refused.
func (c prober) outcomes(u usage) (all []string) {
	c.undone(func() {
		known := c.must(dependencies)
		if _, failure := c.try(u.definition()); failure != nil {
			c.t.Logf("refused: %s: %v", u, failure)
			return
		}
		before := c.must(inventory)
		all = append(all, surplus(c.must(dependencies), known))
		for _, change := range u.changes {
			c.undone(func() {
				if _, failure := c.try("SET LOCAL search_path = public; " + change); failure != nil {
					all = append(all, failure.Code)
				} else {
					all = append(all, strings.TrimSpace("ok "+surplus(before, c.must(inventory)))+" => "+c.probe(u))
				}
			})
		}
	})
	return all
}

// surplus returns the items that a list has more often than another, in order and each once.
func surplus(list, other []string) string {
	list = slices.Clone(list)
	for _, item := range other {
		if i := slices.Index(list, item); i >= 0 {
			list = slices.Delete(list, i, i+1)
		}
	}
	slices.Sort(list)
	return strings.Join(slices.Compact(list), " ")
}

// recordDependents writes for each usage a line with its name, and indented lines with its outcomes.
func recordDependents(t *testing.T) {
	oracle := postgres(t)
	if oracle == nil {
		return
	}
	var out strings.Builder
	c := connectProber(t, oracle.fresh(t))
	for _, s := range subjects {
		c.must("BEGIN; " + createSchemas + s.create)
		for _, u := range s.usages() {
			if outcomes := c.outcomes(u); outcomes != nil {
				fmt.Fprintf(&out, "%s\n\t%s\n", u, strings.Join(outcomes, "\n\t"))
			}
		}
		c.must("ROLLBACK")
	}
	if err := os.WriteFile(dependentsRecord, []byte(out.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

func readDependents(t *testing.T) map[string][]string {
	text, err := os.ReadFile(dependentsRecord)
	if err != nil {
		t.Fatal(err)
	}
	record, name := map[string][]string{}, ""
	for line := range strings.Lines(string(text)) {
		if outcome, ok := strings.CutPrefix(strings.TrimSuffix(line, "\n"), "\t"); ok {
			record[name] = append(record[name], outcome)
		} else {
			name = outcome
		}
	}
	return record
}
