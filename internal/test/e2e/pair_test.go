//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// composeDefault matches a variable of a compose file, with the value that it has if it is not set.
var composeDefault = regexp.MustCompile(`\$\{\w+:-(.*)\}`)

// TestTwoServices starts the primary and the standby of the small compose file, with its commands
// and its environment, as processes: the empty standby copies its primary (S42, S43, S46).
func TestTwoServices(t *testing.T) {
	t.Parallel()
	c := readCompose(t, "pair/docker-compose.yml")
	dir, port := t.TempDir(), freePorts(t, 12)
	guard(t, dir)
	url := func(n int) string {
		return fmt.Sprintf("postgres://helios:secret@127.0.0.1:%d/heliosdb?connect_timeout=5", port+6*n)
	}
	for n, name := range []string{"primary", "standby"} {
		s := c.Services[name]
		command := strings.ReplaceAll(s.Command, "primary:5433", fmt.Sprint("127.0.0.1:", port+1))
		cmd := exec.Command(helios, strings.Fields(command)...)
		cmd.Env = append(os.Environ(), "HELIOS_CLUSTER_SECRET=0123456789abcdef0123456789abcdef", "HELIOS_PASSWORD=secret",
			"HELIOS_DATA_DIR="+filepath.Join(dir, name), fmt.Sprint("HELIOS_LISTEN=127.0.0.1:", port+6*n), fmt.Sprint("HELIOS_HA_BIND=127.0.0.1:", port+6*n+1))
		for key, value := range s.Environment {
			if !slices.ContainsFunc(cmd.Env, func(set string) bool { return strings.HasPrefix(set, key+"=") }) && key != "HELIOS_HTTP" {
				cmd.Env = append(cmd.Env, key+"="+composeDefault.ReplaceAllString(value, "$1"))
			}
		}
		log, err := os.Create(filepath.Join(dir, name+".log"))
		if err != nil {
			t.Fatal(err)
		}
		cmd.Stdout, cmd.Stderr = log, log
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if text, _ := os.ReadFile(log.Name()); t.Failed() {
				t.Logf("%s:\n%s", name, text)
			}
			if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
				t.Error(err)
			}
			_ = cmd.Wait()
			os.Remove(filepath.Join(dir, name+".pid"))
			log.Close()
		})
		if err := os.WriteFile(filepath.Join(dir, name+".pid"), []byte(itoa(cmd.Process.Pid)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	answers(t, url(0), "CREATE TABLE IF NOT EXISTS t AS SELECT 1 AS n; SELECT role FROM pg_replication_status", "primary")
	answers(t, url(0), "SELECT concat_ws(' ', sync_mode, replication_port, standby_count) FROM pg_replication_status", fmt.Sprint("sync ", port+1, " 1"))
	answers(t, url(1), "SELECT concat_ws(' ', state, (SELECT n FROM t)) FROM pg_replication_primary", "streaming 1")
}

// answers waits until a query gives what is wanted.
func answers(t *testing.T, url, query, want string) {
	t.Helper()
	eventually(t, time.Minute, query, func() (bool, string) {
		out, err := exec.Command("psql", "-X", url, "-Atqc", query).CombinedOutput()
		got := strings.TrimSpace(string(out))
		return err == nil && got == want, got
	})
}
