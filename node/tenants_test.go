package node

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/resource/admission"
)

const tenantTables = `CREATE EXTENSION vector;
	CREATE TABLE passage (org varchar(9), id int, n int, e vector(2), PRIMARY KEY (org, id)) WITH (helios.shard_key = 'org');
	CREATE INDEX ON passage USING hnsw (e vector_l2_ops);
	CREATE TABLE memo (id int PRIMARY KEY, n int) WITH (helios.strategy = 'auto');
	INSERT INTO memo SELECT i, 0 FROM generate_series(1, 3) i`

// TestTenantLoadCountsEveryKindOfStatement gives each kind of statement a tenant of its own. The counts are estimates:
// chance puts one outside the bounds less than once in a million runs.
func TestTenantLoadCountsEveryKindOfStatement(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, tenantTables)
		mustExec(t, conn, `CREATE ROLE app; GRANT SELECT ON passage TO app; ALTER TABLE passage ENABLE ROW LEVEL SECURITY;
			CREATE POLICY own ON passage USING (org = current_setting('app.org')); SET app.org = 'policy';
			CREATE FUNCTION ids(o text) RETURNS SETOF int LANGUAGE plpgsql AS 'BEGIN RETURN QUERY SELECT id FROM passage WHERE org = o; END'`)
		const times = 320
		mustExec(t, conn, fmt.Sprintf(`INSERT INTO passage SELECT org, i, 0, ARRAY[i, 1]
			FROM unnest('{point, search, policy, update, routine, delete}'::text[]) org,
				generate_series(1, CASE org WHEN 'delete' THEN %d ELSE 3 END) i`, 3*times))
		mustExec(t, conn, "BEGIN")
		for i := range times {
			mustExec(t, conn, strings.ReplaceAll(`SELECT n FROM passage WHERE org = 'point' AND id = 1;
				SELECT id FROM passage WHERE org = 'search' ORDER BY e <-> '[1,2]' LIMIT 3;
				SET ROLE app; SELECT id FROM passage; RESET ROLE;
				UPDATE passage SET n = n + 1 WHERE org = 'update';
				DELETE FROM passage WHERE org = 'delete' AND id BETWEEN 3 * # + 1 AND 3 * # + 3;
				INSERT INTO passage VALUES ('insert', 3 * #), ('insert', 3 * # + 1), ('insert', 3 * # + 2);
				INSERT INTO passage VALUES ('upsert', 1) ON CONFLICT (org, id) DO UPDATE SET n = 1;
				SELECT ids('routine');
				SELECT id FROM memo`, "#", fmt.Sprint(i)))
			rows := fmt.Sprintf("copy\t%d\ncopy\t%d\ncopy\t%d\n", 3*i, 3*i+1, 3*i+2)
			if _, err := conn.PgConn().CopyFrom(t.Context(), strings.NewReader(rows), "COPY passage (org, id) FROM STDIN"); err != nil {
				t.Fatal(err)
			}
		}
		mustExec(t, conn, "COMMIT")
		wantText(t, conn, fmt.Sprintf(`SELECT string_agg(tenant, ' ' ORDER BY tenant) FROM (
			SELECT coalesce(key, table_name) AS tenant FROM helios.tenant_load GROUP BY 1
			HAVING sum(statements) BETWEEN %d AND %d AND sum(rows) > 0 AND sum(time_ms) > 0) loads`, times/10, 5*times),
			"copy delete insert memo point policy routine search update upsert")
		wantText(t, conn, "SELECT round(sum(rows) / sum(statements)) FROM helios.tenant_load WHERE key = 'insert'", "3")
		wantText(t, conn, "SELECT bool_and(time_ms <= before) FROM (SELECT time_ms, lag(time_ms) OVER () AS before FROM helios.tenant_load) l", "true")
	})
}

func TestTenantLoadShowsOnlyReadableKeys(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, tenantTables+"; CREATE ROLE app; INSERT INTO passage VALUES ('secret', 1)")
		mustExec(t, conn, "SELECT pg_sleep(0.01) FROM passage WHERE org = 'secret'")
		for range 400 {
			mustExec(t, conn, "SELECT id FROM passage WHERE org = 'secret'")
		}
		for _, step := range [][2]string{
			{"GRANT pg_read_all_stats TO app", "0"},
			{"GRANT SELECT (id) ON passage TO app", "0"},
			{"GRANT SELECT (org) ON passage TO app", "1"},
			{"REVOKE USAGE ON SCHEMA public FROM PUBLIC", "0"},
			{"GRANT USAGE ON SCHEMA public TO app; GRANT SELECT ON passage TO app", "1"},
			{"ALTER TABLE passage ENABLE ROW LEVEL SECURITY", "0"},
			{"ALTER ROLE app BYPASSRLS", "1"},
		} {
			mustExec(t, conn, "RESET ROLE; "+step[0]+"; SET ROLE app")
			if got := textOf(t, conn, "SELECT count(*) FROM helios_tenant_load WHERE key = 'secret'"); got != step[1] {
				t.Errorf("after %s the role sees %s rows", step[0], got)
			}
		}
		mustExec(t, conn, "RESET ROLE")
		mustExec(t, conn, "CREATE DATABASE other")
		other := inDatabase(t, conn, "other")
		wantText(t, other, "SELECT count(*) FROM helios.tenant_load WHERE key = 'secret' AND database = 'heliosdb'", "1")
		mustExec(t, other, "SET ROLE app")
		wantText(t, other, "SELECT count(*) FROM helios.tenant_load", "0")
	})
}

// slowTurns makes shards count as saturated, and delays a busy tenant's statements once they have their turn.
type slowTurns struct {
	delay, delayed atomic.Int64
	over           chan struct{}
}

func (s *slowTurns) giveWay(bool) {
	if delay := time.Duration(s.delay.Load()); delay > 0 {
		s.delayed.Add(1)
		select {
		case <-time.After(delay):
		case <-s.over:
		}
	}
}

func TestFairTurns(t *testing.T) {
	t.Parallel()
	const byKey, byGroup = "SELECT count(*) FROM passage WHERE org = 'noisy'", "SELECT count(*) FROM memo"
	for name, statement := range map[string]string{"standalone": byKey, "by key": byKey, "by group": byGroup} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, slow := newPair(t), &slowTurns{over: make(chan struct{})}
			p.options.world.Turns = admission.NewTurns(admission.TurnOptions{Slots: func() int { return 1 }, GiveWay: slow.giveWay})
			if name == "standalone" {
				testFairTurns(t, p, p.alone(), statement, slow)
				return
			}
			p.sharded(2)
			testFairTurns(t, p, p.front.addr, statement, slow)
		})
	}
}

func testFairTurns(t *testing.T, p *pair, addr, noisy string, slow *slowTurns) {
	const quiet = "SELECT count(*) FROM passage WHERE org = 'quiet'"
	conn := p.connect(addr)
	mustExec(t, conn, tenantTables+"; INSERT INTO passage SELECT 'org' || i, 1 FROM generate_series(1, 8) i; "+quiet)
	var flood sync.WaitGroup
	var stopped atomic.Bool
	defer flood.Wait()
	defer close(slow.over)
	defer stopped.Store(true)
	cancelled := make(chan error, 30)
	repeat := func(c *pgx.Conn) {
		flood.Go(func() {
			for !stopped.Load() {
				if _, err := c.Exec(t.Context(), noisy); err != nil {
					cancelled <- err
					return
				}
			}
		})
	}

	// Any further statement of the noisy tenant that takes a turn now hangs.
	slow.delay.Store(int64(time.Hour))
	repeat(p.connect(addr))
	eventually(t, "a statement in its turn", func() error { return errorUnless(slow.delayed.Load() > 0, "there is none") })
	mustExec(t, conn, quiet)
	mustExec(t, conn, "SELECT pg_advisory_lock(1); "+noisy+"; SELECT pg_advisory_unlock(1)")
	for i := 1; i <= 8; i++ { // on the noisy tenant's shard, or on another
		mustExec(t, conn, fmt.Sprintf("BEGIN; UPDATE passage SET n = 1 WHERE org = 'org%d' AND id = 1; %s; ROLLBACK", i, noisy))
	}

	// These outlast their turns, so most of them wait at any time.
	slow.delay.Store(int64(2 * time.Second))
	for range cap(cancelled) - 1 {
		repeat(p.connect(addr))
	}
	const waiting = " FROM pg_stat_activity WHERE wait_event_type = 'IPC' AND wait_event = 'TenantTurn'"
	awaitText(t, conn, "SELECT count(*) > 5"+waiting, "true")
	wantText(t, conn, "SELECT count(*) FROM pg_locks WHERE NOT granted", "0")
	eventually(t, "a cancelled wait", func() error {
		mustExec(t, conn, "SELECT pg_cancel_backend(pid)"+waiting)
		return errorUnless(len(cancelled) > 0, "all go on")
	})
	if e, ok := errors.AsType[*pgconn.PgError](<-cancelled); !ok || e.Code != "57014" {
		t.Errorf("a statement that is cancelled while it waits ends with %v", e)
	}
	awaitText(t, conn, "SELECT count(*) > 0 FROM helios.tenant_load WHERE queued_ms > 0", "true")
}

func TestOwnPollingIsNotCounted(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn, tool := p.connect(addr), p.connect(addr)
		mustExec(t, conn, "CREATE TABLE t (id int); CREATE FUNCTION f() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT max(id) FROM t); END'")
		mustExec(t, tool, "SET application_name = 'helios backup'")
		mustExec(t, conn, "SELECT pg_stat_statements_reset()")
		for _, text := range []string{
			"BEGIN", "SELECT 1", "SELECT count(*) FROM helios.cluster_nodes", "SELECT oid FROM pg_class", "COMMIT", "SELECT id FROM t", "SELECT f()",
		} {
			mustExec(t, tool, text)
		}
		wantText(t, conn, "SELECT string_agg(query, '; ' ORDER BY query) FROM pg_stat_statements WHERE query NOT LIKE '%reset%'",
			"SELECT f(); SELECT id FROM t")
	})
}

// TestKilledShardGivesListedErrors kills a shard under transactions that are in the midst of different things.
func TestKilledShardGivesListedErrors(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(2)
	mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, body text); INSERT INTO t SELECT i, repeat('x', 4000) FROM generate_series(1, 3000) i")
	const cursor = "DECLARE c CURSOR FOR SELECT * FROM t; FETCH 1 FROM c"
	var cases [][2]string
	for n, before := range []string{cursor, "UPDATE t SET body = '' WHERE id % 100 = #; " + cursor} {
		for _, after := range []string{"FETCH ALL FROM c", "CLOSE c; COMMIT", "COMMIT", "SAVEPOINT s; ROLLBACK TO s; COMMIT", "ROLLBACK"} {
			cases = append(cases, [2]string{"BEGIN; " + strings.ReplaceAll(before, "#", fmt.Sprint(n+len(cases))), after})
		}
	}
	conns := make([]*pgx.Conn, len(cases))
	for i, c := range cases {
		conns[i] = p.connect(p.front.addr)
		mustExec(t, conns[i], c[0])
	}
	p.kill(nodeID(2, "a"))
	p.startShard(2)
	for i, c := range cases {
		_, err := conns[i].Exec(t.Context(), c[1])
		if e, ok := errors.AsType[*pgconn.PgError](err); err != nil && (!ok || e.Code != "40001" || strings.Contains(e.Message, "127.0.0.1")) {
			t.Errorf("%s; then %s: %v", c[0], c[1], err)
		}
	}
}
