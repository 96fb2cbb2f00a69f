package router_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/monitor/routers"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/session"
)

// routerPair returns a function that connects to two routers in turn, which ask one another as
// those of a cluster do.
func (w *world) routerPair() func() *client {
	engines := [2]*router.Router{}
	hosts := [2]*session.Host{}
	for i := range hosts {
		other := 1 - i
		group := routers.NewGroup(routers.Options{
			Self: uint32(i + 1),
			List: func(context.Context) ([]string, error) { return []string{"other"}, nil },
			Call: func(_ context.Context, _, text string) (string, error) {
				var request routers.Request
				if err := json.Unmarshal([]byte(text), &request); err != nil {
					return "", err
				}
				reply, _ := hosts[other].Answer(request)
				reply.Router, reply.LockOwners = uint32(other+1), router.LockOwners(engines[other])
				encoded, err := json.Marshal(reply)
				return string(encoded), err
			},
		})
		w.group = group
		engines[i] = w.newRouter(uint32(i + 1))
		hosts[i] = session.NewHost(session.Options{Routers: group, Engine: func() (session.Engine, error) { return engines[i], nil }})
	}
	return func() *client {
		c := &client{t: w.t, pid: w.pids.Add(1)}
		s, err := hosts[c.pid%2].Open(context.Background(), &pgwire.ConnInfo{PID: c.pid, User: "helios", Database: "heliosdb"}, c)
		if err != nil {
			w.t.Fatal(err)
		}
		c.s = s
		w.t.Cleanup(s.Close)
		return c
	}
}

var lockModes = []string{"ACCESS SHARE", "ROW SHARE", "ROW EXCLUSIVE", "SHARE UPDATE EXCLUSIVE", "SHARE", "SHARE ROW EXCLUSIVE", "EXCLUSIVE", "ACCESS EXCLUSIVE"}

// lockConflicts is PostgreSQL's table of conflicting lock modes.
var lockConflicts = []string{".......X", "......XX", "....XXXX", "...XXXXX", "..XX.XXX", "..XXXXXX", ".XXXXXXX", "XXXXXXXX"}

const lockSchema = serialPair + "; CREATE TABLE u (id int PRIMARY KEY); CREATE VIEW v AS SELECT * FROM t; CREATE INDEX i ON t (n)"

// TestLockModes holds each mode and each kind of statement against all eight modes, in both orders.
func TestLockModes(t *testing.T) {
	statements := map[string]int{
		"SELECT n FROM t WHERE id = 1": 0, "SELECT count(*) FROM v": 0, "COPY t TO STDOUT": 0, "INSERT INTO u SELECT id FROM t WHERE id = 1": 0,
		"SELECT FROM t WHERE id = 1 FOR UPDATE": 1, "UPDATE t SET n = 1 WHERE id = 1": 2, "DELETE FROM t WHERE id = 0": 2, "COPY t FROM STDIN": 2,
		"COMMENT ON TABLE t IS 'c'": 3, "CREATE INDEX ON t (n)": 4, "ALTER TABLE u ADD FOREIGN KEY (id) REFERENCES t": 5,
		"ALTER TABLE t ADD c int": 7, "TRUNCATE t": 7, "DROP INDEX i": 7, "DROP TABLE t CASCADE": 7,
	}
	for i, mode := range lockModes {
		statements["LOCK t IN "+mode+" MODE"] = i
	}
	onEachEngine(t, func(t *testing.T, connect func() *client) {
		a, b := connect(), connect()
		a.must(lockSchema)
		for statement, held := range statements {
			a.must("BEGIN;" + statement)
			for wanted, mode := range lockModes {
				code := map[byte]string{'X': "55P03"}[lockConflicts[held][wanted]]
				b.expectCode("BEGIN; LOCK t IN "+mode+" MODE NOWAIT -- after "+statement, code)
				b.must("ROLLBACK")
			}
			a.must("ROLLBACK")
		}
		for held, mode := range lockModes {
			a.must("BEGIN; LOCK t IN " + mode + " MODE")
			for statement, wanted := range statements {
				code := map[byte]string{'X': "55P03"}[lockConflicts[held][wanted]]
				b.expectCode("BEGIN; SET LOCAL lock_timeout = 5;"+statement+" -- under "+mode, code)
				b.must("ROLLBACK")
			}
			a.must("ROLLBACK")
		}
	})
}

// TestLockQueue checks the order and the visibility of waits around an ACCESS EXCLUSIVE lock.
func TestLockQueue(t *testing.T) {
	onEachEngine(t, func(t *testing.T, connect func() *client) {
		reader, locker, newcomer, observer := connect(), connect(), connect(), connect()
		reader.must(lockSchema)
		reader.must("BEGIN; SELECT count(*) FROM t")
		var locking, reading sync.WaitGroup
		locking.Go(func() {
			locker.expectCode("BEGIN; LOCK t; DELETE FROM t WHERE id > 2; ALTER TABLE t ADD c int DEFAULT 7", "")
		})
		awaitWaiters(observer, 1)
		var read string
		reading.Go(func() { read = newcomer.run("SELECT * FROM t WHERE id > 1") })
		awaitWaiters(observer, 2)
		want := fmt.Sprintf("%d | AccessShareLock | t | {}\n%d | AccessExclusiveLock | f | {%[1]d}\n%[3]d | AccessShareLock | f | {%[2]d}\n", reader.pid, locker.pid, newcomer.pid)
		if got := observer.must("SELECT pid, mode, granted, pg_blocking_pids(pid) FROM pg_locks WHERE relation = 't'::regclass ORDER BY 1"); got != want {
			t.Errorf("pg_locks shows\n%swant\n%s", got, want)
		}
		reader.must("SELECT sum(n) FROM t; UPDATE t SET n = 5; LOCK t IN SHARE MODE; COMMIT")
		locking.Wait()
		locker.must("COMMIT")
		if reading.Wait(); read != "2 | 5 | 7\nSELECT 1\n" {
			t.Errorf("the newcomer has read %q", read)
		}

		reader.must("BEGIN; SAVEPOINT s; SELECT count(*) FROM t; ROLLBACK TO s")
		locker.must("BEGIN; SAVEPOINT s; LOCK t NOWAIT; ROLLBACK TO s")
		reader.must("SELECT count(*) FROM t")
		locker.must("ALTER TABLE t ADD d int; ROLLBACK")
		locker.expectCode("SET lock_timeout = 5; SET helios.ddl_waits_for_readers = on; ALTER TABLE t ADD d int", "55P03")
	})
}

// TestLockUpgradeDeadlocks checks that exactly one of two transactions that wait for each other fails.
func TestLockUpgradeDeadlocks(t *testing.T) {
	onEachEngine(t, func(t *testing.T, connect func() *client) {
		a, b, observer := connect(), connect(), connect()
		a.must(lockSchema + "; INSERT INTO u VALUES (1); SET deadlock_timeout = 50")
		b.must("SET deadlock_timeout = 50")
		for _, c := range [][4]string{
			{"SELECT FROM t", "SELECT FROM t", "LOCK t", "LOCK t"},
			{"LOCK t IN SHARE MODE", "LOCK t IN SHARE MODE", "UPDATE t SET n = 1 WHERE id = 1", "UPDATE t SET n = 1 WHERE id = 1"},
			{"DELETE FROM u", "SELECT FROM t", "LOCK t", "DELETE FROM u"},
		} {
			a.must("BEGIN;" + c[0])
			b.must("BEGIN;" + c[1])
			var first string
			var waiting sync.WaitGroup
			waiting.Go(func() { first = a.run(c[2]) + a.run("ROLLBACK") })
			awaitWaiters(observer, 1)
			second := b.run(c[3]) + b.run("ROLLBACK")
			if waiting.Wait(); strings.Count(first+second, "ERROR") != 1 || !strings.Contains(first+second, "40P01") {
				t.Errorf("%q:\n%s%s", c, first, second)
			}
		}
	})
}

// TestReaderIsNotStarved checks that a session which locks a table again and again lets a waiting reader in.
func TestReaderIsNotStarved(t *testing.T) {
	onEachEngine(t, func(t *testing.T, connect func() *client) {
		reader, locker, observer := connect(), connect(), connect()
		locker.must("CREATE TABLE rate (id int PRIMARY KEY, turn int); INSERT INTO rate VALUES (1, 0)")
		locker.must("BEGIN; LOCK rate")
		read := make(chan string, 1)
		go func() { read <- reader.run("SELECT turn <= 1 FROM rate") }()
		for range 10 {
			for len(read) == 0 && observer.must("SELECT count(*) FROM pg_locks WHERE NOT granted") == "0\n" {
				time.Sleep(time.Millisecond)
			}
			locker.must("COMMIT; BEGIN; LOCK rate; UPDATE rate SET turn = turn + 1")
		}
		locker.must("COMMIT")
		if got := <-read; got != "t\nSELECT 1\n" {
			t.Errorf("more than one later transaction went first: %q", got)
		}
	})
}
