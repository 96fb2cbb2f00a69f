package node

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
)

// TestStatementTrace holds that EXPLAIN ANALYZE and the slow-statement log say where a statement has waited.
func TestStatementTrace(t *testing.T) {
	t.Parallel()
	c := startTwoRouters(t)
	holder, waiter, watcher := c.connect(c.a.addr), c.connect(c.b.addr), c.connect(c.a.addr)
	expectMatch := func(got, pattern string) {
		t.Helper()
		if !regexp.MustCompile(pattern).MatchString(got) {
			t.Errorf("want %s in\n%s", pattern, got)
		}
	}
	selected(waiter, "SELECT count(*) FROM t")
	expectMatch(selected(waiter, "EXPLAIN ANALYZE SELECT count(*) FROM t"), `;Round Trips: \d;  Shard 1: requests=\d time=[\d.]+ ms;  Shard 2: .* ms;Execution Time`)
	expectMatch(selected(waiter, "EXPLAIN (ANALYZE, FORMAT JSON) SELECT v FROM t WHERE id = 1"), `"Round Trips": 1,\s+"Shards": \[\s+\{\s+"Shard": \d,\s+"Requests": 1,\s+"Time": [\d.]+\s+\}\s+\]`)

	mustExec(t, waiter, "SET log_min_duration_statement = 0")
	mustExec(t, holder, "BEGIN; UPDATE t SET v = 1 WHERE id = 1")
	var waiting sync.WaitGroup
	waiting.Go(func() {
		expectMatch(selected(waiter, "EXPLAIN ANALYZE UPDATE t SET v = v + 1"), `;Lock Wait Time: [\d.]+ ms;Commit Time: [\d.]+ ms;Execution Time`)
	})
	awaitSelected(t, watcher, "SELECT count(*) FROM pg_locks WHERE NOT granted AND waitstart < now() - interval '20 ms'", "1")
	mustExec(t, holder, "COMMIT")
	waiting.Wait()
	expectSelected(t, holder, "SELECT sum(v) FROM t", "21")
	expectMatch(c.log.String(), `round_trips=\d+ shard_ms=1:[\d.]+,2:[\d.]+ lock_wait_ms=[1-9][\d.]+ commit_ms=[\d.]*[1-9]\d* shards=2 statement="EXPLAIN ANALYZE UPDATE`)

	mustExec(t, waiter, "BEGIN; EXPLAIN ANALYZE DELETE FROM t; ROLLBACK")
	expectSelected(t, waiter, "DO $$ BEGIN EXECUTE 'EXPLAIN ANALYZE DELETE FROM t'; RAISE 'undo'; END $$", "P0001")
	expectSelected(t, holder, "SELECT count(*) FROM t", "20")
}

func TestDiagnosticsNeedASuperuser(t *testing.T) {
	t.Parallel()
	c := startTwoRouters(t)
	admin := c.connect(c.a.addr)
	mustExec(t, admin, "CREATE ROLE ops SUPERUSER LOGIN PASSWORD 'ops-secret'; CREATE ROLE retired SUPERUSER PASSWORD 'ops-secret'")
	for login, want := range map[string]int{"ops:ops-secret@": 200, "ops:wrong@": 401, "app:app-secret@": 401, "retired:ops-secret@": 401, "": 401} {
		answer, err := http.Get(fmt.Sprint("http://", login, c.a.web.addr, "/debug/pprof/heap"))
		if err != nil {
			t.Fatal(err)
		}
		if answer.Body.Close(); answer.StatusCode != want {
			t.Errorf("%q gets %s, want %d", login, answer.Status, want)
		}
	}
	app := c.connectApp(c.b)
	expectSelected(t, app, "SELECT count(*) FROM helios.diagnostics(0)", "42501")
	expectSelected(t, app, "SELECT helios.router_diagnostics('0s')", "42501")
	expectSelected(t, admin, "SELECT count(*) FROM helios.diagnostics(301)", "22023")
	got := selected(admin, "SELECT process FROM helios.diagnostics(0) WHERE file = 'metrics.txt' ORDER BY 1")
	if !strings.HasSuffix(got, ";s1;s2") || strings.Count(got, "router-") != 2 {
		t.Errorf("there are metrics of %s", got)
	}
}
