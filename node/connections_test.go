package node

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/types"
)

// TestEverySessionWorks: sessions that hold transactions, cursors, temporary tables and advisory locks,
// or wait for a lock, outnumber the pools and the nodes' own max_connections. One more session still
// reads, commits and has its deadlock found.
func TestEverySessionWorks(t *testing.T) {
	t.Parallel()
	small := cluster.Limits{MaxConnections: 100, PoolSize: 1}
	few := func(o *memberOptions) { o.door.connections = 2 }
	t.Run("router", func(t *testing.T) {
		p := newPair(t)
		p.start("a", first, few)
		p.start("b", first, few, func(o *memberOptions) { o.shard = 2 })
		var err error
		p.front, err = startFront(t.Context(), frontOptions{
			world: p.options.world, id: "router", listen: "127.0.0.1:0", store: p.store.Client("router"),
			secret: p.options.secret, first: p.founding(), limits: small,
		})
		if err != nil {
			t.Fatal(err)
		}
		crowdAndWork(p, p.front.addr, 8)
	})
	t.Run("proxy", func(t *testing.T) {
		p := newPair(t)
		p.start("a", first, alone, few)
		p.proxied(time.Minute, func(o *frontOptions) { o.limits = small })
		crowdAndWork(p, p.front.addr, 8)
	})
	t.Run("standby", func(t *testing.T) {
		p := newPair(t)
		p.start("a", first, alone, few)
		b := p.start("b", alone)
		p.published("a", "b")
		crowdAndWork(p, b.sqlAddr, 33) // its pool has 64
	})
}

// crowdAndWork opens n sessions that hold what they can and n that wait for them, then works beside them.
func crowdAndWork(p *pair, addr string, n int) {
	t := p.t
	session := func() *pgx.Conn {
		conn := p.connect(addr)
		mustExec(t, conn, "SET statement_timeout = '60s'")
		return conn
	}
	one, two := session(), session()
	mustExec(t, one, "CREATE TABLE t (id int PRIMARY KEY, n int)")
	mustExec(t, one, "INSERT INTO t SELECT generate_series(1, 1000), 0")
	var holders []*pgx.Conn
	var waiters sync.WaitGroup
	for i := range n {
		update := fmt.Sprintf("UPDATE t SET n = n + 1 WHERE id %% 100 = %d", i+1)
		holder, waiter := session(), session()
		mustExec(t, holder, "CREATE TEMP TABLE mine (id int)")
		mustExec(t, holder, fmt.Sprintf("SELECT pg_advisory_lock(%d)", i))
		mustExec(t, holder, "BEGIN; DECLARE c CURSOR FOR SELECT * FROM t; FETCH 1 FROM c; INSERT INTO mine VALUES (1); "+update)
		holders = append(holders, holder)
		waiters.Go(func() {
			if _, err := waiter.Exec(t.Context(), update); err != nil {
				t.Errorf("a session that waited for a lock: %v", err)
			}
		})
	}
	if got := count(t, one, "SELECT count(*) FROM t WHERE n = 0"); got != 1000 {
		t.Errorf("%d unchanged rows beside the open transactions, want 1000", got)
	}
	mustExec(t, one, "INSERT INTO t SELECT generate_series(2000, 3000, 100), 0")
	mustDeadlock(t, one, two)
	for _, holder := range holders {
		mustExec(t, holder, "COMMIT")
	}
	waiters.Wait()
	if got := count(t, holders[0], "SELECT count(*) FROM mine"); got != 1 {
		t.Errorf("%d rows in the temporary table, want 1", got)
	}
	mustExec(t, one, "UPDATE t SET n = 0 WHERE id = 2000") // a standby's reads follow the session's writes
	if got := count(t, one, "SELECT sum(n) FROM t"); got != 20*n {
		t.Errorf("the sum is %d, want %d", got, 20*n)
	}
}

// mustDeadlock has two sessions lock two rows in opposite order; exactly one must get 40P01.
func mustDeadlock(t *testing.T, one, two *pgx.Conn) {
	mustExec(t, one, "BEGIN; DELETE FROM t WHERE id = 2000")
	mustExec(t, two, "BEGIN; DELETE FROM t WHERE id = 2100")
	codes := make(chan string, 2)
	for conn, id := range map[*pgx.Conn]int{one: 2100, two: 2000} {
		go func() {
			code := ""
			if _, err := conn.Exec(t.Context(), fmt.Sprint("DELETE FROM t WHERE id = ", id)); err != nil {
				code = types.CodeOf(asTypes(err))
			}
			if _, err := conn.Exec(t.Context(), "ROLLBACK"); err != nil {
				t.Error(err)
			}
			codes <- code
		}()
	}
	if got := <-codes + <-codes; got != "40P01" {
		t.Errorf("the two sessions got %q, want one 40P01", got)
	}
}

// TestMaxConnections: a node and a proxy admit as many clients as they show, and refuse the next.
func TestMaxConnections(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	node := p.start("a", first, alone, func(o *memberOptions) { o.door.connections = 2 })
	proxied, _ := p.proxied(time.Minute, func(o *frontOptions) { o.limits.MaxConnections = 5 })
	for addr, test := range map[string]struct {
		conn            *pgx.Conn
		limit, reserved int
	}{node.sqlAddr: {p.connect(node.sqlAddr), 2, 1}, p.front.addr: {proxied, 5, 3}} {
		for text, want := range map[string]int{
			"SELECT current_setting('max_connections')::int":                      test.limit,
			"SELECT setting::int FROM pg_settings WHERE name = 'max_connections'": test.limit,
			"SELECT current_setting('superuser_reserved_connections')::int":       test.reserved,
		} {
			if got := count(t, test.conn, text); got != want {
				t.Errorf("%s: %d, want %d", text, got, want)
			}
		}
		for range test.limit - 1 {
			p.connect(addr)
		}
		if _, err := pgx.ConnectConfig(t.Context(), test.conn.Config()); types.CodeOf(asTypes(err)) != "53300" {
			t.Errorf("client %d of %d: %v, want 53300", test.limit+1, test.limit, err)
		}
	}
	mustExec(t, proxied, "CREATE TABLE t (id int PRIMARY KEY)") // the full node still serves the proxy
}
