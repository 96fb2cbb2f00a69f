package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/session"
)

// writingPair is a pair with a table t, and a session on its standby through which a write has
// gone.
func writingPair(t *testing.T) (p *pair, standby *pgx.Conn) {
	t.Helper()
	p = newPair(t)
	p.start("s1a", first)
	b := p.start("s1b")
	mustExec(t, p.route(), "CREATE TABLE t (id int PRIMARY KEY, v text)")
	p.published("s1a", "s1b")
	eventually(t, "a write through the standby", func() (err error) {
		if standby == nil {
			standby = p.connect(b.sqlAddr)
		}
		_, err = standby.Exec(t.Context(), "INSERT INTO t VALUES (1, 'a')")
		return err
	})
	return p, standby
}

// switchTo makes a node primary, by order of a session on any.
func (p *pair) switchTo(id string, by *pgx.Conn) {
	p.t.Helper()
	eventually(p.t, "switchover to "+id, func() error {
		_, err := by.Exec(p.t.Context(), "CALL helios.switchover('"+id+"')")
		return err
	})
	eventually(p.t, id+" as primary", func() error {
		if _, leading := p.nodes[id].shard.Leading(); !leading {
			return errBehind
		}
		return nil
	})
}

// TestForwardWhileStoreIsGone: a standby forwards its first write without the control store. One that
// has started without it waits for it; another write that comes meanwhile waits no longer than its
// session wants.
func TestForwardWhileStoreIsGone(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.start("s1a", first, alone)
		b := p.start("s1b", alone)
		mustExec(t, p.connect(p.nodes["s1a"].sqlAddr), "CREATE TABLE t (id int PRIMARY KEY)")
		p.published("s1a", "s1b")
		eventually(t, "the table on the standby", func() error {
			_, err := p.connect(b.sqlAddr).Exec(t.Context(), "SELECT FROM t")
			return err
		})
		p.store.Cut("s1b", consensus.CutOff)
		mustExec(t, p.connect(b.sqlAddr), "INSERT INTO t VALUES (0)")

		p.kill("s1b")
		b = p.start("s1b", alone, func(*memberOptions) { p.store.Cut("s1b", consensus.CutOff) })
		patient, hasty := p.connect(b.sqlAddr), p.connect(b.sqlAddr)
		mustExec(t, hasty, "SET statement_timeout = 200")
		written := make(chan error, 1)
		go func() {
			_, err := patient.Exec(t.Context(), "INSERT INTO t VALUES (1)")
			written <- err
		}()
		time.Sleep(100 * time.Millisecond) // it is the first
		if _, err := hasty.Exec(t.Context(), "INSERT INTO t VALUES (2)"); codeOf(err) != "57014" {
			t.Errorf("a write that waits for the store: %v, want 57014", err)
		}
		if len(written) > 0 {
			t.Error("it waited for the other one")
		}
		p.store.Cut("s1b", consensus.Connected)
		if err := <-written; err != nil {
			t.Error(err)
		}
	})
}

// TestFirstForwardWithoutPrimary: the first writes through a standby that find no primary say so.
func TestFirstForwardWithoutPrimary(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.auto = false
		p.options.hold = 6 * time.Second
		p.start("s1a", first, alone)
		b := p.start("s1b", alone)
		mustExec(t, p.connect(p.nodes["s1a"].sqlAddr), "CREATE TABLE t (id int PRIMARY KEY)")
		p.published("s1a", "s1b")
		eventually(t, "the table on the standby", func() error {
			_, err := p.connect(b.sqlAddr).Exec(t.Context(), "SELECT FROM t")
			return err
		})
		p.kill("s1a")
		var all sync.WaitGroup
		for i := range 3 {
			conn := p.connect(b.sqlAddr)
			all.Go(func() {
				began := time.Now()
				_, err := conn.Exec(t.Context(), fmt.Sprintf("INSERT INTO t VALUES (%d)", i))
				if took := time.Since(began); codeOf(err) != "57P03" || took > 2*p.options.hold {
					t.Errorf("after %v: %v, want 57P03", took, err)
				}
			})
		}
		all.Wait()
	})
}

// TestSnapshotOnStandby: a reading transaction stays where its snapshot is and its savepoints are,
// whatever it calls.
func TestSnapshotOnStandby(t *testing.T) {
	p, conn := writingPair(t)
	other := p.connect(p.nodes["s1b"].sqlAddr)
	mustExec(t, conn, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY")
	was := count(t, conn, "SELECT count(*) FROM t")
	mustExec(t, other, "INSERT INTO t VALUES (2, 'b')")
	mustExec(t, conn, "SELECT random()")
	if n := count(t, conn, "SELECT count(*) FROM t"); n != was {
		t.Errorf("the snapshot has %d rows, then %d", was, n)
	}
	if n := count(t, conn, "SELECT count(*) FROM t WHERE random() < 2"); n != was {
		t.Errorf("the snapshot has %d rows, and %d for a volatile function", was, n)
	}
	mustExec(t, conn, "COMMIT")
	for _, end := range []string{"ROLLBACK TO a", "RELEASE a"} {
		mustExec(t, conn, "BEGIN READ ONLY")
		for _, text := range []string{"SELECT count(*) FROM t", "SAVEPOINT a", "SELECT random(), txid_current()", end, "COMMIT"} {
			mustExec(t, conn, text)
		}
	}
}

// TestHere: statements of one snapshot run on one node.
func TestHere(t *testing.T) {
	for _, c := range []struct {
		o          session.TxOptions
		began      bool
		first, vol bool // a statement that only reads, one with a volatile function
	}{
		{o: session.TxOptions{}},
		{o: session.TxOptions{ReadOnly: true}, first: true},
		{o: session.TxOptions{ReadOnly: true}, began: true, first: true, vol: true},
		{o: session.TxOptions{Implicit: true}, first: true},
		{o: session.TxOptions{Implicit: true}, began: true, first: true},
		{o: session.TxOptions{Implicit: true, Isolation: session.RepeatableRead}},
		{o: session.TxOptions{Implicit: true, Alone: true, Isolation: session.RepeatableRead}, first: true},
	} {
		tx := &routedTx{o: c.o}
		if c.began {
			tx.local = &routedTx{}
		}
		if first, vol := tx.here(&plan.Query{ReadOnly: true}), tx.here(&plan.Query{ReadOnly: true, Volatile: true}); first != c.first || vol != c.vol {
			t.Errorf("%+v, begun here %v: got %v and %v", c.o, c.began, first, vol)
		}
	}
}

// TestPreparedAcrossSwitchover: a statement prepared on a standby, and run at the primary from
// there, runs here when this node is primary.
func TestPreparedAcrossSwitchover(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p, conn := writingPair(t)
		const change = "WITH x AS (UPDATE t SET v = 'c' WHERE id = 1 RETURNING id) SELECT * FROM x"
		mustExec(t, conn, "PREPARE c AS "+change)
		run := func(when string) {
			t.Helper()
			for _, text := range []string{"EXECUTE c", change} {
				if n := count(t, conn, text); n != 1 {
					t.Errorf("%s, %s: got %d, want 1", when, text, n)
				}
			}
		}
		run("on the standby")
		p.switchTo("s1b", p.connect(p.front.addr))
		run("on the new primary")
		p.published("s1b", "s1a")
		p.switchTo("s1a", p.connect(p.front.addr))
		run("on the standby again")
	})
}

// TestSwitchoverBesideClients: the role goes away and comes back while clients of the primary work
// there, each statement by itself. They wait a moment; none fails.
func TestSwitchoverBesideClients(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		a := p.start("s1a", first, alone)
		p.start("s1b", alone)
		order := p.connect(a.sqlAddr)
		mustExec(t, order, "CREATE TABLE t (id serial PRIMARY KEY, v int)")
		mustExec(t, order, "CREATE TABLE u (id int PRIMARY KEY, v int)")
		mustExec(t, order, "INSERT INTO u VALUES (1, 0)")
		p.published("s1a", "s1b")
		ctx, stop := context.WithCancel(t.Context())
		var clients sync.WaitGroup
		for _, text := range []string{
			"INSERT INTO t (v) VALUES ($1)", "UPDATE u SET v = $1 WHERE id = 1", "SELECT v + $1::int FROM u WHERE id = 1",
			"SELECT count(*) + $1::int FROM t", "SELECT nextval('t_id_seq') + $1::int", "DELETE FROM t WHERE v = $1",
		} {
			conn := p.connect(a.sqlAddr)
			clients.Go(func() {
				for i := 0; ctx.Err() == nil; i++ {
					if _, err := conn.Exec(context.Background(), text, i); err != nil {
						t.Errorf("%s, after %d that went well: %v", text, i, err)
						return
					}
				}
			})
		}
		clients.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				conn, err := connectURL(context.Background(), "postgres://helios:a%20password%20for%20tests@"+a.sqlAddr+"/heliosdb")
				if err == nil {
					_, err = conn.Exec(context.Background(), "INSERT INTO t (v) VALUES (-1)")
					conn.Close(context.Background())
				}
				if err != nil {
					t.Errorf("a client that comes for one write, after %d that went well: %v", i, err)
					return
				}
			}
		})
		p.switchTo("s1b", order)
		p.published("s1b", "s1a")
		p.switchTo("s1a", order)
		stop()
		clients.Wait()
	})
}

// TestAdvisoryLocksOnStandby: sessions on a standby have their advisory locks at the primary.
func TestAdvisoryLocksOnStandby(t *testing.T) {
	p, conn := writingPair(t)
	other := p.connect(p.front.addr)
	try := func(conn *pgx.Conn, want bool) {
		t.Helper()
		var got bool
		if err := conn.QueryRow(t.Context(), "SELECT pg_try_advisory_lock(1)").Scan(&got); err != nil || got != want {
			t.Fatalf("got %v, %v, want %v", got, err, want)
		}
	}
	try(conn, true)
	try(other, false)
	mustExec(t, conn, "SELECT pg_advisory_unlock(1)")
	try(other, true)
	try(conn, false)
	mustExec(t, other, "SELECT pg_advisory_unlock_all()")
	mustExec(t, conn, "BEGIN; SELECT pg_advisory_xact_lock(1); INSERT INTO t VALUES (2)")
	try(other, false)
	mustExec(t, conn, "COMMIT")
	try(other, true)
	mustExec(t, other, "SELECT pg_advisory_unlock(1)")
	try(conn, true)
	if err := conn.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	mustExec(t, other, "SELECT pg_advisory_lock(1)")
}

// TestLocksOnStandby: pg_locks of a standby shows what its sessions have locked at the primary, or
// wait for, and nothing of others.
func TestLocksOnStandby(t *testing.T) {
	p, conn := writingPair(t)
	locks := func() (all string) {
		t.Helper()
		err := conn.QueryRow(t.Context(), `SELECT coalesce(string_agg(objid || ' ' || mode || ' ' || (pid = pg_backend_pid()), ', ' ORDER BY objid), '')
			FROM pg_locks WHERE locktype = 'advisory'`).Scan(&all)
		if err != nil {
			t.Fatal(err)
		}
		return all
	}
	if got := locks(); got != "" {
		t.Errorf("before any lock: %s", got)
	}
	mustExec(t, conn, "SELECT pg_advisory_lock(7), pg_advisory_lock_shared(8)")
	mustExec(t, p.connect(p.front.addr), "SELECT pg_advisory_lock(9)")
	if got, want := locks(), "7 ExclusiveLock true, 8 ShareLock true"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	mustExec(t, conn, "SELECT pg_advisory_unlock_all()")
	if got := locks(); got != "" {
		t.Errorf("after they were given back: %s", got)
	}
}

// TestLostAdvisoryLocks: a session is told, once, that its locks went with the primary,
// whichever statement it runs next.
func TestLostAdvisoryLocks(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p, _ := writingPair(t)
		order := p.connect(p.front.addr)
		nodes := []string{"s1a", "s1b"}
		for i, next := range []string{
			"INSERT INTO t VALUES (7)", "SELECT pg_advisory_unlock(44)", "SELECT pg_advisory_lock(45)", "SELECT pg_advisory_unlock_all()",
		} {
			from, to := nodes[i%2], nodes[(i+1)%2]
			conn := p.connect(p.nodes[from].sqlAddr)
			mustExec(t, conn, "SELECT pg_advisory_lock(44)")
			p.published(from, to)
			p.switchTo(to, order)
			mustExec(t, order, "SELECT pg_advisory_lock(44)")
			if _, err := conn.Exec(t.Context(), next); codeOf(err) != "40001" {
				t.Errorf("%s: got %v, want 40001", next, err)
			}
			if _, err := conn.Exec(t.Context(), "SELECT pg_advisory_lock(45)"); err != nil {
				t.Errorf("after %s: %v", next, err)
			}
			mustExec(t, order, "SELECT pg_advisory_unlock(44)")
			if err := conn.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// TestTableMadeThroughStandby: who makes a table through a standby finds it there at once, however
// late the log arrives.
func TestTableMadeThroughStandby(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		a := p.start("s1a", first, alone)
		p.start("s1b", alone, func(o *memberOptions) {
			o.world.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				conn, err := dial(ctx, addr)
				if err == nil && addr == a.nativeAddr {
					conn = newLateConn(conn)
				}
				return conn, err
			}
		})
		p.published("s1a", "s1b")
		eventually(t, "the standby has a catalog", func() error {
			if p.nodes["s1b"].catalog() == nil {
				return errors.New("none yet")
			}
			return nil
		})
		conn := p.connect(p.nodes["s1b"].sqlAddr)
		for i := range 3 {
			mustExec(t, conn, fmt.Sprintf("CREATE TABLE t%d (id int PRIMARY KEY)", i))
			mustExec(t, conn, fmt.Sprintf("INSERT INTO t%d VALUES (1)", i))
		}
	})
}

// lateConn gives everything a tenth of a second late.
type lateConn struct {
	net.Conn
	late net.Conn
}

func newLateConn(c net.Conn) lateConn {
	type piece struct {
		due   time.Time
		bytes []byte
	}
	pieces := make(chan piece, 1<<12)
	go func() {
		defer close(pieces)
		for b := make([]byte, 1<<16); ; {
			n, err := c.Read(b)
			if err != nil {
				return
			}
			pieces <- piece{time.Now().Add(100 * time.Millisecond), bytes.Clone(b[:n])}
		}
	}()
	late, feed := net.Pipe()
	go func() {
		defer feed.Close()
		for p := range pieces {
			time.Sleep(time.Until(p.due))
			_, _ = feed.Write(p.bytes) // it fails once the reader has closed
		}
	}()
	return lateConn{c, late}
}

func (c lateConn) Read(b []byte) (int, error) { return c.late.Read(b) }
func (c lateConn) Close() error               { return errors.Join(c.late.Close(), c.Conn.Close()) }
