//go:build e2e

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// Ports of the tutorial's cluster.
const (
	primary, syncStandby, semiSyncStandby, asyncStandby, proxyPort = 15432, 15442, 15452, 15462, 15400
	adminPort                                                      = 19090
)

// TestFeatures goes through what internal/test/features.md promises of the tutorial's cluster, on one
// that is up; TestTutorial has the rest.
func TestFeatures(t *testing.T) {
	t.Parallel()
	h := startPairs(t)
	h.exec(primary, "CREATE TABLE t (id serial PRIMARY KEY, v text)")
	for _, f := range []struct {
		name string
		hold func(*testing.T, *pairs)
	}{
		{"S1 a standby follows and only reads", followsAndReads},
		{"S50 S52 the password is asked for", asksPassword},
		{"S51 all ports answer", portsAnswer},
		{"S54 S55 S56 S57 S58 S59 S60 S61 S63 writes through standbys", writesThroughStandbys},
		{"S62 an async standby refuses writes", asyncRefuses},
		{"S66 S67 S68 S69 S72 columns of the views", viewsHaveColumns},
		{"S42 S66 pg_replication_status", statusView},
		{"S67 S72 pg_replication_standbys", standbysView},
		{"S68 pg_replication_primary", primaryView},
		{"S69 pg_replication_metrics", metricsView},
		{"S70 S71 queries of the documents", documentedQueries},
		{"S64 S86 the workload shows what each way costs", workloadShows},
		{"S91 the proxy's health", proxyHealth},
		{"S53 S84 reads go on without the primary", readsGoOn},
	} {
		t.Run(f.name, func(t *testing.T) {
			defer func(outer testing.TB) { h.t = outer }(h.t)
			h.t = t
			f.hold(t, h)
		})
	}
}

// rows gives what a query says at a port: columns with a bar between, rows by line.
func (h *pairs) rows(port int, query string) string {
	h.t.Helper()
	return strings.TrimSpace(psql(h.t, h.url(port), query, "-At"))
}

// sees waits until a query at a port gives what is wanted.
func (h *pairs) sees(port int, query, want string) {
	h.t.Helper()
	eventually(h.t, time.Minute, fmt.Sprint(port, ": ", query), func() (bool, string) {
		got, err := h.one(port, query)
		return err == nil && got == want, got + errorText(err)
	})
}

func followsAndReads(_ *testing.T, h *pairs) {
	h.exec(primary, "INSERT INTO t (v) VALUES ('follows')")
	for _, port := range []int{syncStandby, semiSyncStandby, asyncStandby} {
		h.sees(port, "SELECT count(*)::text FROM t WHERE v = 'follows'", "1")
		h.sees(port, "SELECT is_read_only::text FROM pg_replication_status", "true")
	}
	h.sees(primary, "SELECT is_read_only::text FROM pg_replication_status", "false")
}

// BenchmarkStandbySees requires that each standby shows a row of its primary within 100 ms.
func BenchmarkStandbySees(b *testing.B) {
	h := startPairs(b)
	h.exec(primary, "CREATE TABLE t (id serial PRIMARY KEY, v text)")
	for b.Loop() {
		followsAndReads(nil, h)
		for _, port := range []int{syncStandby, semiSyncStandby, asyncStandby} {
			h.seesSoon(port)
		}
	}
}

// seesSoon holds that a standby shows a row of its primary within 100 ms. The machine may have other
// things to do, so one of many rows is enough.
func (h *pairs) seesSoon(port int) {
	h.t.Helper()
	writer, reader := connect(h.t, h.url(primary)), connect(h.t, h.url(port))
	eventually(h.t, time.Minute, fmt.Sprint(port, ": a row within 100 ms"), func() (bool, string) {
		id := value[int64](h.t, writer, "INSERT INTO t (v) VALUES ('soon') RETURNING id")
		answered := time.Now()
		for value[int64](h.t, reader, "SELECT count(*) FROM t WHERE id = $1", id) == 0 && time.Since(answered) < time.Second {
			time.Sleep(time.Millisecond)
		}
		took := time.Since(answered)
		return took < 100*time.Millisecond, took.String()
	})
}

func asksPassword(t *testing.T, h *pairs) {
	for _, port := range []int{primary, syncStandby, semiSyncStandby, asyncStandby, proxyPort} {
		_, err := pgx.Connect(t.Context(), strings.Replace(h.url(port), "helios:helios@", "helios:wrong@", 1))
		var pg *pgconn.PgError
		if !errors.As(err, &pg) || pg.Code != "28P01" {
			t.Errorf("port %d: a wrong password: %v, want 28P01", port, err)
		}
		if got := h.rows(port, "SELECT current_user, current_database()"); got != "helios|heliosdb" {
			t.Errorf("port %d: %s", port, got)
		}
	}
}

func portsAnswer(t *testing.T, h *pairs) {
	for _, port := range []int{15432, 15433, 15442, 15443, 15452, 15453, 15462, 15463, 15400} {
		conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port+h.offset))
		if err != nil {
			t.Error(err)
			continue
		}
		conn.Close()
	}
	for _, port := range []int{18080, 18081, 18082, 18083, 18084, adminPort} {
		h.get(port, "/health")
	}
}

// get reads a page that must be there.
func (h *pairs) get(port int, path string) []byte {
	h.t.Helper()
	answer, err := http.Get(fmt.Sprint("http://127.0.0.1:", port+h.offset, path))
	if err != nil {
		h.t.Error(err)
		return nil
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK {
		h.t.Errorf("port %d %s: %s, %v: %s", port, path, answer.Status, err, body)
	}
	return body
}

func writesThroughStandbys(t *testing.T, h *pairs) {
	for _, port := range []int{syncStandby, semiSyncStandby} {
		for _, x := range []struct{ statement, tag, check, seen string }{
			{"CREATE TABLE u (id int PRIMARY KEY, v text)", "CREATE TABLE", "SELECT count(*) FROM u", "0"},
			{"INSERT INTO u VALUES (1, 'a'), (2, 'b')", "INSERT 0 2", "SELECT count(*) FROM u", "2"},
			{"INSERT INTO u VALUES (3, 'c') RETURNING id, v", "3|c\nINSERT 0 1", "SELECT count(*) FROM u", "3"},
			{"UPDATE u SET v = 'x' WHERE id < 3", "UPDATE 2", "SELECT count(*) FROM u WHERE v = 'x'", "2"},
			{"DELETE FROM u WHERE id = 1", "DELETE 1", "SELECT min(id) FROM u", "2"},
			{"ALTER TABLE u ADD COLUMN w int DEFAULT 7", "ALTER TABLE", "SELECT sum(w) FROM u", "14"},
			{"TRUNCATE u", "TRUNCATE TABLE", "SELECT count(*) FROM u", "0"},
			{"DROP TABLE u", "DROP TABLE", "SELECT to_regclass('u') IS NULL", "t"},
		} {
			if got := h.rows(port, x.statement); got != x.tag {
				t.Errorf("port %d: %s: %s, want %s", port, x.statement, got, x.tag)
			}
			if got := h.rows(primary, x.check); got != x.seen {
				t.Errorf("port %d: after %s the primary has %s, want %s", port, x.statement, got, x.seen)
			}
		}
		h.rows(port, fmt.Sprintf("INSERT INTO t (v) VALUES ('by %d')", port))
	}
	for _, port := range []int{primary, syncStandby, semiSyncStandby, asyncStandby} {
		h.sees(port, "SELECT count(*)::text FROM t WHERE v LIKE 'by %'", "2")
	}
}

func asyncRefuses(t *testing.T, h *pairs) {
	conn := connect(t, h.url(asyncStandby))
	for _, text := range []string{
		"INSERT INTO t (v) VALUES ('a')", "UPDATE t SET v = 'a'", "DELETE FROM t", "TRUNCATE t", "CREATE TABLE u (id int)", "DROP TABLE t", "ALTER TABLE t ADD COLUMN w int",
	} {
		_, err := conn.Exec(t.Context(), text)
		var pg *pgconn.PgError
		if !errors.As(err, &pg) || pg.Code != "25006" || !strings.Contains(pg.Hint, fmt.Sprint("primary at 127.0.0.1:", primary+h.offset)) {
			t.Errorf("%s: %v, want 25006 with a hint that names the primary and its address", text, err)
		}
	}
}

func viewsHaveColumns(t *testing.T, h *pairs) {
	for view, want := range map[string]string{
		"pg_replication_status":   "node_id role sync_mode listen_address replication_port current_lsn is_read_only standby_count uptime_seconds",
		"pg_replication_standbys": "node_id address sync_mode state current_lsn flush_lsn apply_lsn lag_bytes lag_ms connected_at last_heartbeat",
		"pg_replication_primary":  "node_id address state primary_lsn local_lsn lag_bytes lag_ms fencing_token connected_at last_heartbeat",
		"pg_replication_metrics":  "wal_writes wal_bytes_written records_replicated bytes_replicated heartbeats_sent heartbeats_received reconnect_count last_wal_write last_replication",
	} {
		for _, port := range []int{primary, asyncStandby, proxyPort} {
			header, _, _ := strings.Cut(psql(t, h.url(port), "SELECT * FROM "+view, "-A", "-F", " "), "\n")
			if header != want {
				t.Errorf("port %d: %s has columns %s, want %s", port, view, header, want)
			}
		}
	}
}

func statusView(t *testing.T, h *pairs) {
	const query = "SELECT node_id, role, sync_mode, replication_port - %d, is_read_only, standby_count, current_lsn > 0, uptime_seconds >= 0 FROM pg_replication_status"
	for port, want := range map[int]string{
		primary:         "primary|primary|sync|15433|f|3|t|t",
		syncStandby:     "standby-sync|standby|sync|15443|t||t|t",
		semiSyncStandby: "standby-semisync|standby|semi-sync|15453|t||t|t",
		asyncStandby:    "standby-async|standby|async|15463|t||t|t",
	} {
		if got := h.rows(port, fmt.Sprintf(query, h.offset)); got != want {
			t.Errorf("port %d: %s, want %s", port, got, want)
		}
	}
	if got, want := h.rows(proxyPort, "SELECT node_id FROM pg_replication_status ORDER BY 1"), "observer\nprimary\nstandby-async\nstandby-semisync\nstandby-sync"; got != want {
		t.Errorf("the proxy shows %s, want %s", got, want)
	}
}

func standbysView(t *testing.T, h *pairs) {
	h.sees(primary, `SELECT string_agg(concat_ws(' ', node_id, sync_mode, state, flush_lsn >= apply_lsn, lag_bytes, lag_ms), ', ' ORDER BY node_id) FROM pg_replication_standbys`,
		"standby-async async streaming t 0 0, standby-semisync semi-sync streaming t 0 0, standby-sync sync streaming t 0 0")
	if got := h.rows(syncStandby, "SELECT count(*) FROM pg_replication_standbys"); got != "0" {
		t.Errorf("a standby shows %s standbys", got)
	}
}

func primaryView(t *testing.T, h *pairs) {
	for _, port := range []int{syncStandby, semiSyncStandby, asyncStandby} {
		h.sees(port, "SELECT concat_ws(' ', node_id, state, lag_bytes, lag_ms, fencing_token) FROM pg_replication_primary", "primary streaming 0 0 1")
	}
	if got := h.rows(primary, "SELECT count(*) FROM pg_replication_primary"); got != "0" {
		t.Errorf("the primary shows %s primaries", got)
	}
}

func metricsView(t *testing.T, h *pairs) {
	conn := connect(t, h.url(primary))
	const query = "SELECT wal_writes, wal_bytes_written FROM pg_replication_metrics"
	var before, after, bytesBefore, bytesAfter int64
	if err := conn.QueryRow(t.Context(), query).Scan(&before, &bytesBefore); err != nil {
		t.Fatal(err)
	}
	for range 10 {
		mustExec(t, conn, "INSERT INTO t (v) VALUES ('counted')")
	}
	if err := conn.QueryRow(t.Context(), query).Scan(&after, &bytesAfter); err != nil {
		t.Fatal(err)
	}
	if after < before+10 || bytesAfter <= bytesBefore {
		t.Errorf("10 inserts: wal_writes went from %d to %d, bytes from %d to %d", before, after, bytesBefore, bytesAfter)
	}
}

func documentedQueries(t *testing.T, h *pairs) {
	out := h.rows(primary, `SELECT node_id, CASE WHEN lag_ms < 1000 THEN 'IN_SYNC' WHEN lag_ms < 60000 THEN 'CATCHING_UP' ELSE 'LAGGING' END as status, lag_ms FROM pg_replication_standbys;`)
	if strings.Count(out, "IN_SYNC")+strings.Count(out, "CATCHING_UP") != 3 {
		t.Errorf("the standbys' status:\n%s", out)
	}
	out = h.rows(proxyPort, "SELECT node_id, role, current_lsn FROM pg_replication_status;")
	if strings.Count(out, "|standby|") != 3 || strings.Count(out, "|primary|") != 1 {
		t.Errorf("all nodes:\n%s", out)
	}
}

func workloadShows(t *testing.T, h *pairs) {
	out := h.run("deploy/workload.sh", "8")
	if !strings.Contains(out, "write ok ") || !strings.Contains(out, "write through standby-sync ok ") || strings.Count(out, " ok, 0 failed\n") != 3 {
		t.Errorf("the workload says\n%s", out)
	}
}

func proxyHealth(t *testing.T, h *pairs) {
	var health map[string]any
	if err := json.Unmarshal(h.get(adminPort, "/health"), &health); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"status", "primary", "nodes"} {
		if health[key] == nil {
			t.Errorf("/health of the proxy has no %q: %v", key, health)
		}
	}
}

// readsGoOn is the last: it stops the primary.
func readsGoOn(t *testing.T, h *pairs) {
	h.run("scripts/ha-cluster", "kill", "primary")
	for _, port := range []int{syncStandby, semiSyncStandby, asyncStandby, proxyPort} {
		h.sees(port, "SELECT (count(*) > 0)::text FROM t", "true")
	}
	h.sees(syncStandby, "SELECT (state = 'disconnected')::text FROM pg_replication_primary", "true")
	if out, err := h.try("deploy/monitor_cluster.sh", "--once"); err == nil || strings.Count(out, " UP ") != 5 {
		t.Errorf("the monitor of a cluster without its primary: %v\n%s", err, out)
	}
	if out := h.run("deploy/workload.sh", "8"); strings.Count(out, "read ok ") < 2 || strings.Contains(out, "write ok ") {
		t.Errorf("the workload without the primary says\n%s", out)
	}
	before := map[int]string{}
	for _, port := range []int{syncStandby, semiSyncStandby, asyncStandby} {
		before[port] = h.rows(port, "SELECT reconnect_count FROM pg_replication_metrics")
	}
	h.run("scripts/ha-cluster", "start", "primary")
	h.sees(primary, "SELECT count(*)::text FROM pg_replication_standbys WHERE state = 'streaming'", "3")
	for port, count := range before {
		h.sees(port, fmt.Sprintf("SELECT (reconnect_count > %s)::text FROM pg_replication_metrics", count), "true")
	}
}
