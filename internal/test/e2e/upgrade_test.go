//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/cluster/protocol"
)

// TestRollingUpgrade takes a cluster from the protocol version of the last release to the newest, one
// process at a time, while clients move money, define tables and change their placement. No
// acknowledged write may be lost, and the version may rise only after the last process has been upgraded.
//
// The old binary is this one under --max-protocol, or the one of the last release that HELIOS_OLD names.
func TestRollingUpgrade(t *testing.T) {
	old, newest := protocol.Oldest, protocol.Newest
	u := &upgrade{cluster: &cluster{t: t, dir: t.TempDir(), port: freePorts(t, 60)}}
	guard(t, u.dir)
	t.Cleanup(u.end)
	t.Setenv("HELIOS_SHARDS", "2")
	t.Setenv("HELIOS_MAX_PROTOCOL", fmt.Sprint(old))
	current := helios
	defer func() { helios = current }()
	if path := os.Getenv("HELIOS_OLD"); path != "" {
		helios = path
	}
	u.url = strings.TrimSpace(u.script("up", u.dir))
	helios = current
	t.Setenv("HELIOS_MAX_PROTOCOL", "")

	b := newBank(t, connect(t, u.url), 60)
	mustExec(t, connect(t, u.url), "CREATE INDEX ON ledger (payer)") // for helios check
	u.load = newLoad(t)
	for range 3 {
		u.load.client(u.url, b.transfer)
	}
	u.load.client(u.url, b.sum)

	u.restart("observer")
	for _, shard := range []string{"s1", "s2"} {
		u.restart(shard + "b")
		if out, errs, code := command(t, "switchover", shard+"b", "--url", u.url); code != 0 {
			t.Fatalf("switchover: %s%s", out, errs)
		}
		u.restart(shard + "a")
	}
	u.expect(fmt.Sprintf("cluster %d: router %[1]d, node %d, node %[2]d, node %[2]d, node %[2]d", old, newest))
	u.restart("router")
	u.expect(fmt.Sprintf("cluster %d: router %[1]d, node %[1]d, node %[1]d, node %[1]d, node %[1]d", newest))
	u.changeTables()

	u.load.stop()
	u.load.check("connection", "40001", "40003", "57P01", "57P03", "08006")
	conn := connect(t, u.url)
	b.audit(t, conn)
	for i := range u.tables {
		if got := value[int](t, conn, fmt.Sprint("SELECT count(*) FROM ranged", i)); got != 30 {
			t.Errorf("table ranged%d has %d rows, want 30", i, got)
		}
	}
	u.sound()
	t.Logf("transactions=%d %s", u.load.done.Load(), u.load.failures())

	_, errs, code := command(t, "router", "--config", filepath.Join(u.dir, "cluster.yaml"), "--cluster-secret-file", filepath.Join(u.dir, "secret"),
		"--listen", "127.0.0.1:0", "--max-protocol", fmt.Sprint(old))
	if want := fmt.Sprintf("the cluster uses protocol version %d, but this process supports only up to %d", newest, old); code != 1 || !strings.Contains(errs, want) {
		t.Errorf("an old router ends with code %d: %s", code, errs)
	}
}

// upgrade is a cluster under load whose processes are being replaced.
type upgrade struct {
	*cluster
	load   *load
	tables int // range-placed ones made so far: each changes the map
}

// restart replaces one process, waits until the cluster is whole and the load goes on, and
// changes the map.
func (u *upgrade) restart(name string) {
	u.t.Helper()
	u.do("stop", name)
	u.do("start", name)
	eventually(u.t, time.Minute, "the cluster after the restart of "+name, func() (bool, string) {
		conn, err := pgx.Connect(u.t.Context(), u.url)
		if err != nil {
			return false, err.Error()
		}
		defer conn.Close(context.Background())
		var ready int
		err = conn.QueryRow(u.t.Context(), `SELECT count(*) FROM helios.cluster_nodes
			WHERE state = 'serving' OR state = 'streaming' AND published OR role = 'observer' AND state <> 'down'`).Scan(&ready)
		return ready == 5, fmt.Sprint(ready, " processes are ready: ", err)
	})
	before := u.load.done.Load()
	eventually(u.t, time.Minute, "work after the restart of "+name, func() (bool, string) { return u.load.done.Load() > before+20, u.load.failures() })
	u.changeTables()
}

// changeTables adds a table, and places it again in a transaction and online.
func (u *upgrade) changeTables() {
	u.t.Helper()
	table := fmt.Sprint("ranged", u.tables)
	conn := connect(u.t, u.url)
	mustExec(u.t, conn, "CREATE TABLE "+table+" (id int PRIMARY KEY) WITH (helios.strategy = 'range', helios.shard_key = 'id', helios.split_at = '10, 20')")
	mustExec(u.t, conn, "INSERT INTO "+table+" SELECT generate_series(1, 30)")
	mustExec(u.t, conn, "ALTER TABLE "+table+" SET (helios.split_at = '5, 15, 25')")
	mustExec(u.t, conn, "ALTER TABLE "+table+" ADD r float8 DEFAULT random()")
	mustExec(u.t, conn, "CALL helios.alter_placement('"+table+"', $$split_at = '12'$$)")
	u.tables++
	u.loadAndPurge(conn)
}

// loadAndPurge commits a transaction that is large enough to be logged in parts, after it has purged
// the rows that the last call left: they must have survived the restart in between.
func (u *upgrade) loadAndPurge(conn *pgx.Conn) {
	u.t.Helper()
	const rows = 12_000
	if u.tables == 1 {
		mustExec(u.t, conn, "CREATE TABLE loaded (id int PRIMARY KEY)")
	} else if got := value[int](u.t, conn, "SELECT count(*) FROM loaded"); got != rows {
		u.t.Errorf("table loaded has %d rows, want %d", got, rows)
	}
	mustExec(u.t, conn, "TRUNCATE loaded")
	mustExec(u.t, conn, fmt.Sprintf("INSERT INTO loaded SELECT generate_series(1, %d)", rows))
}

// expect compares helios.protocol_versions.
func (u *upgrade) expect(versions string) {
	u.t.Helper()
	got := value[string](u.t, connect(u.t, u.url),
		"SELECT 'cluster ' || max(cluster_protocol) || ': ' || string_agg(kind || ' ' || protocol, ', ' ORDER BY name) FROM helios.protocol_versions")
	if got != versions {
		u.t.Errorf("got %s, want %s", got, versions)
	}
}
