//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// pairs is a running cluster of scripts/ha-cluster: a primary, three standbys, an observer
// and a proxy.
type pairs struct {
	t      testing.TB
	env    []string
	offset int
}

// startPairs starts the six nodes on ports of their own, until the test ends.
func startPairs(t testing.TB, settings ...string) *pairs {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "ha")
	h := &pairs{t: t, offset: freeOffset(t)}
	h.env = append(os.Environ(), "HELIOS="+helios, "HA_DIR="+dir, fmt.Sprint("HA_PORT_OFFSET=", h.offset))
	h.env = append(h.env, settings...)
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	guard(t, dir)
	t.Cleanup(func() {
		if t.Failed() {
			logs, _ := filepath.Glob(filepath.Join(dir, "*.log"))
			for _, path := range logs {
				out, _ := exec.Command("tail", "-n", "25", path).CombinedOutput()
				t.Logf("%s:\n%s", filepath.Base(path), out)
			}
		}
		h.run("scripts/ha-cluster", "down", "-v")
		if left, _ := filepath.Glob(filepath.Join(dir, "*")); len(left) > 0 {
			t.Errorf("down -v leaves %v", left)
		}
	})
	h.run("scripts/ha-cluster", "up")
	return h
}

// freeOffset finds a number that moves all ports of the tutorial's cluster to free ones.
func freeOffset(t testing.TB) int {
next:
	for {
		offset := freePorts(t, 120) - 15400
		for _, http := range []int{18080, 18081, 18082, 18083, 18084, 19090} {
			if !reserve(t, http+offset) { // these lie outside the block
				continue next
			}
		}
		return offset
	}
}

// run runs a script of the repository and gives what it prints.
func (h *pairs) run(name string, args ...string) string {
	h.t.Helper()
	out, err := h.try(name, args...)
	if err != nil {
		h.t.Errorf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return out
}

func (h *pairs) try(name string, args ...string) (string, error) {
	cmd := exec.Command(filepath.Join("..", "..", "..", name), args...)
	cmd.Env = h.env
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (h *pairs) url(port int) string {
	return fmt.Sprintf("postgres://helios:helios@127.0.0.1:%d/heliosdb?connect_timeout=10", port+h.offset)
}

func (h *pairs) exec(port int, query string) {
	h.t.Helper()
	conn, err := pgx.Connect(h.t.Context(), h.url(port))
	if err != nil {
		h.t.Fatal(err)
	}
	defer conn.Close(context.Background())
	if _, err := conn.Exec(h.t.Context(), query); err != nil {
		h.t.Fatalf("%s: %v", query, err)
	}
}

func (h *pairs) one(port int, query string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 40*time.Second)
	defer cancel()
	conn, err := pgx.Connect(ctx, h.url(port))
	if err != nil {
		return "", err
	}
	defer conn.Close(ctx)
	var got string
	err = conn.QueryRow(ctx, query, pgx.QueryExecModeSimpleProtocol).Scan(&got)
	return got, err
}

// TestTutorial follows the tutorial of high availability from its first part to its last.
// Proves S45, S47, S48, S49, S73, S74, S75, S76, S77, S78, S80, S81, S82, S83, S84, S85.
func TestTutorial(t *testing.T) {
	h := startPairs(t)
	var printed strings.Builder
	cmd := exec.Command("../../../deploy/ha_interactive_tutorial.sh", "--yes")
	cmd.Env, cmd.Stdout, cmd.Stderr = h.env, &printed, &printed
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Parallel() // only now: the script mostly sleeps, for minutes, and need not wait for its turn
	err := cmd.Wait()
	out := printed.String()
	if err != nil {
		t.Fatalf("the tutorial ends with %v:\n%s", err, out)
	}
	if n := strings.Count(out, "ok\x1b[0m"); n < 30 {
		t.Errorf("it checked %d things, want 30:\n%s", n, out)
	}
	if out := h.run("deploy/monitor_cluster.sh", "--once"); strings.Count(out, " UP ") != 6 {
		t.Errorf("the monitor says\n%s", out)
	}
}

// TestTutorialTakeover: where standbys take over by themselves, the tutorial shows that. All parts but
// the last, which takes minutes, are followed without Docker here, too. Proves S77, S83.
func TestTutorialTakeover(t *testing.T) {
	t.Parallel()
	h := startPairs(t, "HA_FAILOVER=auto")
	h.waitsForEnter()
	out := h.run("deploy/ha_interactive_tutorial.sh", "--yes", "--part", "3", "--part", "4", "--part", "5", "--part", "6")
	if !strings.Contains(out, "a standby was promoted") {
		t.Errorf("the tutorial says\n%s", out)
	}
}

// waitsForEnter follows the first two parts of the tutorial as somebody at a terminal does.
func (h *pairs) waitsForEnter() {
	h.t.Helper()
	cmd := exec.Command(filepath.Join("..", "..", "..", "deploy", "ha_interactive_tutorial.sh"), "--part", "1", "--part", "2")
	cmd.Env = h.env
	keys, err := cmd.StdinPipe()
	if err != nil {
		h.t.Fatal(err)
	}
	path := filepath.Join(h.t.TempDir(), "out")
	out, err := os.Create(path)
	if err != nil {
		h.t.Fatal(err)
	}
	defer out.Close()
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		h.t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	text := func() string {
		b, err := os.ReadFile(path)
		if err != nil {
			h.t.Error(err)
		}
		return string(b)
	}
	for _, x := range []struct{ last, next string }{{"deploy/monitor_cluster.sh", "Part 2"}, {"port 15462 streams from the primary", "Tutorial complete"}} {
		last := strings.Replace(x.last, "15462", fmt.Sprint(15462+h.offset), 1)
		eventually(h.t, time.Minute, "the end of a part", func() (bool, string) { return strings.Contains(text(), last), text() })
		time.Sleep(300 * time.Millisecond)
		if strings.Contains(text(), x.next) {
			h.t.Errorf("it does not wait for Enter:\n%s", text())
		}
		if _, err := keys.Write([]byte("\n")); err != nil {
			h.t.Error(err)
		}
	}
	if err := <-ended; err != nil {
		h.t.Errorf("the tutorial ends with %v:\n%s", err, text())
	}
}

// TestSyncStandbyPaused: a commit waits for a sync standby until it has been silent for so long that a
// semi-sync one takes its place, and not for an async one, whose lag grows meanwhile; the proxy soon
// reads elsewhere. The monitor does not wait for a paused node. Proves S16, S67, S84, S88.
func TestSyncStandbyPaused(t *testing.T) {
	t.Parallel()
	h := startPairs(t)
	began := time.Now()
	h.exec(15432, "CREATE TABLE t (id int PRIMARY KEY)")
	signal := func(node string, sig syscall.Signal) {
		t.Helper()
		text, err := os.ReadFile(filepath.Join(h.dir(), node+".pid"))
		if err != nil {
			t.Fatal(err)
		}
		pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
		if err == nil {
			err = syscall.Kill(pid, sig)
		}
		if err != nil {
			t.Fatalf("%s: %v", node, err)
		}
	}
	signal("standby-async", syscall.SIGSTOP)
	if _, err := h.one(15432, "INSERT INTO t VALUES (1) RETURNING 'done'"); err != nil {
		t.Errorf("with the async standby paused: %v", err)
	}
	eventually(t, time.Minute, "the lag of the async standby", func() (bool, string) {
		lag, err := h.one(15432, "SELECT lag_ms::text FROM pg_replication_standbys WHERE node_id = 'standby-async'")
		ms, _ := strconv.Atoi(lag)
		return ms > 1000 && ms <= int(time.Since(began).Milliseconds()), lag + errorText(err)
	})
	signal("standby-async", syscall.SIGCONT)
	signal("standby-sync", syscall.SIGSTOP)
	done := make(chan error, 1)
	go func() {
		_, err := h.one(15432, "INSERT INTO t VALUES (2) RETURNING 'done'")
		done <- err
	}()
	select {
	case err := <-done:
		t.Errorf("a commit did not wait for the sync standby: %v", err)
	case <-time.After(2 * time.Second):
	}
	asked := func() int { return strings.Count(h.run("scripts/ha-cluster", "logs", "proxy"), "backend=standby-sync") }
	eventually(t, time.Minute, "ten reads through the proxy, none of them at the paused node", func() (bool, string) {
		before := asked()
		for range 10 {
			if _, err := h.one(15400, "SELECT count(*)::text FROM t"); err != nil {
				t.Errorf("a read through the proxy with a paused node: %v", err)
			}
		}
		return asked() == before, "it was asked"
	})
	if err := <-done; err != nil {
		t.Errorf("with the semi-sync standby in place of the sync one: %v", err)
	}
	signal("standby-sync", syscall.SIGCONT)
	signal("observer", syscall.SIGSTOP)
	goesOn := time.AfterFunc(30*time.Second, func() { signal("observer", syscall.SIGCONT) })
	if out, err := h.try("deploy/monitor_cluster.sh", "--once"); err == nil || strings.Count(out, " DOWN") != 1 {
		t.Errorf("the monitor with a paused observer: %v\n%s", err, out)
	}
	if goesOn.Stop() {
		signal("observer", syscall.SIGCONT)
	}
}

func (h *pairs) dir() string {
	for _, s := range h.env {
		if dir, ok := strings.CutPrefix(s, "HA_DIR="); ok {
			return dir
		}
	}
	return ""
}
