//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// spawn starts helios until the test ends, or until the returned function kills it.
func spawn(t *testing.T, args ...string) (kill func()) {
	var log bytes.Buffer
	process := exec.Command(helios, args...)
	process.Env = append(os.Environ(), "HELIOS_PASSWORD=fixture", "HELIOS_CLUSTER_SECRET=a-secret-of-this-test-and-long-enough")
	process.Stdout, process.Stderr = &log, &log
	if err := process.Start(); err != nil {
		t.Fatal(err)
	}
	kill = func() {
		_ = process.Process.Kill() // it may have ended already
		_ = process.Wait()         // reports the signal
	}
	t.Cleanup(func() {
		if kill(); t.Failed() {
			t.Log(args, "\n", &log)
		}
	})
	return kill
}

// awaitTrue waits until a query gives true on a new connection.
func awaitTrue(t *testing.T, url, query string) {
	t.Helper()
	eventually(t, time.Minute, query, func() (ok bool, state string) {
		conn, err := pgx.Connect(t.Context(), url)
		if err == nil {
			defer conn.Close(context.Background())
			err = conn.QueryRow(t.Context(), query).Scan(&ok)
		}
		return ok, errorText(err)
	})
}

// TestConvertStandalone makes the released standalone fixture a primary, then gives it a standby,
// a router and a second shard. On that cluster a placement change survives a kill of the router.
func TestConvertStandalone(t *testing.T) {
	dir, scripts, port := t.TempDir(), t.TempDir(), freePorts(t, 20)
	data, fixture := filepath.Join(dir, "a"), filepath.Join(fixtures, "b9ead5c")
	if err := os.Mkdir(data, 0o700); err != nil {
		t.Fatal(err)
	}
	unpack(t, readFile(t, filepath.Join(fixture, "standalone.tar.gz")), data)
	unpack(t, readFile(t, filepath.Join(fixture, "standalone-answers.tar.gz")), scripts)
	addr := func(n int) string { return fmt.Sprint("127.0.0.1:", port+n) }
	url := func(n int) string { return "postgres://helios:fixture@" + addr(n) + "/heliosdb" }
	node := func(name string, n int, more ...string) []string {
		return append([]string{"server", "--data", filepath.Join(dir, name), "--node-id", name, "--listen", addr(n), "--ha-bind", addr(n + 1), "--observers", addr(0)}, more...)
	}
	run := func(n int, script string) string {
		return psql(t, url(n), string(readFile(t, filepath.Join(scripts, script))), "-At", "-v", "ON_ERROR_STOP=1")
	}
	matches := func(n int, script, step string) {
		t.Helper()
		if got, want := additions.Replace(run(n, script)), string(readFile(t, filepath.Join(scripts, step))); got != want {
			t.Fatalf("%s at port +%d:\n%s", step, n, firstDifference(got, want))
		}
	}
	spawn(t, "server", "--ha-mode", "observer", "--data", filepath.Join(dir, "o"), "--node-id", "o", "--ha-bind", addr(0))
	t.Setenv("HELIOS_CLUSTER_SECRET", "a-secret-of-this-test-and-long-enough")
	primary := node("a", 2, "--ha-mode", "primary", "--convert-standalone")
	command(t, primary[:len(primary)-1]...) // waits for the observer, and warns if that takes long
	oneError(t, "--convert-standalone", primary[:len(primary)-1]...)
	if _, errs, _ := command(t, primary...); !strings.Contains(errs, "prepared transactions") {
		t.Fatalf("a conversion with a prepared transaction says: %s", errs)
	}
	alone := &standalone{t: t, dir: data}
	mustExec(t, connect(t, alone.up(port+2)), "COMMIT PREPARED 'unfinished'")
	alone.crash()

	kill := spawn(t, primary...)
	eventually(t, time.Minute, "the start of the conversion", func() (bool, string) {
		text := string(readFile(t, filepath.Join(data, "NODE")))
		return !strings.Contains(text, `"kind":"standalone"`), text
	})
	kill()
	spawn(t, primary...)
	awaitTrue(t, url(2), "SELECT count(*) = 1024 AND (SELECT count(DISTINCT helios_slot) > 1 FROM account) FROM helios.slots")
	spawn(t, node("b", 4, "--ha-mode", "standby")...)
	awaitTrue(t, url(2), "SELECT count(*) = 1 FROM pg_replication_standbys WHERE state = 'streaming'")

	config := filepath.Join(dir, "cluster.yaml")
	writeFile(t, config, fmt.Appendf(nil, "cluster: helios\nlisten: %s\nobservers: [%s]\nshards:\n  - id: 1\n    nodes:\n      - {id: a, sql: %q, native: %q}\n",
		addr(10), addr(0), addr(2), addr(3)))
	kill = spawn(t, "router", "--config", config)
	awaitTrue(t, url(10), "SELECT count(*) > 0 FROM account")
	matches(10, "write.sql", "write.out")
	matches(10, "read.sql", "written.out")

	spawn(t, node("c", 6, "--ha-mode", "primary", "--shard", "2")...)
	spawn(t, node("d", 8, "--ha-mode", "standby", "--shard", "2")...) // rows move only where they keep two copies
	awaitTrue(t, url(10), "SELECT count(*) = 2 FROM helios.cluster_nodes WHERE shard = 2")
	operate := func(args ...string) {
		t.Helper()
		if out, errs, code := command(t, append(args, "--url", url(10))...); code != 0 {
			t.Fatalf("helios %v:\n%s%s", args, out, errs)
		}
	}
	operate("reshard", "start", "--shards", "2", "--wait")
	operate("reshard", "heavy-keys", "account") // names are relative to the user's search path
	operate("placement", "plan", "account", "shard_key = 'country'")
	operate("placement", "start", "account", "shard_key = 'country'", "--rows-per-second", "1")
	operate("placement", "pause", "account")
	awaitTrue(t, url(10), "SELECT state = 'paused' AND rows_per_second = 1 FROM helios.placement_changes")
	operate("placement", "resume", "account", "--rows-per-second", "0")
	kill()
	spawn(t, "router", "--config", config)
	awaitTrue(t, url(10), "SELECT reloptions = '{helios.shard_key=country}' FROM pg_class WHERE relname = 'account'")
	operate("range", "split", "ranged", "41", "--wait")
	awaitTrue(t, url(10), "SELECT count(*) = 1 FROM helios.ranges WHERE table_name = 'ranged' AND lower_bound = '41'")
	matches(10, "read.sql", "written.out")
	operate("verify")
	eventually(t, time.Minute, "helios check", func() (bool, string) {
		out, errs, code := command(t, "check", "--url", url(10))
		return code == 0, out + errs // 1 while an index loads
	})
}
