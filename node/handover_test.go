package node

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
)

// TestOrderWithoutPrimary: where nobody takes over by itself, a switchover without a primary is
// refused, not kept for the primary that an operator makes next; and so is a comparison.
func TestOrderWithoutPrimary(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.auto = false
		a := p.start("s1a", first)
		b := p.start("s1b")
		front := p.route()
		mustExec(t, front, "CREATE TABLE t (id int PRIMARY KEY)")
		p.published("s1a", "s1b")
		standby := p.connect(b.sqlAddr)
		p.kill(a.o.id)
		for _, order := range []string{"CALL helios.switchover('s1a')", "CALL helios.switchover()"} {
			if _, err := standby.Exec(t.Context(), order); codeOf(err) != "55000" {
				t.Errorf("on the standby, %s: got %v, want 55000", order, err)
			}
			if _, err := front.Exec(t.Context(), order); codeOf(err) != "55000" {
				t.Errorf("through the router, %s: got %v, want 55000", order, err)
			}
		}
		if _, err := front.Exec(t.Context(), "SELECT * FROM helios.verify()"); codeOf(err) != "55000" {
			t.Errorf("a comparison: got %v, want 55000", err)
		}
		mustExec(t, front, "CALL helios.failover('s1b')")
		mustExec(t, front, "INSERT INTO t VALUES (1)")
		if _, leading := b.shard.Leading(); !leading {
			t.Error("the standby is not primary")
		}
	})
}

// TestHeirWithLoss: whoever is chosen to take over with a loss is the one that the election takes: it
// has most, published or not.
func TestHeirWithLoss(t *testing.T) {
	published, longer, later := standing{published: true, term: 2, flush: 10}, standing{term: 2, flush: 11}, standing{term: 3, flush: 1}
	for _, c := range []struct {
		a, b standing
		loss bool
		want int
	}{
		{longer, published, true, 1},
		{later, longer, true, 1},
		{published, standing{term: 2, flush: 10}, true, 1},
		{longer, published, false, -1},
	} {
		if got := c.a.compare(c.b, c.loss); got != c.want {
			t.Errorf("%+v to %+v, loss %v: got %d, want %d", c.a, c.b, c.loss, got, c.want)
		}
	}
}

// mute is a connection on which nothing arrives any more once its peer is frozen.
type mute struct {
	net.Conn
	frozen *atomic.Bool
}

func (c mute) Read(b []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(b); err != nil || !c.frozen.Load() {
			return n, err
		}
	}
}

// TestFailoverFromFrozenPrimary: the primary's machine stands still, and its connections seem open.
// An order to take over waits for its lease, as if it were dead.
func TestFailoverFromFrozenPrimary(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.auto = false
		p.start("s1a", first, alone)
		var frozen atomic.Bool
		b := p.start("s1b", alone, func(o *memberOptions) {
			o.world.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				conn, err := dial(ctx, addr)
				return mute{conn, &frozen}, err
			}
		})
		standby := p.connect(b.sqlAddr)
		mustExec(t, p.connect(p.nodes["s1a"].sqlAddr), "CREATE TABLE t (id int PRIMARY KEY)")
		p.published("s1a", "s1b")
		p.store.Cut("s1a", consensus.CutOff)
		frozen.Store(true)
		for refusals := 0; ; refusals++ { // messages from before the freeze may still be queued
			_, err := standby.Exec(t.Context(), "CALL helios.failover()")
			if err == nil {
				break
			}
			if refusals == 5 || !strings.Contains(err.Error(), "has a working primary") {
				t.Fatal(err)
			}
		}
		if _, leading := b.shard.Leading(); !leading {
			t.Error("the order is answered before the node serves")
		}
		mustExec(t, standby, "INSERT INTO t VALUES (1)")
	})
}

// TestSwitchoverWithoutStore: while the control store is away the role can be handed to nobody. The
// order is refused, and the primary goes on writing.
func TestSwitchoverWithoutStore(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		a := p.start("s1a", first, alone)
		p.start("s1b", alone)
		conn := p.connect(a.sqlAddr)
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
		p.published("s1a", "s1b")
		for _, node := range []string{"s1a", "s1b"} {
			p.store.Cut(node, consensus.CutOff)
		}
		if _, err := conn.Exec(t.Context(), "CALL helios.switchover('s1b')"); codeOf(err) != "55000" {
			t.Errorf("got %v, want 55000", err)
		}
		mustExec(t, conn, "INSERT INTO t VALUES (1)")
		for _, node := range []string{"s1a", "s1b"} {
			p.store.Cut(node, consensus.Connected)
		}
		p.switchTo("s1b", conn)
	})
}

// TestSwitchoverBesideOpenTransaction: a switchover waits a moment for transactions that are open,
// then ends them with 40001, which clients answer by running them again. What only reads goes on,
// what is prepared stays so, and no statement that commits by itself fails, not even those that
// waited for what was ended.
func TestSwitchoverBesideOpenTransaction(t *testing.T) {
	t.Parallel()
	for _, mode := range []ha.Mode{ha.SemiSync, ha.Async} {
		t.Run(string(mode), func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				p := newPair(t)
				p.options.mode, p.options.decrees, p.options.drain = mode, true, 300*time.Millisecond
				a := p.start("s1a", first)
				p.start("s1b")
				front := p.route()
				mustExec(t, front, "CREATE TABLE t (id int PRIMARY KEY, v int)")
				mustExec(t, front, "INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)")
				p.published("s1a", "s1b")
				idle, routed, reader := p.connect(a.sqlAddr), p.connect(p.front.addr), p.connect(a.sqlAddr)
				going := p.connect(p.front.addr)
				mustExec(t, going, "BEGIN; INSERT INTO t VALUES (0, -1000000)")
				mustExec(t, idle, "BEGIN; UPDATE t SET v = -1000000 WHERE id = 1")
				mustExec(t, routed, "BEGIN; UPDATE t SET v = -1000000 WHERE id = 2")
				mustExec(t, reader, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT * FROM t")
				mustExec(t, front, "BEGIN; UPDATE t SET v = -1 WHERE id = 3; PREPARE TRANSACTION 'kept'")
				writers := p.writers(a.sqlAddr, p.front.addr)

				began := time.Now()
				mustExec(t, front, "CALL helios.switchover('s1b')")
				if took := time.Since(began); took > 5*time.Second {
					t.Errorf("the switchover took %v", took)
				}
				if n := count(t, reader, "SELECT count(*) FROM t"); n != 3 {
					t.Errorf("the reading transaction sees %d rows, not 3", n)
				}
				mustExec(t, reader, "COMMIT")
				if _, err := idle.Exec(t.Context(), "UPDATE t SET v = -1 WHERE id = 1"); codeOf(err) != "40001" {
					t.Errorf("the next statement of an open transaction: %v, want 40001", err)
				}
				if _, err := routed.Exec(t.Context(), "COMMIT"); codeOf(err) != "40001" {
					t.Errorf("the commit of an open transaction through the router: %v, want 40001", err)
				}
				if _, err := going.Exec(t.Context(), "INSERT INTO t VALUES (-1, -1000000)"); codeOf(err) != "40001" {
					t.Errorf("the next statement of an open transaction through the router: %v, want 40001", err)
				}
				for _, conn := range []*pgx.Conn{idle, routed, going} {
					mustExec(t, conn, "ROLLBACK")
					mustExec(t, conn, "BEGIN; INSERT INTO t SELECT min(id) - 1, 0 FROM t; COMMIT")
				}
				mustExec(t, front, "COMMIT PREPARED 'kept'")
				wrote := writers()
				if n := count(t, front, "SELECT count(*) FROM t WHERE id > 3"); n != wrote {
					t.Errorf("%d rows of %d that were confirmed", n, wrote)
				}
				if n := count(t, front, "SELECT count(*) FROM t WHERE v < 0"); n != 1 {
					t.Errorf("%d rows have what open transactions wrote, want that of the prepared one", n)
				}
			})
		})
	}
}

// TestSwitchoverBesideCursor: a cursor of a transaction that has only read gives all its rows.
func TestSwitchoverBesideCursor(t *testing.T) {
	t.Parallel() // on real sockets, which make the primary wait for a slow reader
	p := newPair(t)
	p.start("s1a", first, alone)
	p.start("s1b", alone)
	conn, _ := p.proxied(20 * time.Second)
	mustExec(t, conn, "CREATE TABLE t AS SELECT i, repeat('x', 200) AS v FROM generate_series(1, 60000) i")
	p.published("s1a", "s1b")
	mustExec(t, conn, "BEGIN; DECLARE k CURSOR FOR SELECT i, v FROM t; FETCH 10 FROM k")
	mustExec(t, p.connect(p.front.addr), "CALL helios.switchover('s1b')")
	eventually(t, "the proxy hears of it", func() error {
		if m := p.front.current.Load(); m.Shards[0].Primary != "s1b" {
			return errors.New("the primary is " + m.Shards[0].Primary)
		}
		return nil
	})
	tag, err := conn.Exec(t.Context(), "FETCH ALL FROM k")
	if err != nil || tag.RowsAffected() != 59990 {
		t.Errorf("after the switchover the cursor gives %d rows, %v, want 59990", tag.RowsAffected(), err)
	}
	mustExec(t, conn, "COMMIT")
}

// writers insert rows above 3 into t and change the rows 1 and 2 at each of the addresses, one
// statement after the other, until they are stopped: then it gives how many rows are confirmed.
func (p *pair) writers(addrs ...string) (stop func() int) {
	ctx, cancel := context.WithCancel(p.t.Context())
	var clients sync.WaitGroup
	var rows atomic.Int64
	run := func(addr string, write func(conn *pgx.Conn) error) {
		conn := p.connect(addr)
		clients.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				if err := write(conn); err != nil {
					p.t.Errorf("a client of %s, after %d statements: %v", addr, i, err)
					return
				}
			}
		})
	}
	var last atomic.Int64
	last.Store(3)
	for _, addr := range addrs {
		run(addr, func(conn *pgx.Conn) error {
			_, err := conn.Exec(context.Background(), "INSERT INTO t VALUES ($1, 0)", last.Add(1))
			if err == nil {
				rows.Add(1)
			}
			return err
		})
		for id := range 2 {
			run(addr, func(conn *pgx.Conn) error {
				_, err := conn.Exec(context.Background(), "UPDATE t SET v = v + 1 WHERE id = $1", id+1)
				return err
			})
		}
	}
	return func() int {
		cancel()
		clients.Wait()
		return int(rows.Load())
	}
}

// TestSwitchoverBesideLongStatement: a statement that commits by itself and runs for longer than a
// switchover waits runs again at the new primary.
func TestSwitchoverBesideLongStatement(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		a := p.start("s1a", first)
		p.start("s1b")
		front := p.route()
		mustExec(t, front, "CREATE TABLE t (id int PRIMARY KEY, v int)")
		mustExec(t, front, "INSERT INTO t VALUES (1, 0), (2, 0)")
		p.published("s1a", "s1b")
		var clients sync.WaitGroup
		for i, addr := range []string{a.sqlAddr, p.front.addr} {
			conn := p.connect(addr)
			clients.Go(func() {
				if _, err := conn.Exec(t.Context(), "UPDATE t SET v = v + 1 WHERE id = $1 AND pg_sleep(2)::text = ''", i+1); err != nil {
					t.Errorf("at %s: %v", addr, err)
				}
			})
		}
		eventually(t, "the statements run", func() error {
			if n := count(t, p.connect(a.sqlAddr), "SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query LIKE 'UPDATE t%'"); n == 0 {
				return errBehind
			}
			return nil
		})
		mustExec(t, front, "CALL helios.switchover('s1b')")
		clients.Wait()
		if n := count(t, front, "SELECT sum(v) FROM t"); n != 2 {
			t.Errorf("the statements were carried out %d times, not twice", n)
		}
	})
}

// TestSwitchoverTargets: a switchover is refused, with the reason and what to do, where the target
// could not be primary. The primary goes on.
func TestSwitchoverTargets(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.start("s1a", first)
		b := p.start("s1b")
		p.start("s1c", func(o *memberOptions) { o.class = ha.Async })
		p.start("s1d", func(o *memberOptions) { o.class, o.upstream = ha.Async, "s1b" })
		if _, err := consensus.Nodes(p.store.Client("o1")).At("o1").Update(t.Context(), func(n *consensus.Node) error {
			*n = consensus.Node{ID: "o1", State: consensus.Joined, Native: "127.0.0.1:1"}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		front := p.route()
		mustExec(t, front, "CREATE TABLE t (id int PRIMARY KEY)")
		p.published("s1a", "s1b")
		direct := p.connect(p.nodes["s1a"].sqlAddr)
		b.wire.Close()
		for order, want := range map[string]string{
			"switchover('s1b')": "55000 s1b does not accept connections at " + b.sqlAddr,
			"switchover()":      "55000 no standby is ready",
			"switchover('s1c')": "55000 s1c is an asynchronous standby",
			"switchover('s1d')": "55000 s1d follows s1b",
			"switchover('o1')":  "42809 o1 is an observer",
			"failover('o1')":    "42809 o1 is an observer",
			"remove_node('o1')": "42809 o1 is an observer",
			"switchover('x')":   "42704 node \"x\" does not exist",
		} {
			for by, conn := range map[string]*pgx.Conn{"the router": front, "the primary": direct} {
				_, err := conn.Exec(t.Context(), "CALL helios."+order)
				var got *pgconn.PgError
				if !errors.As(err, &got) || !strings.HasPrefix(got.Code+" "+got.Message, want) || got.Hint == "" {
					t.Errorf("%s at %s: %v, want %s, with a hint", order, by, err, want)
				}
			}
		}
		mustExec(t, front, "INSERT INTO t VALUES (1)")
	})
}

// TestCallWithUntypedLiterals requires that quoted literals and NULL fit parameters of any type.
func TestCallWithUntypedLiterals(t *testing.T) {
	p := newPair(t)
	p.start("s1a", first)
	conn := p.route()
	for call, code := range map[string]string{"failover('nobody', 'true')": "42704", "failover('nobody', NULL)": "42704", "reshard('many')": "22P02"} {
		if _, err := conn.Exec(t.Context(), "CALL helios."+call); codeOf(err) != code {
			t.Errorf("%s: %v, want %s", call, err, code)
		}
	}
}
