package node

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/types"
)

// TestLostWrites: an operator makes a standby primary that lacks a row which a client was told
// of. Once the old primary follows, the row is in no table, but every way in shows it, and why.
// Proves S94, F13.
func TestLostWrites(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.start("s1a", first)
		p.start("s1b")
		conn := p.route()
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, word text)")
		p.published("s1a", "s1b")
		mustExec(t, conn, "INSERT INTO t VALUES (1, 'both')")
		p.kill("s1b")
		mustExec(t, conn, "INSERT INTO t VALUES (2, 'alone')") // answered once the standby is un-published
		token := tokenOf(t, conn)
		p.kill("s1a")

		b := p.start("s1b")
		if err := b.failover(t.Context(), "s1b", false); err == nil {
			t.Fatal("a standby without an answered row became primary without a word")
		}
		if err := b.failover(t.Context(), "s1b", true); err != nil {
			t.Fatal(err)
		}
		refusedOnce(t, conn) // whose last commit is lost
		mustExec(t, conn, "INSERT INTO t VALUES (3, 'after')")
		a := p.start("s1a")
		p.published("s1b", "s1a")
		kept := tokenOf(t, conn)
		for name, addr := range map[string]string{"router": p.front.addr, "old primary": a.sqlAddr, "new primary": b.sqlAddr} {
			conn := p.connect(addr)
			mustExec(t, conn, "SET helios.session_token = "+kept)
			if n := count(t, conn, "SELECT count(*) FROM t"); n != 2 {
				t.Errorf("%s: %d rows, want 2", name, n)
			}
			if _, err := conn.Exec(t.Context(), "SET helios.session_token = "+token); err == nil && name == "router" {
				refusedOnce(t, conn) // it looks when it asks the shard
			} else if codeOf(err) != "40001" {
				t.Errorf("%s took the token of a lost commit: %v, want 40001", name, err)
			}
		}

		for name, addr := range map[string]string{"router": p.front.addr, "old primary": a.sqlAddr, "new primary": b.sqlAddr} {
			conn := p.connect(addr)
			var node, table, operation, row, word string
			err := conn.QueryRow(t.Context(), "SELECT node_id, table_name, operation, row_data::text, row_data->>'word' FROM helios.lost_writes").
				Scan(&node, &table, &operation, &row, &word)
			if got := []string{node, table, operation, row, word}; err != nil || table != "public.t" || word != "alone" || node != "s1a" || operation != "write" {
				t.Errorf("%s: lost is %q, %v", name, got, err)
			}
			var to string
			var planned, lossy, forced bool
			err = conn.QueryRow(t.Context(), "SELECT new_primary, planned, lossy, forced FROM helios.failover_history").Scan(&to, &planned, &lossy, &forced)
			if err != nil || to != "s1b" || planned || !lossy || !forced {
				t.Errorf("%s: a failover to %s, planned %v, lossy %v, forced %v, %v", name, to, planned, lossy, forced, err)
			}
		}
		err := conn.QueryRow(t.Context(), "SELECT id FROM t WHERE id = 2").Scan(new(int))
		if !errors.Is(err, pgx.ErrNoRows) {
			t.Errorf("the lost row is in its table again: %v", err)
		}
	})
}

// TestLostBehindProxy: the standby that takes over without an answered row has served the proxy's
// reads before, over connections that are still there. The session that wrote the row is told.
func TestLostBehindProxy(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		a := p.start("s1a", first, alone)
		var cut atomic.Bool
		b := p.start("s1b", alone, func(o *memberOptions) {
			o.auto = false
			o.world.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				if addr != a.sqlAddr && cut.Load() { // nor does it reach a carrier of detours
					return nil, errors.New("the link is cut")
				}
				conn, err := dial(ctx, addr)
				if err == nil && addr == a.nativeAddr {
					conn = cutConn{conn, &cut}
				}
				return conn, err
			}
		})
		p.published("s1a", "s1b")
		conn, log := p.proxied(20 * time.Second)
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
		eventually(t, "a read at the standby", func() error {
			mustExec(t, conn, "SELECT count(*) FROM t")
			if log.backends("read")["s1b"] == 0 {
				return errors.New("none yet")
			}
			return nil
		})
		cut.Store(true)
		mustExec(t, conn, "INSERT INTO t VALUES (1)") // answered once the standby is un-published
		p.kill("s1a")
		if err := b.failover(t.Context(), "s1b", true); err != nil {
			t.Fatal(err)
		}
		refusedOnce(t, conn)
		if n := count(t, conn, "SELECT count(*) FROM t"); n != 0 {
			t.Errorf("%d rows, want none", n)
		}
	})
}

// TestLostDefinition: a proxy that has seen a catalog which a failover takes back goes on with the one
// that is left.
func TestLostDefinition(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.auto = false
		p.start("s1a", first, alone)
		p.start("s1b", alone)
		p.published("s1a", "s1b")
		conn, _ := p.proxied(20 * time.Second)
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
		p.kill("s1b")
		mustExec(t, conn, "CREATE TABLE gone (id int PRIMARY KEY)") // answered once the standby is un-published
		mustExec(t, conn, "SELECT FROM gone")
		p.kill("s1a")
		if err := p.start("s1b", alone).failover(t.Context(), "s1b", true); err != nil {
			t.Fatal(err)
		}
		conn = p.connect(p.front.addr)
		mustExec(t, conn, "INSERT INTO t VALUES (1)")
		if _, err := conn.Exec(t.Context(), "SELECT FROM gone"); codeOf(err) != "42P01" {
			t.Errorf("a table that is lost: %v, want 42P01", err)
		}
		mustExec(t, conn, "CREATE TABLE gone (name text PRIMARY KEY)")
		mustExec(t, conn, "INSERT INTO gone VALUES ('back')")
		if n := count(t, conn, "SELECT count(*) FROM t, gone"); n != 1 {
			t.Errorf("%d rows, want one", n)
		}
	})
}

// cutConn is a connection that breaks when it is cut.
type cutConn struct {
	net.Conn
	cut *atomic.Bool
}

func (c cutConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.cut.Load() {
		return 0, errors.Join(errors.New("the link is cut"), c.Close())
	}
	return n, err
}

func tokenOf(t *testing.T, conn *pgx.Conn) (token string) {
	t.Helper()
	if err := conn.QueryRow(t.Context(), "SHOW helios.last_commit_ts").Scan(&token); err != nil || token == "0" {
		t.Fatalf("token %q: %v", token, err)
	}
	return token
}

// refusedOnce reads in a session whose token names a commit that was lost.
func refusedOnce(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	if _, err := conn.Exec(t.Context(), "SELECT count(*) FROM t"); codeOf(err) != "40001" {
		t.Errorf("a read behind a lost commit: %v, want 40001", err)
	}
	mustExec(t, conn, "SELECT count(*) FROM t")
}

// TestLossAccepted: an operator makes a standby primary that lacks what another one has confirmed,
// which has to be stopped for that. When it is back it puts this aside and follows, again after its
// next start.
func TestLossAccepted(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		patient := func(o *memberOptions) { o.auto = false }
		p.start("s1a", first)
		b := p.start("s1b", patient)
		conn := p.route()
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
		p.published("s1a", "s1b")
		late := func(o *memberOptions) { o.auto, o.class = false, ha.Async }
		c := p.start("s1c", late)
		eventually(t, "the table on s1c", func() error {
			reader, err := connectURL(t.Context(), "postgres://helios:a%20password%20for%20tests@"+c.sqlAddr+"/heliosdb")
			if err != nil {
				return err
			}
			return errors.Join(reader.QueryRow(t.Context(), "SELECT count(*) FROM t").Scan(new(int)), reader.Close(t.Context()))
		})
		p.kill("s1c")
		mustExec(t, conn, "INSERT INTO t VALUES (1)")
		p.kill("s1a")
		c = p.start("s1c", late)
		if err := c.failover(t.Context(), "s1c", true); types.CodeOf(err) != "55000" || !strings.Contains(err.Error(), "s1b has more") {
			t.Errorf("the order while s1b is there ends with %v", err)
		}
		p.kill("s1b")
		if err := c.failover(t.Context(), "s1c", true); err != nil {
			t.Fatal(err)
		}
		b = p.start("s1b", patient)
		refusedOnce(t, conn)
		mustExec(t, conn, "INSERT INTO t VALUES (2)")
		follows := func() {
			t.Helper()
			at := p.connect(b.sqlAddr)
			eventually(t, "s1b follows", func() error {
				var ids, lost string
				err := at.QueryRow(t.Context(), "SELECT (SELECT string_agg(id::text, ',') FROM t), (SELECT string_agg(row_data->>'id', ',') FROM helios.lost_writes)").Scan(&ids, &lost)
				if err == nil && (ids != "2" || lost != "1") {
					err = errors.New("rows " + ids + ", lost " + lost)
				}
				return err
			})
		}
		follows()
		p.kill("s1b")
		b = p.start("s1b", patient)
		follows()
	})
}

// TestLoneStandby: the primary and its control store are lost, and the standby has been started
// again. It lets its users in, and an order makes it the primary of a new store.
func TestLoneStandby(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		a := p.start("s1a", first, alone)
		p.start("s1b", alone)
		conn := p.connect(a.sqlAddr)
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
		p.published("s1a", "s1b")
		mustExec(t, conn, "INSERT INTO t VALUES (1)")
		time.Sleep(p.options.profile.TTL) // nodes note now and then what is committed
		old, at := p.store, p.nodes["s1b"].nativeAddr
		p.kill("s1a")
		p.kill("s1b")
		p.store = consensus.NewFake()

		b := p.start("s1b", first, alone, func(o *memberOptions) { o.native = at })
		conn = p.connect(b.sqlAddr)
		_, err := conn.Exec(t.Context(), "CALL helios.failover()")
		if e := (*pgconn.PgError)(nil); !errors.As(err, &e) || e.Code != "55000" || !strings.Contains(e.Hint, "allow_data_loss => true") {
			t.Fatalf("a node whose store knows nothing of its log: %v, want 55000 and how to go on", err)
		}
		mustExec(t, conn, "CALL helios.failover(allow_data_loss => true)")
		mustExec(t, conn, "INSERT INTO t VALUES (2)")

		// The old primary, started as it was, has its old store. It asks the new one before it leads by that.
		old.Cut("s1a", consensus.Connected)
		a = p.start("s1a", first, alone, func(o *memberOptions) { o.store = old.Client("s1a") })
		for began := time.Now(); time.Since(began) < 3*p.options.profile.TTL; time.Sleep(10 * time.Millisecond) {
			if _, leading := a.shard.Leading(); leading {
				t.Fatalf("the old primary leads term %d, the new one %d", a.ha.Term(), b.ha.Term())
			}
		}
		if _, leading := b.shard.Leading(); !leading {
			t.Error("the new primary leads no more")
		}
		p.kill("s1a")
		a = p.start("s1a", alone)
		p.published("s1b", "s1a")
		awaitText(t, p.connect(a.sqlAddr), "SELECT count(*) FROM t", "2") // the sync set has flushed it, and applies it later
	})
}
