package difftest

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	installed "github.com/heliosdb/helios/internal/test/postgres"
)

// database is a database of Helios or PostgreSQL, reached with PostgreSQL's client programs.
type database struct {
	config *pgconn.Config
	// standIn is set for a PostgreSQL without pgvector, where testdata/dump/standin.sql replaces it.
	standIn bool
}

func databaseAt(t *testing.T, url string) *database {
	t.Helper()
	config, err := pgconn.ParseConfig(url)
	if err != nil {
		t.Fatal(err)
	}
	return &database{config: config}
}

// postgres returns the PostgreSQL that HELIOS_POSTGRES names, or nil.
func postgres(t *testing.T) *database {
	url := os.Getenv("HELIOS_POSTGRES")
	if url == "" {
		t.Log("HELIOS_POSTGRES is not set: dumps are restored into Helios only")
		return nil
	}
	d := databaseAt(t, url)
	d.standIn = len(d.query(t, "SELECT 1 FROM pg_available_extensions WHERE name = 'vector'")) == 0
	return d
}

// clientProgram finds a program of PostgreSQL 15. The test is skipped if it has another version, and
// also if it is missing, unless HELIOS_CLIENTS=all demands every client.
func clientProgram(t *testing.T, name string) string {
	t.Helper()
	for _, path := range []string{filepath.Join(installed.Bin, name), name} {
		if found, err := exec.LookPath(path); err == nil {
			installed.Need15(t, found)
			return found
		}
	}
	if os.Getenv("HELIOS_CLIENTS") == "all" {
		t.Fatalf("%s is not installed", name)
	}
	t.Skipf("%s is not installed", name)
	return ""
}

// try runs a client program against the database.
func (d *database) try(t *testing.T, input, program string, args ...string) (stdout, stderr string, err error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), clientProgram(t, program), args...)
	cmd.Env = append(os.Environ(), "PGHOST="+d.config.Host, "PGPORT="+strconv.Itoa(int(d.config.Port)), "PGUSER="+d.config.User,
		"PGPASSWORD="+d.config.Password, "PGDATABASE="+d.config.Database, "PGAPPNAME=backup", "LC_ALL=C", "PGCLIENTENCODING=UTF8")
	var out, said bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &out, &said
	err = cmd.Run()
	return out.String(), said.String(), err
}

// run runs a client program that must succeed without a warning of its own.
func (d *database) run(t *testing.T, input, program string, args ...string) string {
	t.Helper()
	out, said, err := d.try(t, input, program, args...)
	if err != nil || strings.Contains(said, program+": warning") {
		t.Fatalf("%s %q as %s in %s: %v\n%s", program, args, d.config.User, d.config.Database, err, said)
	}
	return out
}

// script runs SQL through psql and stops at the first error.
func (d *database) script(t *testing.T, text string) {
	t.Helper()
	d.run(t, text, "psql", "-X", "-q", "-v", "ON_ERROR_STOP=1", "-v", "ECHO=errors")
}

var (
	createsVector = regexp.MustCompile(`(?m)^CREATE EXTENSION IF NOT EXISTS vector WITH SCHEMA (.*);$`)
	needsPgvector = regexp.MustCompile(`(?m)^(COMMENT ON EXTENSION vector |CREATE INDEX .* USING (hnsw|ivfflat) ).*$`)
)

// restore runs a plain dump.
func (d *database) restore(t *testing.T, dump string) {
	t.Helper()
	if m := createsVector.FindStringSubmatch(dump); m != nil && d.standIn {
		standIn := "SET search_path = " + m[1] + ";\n" + readDumpData(t, "standin.sql") + "SET search_path = '';"
		dump = needsPgvector.ReplaceAllString(strings.Replace(dump, m[0], standIn, 1), "")
	}
	d.script(t, dump)
}

// query returns the rows of the statements, each as one line.
func (d *database) query(t *testing.T, text string) []string {
	t.Helper()
	ctx := context.WithoutCancel(t.Context()) // cleanups query, too
	conn, err := pgconn.ConnectConfig(ctx, d.config)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(ctx)
	results, err := conn.Exec(ctx, text).ReadAll()
	if err != nil {
		t.Fatalf("%.200s: %v", text, err)
	}
	var lines []string
	for _, r := range results {
		for _, row := range r.Rows {
			lines = append(lines, string(bytes.Join(row, []byte("|"))))
		}
	}
	return lines
}

// named returns another database of the same server.
func (d *database) named(name string) *database {
	other := &database{config: d.config.Copy(), standIn: d.standIn}
	other.config.Database = name
	return other
}

var databaseNumber atomic.Int32

// fresh creates an empty database on the same server, which is dropped with the test.
func (d *database) fresh(t *testing.T) *database {
	t.Helper()
	name := fmt.Sprintf("dump_%d_%d", os.Getpid(), databaseNumber.Add(1))
	d.query(t, "CREATE DATABASE "+name+" TEMPLATE template0")
	t.Cleanup(func() { d.query(t, "DROP DATABASE IF EXISTS "+name+" WITH (FORCE)") })
	return d.named(name)
}

// facts describes the database's objects, and the rows of its relations of the given kinds.
func (d *database) facts(t *testing.T, kinds string) []string {
	t.Helper()
	const settings = "SET search_path = ''; SET TimeZone = 'UTC';\n"
	reads := d.query(t, settings+`
		SELECT CASE relkind WHEN 'S' THEN format('SELECT %L, last_value, is_called FROM %1$s;', oid::regclass::text)
			ELSE format('SELECT %L, * FROM %1$s;', oid::regclass::text) END
		FROM pg_class WHERE relispopulated AND strpos('`+kinds+`', relkind::text) > 0
			AND relnamespace::regnamespace::text !~ '^(pg_.*|information_schema|helios)$'`)
	lines := d.query(t, settings+readDumpData(t, "facts.sql")+strings.Join(reads, "\n"))
	slices.Sort(lines)
	return lines
}

func readDumpData(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", "dump", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// without returns the lines that do not match a pattern.
func without(lines []string, pattern string) []string {
	return slices.DeleteFunc(slices.Clone(lines), regexp.MustCompile(pattern).MatchString)
}

// sameLines reports the first few lines that one of two lists has more often than the other.
func sameLines(t *testing.T, what string, got, want []string) {
	t.Helper()
	surplus := map[string]int{}
	for _, line := range got {
		surplus[line]++
	}
	for _, line := range want {
		surplus[line]--
	}
	var differences []string
	for line, n := range surplus {
		if n != 0 {
			differences = append(differences, fmt.Sprintf("%.300s (%+d)", line, n))
		}
	}
	if slices.Sort(differences); len(differences) > 0 {
		t.Errorf("%s: %d lines differ:\n%s", what, len(differences), strings.Join(differences[:min(len(differences), 12)], "\n"))
	}
}
