package node

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/consensus"
)

// reachable is a pair with a table t, and the addresses of four ways to it: either node, a router and
// a proxy.
type reachable struct {
	*pair
	ways map[string]string
}

func newReachable(t *testing.T) *reachable {
	t.Helper()
	p, _ := writingPair(t)
	router := p.front
	t.Cleanup(router.stop)
	p.proxied(30 * time.Second)
	return &reachable{p, map[string]string{
		"router": router.addr, "proxy": p.front.addr, "s1a": p.nodes["s1a"].sqlAddr, "s1b": p.nodes["s1b"].sqlAddr,
	}}
}

// try runs a query string in a session of its own.
func (e *reachable) try(way, text string) error {
	conn := e.connect(e.ways[way])
	defer conn.Close(context.Background()) //nolint:errcheck // the answer is there
	_, err := conn.PgConn().Exec(e.t.Context(), text).ReadAll()
	return err
}

func (e *reachable) run(way, text string) {
	e.t.Helper()
	if err := e.try(way, text); err != nil {
		e.t.Errorf("%s: %s: %v", way, text, err)
	}
}

func (e *reachable) refused(way, text, code string) {
	e.t.Helper()
	if err := e.try(way, text); codeOf(err) != code {
		e.t.Errorf("%s: %s: %v, want %s", way, text, err, code)
	}
}

// lists holds that every way shows these transactions, once it shows what the primary has applied.
func (e *reachable) lists(want string) {
	e.t.Helper()
	for way, addr := range e.ways {
		conn := e.connect(addr)
		eventually(e.t, "["+want+"] by "+way, func() error {
			rows, err := conn.Query(e.t.Context(), "SELECT concat_ws(' ', gid, owner, database) FROM pg_prepared_xacts WHERE now() - prepared < '1 minute' ORDER BY gid")
			if err != nil {
				return err
			}
			got, err := pgx.CollectRows(rows, pgx.RowTo[string])
			if list := strings.Join(got, ", "); err == nil && list != want {
				err = fmt.Errorf("[%s]", list)
			}
			return err
		})
		conn.Close(context.Background()) //nolint:errcheck // the answer is there
	}
}

// TestPreparedEverywhere: what a client has prepared in one way it lists and ends in any other, by
// the name that it gave, also when the roles of the nodes have changed or the nodes are new.
func TestPreparedEverywhere(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		e := newReachable(t)
		ways := []string{"s1a", "s1b", "router", "proxy"}
		prepare := func() {
			t.Helper()
			for i, way := range ways {
				e.run(way, fmt.Sprintf("BEGIN; INSERT INTO t VALUES (%d, 'new'); PREPARE TRANSACTION 'by %s'", 10+i, way))
			}
			e.lists("by proxy helios heliosdb, by router helios heliosdb, by s1a helios heliosdb, by s1b helios heliosdb")
			for i, way := range ways {
				e.refused(way, "BEGIN; PREPARE TRANSACTION 'by "+ways[(i+1)%4]+"'", "42710")
			}
		}
		// end has each way end what another one has prepared, by as many steps around.
		end := func(steps int) {
			t.Helper()
			for i, way := range ways {
				verb := []string{"COMMIT", "ROLLBACK"}[i%2]
				e.run(way, verb+" PREPARED 'by "+ways[(i+steps)%4]+"'")
				e.refused(way, verb+" PREPARED 'by "+ways[(i+steps)%4]+"'", "42704")
			}
			e.lists("")
			if n := count(t, e.connect(e.front.addr), "WITH d AS (DELETE FROM t WHERE v = 'new' RETURNING 1) SELECT count(*) FROM d"); n != 2 {
				t.Errorf("%d rows are there, want those of the two that were committed", n)
			}
		}
		prepare()
		end(1)
		prepare()
		e.switchTo("s1b", e.connect(e.front.addr))
		end(2)
		e.published("s1b", "s1a")
		prepare()
		e.kill("s1b")
		e.start("s1b")
		e.ways["s1b"] = e.nodes["s1b"].sqlAddr
		eventually(t, "a primary", func() error { return e.try("proxy", "DELETE FROM t WHERE id = 0") })
		end(3)
	})
}

// TestPreparedBelongs: only its owner and superusers end what is prepared, and only in its database.
func TestPreparedBelongs(t *testing.T) {
	e := newReachable(t)
	e.run("router", "CREATE ROLE a; CREATE ROLE b; GRANT ALL ON t TO a")
	e.run("router", "CREATE DATABASE other")
	for way := range e.ways {
		eventually(t, "the database by "+way, func() error {
			return e.try(way, "SELECT 1 / count(*) FROM pg_database WHERE datname = 'other'")
		})
	}
	for way, addr := range e.ways {
		there, err := connectURL(t.Context(), "postgres://helios:a%20password%20for%20tests@"+addr+"/other")
		if err != nil {
			t.Fatal(err)
		}
		here := e.connect(addr)
		for prepared := range e.ways {
			e.run(prepared, "SET ROLE a; BEGIN; INSERT INTO t VALUES (5, 'a'); PREPARE TRANSACTION ''")
			mustExec(t, here, "SET ROLE b")
			for code, conn := range map[string]*pgx.Conn{"0A000": there, "42501": here} {
				if _, err := conn.Exec(t.Context(), "COMMIT PREPARED ''"); codeOf(err) != code {
					t.Errorf("prepared by %s, ended by %s: %v, want %s", prepared, way, err, code)
				}
			}
			mustExec(t, here, "SET ROLE a")
			mustExec(t, here, "ROLLBACK PREPARED ''")
		}
		there.Close(t.Context()) //nolint:errcheck // it has answered
	}
	e.run("s1a", "SET ROLE a; BEGIN; INSERT INTO t VALUES (5, 'a'); PREPARE TRANSACTION ''")
	e.run("router", "ALTER ROLE a RENAME TO c")
	e.lists(" c heliosdb")
	e.run("s1b", "COMMIT PREPARED ''")
}

// TestPreparedOverShards: a node of one shard of several shows what is prepared through the router by
// its name, and neither ends half of it nor prepares anything by itself.
func TestPreparedOverShards(t *testing.T) {
	p := newPair(t)
	p.start("s1a", first)
	p.start("s1b")
	p.start("s2a", first, func(o *memberOptions) { o.shard = 2 })
	router := p.route()
	mustExec(t, router, "CREATE TABLE t (id int PRIMARY KEY)")
	p.published("s1a", "s1b")
	e := &reachable{p, map[string]string{"router": p.front.addr}}
	for id, m := range p.nodes {
		e.ways[id] = m.sqlAddr
	}
	for _, verb := range []string{"COMMIT", "ROLLBACK"} {
		mustExec(t, router, "BEGIN; INSERT INTO t SELECT generate_series(1, 100); PREPARE TRANSACTION 'x'")
		e.lists("x helios heliosdb")
		for id := range p.nodes {
			e.refused(id, "COMMIT PREPARED 'x'", "0A000")
			e.refused(id, "ROLLBACK PREPARED 'x'", "0A000")
			e.refused(id, "BEGIN; PREPARE TRANSACTION 'y'", "0A000")
		}
		e.lists("x helios heliosdb")
		mustExec(t, router, verb+" PREPARED 'x'")
		e.lists("")
		want := map[string]int{"COMMIT": 100, "ROLLBACK": 0}[verb]
		if n := count(t, router, "SELECT count(*) FROM t"); n != want {
			t.Errorf("%d rows after %s, want %d", n, verb, want)
		}
		mustExec(t, router, "DELETE FROM t")
	}
}

// TestFinishPreparedWithoutLease requires that COMMIT PREPARED on a primary whose lease has expired
// waits for the shard's next primary, which may be the same node.
func TestFinishPreparedWithoutLease(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		a := p.start("s1a", first, alone)
		conn := p.connect(a.sqlAddr)
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
		mustExec(t, conn, "BEGIN; INSERT INTO t VALUES (1); PREPARE TRANSACTION 'x'")
		p.store.Cut("s1a", consensus.CutOff)
		for a.ha.LeaseValid() {
			time.Sleep(100 * time.Microsecond) // short, so that the node has seldom stepped down yet
		}
		defer time.AfterFunc(100*time.Millisecond, func() { p.store.Cut("s1a", consensus.Connected) }).Stop()
		mustExec(t, conn, "COMMIT PREPARED 'x'")
	})
}
