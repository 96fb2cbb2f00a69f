//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// node is a row of what helios status, switchover and failover print as JSON.
type node struct {
	ID     string `json:"node_id"`
	Role   string `json:"role"`
	Leader bool   `json:"is_leader"`
	SQL    string `json:"sql_address"`
}

// operate runs a command of an operator and gives the primary that it shows, with --json or
// from the table for people.
func (h *pairs) operate(asJSON bool, port int, args ...string) (primary string) {
	h.t.Helper()
	args = append(args, "--url", h.url(port))
	if asJSON {
		args = append(args, "--json")
	}
	out, errs, code := command(h.t, args...)
	if code != 0 || errs != "" {
		h.t.Fatalf("helios %s: code %d\n%s%s", strings.Join(args, " "), code, out, errs)
	}
	var nodes []node
	if asJSON {
		if err := json.Unmarshal([]byte(out), &nodes); err != nil {
			h.t.Fatalf("%v:\n%s", err, out)
		}
	} else {
		lines := strings.Split(strings.TrimSpace(out), "\n")
		if !strings.HasPrefix(lines[0], "node_id ") {
			h.t.Errorf("the table begins with %q", lines[0])
		}
		for _, line := range lines[1:] {
			f := strings.Fields(line)
			if tells := slices.Contains(f, "true") || slices.Contains(f, "false"); tells != (f[2] == "standby") {
				h.t.Errorf("published must be shown for standbys, and only for them: %s", line)
			}
			nodes = append(nodes, node{ID: f[0], Role: f[2], Leader: f[2] == "primary"})
		}
	}
	known := 0
	for _, n := range nodes {
		if n.Leader {
			primary += n.ID
		}
		if strings.HasPrefix(n.ID, "standby-") || n.ID == "primary" {
			known++
		}
	}
	if known != 4 {
		h.t.Errorf("helios %s shows %d of 4 nodes:\n%s", strings.Join(args, " "), known, out)
	}
	return primary
}

// TestOperate changes the primary as an operator does, on processes of their own: a planned
// switchover, and a failover after the primary was killed; each told to people and to scripts.
func TestOperate(t *testing.T) {
	h := startPairs(t, "HA_PROFILE="+fastProfile(t))
	h.exec(primary, "CREATE TABLE t (id int PRIMARY KEY)")
	ports := map[string]int{"primary": primary, "standby-sync": syncStandby, "standby-semisync": semiSyncStandby}
	at := "primary"
	streaming := func() {
		t.Helper()
		h.sees(ports[at], "SELECT count(*)::text FROM pg_replication_standbys WHERE state = 'streaming'", "3")
	}
	for i, asJSON := range []bool{false, true} {
		if got := h.operate(asJSON, proxyPort, "status"); got != at {
			t.Errorf("status shows %q as primary, want %s", got, at)
		}
		next := map[string]string{"primary": "standby-sync", "standby-sync": "primary"}[at]
		streaming()
		if got := h.operate(asJSON, proxyPort, "switchover", next); got != next {
			t.Errorf("after a switchover to %s the primary is %q", next, got)
		}
		at = next
		streaming()
		h.exec(proxyPort, fmt.Sprintf("INSERT INTO t VALUES (%d)", 2*i))

		h.run("scripts/ha-cluster", "kill", at)
		gone := at
		at = map[string]string{"primary": "standby-sync", "standby-sync": "primary"}[gone]
		if got := h.operate(asJSON, ports[at], "failover", at); got != at {
			t.Errorf("after a failover to %s the primary is %q", at, got)
		}
		h.exec(proxyPort, fmt.Sprintf("INSERT INTO t VALUES (%d)", 2*i+1))
		h.run("scripts/ha-cluster", "start", gone)
		streaming()
	}
	h.sees(proxyPort, "SELECT count(*)::text FROM t", "4")

	// Whoever is ready takes over where nobody is named; what the command shows is so.
	said := h.operate(true, proxyPort, "switchover")
	if now := h.operate(true, proxyPort, "status"); said == at || said != now {
		t.Errorf("a switchover from %s shows %q as primary, status right after it %q", at, said, now)
	}
}

// TestReadsWhilePrimaryRestarts reads through the proxy all the while the primary is killed and
// started again, in a session of its own each time and in one that lasts: no read fails. Proves S82.
func TestReadsWhilePrimaryRestarts(t *testing.T) {
	t.Parallel()
	h := startPairs(t)
	h.exec(primary, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 100)")
	h.sees(proxyPort, "SELECT count(*)::text FROM t", "100")
	lasting, err := pgx.Connect(t.Context(), h.url(proxyPort))
	if err != nil {
		t.Fatal(err)
	}
	defer lasting.Close(t.Context()) //nolint:errcheck // the test is over
	stop, done := make(chan struct{}), make(chan int)
	go func() {
		reads := 0
		for {
			select {
			case <-stop:
				done <- reads
				return
			default:
			}
			if got, err := h.one(proxyPort, "SELECT count(*)::text FROM t"); got != "100" {
				t.Errorf("read %d: %s %v", reads, got, err)
			}
			var n int
			if err := lasting.QueryRow(t.Context(), "SELECT count(*) FROM t").Scan(&n); err != nil || n != 100 {
				t.Errorf("read %d of the lasting session: %d, %v", reads, n, err)
			}
			reads++
			time.Sleep(100 * time.Millisecond)
		}
	}()
	for range 2 {
		h.run("scripts/ha-cluster", "kill", "primary")
		time.Sleep(5 * time.Second) // the outage
		h.run("scripts/ha-cluster", "start", "primary")
		h.sees(primary, "SELECT count(*)::text FROM pg_replication_standbys WHERE state = 'streaming'", "3")
	}
	close(stop)
	if reads := <-done; reads < 60 {
		t.Errorf("%d reads, want 60 at least", reads)
	}
}
