// Package postgres runs a stock PostgreSQL for tests and benchmarks of logical replication.
package postgres

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/heliosdb/helios/internal/test/ports"
)

// reference is the major version whose behaviour Helios follows.
const reference = 15

// Bin holds PostgreSQL's programs: those of version 15 if its server is installed, and else those of
// the newest server. HELIOS_POSTGRES_BIN selects others, such as a copy with pgvector.
var Bin = cmp.Or(os.Getenv("HELIOS_POSTGRES_BIN"), installed("/usr/lib/postgresql"))

// installed chooses among the versions under root, which has Debian's layout. Without any server it
// returns the place of version 15, where its client programs may be.
func installed(root string) string {
	servers, _ := filepath.Glob(filepath.Join(root, "*", "bin", "initdb")) // the pattern is valid
	newest := 0
	for _, server := range servers {
		version, _ := strconv.Atoi(filepath.Base(filepath.Dir(filepath.Dir(server)))) // 0 for other names
		if version == reference {
			return filepath.Dir(server)
		}
		newest = max(newest, version)
	}
	return filepath.Join(root, strconv.Itoa(max(newest, reference)), "bin")
}

// Need15 skips a test that compares Helios with the exact behaviour of a program, given by its path,
// unless that belongs to PostgreSQL 15.
func Need15(t testing.TB, program string) {
	t.Helper()
	out, err := exec.Command(program, "--version").Output()
	if err != nil {
		t.Skipf("needs PostgreSQL %d: %v", reference, err)
	}
	if !strings.Contains(string(out), fmt.Sprintf("(PostgreSQL) %d.", reference)) {
		t.Skipf("needs PostgreSQL %d, not %s", reference, strings.TrimSpace(string(out)))
	}
}

// Start starts a server on a free loopback port until the test ends, and returns a superuser's URL.
// Settings are name=value. It skips the test if PostgreSQL is not installed.
func Start(t testing.TB, settings ...string) (url string) {
	t.Helper()
	if _, err := os.Stat(Bin + "/initdb"); err != nil {
		t.Skip("no PostgreSQL server is installed")
	}
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, err := os.MkdirTemp("", "pg") // the server's user cannot reach t.TempDir
	must(err)
	t.Cleanup(func() { must(os.RemoveAll(dir)) })
	var as syscall.SysProcAttr
	if u, err := user.Lookup("postgres"); os.Getuid() == 0 && err == nil { // it refuses to run as root
		uid, _ := strconv.Atoi(u.Uid)
		gid, _ := strconv.Atoi(u.Gid)
		as.Credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
		must(os.Chown(dir, uid, gid))
	}
	data, log := filepath.Join(dir, "data"), filepath.Join(dir, "log")
	run := func(tool string, args ...string) {
		cmd := exec.Command(filepath.Join(Bin, tool), append(args, "-D", data)...)
		cmd.Dir, cmd.SysProcAttr = dir, &as
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", tool, err, out)
		}
	}
	run("initdb", "-N", "-U", "postgres", "-A", "trust", "-E", "UTF8", "--locale", "C")
	addr := ports.Free(t)
	options := fmt.Sprintf("-h %s -p %d -k %s", addr.Addr(), addr.Port(), dir)
	for _, s := range append([]string{"fsync=off", "wal_level=logical", "wal_retrieve_retry_interval=200ms"}, settings...) {
		options += " -c " + s
	}
	t.Cleanup(func() { // also if the server does not start
		if text, _ := os.ReadFile(log); t.Failed() {
			t.Logf("%s", text[max(0, len(text)-2000):])
		}
	})
	run("pg_ctl", "start", "-w", "-l", log, "-o", options)
	t.Cleanup(func() { run("pg_ctl", "stop", "-m", "immediate") })
	return "postgres://postgres:unchecked@" + addr.String() + "/postgres"
}
