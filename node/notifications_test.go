package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// nextPayloads waits for n notifications.
func nextPayloads(t *testing.T, conn *pgx.Conn, n int) (payloads []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for range n {
		got, err := conn.WaitForNotification(ctx)
		if err != nil {
			t.Fatalf("after %v: %v", payloads, err)
		}
		payloads = append(payloads, got.Payload)
	}
	return payloads
}

func wantPayloads(t *testing.T, conn *pgx.Conn, want ...string) {
	t.Helper()
	if got := nextPayloads(t, conn, len(want)); !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
}

// arrivedPayloads returns the notifications that came before the last ReadyForQuery.
func arrivedPayloads(conn *pgx.Conn) string {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	var payloads []string
	for n, _ := conn.WaitForNotification(ctx); n != nil; n, _ = conn.WaitForNotification(ctx) {
		payloads = append(payloads, n.Payload)
	}
	return strings.Join(payloads, " ")
}

const notifyingSchema = `
	CREATE TABLE job (id int PRIMARY KEY, v int);
	CREATE TABLE early (id int PRIMARY KEY);
	CREATE TABLE late (id int PRIMARY KEY);
	CREATE TABLE plain (id int PRIMARY KEY CHECK (id < 100), v int);
	CREATE FUNCTION wake() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM pg_notify('c', NEW.id::text); RETURN NEW; END$$;
	CREATE TRIGGER wake AFTER INSERT ON job FOR EACH ROW EXECUTE FUNCTION wake();
	CREATE TRIGGER wake BEFORE INSERT ON early FOR EACH ROW EXECUTE FUNCTION wake();
	CREATE CONSTRAINT TRIGGER wake AFTER INSERT ON late INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION wake()`

// testNotifications holds what PostgreSQL 15 delivers.
func testNotifications(t *testing.T, listener, sender *pgx.Conn) {
	mustExec(t, sender, notifyingSchema)
	mustExec(t, sender, "NOTIFY c, 'before'")
	mustExec(t, listener, "LISTEN c")
	for _, c := range []struct{ statements, code, want string }{
		{"NOTIFY c, 'a' / NOTIFY other, 'b' / NOTIFY c, 'a'", "", "a a"},
		{"BEGIN / NOTIFY c, 'a' / NOTIFY c, 'b' / SELECT pg_notify('c', 'a') / COMMIT", "", "a b"},
		{"BEGIN / NOTIFY c, 'a' / ROLLBACK", "", ""},
		{"NOTIFY c, 'a'; SELECT 1/0", "22012", ""},
		{"BEGIN READ ONLY / NOTIFY c, 'a' / COMMIT", "", "a"},
		{"BEGIN ISOLATION LEVEL REPEATABLE READ / TABLE job / NOTIFY c, 'a' / COMMIT", "", "a"},
		{"BEGIN / NOTIFY c, 'a' / SAVEPOINT s / NOTIFY c, 'a' / NOTIFY c, 'b' / NOTIFY c, 'x' / ROLLBACK TO s / NOTIFY c, 'd' / NOTIFY c, 'b' / RELEASE s / COMMIT", "", "a d b"},
		{"DO $$BEGIN NOTIFY c, 'a'; BEGIN NOTIFY c, 'b'; PERFORM 1/0; EXCEPTION WHEN OTHERS THEN NOTIFY c, 'd'; END; END$$", "", "a d"},
		{"DO $$BEGIN NOTIFY c, 'a'; COMMIT; NOTIFY c, 'b'; ROLLBACK; NOTIFY c, 'a'; END$$", "", "a a"},
		{"INSERT INTO job SELECT generate_series(1, 6)", "", "1 2 3 4 5 6"},
		{"SELECT pg_notify('c', id::text) FROM (SELECT id FROM job ORDER BY id DESC LIMIT 3) j", "", "6 5 4"},
		{"INSERT INTO early VALUES (1)", "", "1"},
		{"INSERT INTO early VALUES (1)", "23505", ""},
		{"BEGIN / INSERT INTO late VALUES (7) / NOTIFY c, 'a' / COMMIT", "", "a 7"},
		{"INSERT INTO plain VALUES (1, 0) RETURNING pg_notify('c', id::text)", "", "1"},
		{"UPDATE plain SET v = 5 WHERE id = 1 RETURNING pg_notify('c', v::text)", "", "5"},
		{"UPDATE plain SET v = 6 WHERE id = 1 RETURNING pg_notify('', 'x')", "22023", ""},
		{"WITH d AS (DELETE FROM plain RETURNING v) SELECT pg_notify('c', v::text) FROM d", "", "5"},
		{"BEGIN / NOTIFY c, 'a' / PREPARE TRANSACTION 'x'", "0A000", ""},
		{"BEGIN / INSERT INTO late VALUES (8) / PREPARE TRANSACTION 'x'", "0A000", ""},
	} {
		var err error
		for _, text := range strings.Split(c.statements, " / ") {
			if err == nil {
				_, err = sender.Exec(t.Context(), text)
			}
		}
		if (err != nil || c.code != "") && codeOf(err) != c.code {
			t.Fatalf("%s: %v, want %q", c.statements, err, c.code)
		}
		mustExec(t, sender, "NOTIFY c, 'end'")
		want := append(strings.Fields(c.want), "end")
		if got := nextPayloads(t, listener, len(want)); !slices.Equal(got, want) {
			t.Fatalf("%s: got %q, want %q", c.statements, got, want)
		}
	}
	testListening(t, listener, sender)
}

func testListening(t *testing.T, listener, sender *pgx.Conn) {
	mustExec(t, sender, "LISTEN c; NOTIFY c, 'own'")
	wantPayloads(t, sender, "own")
	if n, err := listener.WaitForNotification(t.Context()); err != nil || n.PID != sender.PgConn().PID() || n.Channel != "c" {
		t.Fatalf("got %v, %v", n, err)
	}

	mustExec(t, listener, "BEGIN")
	mustExec(t, sender, "NOTIFY c, 'held'")
	wantPayloads(t, sender, "held")
	mustExec(t, listener, "SELECT 1")
	if got := arrivedPayloads(listener); got != "" {
		t.Errorf("got %q inside a transaction", got)
	}
	mustExec(t, listener, "UNLISTEN c; ROLLBACK")
	wantPayloads(t, listener, "held")

	mustExec(t, listener, "BEGIN; LISTEN undone; ROLLBACK")
	mustExec(t, listener, "UNLISTEN c; LISTEN d")
	mustExec(t, sender, "NOTIFY c, 'x'; NOTIFY undone, 'y'; NOTIFY d, 'z'")
	wantPayloads(t, listener, "z")
}

func TestNotifications(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		listener, sender := p.connect(addr), p.connect(addr)
		testNotifications(t, listener, sender)

		mustExec(t, sender, "CREATE DATABASE other")
		mustExec(t, inDatabase(t, sender, "other"), "NOTIFY d, 'elsewhere'")
		mustExec(t, sender, "NOTIFY d, 'here'")
		wantPayloads(t, listener, "here")

		// DDL changes the coordinator shard, which stores the notifications.
		mustExec(t, sender, "CREATE TABLE migrations (n int PRIMARY KEY) WITH (helios.strategy = 'hash')")
		for n := range 6 {
			mustExec(t, sender, fmt.Sprintf("INSERT INTO migrations VALUES (%d); CREATE TABLE m%[1]d (id int); NOTIFY d, 'migrated'", n))
			wantPayloads(t, listener, "migrated")
		}

		// Large transactions.
		for i := range 3 {
			mustExec(t, sender, fmt.Sprintf("SELECT pg_notify(CASE i WHEN 400 THEN 'd' ELSE 'x' END, CASE i WHEN 400 THEN '%d' ELSE i || repeat('x', 7900) END) FROM generate_series(1, 400) i", i))
		}
		wantPayloads(t, listener, "0", "1", "2")
	})
}

func TestNotificationsAsPostgres(t *testing.T) {
	t.Parallel()
	sender := startPostgres(t, "max_prepared_transactions=2")
	listener, err := connectURL(t.Context(), sender.Config().ConnString())
	if err != nil {
		t.Fatal(err)
	}
	testNotifications(t, listener, sender)
}

// TestNotificationOfARepeatedStatement: an attempt that a write conflict has undone sends nothing.
func TestNotificationOfARepeatedStatement(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		listener, blocker, sender := p.connect(addr), p.connect(addr), p.connect(addr)
		mustExec(t, listener, "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 0); LISTEN c")
		mustExec(t, blocker, "BEGIN; UPDATE t SET v = 1")
		done := make(chan error, 1)
		go func() {
			_, err := sender.Exec(t.Context(), "UPDATE t SET v = (SELECT length(pg_notify('c', v::text)::text) FROM t)")
			done <- err
		}()
		awaitSelected(t, listener, "SELECT count(*) > 0 FROM pg_locks WHERE NOT granted", "t")
		mustExec(t, blocker, "COMMIT")
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		mustExec(t, sender, "NOTIFY c, 'end'")
		wantPayloads(t, listener, "1", "end")
	})
}

// TestNotificationsOverRouters: listeners of two routers get one sequence, in the order of each
// sender's commits and with the rows visible.
func TestNotificationsOverRouters(t *testing.T) {
	t.Parallel()
	c := startTwoRouters(t)
	a, b := c.connectApp(c.a), c.connectApp(c.b)
	mustExec(t, a, "LISTEN c")
	mustExec(t, b, "LISTEN c")
	const senders, each = 3, 20
	var sending sync.WaitGroup
	defer sending.Wait()
	for s := range senders {
		conns := []*pgx.Conn{c.connectApp(c.a), c.connectApp(c.b)}
		sending.Go(func() {
			for i := range each {
				id := (s+1)*100 + i
				if _, err := conns[i%2].Exec(t.Context(), fmt.Sprintf("INSERT INTO t VALUES (%d, 0), (-%[1]d, 0); NOTIFY c, '%[1]d'", id)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	var sequence []string
	last := map[byte]string{}
	for range senders * each {
		id := nextPayloads(t, a, 1)[0]
		if id <= last[id[0]] {
			t.Errorf("%s came after %s", id, last[id[0]])
		}
		expectSelected(t, a, "SELECT count(*) FROM t WHERE abs(id) = "+id, "2")
		last[id[0]], sequence = id, append(sequence, id)
	}
	wantPayloads(t, b, sequence...)
}

// notifyDuring sends numbered notifications while change runs, and requires each committed one once, in order.
func notifyDuring(t *testing.T, listener, sender *pgx.Conn, change func()) {
	t.Helper()
	mustExec(t, sender, "CREATE TABLE sent (id int PRIMARY KEY)")
	mustExec(t, listener, "LISTEN c")
	ctx, stop := context.WithCancel(t.Context())
	var sending sync.WaitGroup
	sending.Go(func() {
		for i := 0; ctx.Err() == nil; i++ { // the table tells which have committed
			_, _ = sender.Exec(t.Context(), fmt.Sprintf("INSERT INTO sent VALUES (%d); NOTIFY c, '%[1]d'", i))
			time.Sleep(10 * time.Millisecond)
		}
	})
	defer sending.Wait()
	defer stop()
	change()
	stop()
	sending.Wait()
	eventually(t, "a last commit", func() error {
		_, err := sender.Exec(t.Context(), "INSERT INTO sent VALUES (1000000); NOTIFY c, '1000000'")
		return err
	})
	wantPayloads(t, listener, strings.Split(selected(sender, "SELECT id FROM sent ORDER BY id"), ";")...)
}

func TestNotificationsThroughFailover(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p, standby := writingPair(t)
		wantCode(t, standby, "LISTEN c", "25006")
		listener, direct := p.connect(p.front.addr), p.connect(p.nodes["s1a"].sqlAddr)
		mustExec(t, listener, "LISTEN d")
		mustExec(t, direct, "LISTEN d")
		mustExec(t, standby, "NOTIFY d, 'forwarded'")
		wantPayloads(t, listener, "forwarded")
		wantPayloads(t, direct, "forwarded")
		notifyDuring(t, listener, p.connect(p.front.addr), func() {
			p.switchTo("s1b", standby)
			if _, err := direct.WaitForNotification(t.Context()); err == nil {
				t.Error("a listener of the old primary is still connected")
			}
			p.published("s1b", "s1a")
			p.kill("s1b")
			eventually(t, "a write", func() error {
				_, err := listener.Exec(t.Context(), "UPDATE t SET v = 'b'")
				return err
			})
		})
	})
}

func TestNotificationsThroughReshard(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(2)
	wantCode(t, p.connect(p.nodes["s1a"].sqlAddr), "LISTEN c", "0A000")
	notifyDuring(t, p.connect(p.front.addr), p.connect(p.front.addr), func() {
		p.startShard(3)
		runJob(t, conn, "reshard(3)")
		runJob(t, conn, "drain_shard(1)")
		p.awaitRemoved("s1a")
	})
}

// TestNotificationsOfATransactionInParts: they are in its last record, and arrive with its rows.
func TestNotificationsOfATransactionInParts(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.options.world.TxSpillBytes = 64 << 10
	for _, conn := range []*pgx.Conn{p.connect(p.alone()), p.sharded(2)} {
		listener := p.connect(conn.PgConn().Conn().RemoteAddr().String())
		mustExec(t, listener, "CREATE TABLE big (id int PRIMARY KEY, v text); LISTEN c")
		mustExec(t, conn, "INSERT INTO big SELECT i, repeat('x', 500) FROM generate_series(1, 2000) i; NOTIFY c, 'loaded'")
		wantPayloads(t, listener, "loaded")
		expectSelected(t, listener, "SELECT count(*) FROM big", "2000")
	}
}

func TestNotificationsThroughProxy(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.start("s1a", first, alone)
	p.start("s1b", alone)
	p.published("s1a", "s1b")
	listener, _ := p.proxied(time.Minute)
	testNotifications(t, listener, p.connect(p.front.addr))
}
