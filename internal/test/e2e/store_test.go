//go:build e2e

package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// cli runs the helios binary, and returns its output and whether it succeeded.
func cli(args ...string) (string, bool) {
	out, err := exec.Command(helios, args...).CombinedOutput()
	return string(out), err == nil
}

// expect runs the helios binary, and requires a result and a part of the output.
func (c *cluster) expect(succeeds bool, part string, args ...string) string {
	c.t.Helper()
	out, ok := cli(args...)
	if ok != succeeds || !strings.Contains(out, part) {
		c.t.Fatalf("helios %s: succeeded: %t, want %t and %q in\n%s", strings.Join(args, " "), ok, succeeds, part, out)
	}
	return out
}

// loseObserver replaces the observer's directory with a copy, or with nothing.
func (c *cluster) loseObserver(copied string) {
	c.t.Helper()
	dir := filepath.Join(c.dir, "observer")
	c.do("kill", "observer")
	err := os.RemoveAll(dir)
	if err == nil && copied != "" {
		err = os.Rename(copied, dir)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	c.do("start", "observer")
}

// awaitLog waits until the log of a process has text n times.
func (c *cluster) awaitLog(process, text string, n int) {
	c.t.Helper()
	eventually(c.t, 30*time.Second, process+" logs "+text, func() (bool, string) {
		log, _ := os.ReadFile(filepath.Join(c.dir, process+".log"))
		return strings.Count(string(log), text) >= n, ""
	})
}

// TestControlStoreLost loses the only observer's disk three times: to an older copy while the cluster
// runs, to nothing in the middle of a reshard, and to nothing while all processes are down.
func TestControlStoreLost(t *testing.T) {
	t.Parallel()
	c := start(t, "HELIOS_SHARDS=2")
	psql(t, c.url, `CREATE TABLE t (id serial PRIMARY KEY, u int UNIQUE, pad text);
		INSERT INTO t (u, pad) SELECT g, repeat('x', 200) FROM generate_series(1, 20000) g;
		CREATE TABLE r (id int PRIMARY KEY) WITH (helios.strategy = 'range', helios.split_at = '100, 200, 300');
		INSERT INTO r SELECT generate_series(1, 400);`)
	written := 0
	works := func() {
		t.Helper()
		written++
		conn := connect(t, c.url)
		mustExec(t, conn, "INSERT INTO t (u) SELECT -100 * $1::int - g FROM generate_series(1, 50) g", written)
		if got, want := value[int](t, conn, "SELECT (SELECT count(*) FROM t) + (SELECT count(*) FROM r)"), 20400+50*written; got != want {
			t.Fatalf("%d rows, want %d", got, want)
		}
	}
	synced := func(standbys int) {
		t.Helper()
		eventually(t, time.Minute, "standbys in the sync set", func() (bool, string) {
			got := value[int](t, connect(t, c.url), "SELECT count(*) FROM helios.cluster_nodes WHERE role = 'standby' AND published")
			return got >= standbys, itoa(got)
		})
	}
	synced(2)
	c.expect(true, "nothing to rebuild", "observer", "rebuild", "--url", c.url)

	copied := filepath.Join(t.TempDir(), "copy")
	c.do("stop", "observer")
	if out, err := exec.Command("cp", "-a", filepath.Join(c.dir, "observer"), copied).CombinedOutput(); err != nil {
		t.Fatal(err, string(out))
	}
	c.do("start", "observer")
	var steps []struct {
		From string `json:"from_node"`
		To   string `json:"to_node"`
		Gap  int    `json:"gap_ms"`
	}
	eventually(t, 30*time.Second, "the observer", func() (bool, string) { out, ok := cli("observer", "list", "--url", c.url); return ok, out })
	out := c.expect(true, "gap_ms", "failover", "--drill", "s1b", "--json", "--url", c.url)
	if err := json.Unmarshal([]byte(out), &steps); err != nil || len(steps) != 2 || steps[0].To != "s1b" || steps[1].To != "s1a" || steps[0].Gap == 0 {
		t.Fatalf("drill: %v\n%s", err, out)
	}
	synced(2)
	c.loseObserver(copied)
	c.awaitLog("s2a", "refusing an observer", 1)
	works()
	c.expect(true, "warning: the control store is unavailable or refused", "status", "--url", c.url)
	c.expect(true, "was not changed", "observer", "rebuild", "--dry-run", "--url", c.url)
	c.expect(true, "is rebuilt", "observer", "rebuild", "--url", c.url)
	works()

	c.script("add", c.dir, "3")
	c.expect(true, "", "reshard", "start", "--shards", "3", "--url", c.url)
	conn := connect(t, c.url)
	eventually(t, time.Minute, "the first cutover", func() (bool, string) {
		return value[bool](t, conn, "SELECT count(*) > 0 FROM helios.slots WHERE shard = 3"), ""
	})
	c.loseObserver("")
	c.awaitLog("s2a", "refusing an observer", 2)
	c.expect(true, "shard 3: primary s3a", "observer", "rebuild", "--url", c.url)
	works()

	c.script("down", c.dir)
	c.loseObserver("")
	for _, node := range []string{"s1a", "s1b", "s2a", "s2b", "s3a"} {
		c.do("start", node)
		c.awaitLog(node, "older than this node's data", 1)
	}
	c.do("start", "router")
	c.awaitLog("router", "run helios observer rebuild --config", 1)
	offline := []string{"observer", "rebuild", "--config", filepath.Join(c.dir, "cluster.yaml"), "--cluster-secret-file", filepath.Join(c.dir, "secret")}
	c.do("kill", "s2b")
	c.expect(false, "node s2b does not answer", offline...)
	c.do("start", "s2b")
	c.do("start", "s3b")
	c.awaitLog("s2b", "older than this node's data", 2)
	eventually(t, 30*time.Second, "both nodes of shard 3", func() (bool, string) {
		out, _ := cli(append(offline, "--dry-run")...)
		return strings.Count(out, " 2 nodes") == 3, out
	})
	c.expect(true, "is rebuilt", offline...)
	c.script("up", c.dir)
	works()
	reshardTo(t, c, 3)
	works()
	c.sound()
	synced(3)
	c.expect(true, "equal", "verify", "--url", c.url)
}
