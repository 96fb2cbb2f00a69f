//go:build e2e

package clients

import (
	"bytes"
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// rewriting tells that -rewrite, a flag of datadriven, was given: what PostgreSQL makes the
// clients print is recorded, and what Helios makes them print of vectors.
func rewriting() bool { return flag.Lookup("rewrite").Value.String() == "true" }

// Parts of the days that wait for what Helios does not have yet; "" leaves them out.
const (
	foreignKeys   = "1"
	uniqueKeys    = "1" // without the columns that place the row
	advisoryLocks = "1" // asyncpg's pool ends sessions with pg_advisory_unlock_all
)

// client is a program that is run as PROGRAM URL core or PROGRAM URL vector.
type client struct {
	name    string
	needs   string                    // what to install
	program func(*testing.T) []string // nil if it is not installed
	vectors bool                      // its day is about vectors alone
}

var clients = []client{
	{name: "psql", needs: "postgresql-client", program: psql},
	{name: "psycopg2", needs: pythonDrivers, program: python},
	{name: "psycopg3", needs: pythonDrivers, program: python},
	{name: "asyncpg", needs: pythonDrivers, program: python},
	{name: "sqlalchemy", needs: pythonDrivers, program: python},
	{name: "jdbc", needs: javaDriver, program: java},
	{name: "pgx", needs: "Go", program: golang},
	{name: "libpq", needs: "Go", program: golang},
	{name: "gorm", needs: "Go", program: golang},
	{name: "pgvector", needs: "Go", program: golang, vectors: true},
	{name: "langchain", needs: "Go", program: golang, vectors: true},
}

// built is the folder of binaries that serve several clients.
var built string

func TestClients(t *testing.T) {
	servers := start(t)
	built = t.TempDir()
	t.Run("day", func(t *testing.T) { days(t, servers) })
	t.Run("manual", func(t *testing.T) { manualExamples(t, servers[len(servers)-1]) })
	t.Run("protocol", func(t *testing.T) { protocol(t, servers) })
	t.Run("pgvector-python", func(t *testing.T) { pgvectorPython(t, servers) })
	t.Run("arrow", func(t *testing.T) { arrowReadsExport(t, servers[len(servers)-1]) })
	t.Run("pgbench", func(t *testing.T) { pgbench(t, servers) })
	t.Run("sysbench", func(t *testing.T) { sysbench(t, servers) })
}

// days runs every client on every server and compares what it prints.
func days(t *testing.T, servers []*server) {
	for _, c := range clients {
		t.Run(c.name, func(t *testing.T) {
			program := c.program(t)
			if program == nil {
				missing(t, c.needs)
			}
			if program[len(program)-1] == "" { // of several in one binary
				program[len(program)-1] = c.name
			}
			for _, s := range servers {
				t.Run(s.name, func(t *testing.T) { c.day(t, s, program) })
			}
		})
	}
}

func (c client) day(t *testing.T, s *server, program []string) {
	url := s.schema(t, c.name)
	if !c.vectors {
		compare(t, c.name+".out", c.run(t, url, program, "core"), s.postgres)
	}
	if s.vectors {
		compare(t, c.name+".vector.out", c.run(t, url, program, "vector"), s.name == "standalone")
	}
}

// run gives what the client prints.
func (c client) run(t *testing.T, url string, program []string, what string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, program[0], append(program[1:], url, what)...)
	cmd.Env = append(os.Environ(), "TZ=UTC", "LC_ALL=C.UTF-8", "PYTHONDONTWRITEBYTECODE=1", "PYTHONWARNINGS=ignore",
		"FOREIGN_KEYS="+foreignKeys, "UNIQUE_KEYS="+uniqueKeys, "ADVISORY_LOCKS="+advisoryLocks)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		t.Errorf("%s: %v\n%s%s", what, err, tail(out.String()), tail(errs.String()))
	}
	return out.String()
}

// pgvectorPython runs the tests that come with the source of pgvector's package for Python. What the
// package does on the wire is also in the day of psycopg3.
func pgvectorPython(t *testing.T, servers []*server) {
	folder := os.Getenv("HELIOS_PGVECTOR_PYTHON")
	if folder == "" {
		t.Skip("HELIOS_PGVECTOR_PYTHON names no folder")
	}
	if !hasDrivers("python") {
		missing(t, pythonDrivers)
	}
	for _, s := range servers {
		if s.postgres {
			continue
		}
		exec1(t, s.connect(t), "CREATE DATABASE pgvector_python_test")
		cmd := exec.CommandContext(t.Context(), interpreter, "-m", "pytest", "-q", "-p", "no:cacheprovider",
			"tests/test_psycopg.py", "tests/test_psycopg2.py", "tests/test_asyncpg.py")
		cmd.Dir = folder
		cmd.Env = append(os.Environ(), "PYTHONDONTWRITEBYTECODE=1",
			"PGHOST="+s.url.Hostname(), "PGPORT="+s.url.Port(), "PGUSER="+s.url.User.Username(), "PGPASSWORD="+password)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", s.name, err, tail(string(out)))
		}
	}
}

// compare compares with a recorded output; the source writes it with -rewrite.
func compare(t *testing.T, name, got string, source bool) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if rewriting() && source && !t.Failed() {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got == string(want) {
		return
	}
	g, w := strings.Split(got, "\n"), strings.Split(string(want), "\n")
	for i := 0; i < len(g) || i < len(w); i++ {
		if i >= len(g) || i >= len(w) || g[i] != w[i] {
			end := func(lines []string) string {
				return strings.Join(lines[min(i, len(lines)):min(len(lines), i+4)], "\n  ")
			}
			t.Errorf("differs from %s in line %d: got\n  %s\nwant\n  %s", path, i+1, end(g), end(w))
			return
		}
	}
}

func tail(s string) string { return s[max(0, len(s)-2000):] }

// missing skips a client that is not installed, unless all must run.
func missing(t *testing.T, what string) {
	t.Helper()
	if os.Getenv("HELIOS_CLIENTS") == "all" {
		t.Fatal("not installed:", what)
	}
	t.Skip("not installed:", what)
}

func psql(*testing.T) []string {
	if _, err := exec.LookPath("psql"); err != nil {
		return nil
	}
	return []string{"/bin/sh", "psql_day.sh"}
}

// What ./install provides, in the words of a test that misses it.
const (
	pythonDrivers = "the Python drivers; run internal/test/clients/install, which needs Python"
	nodeDriver    = "the Node.js driver; run internal/test/clients/install, which needs Node.js and npm"
	javaDriver    = "the JDBC driver; run internal/test/clients/install, which needs a JDK and Maven"
)

var (
	// drivers has a folder for each language. The path is absolute, because some programs run elsewhere.
	drivers, _    = filepath.Abs("../../../bin/clients")
	interpreter   = filepath.Join(drivers, "python/bin/python")
	nodeModules   = filepath.Join(drivers, "node/node_modules")
	jdbcClassPath = filepath.Join(drivers, "java/*")
)

// hasDrivers reports whether ./install has completed the folder of a language.
func hasDrivers(language string) bool {
	_, err := os.Stat(filepath.Join(drivers, language, "installed"))
	return err == nil
}

// python gives the interpreter and the program.
func python(t *testing.T) []string {
	if !hasDrivers("python") {
		return nil
	}
	return []string{interpreter, filepath.Base(t.Name()) + "_day.py"}
}

// java compiles the program for JDBC.
func java(t *testing.T) []string {
	if !hasDrivers("java") {
		return nil
	}
	dir := t.TempDir()
	command(t, ".", "javac", "-d", dir, "-cp", jdbcClassPath, "JdbcDay.java")
	return []string{"java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", dir + ":" + jdbcClassPath, "JdbcDay"}
}

// golang builds the Go clients; the empty last argument stands for the client's name.
func golang(t *testing.T) []string {
	path := filepath.Join(built, "golang")
	if _, err := os.Stat(path); err != nil {
		command(t, "golang", "go", "build", "-o", path, ".")
	}
	return []string{path, ""}
}

func command(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}
