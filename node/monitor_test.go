package node

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/cluster"
)

// twoRouters is a cluster of two shards and two routers, with a table t and a role app.
type twoRouters struct {
	*pair
	a, b   *front
	log    logText     // of both routers
	frozen atomic.Bool // b no longer reads from its connections
}

// freezing is a connection whose reads stall while frozen is set.
type freezing struct {
	net.Conn
	frozen *atomic.Bool
	thaw   context.Context
}

func (c freezing) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.frozen.Load() {
		<-c.thaw.Done()
	}
	return n, err
}

type freezingListener struct {
	net.Listener
	like freezing
}

func (l freezingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return freezing{conn, l.like.frozen, l.like.thaw}, nil
}

func startTwoRouters(t *testing.T, change ...func(*frontOptions)) *twoRouters {
	c := &twoRouters{pair: newPair(t)}
	c.options.http = "127.0.0.1:0"
	c.start("s1", first)
	c.start("s2", first, func(o *memberOptions) { o.shard = 2 })
	start := func(listen func(string) (net.Listener, error)) *front {
		o := frontOptions{
			world: c.options.world, id: "router", listen: "127.0.0.1:0", http: "127.0.0.1:0", store: c.store.Client("router"),
			secret: c.options.secret, first: c.founding(), limits: cluster.DefaultLimits,
		}
		o.world.Listen, o.world.Logger = listen, slog.New(slog.NewTextHandler(&c.log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		for _, f := range change {
			f(&o)
		}
		f, err := startFront(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(f.stop)
		return f
	}
	c.a, c.b = start(nil), start(func(addr string) (net.Listener, error) {
		l, err := net.Listen("tcp", addr)
		return freezingListener{l, freezing{frozen: &c.frozen, thaw: t.Context()}}, err
	})
	mustExec(t, c.connect(c.a.addr), `CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t SELECT i, 0 FROM generate_series(1, 20) i;
		CREATE USER app PASSWORD 'app-secret'; GRANT ALL ON t TO app; CREATE EXTENSION pg_stat_statements`)
	return c
}

func (c *twoRouters) connectApp(f *front) *pgx.Conn {
	c.t.Helper()
	conn, err := pgx.Connect(c.t.Context(), (&url.URL{Scheme: "postgres", User: url.UserPassword("app", "app-secret"), Host: f.addr, Path: "heliosdb"}).String())
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { conn.Close(context.Background()) }) //nolint:errcheck // it may have been terminated
	return conn
}

// selected returns a query's rows as "a|b;c|d", or its SQLSTATE.
func selected(conn *pgx.Conn, query string) string {
	results, err := conn.PgConn().Exec(context.Background(), query).ReadAll()
	if err != nil {
		return codeOf(err)
	}
	var rows []string
	for _, row := range results[len(results)-1].Rows {
		var values []string
		for _, v := range row {
			values = append(values, string(v))
		}
		rows = append(rows, strings.Join(values, "|"))
	}
	return strings.Join(rows, ";")
}

func expectSelected(t *testing.T, conn *pgx.Conn, query, want string) {
	t.Helper()
	if got := selected(conn, query); got != want {
		t.Errorf("%s\n got %s\nwant %s", query, got, want)
	}
}

func awaitSelected(t *testing.T, conn *pgx.Conn, query, want string) {
	t.Helper()
	eventually(t, query, func() error {
		if got := selected(conn, query); got != want {
			return fmt.Errorf("got %s, want %s", got, want)
		}
		return nil
	})
}

func TestStatementsOverRouters(t *testing.T) {
	t.Parallel()
	c := startTwoRouters(t)
	admin, appA, appB := c.connect(c.a.addr), c.connectApp(c.a), c.connectApp(c.b)
	expectSelected(t, admin, "SELECT query FROM pg_stat_statements WHERE query LIKE 'CREATE USER%'", "CREATE USER app PASSWORD '<redacted>'")
	mustExec(t, c.connect(c.b.addr), "SELECT public.pg_stat_statements_reset()")
	mustExec(t, appA, "SELECT v FROM t WHERE id = 1")
	mustExec(t, appB, "select v from t where id=2; UPDATE t SET v = 5 WHERE id <= 20")
	mustExec(t, appB, "PREPARE p AS SELECT count(*) FROM t WHERE v > 0; EXECUTE p; EXECUTE p")
	expectSelected(t, appB, "SELECT 1 / 0", "22012")
	for id := range 3 {
		if _, err := appB.Exec(t.Context(), "UPDATE t SET v = 7 WHERE id = $1", id); err != nil {
			t.Fatal(err)
		}
	}
	const ofApp = "SELECT query, calls, rows, mean_shards, max_shards FROM pg_stat_statements WHERE userid = 'app'::regrole AND min_exec_time > 0 ORDER BY 1"
	expectSelected(t, admin, ofApp, "PREPARE p AS SELECT count(*) FROM t WHERE v > $1|2|2|2|2;SELECT v FROM t WHERE id = $1|2|2|1|1;"+
		"UPDATE t SET v = $1 WHERE id <= $2|1|20|2|2;UPDATE t SET v = $2 WHERE id = $1|3|2|1|1")
	expectSelected(t, appB, "SELECT DISTINCT query, queryid IS NULL FROM pg_stat_statements WHERE userid <> 'app'::regrole", "<insufficient privilege>|t")
	expectSelected(t, appB, "SELECT pg_stat_statements_reset()", "42501")
	expectSelected(t, appB, `SELECT helios.router_request('{"Op": "statements"}')`, "42501")
	mustExec(t, admin, "SELECT pg_stat_statements_reset(userid => 'app'::regrole); SET pg_stat_statements.track_utility = off; SHOW work_mem")
	expectSelected(t, admin, ofApp, "")
	expectSelected(t, admin, "SELECT count(*) > 0, count(*) FILTER (WHERE query LIKE 'SHOW%') FROM pg_stat_statements", "t|0")
	expectSelected(t, admin, "SELECT dealloc, stats_reset < now() FROM pg_stat_statements_info", "0|t")
	expectSelected(t, appA, "SELECT shard, statements > 3, disk_bytes > 0 FROM helios.shard_traffic", "1|t|t;2|t|t")
}

func TestSessionsOverRouters(t *testing.T) {
	t.Parallel()
	c := startTwoRouters(t, func(o *frontOptions) { o.world.settings = map[string]string{"log_lock_waits": "on"} })
	admin, app, holder, waiter := c.connect(c.a.addr), c.connectApp(c.a), c.connect(c.b.addr), c.connectApp(c.b)
	held, waits := holder.PgConn().PID(), waiter.PgConn().PID()
	mustExec(t, holder, "BEGIN; UPDATE t SET v = 1 WHERE id = 1")
	var waiting sync.WaitGroup
	waiting.Go(func() { expectSelected(t, waiter, "UPDATE t SET v = 2 WHERE id = 1", "57014") })
	awaitSelected(t, admin, "SELECT pid, query, pg_blocking_pids(pid) FROM pg_stat_activity WHERE wait_event_type = 'Lock'",
		fmt.Sprintf("%d|UPDATE t SET v = 2 WHERE id = 1|{%d}", waits, held))
	expectSelected(t, admin, "SELECT pid, granted FROM pg_locks WHERE locktype = 'transactionid' ORDER BY 2", fmt.Sprintf("%d|f;%d|t", waits, held))
	expectSelected(t, admin, "SELECT count(*) FROM pg_stat_activity WHERE usename = 'helios_router'", "0")
	expectSelected(t, app, fmt.Sprintf("SELECT query FROM pg_stat_activity WHERE pid = %d", held), "<insufficient privilege>")
	eventually(t, "the log of the wait", func() error {
		if want := fmt.Sprintf(`blocked_by=[%d] statement="UPDATE t SET v = 2`, held); strings.Count(c.log.String(), want) != 1 {
			return fmt.Errorf("want one %s in %s", want, c.log.String())
		}
		return nil
	})
	expectSelected(t, app, fmt.Sprintf("SELECT pg_terminate_backend(%d)", held), "42501")
	expectSelected(t, app, fmt.Sprintf("SELECT pg_cancel_backend(%d)", waits), "t")
	waiting.Wait()
	expectSelected(t, admin, fmt.Sprintf("SELECT pg_terminate_backend(%d)", held), "t")
	awaitSelected(t, admin, fmt.Sprintf("SELECT count(*) FROM pg_stat_activity WHERE pid = %d", held), "0")

	c.frozen.Store(true)
	expectSelected(t, admin, fmt.Sprintf("SELECT pg_cancel_backend(%d)", waits), "f")
	expectSelected(t, admin, "SELECT count(*), count(pg_blocking_pids(pid)) FROM pg_stat_activity WHERE usename = 'app'", "1|1")
}

func TestStatementLog(t *testing.T) {
	t.Parallel()
	c := startTwoRouters(t, func(o *frontOptions) { o.world.settings = map[string]string{"log_statement": "ddl"} })
	admin := c.connect(c.a.addr)
	mustExec(t, admin, "ALTER ROLE app SET log_statement = 'mod'; ALTER DATABASE heliosdb SET log_min_duration_statement = '20ms'")
	app := c.connectApp(c.b)
	mustExec(t, admin, "DELETE FROM t WHERE id = 1")
	mustExec(t, app, "DELETE FROM t WHERE id = 2; SELECT pg_sleep(0.03)")
	for _, escape := range []string{"SET log_statement = 'none'", "ALTER ROLE app RESET log_statement"} {
		expectSelected(t, app, escape, "42501")
	}
	mustExec(t, app, "ALTER ROLE app SET work_mem = '1MB'; ALTER ROLE CURRENT_USER RESET ALL")
	expectSelected(t, app, "SELECT rolconfig FROM pg_roles WHERE rolname = 'app'", "{log_statement=mod}")
	for text, want := range map[string]bool{
		`user=helios database=heliosdb statement="CREATE USER app PASSWORD '<redacted>'"`: true,
		`user=app database=heliosdb statement="DELETE FROM t WHERE id = 2"`:               true,
		`shards=0 statement="SELECT pg_sleep(0.03)"`:                                      true,
		`database=heliosdb statement="SELECT pg_sleep`:                                    false,
		"WHERE id = 1": false,
		"app-secret":   false,
	} {
		if strings.Contains(c.log.String(), text) != want {
			t.Errorf("the log contains %s: want %t\n%s", text, want, c.log.String())
		}
	}
}

func TestLogFlags(t *testing.T) {
	got, err := Common{LogStatement: "DDL", LogMinDuration: "2s", LogLockWaits: true}.logSettings()
	if want := "map[log_lock_waits:on log_min_duration_statement:2000 log_statement:ddl]"; err != nil || fmt.Sprint(got) != want {
		t.Errorf("got %v, %v", got, err)
	}
	if _, err := (Common{LogMinDuration: "soon"}).logSettings(); err == nil || !strings.HasPrefix(err.Error(), "--log-min-duration-statement: ") {
		t.Errorf("got %v", err)
	}
}
