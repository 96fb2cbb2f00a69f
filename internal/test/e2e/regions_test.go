//go:build e2e

package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// regionPair is two multi-primary servers, a and b, in one directory.
type regionPair struct {
	t       *testing.T
	dir     string
	port    int
	servers [2]*standalone
}

func (p *regionPair) up(i int) (url string) {
	name, bind := string(rune('a'+i)), func(i int) string { return fmt.Sprint("127.0.0.1:", p.port+2+i) }
	p.servers[i] = &standalone{
		t: p.t, dir: filepath.Join(p.dir, name), env: []string{"HELIOS_CLUSTER_SECRET=the secret of the regions in tests"},
		flags: []string{"--ha-mode", "multi-primary", "--ha-region", name, "--ha-bind", bind(i), "--ha-peers", bind(1 - i)},
	}
	return p.servers[i].up(p.port + i)
}

// diverge kills each region in turn while the other writes. It leaves two trunks, both killed.
func (p *regionPair) diverge() {
	t, a, b := p.t, p.up(0), p.up(1)
	mustExec(t, connect(t, b), "CREATE TABLE t (id serial PRIMARY KEY, u text UNIQUE, n int) WITH (helios.counters = 'n')")
	psql(t, b, "INSERT INTO t (u, n) VALUES ('shared', 0); CALL helios.sync_regions()", "-v", "ON_ERROR_STOP=1")
	p.servers[1].crash()
	psql(t, a, "UPDATE t SET n = n + 1; INSERT INTO t (u, n) VALUES ('taken', 1); SELECT pg_sleep(0.3); INSERT INTO t (u, n) VALUES ('a', 1)", "-v", "ON_ERROR_STOP=1")
	p.servers[0].crash()
	mustExec(t, connect(t, p.up(1)), "UPDATE t SET n = n + 10; INSERT INTO t (u, n) VALUES ('taken', 2)")
	if out, errs, code := command(t, "region", "promote", "--url", b); code != 0 {
		t.Fatal(out, errs)
	}
	p.servers[1].crash()
}

// converge starts both, and requires that no write is lost or doubled.
func (p *regionPair) converge() {
	t := p.t
	for _, url := range []string{p.up(0), p.up(1)} {
		eventually(t, time.Minute, "helios region verify", func() (bool, string) {
			out, errs, code := command(t, "region", "verify", "--url", url)
			return code == 0, out + errs
		})
		const query = "SELECT u, n FROM t ORDER BY u; SELECT loser_region, loser_row ->> 'u' FROM helios.conflicts; SELECT region FROM helios.regions WHERE role = 'trunk'"
		if got, want := strings.Join(strings.Fields(psql(t, url, query, "-At")), " "), "a|1 shared|11 taken|2 a|taken b"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// TestRegionsAfterCrashes (S44) reconciles two trunks: of this build, and of each fixture that has regions.
func TestRegionsAfterCrashes(t *testing.T) {
	t.Parallel()
	p := &regionPair{t: t, dir: t.TempDir(), port: freePorts(t, 4)}
	p.diverge()
	p.converge()

	holdStoredPorts(t)
	archives, _ := filepath.Glob(filepath.Join(fixtures, "*", "regions.tar.gz")) // the pattern is valid
	for _, archive := range archives {
		p := &regionPair{t: t, dir: t.TempDir(), port: freePorts(t, 4)}
		unpack(t, readFile(t, archive), p.dir)
		p.converge()
	}
}
