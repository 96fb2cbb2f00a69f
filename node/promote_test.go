package node

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// TestBeatBeforeLeading: a shard that does not lead yet refuses a heartbeat, which is no sign that
// its commit path hangs.
func TestBeatBeforeLeading(t *testing.T) {
	m := newPair(t).start("s1a")
	if _, err := (&applier{Shard: m.shard}).Beat(t.Context()); !errors.Is(err, wal.ErrRefused) {
		t.Errorf("%v, want %v", err, wal.ErrRefused)
	}
}

// TestPromoteRestarted: where nobody takes over by itself, the standby's machine was restarted
// while its primary was away. Its clients get in, and an operator's order, given there in any of
// its forms, makes it primary.
func TestPromoteRestarted(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		for _, order := range []string{"CALL helios.failover()", "CALL helios.failover('s1b')", "SELECT pg_promote()"} {
			for _, clean := range []bool{true, false} {
				p := newPair(t)
				p.options.auto = false
				p.start("s1a", first, alone)
				p.start("s1b", alone)
				conn := p.connect(p.nodes["s1a"].sqlAddr)
				mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
				p.published("s1a", "s1b")
				mustExec(t, conn, "INSERT INTO t VALUES (1)")
				p.kill("s1a")
				if clean {
					p.nodes["s1b"].stop()
				} else {
					p.kill("s1b")
				}
				began := time.Now()
				b := p.start("s1b", alone)
				eventually(t, "the node lets clients in", func() (err error) { // 57P03 as it starts
					conn, err = connectURL(t.Context(), "postgres://helios:a%20password%20for%20tests@"+b.sqlAddr+"/heliosdb")
					return err
				})
				if _, err := conn.Exec(t.Context(), order); err != nil {
					t.Errorf("%s, clean %v: %v", order, clean, err)
				}
				mustExec(t, conn, "INSERT INTO t VALUES (2)")
				t.Logf("%s, clean %v: %v", order, clean, time.Since(began))
				if n := count(t, conn, "SELECT count(*) FROM t"); n != 2 {
					t.Errorf("%d rows, want 2", n)
				}
				conn.Close(t.Context())
			}
		}
	})
}

// asyncPair is an async pair whose standby takes over by order alone, and a session on the standby.
func asyncPair(t *testing.T) (p *pair, standby *pgx.Conn) {
	t.Helper()
	p = newPair(t)
	p.options.mode, p.options.decrees, p.options.auto = ha.Async, true, false
	p.start("s1a", first, alone)
	b := p.start("s1b", alone)
	mustExec(t, p.connect(p.nodes["s1a"].sqlAddr), "CREATE TABLE t (id int PRIMARY KEY)")
	p.published("s1a", "s1b")
	return p, p.connect(b.sqlAddr)
}

// TestPromoteAfterStop: the primary of an async shard was stopped, not killed. Its standby has all
// that it confirmed and may take its place, by order.
func TestPromoteAfterStop(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p, standby := asyncPair(t)
		mustExec(t, p.connect(p.nodes["s1a"].sqlAddr), "INSERT INTO t VALUES (1)")
		p.nodes["s1a"].stop()
		delete(p.nodes, "s1a")
		mustExec(t, standby, "CALL helios.failover()")
		if n := count(t, standby, "INSERT INTO t VALUES (2) RETURNING (SELECT count(*) FROM t)"); n != 1 {
			t.Errorf("the new primary had %d rows, want 1", n)
		}
	})
}

// TestPromoteAsync: the primary of an async shard is dead, and nobody knows what it had confirmed
// last. An order to take its place is refused, in any of its forms, and says how to accept the loss.
func TestPromoteAsync(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p, standby := asyncPair(t)
		p.kill("s1a")
		for _, order := range []string{"CALL helios.failover()", "CALL helios.failover('s1b')", "SELECT pg_promote()"} {
			_, err := standby.Exec(t.Context(), order)
			if e := (*pgconn.PgError)(nil); !errors.As(err, &e) || e.Code != "55000" || !strings.Contains(e.Hint, "--allow-data-loss") {
				t.Errorf("%s: %v, want 55000 and how to accept the loss", order, err)
			}
		}
		mustExec(t, standby, "CALL helios.failover(allow_data_loss => true)")
		mustExec(t, standby, "CREATE TABLE u (id int PRIMARY KEY)")
	})
}

// TestPromoteUnconfirmed: each write must be on two disks, and the node that is made primary has no
// standby. The order says so, and that node serves once there is one.
func TestPromoteUnconfirmed(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.mode, p.options.class, p.options.auto = ha.Sync, ha.Sync, false
		p.start("s1a", first)
		b := p.start("s1b")
		p.route()
		p.published("s1a", "s1b")
		p.kill("s1a")
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if err := b.failover(ctx, "", true); types.CodeOf(err) != "55000" || !strings.Contains(err.Error(), "s1b was promoted, but no standby acknowledges") {
			t.Errorf("the order ends with %v", err)
		}
		p.start("s1a")
		mustExec(t, p.connect(b.sqlAddr), "CREATE TABLE t (id int PRIMARY KEY)")
	})
}

// TestPrimaryBackBeforePromotion orders a failover whose time has not come, and the primary comes
// back: the order ends by saying so.
func TestPrimaryBackBeforePromotion(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.auto, p.options.profile = false, ha.DefaultProfile // its lease outlives the restart
		p.start("s1a", first, alone)
		standby := p.connect(p.start("s1b", alone).sqlAddr)
		p.published("s1a", "s1b")
		p.kill("s1a")
		ended := make(chan error, 1)
		go func() {
			_, err := standby.Exec(t.Context(), "CALL helios.failover()")
			ended <- err
		}()
		p.start("s1a", alone)
		if err := <-ended; codeOf(err) != "55000" || !strings.Contains(err.Error(), "has a working primary") {
			t.Errorf("the order ends with %v", err)
		}
	})
}

// TestFailoverTakesLaterTerm: two standbys are left, and no node is named. The one that was primary
// once has the longer log, which nobody followed; the other one has writes of the term after that.
func TestFailoverTakesLaterTerm(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.mode, p.options.decrees, p.options.auto = ha.Async, true, false
		p.start("s1a", first)
		p.start("s1b")
		p.start("s1c")
		front := p.route()
		members := func(node string, want int) {
			t.Helper()
			eventually(t, "the published standbys of "+node, func() error {
				if l := p.nodes[node].ha.Lease(); l.Holder != node || len(l.Members) != want {
					return errBehind
				}
				return nil
			})
		}
		mustExec(t, front, "CREATE TABLE t (id int PRIMARY KEY)")
		members("s1a", 2)
		p.kill("s1c")
		mustExec(t, front, "INSERT INTO t VALUES (0)")
		eventually(t, "s1b has more than s1c", func() error {
			if count(t, p.connect(p.nodes["s1b"].sqlAddr), "SELECT count(*) FROM t") != 1 {
				return errBehind
			}
			return nil
		})
		p.kill("s1b")
		mustExec(t, front, "INSERT INTO t SELECT generate_series(1, 5000)")
		p.kill("s1a")

		p.start("s1b")
		p.start("s1c")
		mustExec(t, front, "CALL helios.failover('s1b', true)")
		members("s1b", 1)
		mustExec(t, p.connect(p.front.addr), "INSERT INTO t VALUES (-1)") // this session is told of what was lost
		eventually(t, "s1c has the row", func() error {
			if count(t, p.connect(p.nodes["s1c"].sqlAddr), "SELECT count(*) FROM t") != 2 {
				return errBehind
			}
			return nil
		})
		p.kill("s1c")
		members("s1b", 0)
		p.kill("s1b")

		p.start("s1a")
		p.start("s1c")
		eventually(t, "both answer the router", func() error {
			if count(t, front, "SELECT count(log_term) FROM helios.wal_stats") != 2 {
				return errBehind
			}
			return nil
		})
		mustExec(t, front, "CALL helios.failover(allow_data_loss => true)")
		if n := count(t, p.connect(p.front.addr), "SELECT sum(id) + count(*) FROM t"); n != 1 {
			t.Errorf("the rows are not those of the last term: %d", n)
		}
	})
}
