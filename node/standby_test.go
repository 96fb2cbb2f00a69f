package node

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/ha"
)

// cutPair is an async pair with an empty table t, whose standby hears nothing new from its primary
// once it is cut off. What is written through the standby still arrives at the primary.
func cutPair(t *testing.T) (p *pair, cut *atomic.Bool) {
	t.Helper()
	p, cut = newPair(t), new(atomic.Bool)
	p.options.mode, p.options.auto = ha.Async, false
	a := p.start("s1a", first, alone)
	b := p.start("s1b", alone, func(o *memberOptions) {
		o.world.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if addr != a.sqlAddr && cut.Load() { // nor does it reach a carrier of detours
				return nil, errors.New("the link is cut")
			}
			conn, err := dial(ctx, addr)
			if err == nil && addr == a.nativeAddr {
				conn = cutConn{conn, cut}
			}
			return conn, err
		}
	})
	p.published("s1a", "s1b")
	mustExec(t, p.connect(b.sqlAddr), "CREATE TABLE t (id int PRIMARY KEY)")
	return p, cut
}

// TestReadsWithoutPrimary: the primary is gone, and its standby lacks the last write that went
// through it. Only sessions that know of that write wait for a primary; others read on.
func TestReadsWithoutPrimary(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p, cut := cutPair(t)
		at := p.nodes["s1b"].sqlAddr
		writer, reader, undone, other := p.connect(at), p.connect(at), p.connect(at), p.connect(at)
		count(t, other, "SELECT count(*) FROM t")
		cut.Store(true)
		mustExec(t, writer, "INSERT INTO t VALUES (1)")
		mustExec(t, reader, "BEGIN")
		mustExec(t, undone, "BEGIN; DELETE FROM t WHERE id = 2")
		for name, conn := range map[string]*pgx.Conn{"who wrote": writer, "who reads at the primary": reader, "who has written there": undone} {
			if n := count(t, conn, "SELECT count(*) FROM t"); n != 1 {
				t.Errorf("%s sees %d rows, want 1", name, n)
			}
		}
		mustExec(t, reader, "COMMIT")
		mustExec(t, undone, "ROLLBACK")
		for _, text := range []string{"SAVEPOINT s", "LOCK TABLE t IN ACCESS SHARE MODE"} {
			mustExec(t, writer, "BEGIN READ ONLY; "+text)
			if n := count(t, writer, "SELECT count(*) FROM t"); n != 1 {
				t.Errorf("who wrote sees %d rows after %s, want 1", n, text)
			}
			mustExec(t, writer, "COMMIT")
		}
		p.kill("s1a")
		for name, conn := range map[string]*pgx.Conn{"a new session": p.connect(at), "one that was there": other} {
			mustExec(t, conn, "SET statement_timeout = 900")
			if n := count(t, conn, "SELECT count(*) FROM t"); n != 0 {
				t.Errorf("%s sees %d rows, want none", name, n)
			}
			mustExec(t, conn, "BEGIN READ ONLY; SAVEPOINT s; SELECT count(*) FROM t; RELEASE s; COMMIT")
		}
		for name, conn := range map[string]*pgx.Conn{"wrote": writer, "read": reader, "wrote in vain": undone} {
			mustExec(t, conn, "SET statement_timeout = 1500")
			var n int
			if err := conn.QueryRow(t.Context(), "SELECT count(*) FROM t").Scan(&n); codeOf(err) != "57014" {
				t.Errorf("who %s at the primary sees %d rows, %v, want 57014", name, n, err)
			}
		}
	})
}

// TestReadsOfOneProxy: what one session of a proxy was told is committed, every other sees from
// then on, also while a standby lacks it. Without the primary others read on.
func TestReadsOfOneProxy(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p, cut := cutPair(t)
		writer, _ := p.proxied(time.Minute)
		sees := func(want int, begin string) {
			t.Helper()
			for range 2 { // one for each node
				reader := p.connect(p.front.addr)
				mustExec(t, reader, begin)
				if n := count(t, reader, "SELECT count(*) FROM t"); n != want {
					t.Errorf("%s: another session sees %d rows of %d", begin, n, want)
				}
			}
		}
		sees(0, "")
		cut.Store(true)
		mustExec(t, writer, "INSERT INTO t VALUES (1)")
		for _, begin := range []string{"", "BEGIN READ ONLY", "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"} {
			sees(1, begin)
		}
		for range 2 {
			tag, err := p.connect(p.front.addr).PgConn().CopyTo(t.Context(), io.Discard, "COPY t TO STDOUT")
			if err != nil || tag.RowsAffected() != 1 {
				t.Errorf("COPY in another session gives %d rows of 1, %v", tag.RowsAffected(), err)
			}
			if n := count(t, p.connect(p.front.addr), "SELECT id FROM t WHERE id = 1"); n != 1 {
				t.Errorf("another session finds row %d", n)
			}
		}
		p.kill("s1a")
		if n := count(t, p.connect(p.front.addr), "SELECT count(*) FROM t"); n != 0 {
			t.Errorf("without the primary another session sees %d rows, want none", n)
		}
	})
}

// TestReadsOnAsyncStandby: a standby that forwards nothing runs all that reads, in transactions
// that might write, too, and what writes the session's own tables.
func TestReadsOnAsyncStandby(t *testing.T) {
	p := newPair(t)
	p.start("s1a", first, alone)
	b := p.start("s1b", alone, func(o *memberOptions) { o.class = ha.Async })
	primary := p.connect(p.nodes["s1a"].sqlAddr)
	mustExec(t, primary, "CREATE TABLE t (id serial PRIMARY KEY)")
	mustExec(t, primary, "INSERT INTO t VALUES (1)")
	conn := p.connect(b.sqlAddr)
	eventually(t, "the row arrives", func() error {
		return conn.QueryRow(t.Context(), "SELECT id FROM t").Scan(new(int))
	})
	for _, x := range []struct{ text, code string }{
		{"BEGIN; SELECT count(*) FROM t; SAVEPOINT s; SELECT 1; ROLLBACK TO s; COMMIT", ""},
		{"BEGIN; SAVEPOINT s; SELECT id FROM t; COMMIT", ""},
		{"BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT id FROM t; SELECT random() FROM t; COMMIT", ""},
		{"BEGIN READ ONLY; LOCK TABLE t IN ACCESS SHARE MODE; SELECT id FROM t; COMMIT", ""},
		{"BEGIN; LOCK TABLE t IN EXCLUSIVE MODE", "25006"},
		{"SELECT random(), clock_timestamp(), pg_relation_size('t') FROM t", ""},
		{"SELECT set_config('application_name', 'x', false)", ""},
		{"CREATE TEMP TABLE own (id int, v text)", ""},
		{"INSERT INTO own SELECT id, 'a' FROM t", ""},
		{"BEGIN; UPDATE own SET v = 'b'; DELETE FROM own WHERE v = 'a'; COMMIT", ""},
		{"BEGIN READ ONLY; INSERT INTO own VALUES (2); COMMIT", ""},
		{"INSERT INTO t VALUES (2)", "25006"},
		{"BEGIN; SELECT id FROM t; INSERT INTO t VALUES (2)", "25006"},
		{"BEGIN; SELECT id FROM t FOR UPDATE", "25006"},
		{"SELECT nextval('t_id_seq')", "25006"},
		{"SELECT pg_advisory_lock(1)", "25006"},
		{"INSERT INTO t SELECT id FROM own", "25006"},
		{"SELECT id FROM nosuch", "42P01"},
	} {
		if _, err := conn.PgConn().Exec(t.Context(), x.text).ReadAll(); codeOf(err) != x.code {
			t.Errorf("%s: %v, want %q", x.text, err, x.code)
		}
		mustExec(t, conn, "ROLLBACK")
	}
	if n := count(t, conn, "SELECT count(*) FROM own"); n != 2 {
		t.Errorf("%d rows in the temporary table, want 2", n)
	}
}

// TestMissingTableOnStandby: a standby says that a table is missing, whether or not it has forwarded
// anything yet and has a primary.
func TestMissingTableOnStandby(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.auto = false
		p.start("s1a", first, alone)
		p.start("s1b", alone)
		mustExec(t, p.connect(p.nodes["s1a"].sqlAddr), "CREATE TABLE t (id int PRIMARY KEY)")
		p.published("s1a", "s1b")
		conn := p.connect(p.nodes["s1b"].sqlAddr)
		missing := func(when string) {
			t.Helper()
			began := time.Now()
			if _, err := conn.Exec(t.Context(), "SELECT id FROM nosuch"); codeOf(err) != "42P01" {
				t.Errorf("%s: %v, want 42P01", when, err)
			}
			if took := time.Since(began); took > 3*time.Second {
				t.Errorf("%s it took %v", when, took)
			}
		}
		missing("before any write")
		mustExec(t, conn, "INSERT INTO t VALUES (1)")
		missing("after a write")
		p.kill("s1a")
		missing("without a primary")
		p.nodes["s1b"].stop()
		p.start("s1b", alone)
		conn = p.connect(p.nodes["s1b"].sqlAddr)
		missing("without a primary, after a start")
	})
}

// TestProxyWithoutPrimary: a proxy answers from the standbys what no primary is needed for, at one
// snapshot if the transaction wants that, and waits for one no longer than a statement may take.
func TestProxyWithoutPrimary(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.auto = false
		p.start("s1a", first, alone)
		p.start("s1b", alone)
		p.published("s1a", "s1b")
		conn, _ := p.proxied(20 * time.Second)
		other := p.connect(p.front.addr)
		mustExec(t, other, "CREATE TABLE t (id int PRIMARY KEY)")
		mustExec(t, other, "INSERT INTO t VALUES (1)")
		repeated := func() {
			t.Helper()
			mustExec(t, conn, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY")
			mustExec(t, conn, "SELECT 1")
		}
		repeated()
		mustExec(t, other, "INSERT INTO t VALUES (2)")
		for range 6 {
			if n := count(t, conn, "SELECT count(*) FROM t"); n != 1 {
				t.Errorf("%d rows at the transaction's snapshot, want 1", n)
			}
		}
		mustExec(t, conn, "COMMIT")
		if n := count(t, conn, "SELECT count(*) FROM t"); n < 1 {
			t.Errorf("%d rows after it", n)
		}
		eventually(t, "the standby has both rows", func() error {
			if n := count(t, p.connect(p.nodes["s1b"].sqlAddr), "SELECT count(*) FROM t"); n != 2 {
				return errBehind
			}
			return nil
		})
		p.kill("s1a")
		mustExec(t, conn, "SET statement_timeout = 5000")
		repeated()
		for range 3 {
			if n := count(t, conn, "SELECT count(*) FROM t"); n != 2 {
				t.Errorf("%d rows without a primary, want 2", n)
			}
		}
		mustExec(t, conn, "COMMIT")
		if n := count(t, conn, "SELECT pg_database_size('heliosdb')"); n <= 0 {
			t.Errorf("the database takes %d bytes", n)
		}
		mustExec(t, conn, "SELECT count(*) FROM pg_stat_user_tables")
		mustExec(t, conn, "SET statement_timeout = 500")
		began := time.Now()
		if _, err := conn.Exec(t.Context(), "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t"); codeOf(err) != "57014" || time.Since(began) > 5*time.Second {
			t.Errorf("a transaction that may write: %v after %v, want 57014", err, time.Since(began))
		}
	})
}

// TestReadBesideUndoneWrite: what a session of a proxy has read in a transaction that it then
// rolled back, it sees again, though a standby does not have it yet.
func TestReadBesideUndoneWrite(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p, cut := cutPair(t)
		conn, log := p.proxied(20 * time.Second)
		eventually(t, "a read at the standby", func() error {
			if _, err := conn.Exec(t.Context(), "SELECT id FROM t"); err != nil || log.backends("read")["s1b"] > 0 {
				return err
			}
			return errors.New("none yet")
		})
		cut.Store(true)
		mustExec(t, p.connect(p.nodes["s1a"].sqlAddr), "INSERT INTO t VALUES (1)")
		for range 4 { // whose reads go to one node and the other
			conn := p.connect(p.front.addr)
			mustExec(t, conn, "BEGIN")
			mustExec(t, conn, "DELETE FROM t WHERE id = 7")
			if n := count(t, conn, "SELECT count(*) FROM t"); n != 1 {
				t.Errorf("the transaction sees %d rows, want 1", n)
			}
			mustExec(t, conn, "ROLLBACK")
			if n := count(t, conn, "SELECT count(*) FROM t"); n != 1 {
				t.Errorf("after it the session sees %d rows, want 1", n)
			}
		}
	})
}
