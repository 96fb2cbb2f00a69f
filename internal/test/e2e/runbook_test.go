//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/backup"
	"github.com/heliosdb/helios/internal/test/sample"
)

// systemctl stands in for systemd, with scripts/cluster.
const systemctl = `systemctl() {
  local verb=$1 unit; shift
  for unit; do
    [ "$verb" = start ] || "$CLUSTER" stop "$DIR" "${unit#*@}"
    [ "$verb" = stop ] || "$CLUSTER" start "$DIR" "${unit#*@}"
  done
}
helios() { "$HELIOS" "$@"; }
`

// follow runs the nth shell block under a heading of docs/operations.md or docs/recovery.md, and requires
// its exit code. The cluster's directory stands for /var/lib/helios, and its subdirectory backup for /backup/helios.
func (c *cluster) follow(heading string, n, wantCode int) string {
	c.t.Helper()
	pages := string(readFile(c.t, "../../../docs/operations.md")) + string(readFile(c.t, "../../../docs/recovery.md"))
	_, section, _ := strings.Cut(pages, "# "+heading+"\n")
	var blocks []string
	for _, m := range fencedBlock.FindAllStringSubmatch(section, -1) {
		if m[2] == "sh" {
			blocks = append(blocks, m[3])
		}
	}
	if n > len(blocks) {
		c.t.Fatalf("the manual has no block %d under %q", n, heading)
	}
	block := strings.NewReplacer("/var/lib/helios", c.dir, "/backup/helios", c.repository()).Replace(blocks[n-1])
	ctx, cancel := context.WithTimeout(c.t.Context(), slowdown*3*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-ec", systemctl+block)
	cmd.Env = append(os.Environ(), "HELIOS="+helios, "HELIOS_URL="+c.url, "CLUSTER="+script, "DIR="+c.dir)
	out, err := cmd.CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited || cmd.ProcessState.ExitCode() != wantCode {
		c.t.Fatalf("%s: %v, want exit code %d\n%s", block, err, wantCode, out)
	}
	return string(out)
}

func (c *cluster) repository() string { return filepath.Join(c.dir, "backup") }

const (
	lostCommits  = "A shard has lost commits"
	restoreShard = "Restore one shard"
)

// TestRunbooks restarts a shard under load, and then loses commits and at last the whole of another.
func TestRunbooks(t *testing.T) {
	t.Parallel()
	c := start(t, "HELIOS_SHARDS=2")
	run := func(text string) { psql(t, c.url, text, "-v", "ON_ERROR_STOP=1") }
	run(`CREATE TABLE plans (id int PRIMARY KEY) WITH (helios.strategy = 'reference');
		CREATE TABLE users (id serial PRIMARY KEY, email text UNIQUE);
		CREATE TABLE payments (id serial PRIMARY KEY, user_id int REFERENCES users);
		CREATE TABLE beats (n int)`)
	writer := newLoad(t)
	writer.client(c.url, func(ctx context.Context, conn *pgx.Conn) error {
		time.Sleep(20 * time.Millisecond)
		if _, err := conn.Exec(ctx, "INSERT INTO beats VALUES (1)"); err != nil && ctx.Err() == nil {
			t.Errorf("a write during the rolling restart: %v", err)
		}
		return nil
	})
	c.follow("Restart nodes one by one", 1, 0)
	writer.stop()

	c.do("stop", "s2b")
	run(`INSERT INTO plans VALUES (1); ALTER TABLE users ADD plan int REFERENCES plans;
		INSERT INTO users (email, plan) SELECT 'user' || i, 1 FROM generate_series(1, 100) i;
		INSERT INTO payments (user_id) SELECT 101 - i FROM generate_series(1, 100) i`)
	c.do("kill", "s2a")
	c.do("start", "s2b")
	eventually(t, time.Minute, "the standby's start", func() (bool, string) {
		out, errs, _ := command(t, "status", "--url", c.url)
		return strings.Contains(out, "connecting") || strings.Contains(out, "disconnected"), out + errs
	})
	c.follow(lostCommits, 1, 0)
	if out := c.follow(lostCommits, 2, 3); !strings.Contains(out, "payments_user_id_fkey") {
		t.Errorf("the repair does not name the orphans:\n%s", out)
	}
	if _, errs, _ := command(t, "status", "--url", c.url); !strings.Contains(errs, "helios.repair_conflicts") {
		t.Errorf("status does not warn of the conflicts: %q", errs)
	}
	decide := func() {
		run(`SELECT format('DELETE FROM payments WHERE id IN (SELECT id FROM (%s) x)', inspect) FROM helios.repair_conflicts \gexec`)
		c.follow(lostCommits, 3, 0)
	}
	decide()

	c.follow(restoreShard, 1, 0)
	c.follow("Give up a shard", 1, 0)
	decide()
	run("INSERT INTO users (email, plan) SELECT 'user' || i, 1 FROM generate_series(1, 100) i ON CONFLICT (email) DO NOTHING")
	if n := value[int](t, connect(t, c.url), "SELECT count(*) FROM users"); n != 100 {
		t.Errorf("%d users, want 100", n)
	}
	c.awaitStandbys()
}

// TestRunbookRestoreShard loses a shard with every kind of object. Since the end of the archive, units
// have moved to it and tables have changed.
func TestRunbookRestoreShard(t *testing.T) {
	t.Parallel()
	c := start(t, "HELIOS_SHARDS=2")
	run := func(text string) { psql(t, c.url, text, "-v", "ON_ERROR_STOP=1") }
	a := startArchiver(t, c.url, c.repository())
	psql(t, c.url, "", "-v", "ON_ERROR_STOP=1", "-f", "testdata/fixtures/load.sql")
	run(moreObjects)
	a.await(backup.PointAt(time.Now()))
	a.end(syscall.SIGTERM)
	run(`ALTER TABLE account ADD note text DEFAULT 'none'; CREATE UNIQUE INDEX ON ranged (v); DROP TABLE keyless;
		INSERT INTO country VALUES ('it', 'Italy'); ALTER TABLE article SET (helios.shard_key = 'body')`)
	mustRun(t, "reshard", "weight", fmt.Sprint(1+sample.Number(t)%2), "120", "--wait", "--url", c.url)
	databases := []string{"heliosdb", "second", "branched"}
	var want [][]string
	for _, name := range databases {
		want = append(want, mustDump(t, inDatabase(c.url, name)))
	}

	c.follow(restoreShard, 1, 0)
	if n := value[int](t, connect(t, c.url), "SELECT count(*) FROM country"); n != 5 {
		t.Errorf("%d countries while the shard is gone, want 5", n)
	}
	if out := c.follow(restoreShard, 2, 0); !strings.Contains(out, fmt.Sprint("restored shard 2 as of ", time.Now().UTC().Year())) ||
		strings.Count(out, "conflict") != 1 || !strings.Contains(out, "conflict in database branched") { // it can no longer be merged
		t.Errorf("the restore prints:\n%s", out)
	}
	for i, name := range databases {
		sameDump(t, name, mustDump(t, inDatabase(c.url, name)), want[i])
	}
	awaitSound(t, c.url)
	c.awaitStandbys()
	run("INSERT INTO account (mail, balance) VALUES ('new', 1); INSERT INTO single (v) VALUES ('three')")
	mustRun(t, "backup", "--to", c.repository(), "--url", c.url)
}
