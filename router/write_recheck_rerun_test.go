package router_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/router"
)

// rerunWorld has a table t whose first two rows are being changed. Once both are, each run of a statement that inserts
// into log or sets t.n begins by waiting for the gate, and fails if that is then shut.
type rerunWorld struct {
	t                 *testing.T
	r                 *router.Router
	admin, gate, bulk *client
	writers           []*client
}

func newRerunWorld(t *testing.T) *rerunWorld {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	x := &rerunWorld{t, r, w.connect(r), w.connect(r), w.connect(r), []*client{w.connect(r), w.connect(r)}}
	x.admin.must(`CREATE TABLE t (id int PRIMARY KEY, n int DEFAULT 0, done bool); INSERT INTO t SELECT generate_series(1, 40);
		CREATE TABLE gate (id int PRIMARY KEY, shut bool); INSERT INTO gate VALUES (1); CREATE TABLE log (id int);
		CREATE FUNCTION known(wanted int) RETURNS bool STABLE LANGUAGE plpgsql AS $$ BEGIN RETURN EXISTS (SELECT FROM gate); END $$;
		CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF (SELECT count(done) FROM t) < 2 THEN RETURN NULL; END IF;
			IF (SELECT shut FROM gate FOR UPDATE) THEN RAISE 'shut'; END IF;
			RETURN NULL; END $$;
		CREATE TRIGGER pass BEFORE INSERT ON log EXECUTE FUNCTION pass();
		CREATE TRIGGER pass BEFORE UPDATE OF n ON t EXECUTE FUNCTION pass()`)
	x.gate.must("BEGIN; UPDATE gate SET shut = false")
	for i, writer := range x.writers {
		writer.must(fmt.Sprint("BEGIN; UPDATE t SET done = true WHERE id = ", i+1))
	}
	return x
}

// awaitBlocker returns the position of the first of some clients for which the statement waits.
func (x *rerunWorld) awaitBlocker(clients ...*client) int {
	x.t.Helper()
	for limit := time.Now().Add(time.Minute); time.Now().Before(limit); time.Sleep(10 * time.Millisecond) {
		for i, c := range clients {
			if x.admin.must(fmt.Sprintf("SELECT %d = ANY (pg_blocking_pids(%d))", c.pid, x.bulk.pid)) == "t\n" {
				return i
			}
		}
	}
	x.t.Fatal("the statement does not wait")
	return -1
}

// run lets each writer commit when a statement waits for it. It returns how many rows were free before the last run, and
// the statement's outcome after the gate's transaction has ended with some SQL.
func (x *rerunWorld) run(statement, ending string) (free, outcome string) {
	x.t.Helper()
	done := make(chan string, 1)
	go func() { done <- x.bulk.run(statement) }()
	for len(x.writers) > 0 {
		i := x.awaitBlocker(x.writers...)
		x.writers[i].must("COMMIT")
		x.writers = slices.Delete(x.writers, i, i+1)
	}
	x.awaitBlocker(x.gate)
	free = x.admin.must("SELECT count(*) FROM (SELECT FROM t FOR UPDATE SKIP LOCKED) free")
	x.gate.must(ending)
	return strings.TrimSpace(free), <-done
}

const updateWithRoutine = "UPDATE t SET n = n + 1 WHERE known(id)"

// TestRerunKeepsItsLocks holds that no row is free between the runs of a statement.
func TestRerunKeepsItsLocks(t *testing.T) {
	t.Parallel()
	x := newRerunWorld(t)
	if free, outcome := x.run(updateWithRoutine, "COMMIT"); free != "0" || outcome != "UPDATE 40\n" {
		t.Errorf("%s rows were free; %s", free, outcome)
	}
	if got := x.admin.must("SELECT count(*), count(done) FROM t WHERE n = 1"); got != "40 | 2\n" {
		t.Error(got)
	}
}

// TestFailedShardKeepsItsLocks has a routine's statement fail on a shard in every run. If that shard released its rows,
// a steady writer would make each run outdated, and the client would not get the error.
func TestFailedShardKeepsItsLocks(t *testing.T) {
	t.Parallel()
	x := newRerunWorld(t)
	x.admin.must(`CREATE TABLE once (id int PRIMARY KEY); INSERT INTO once VALUES (1);
		CREATE FUNCTION collide(bigint) RETURNS int LANGUAGE plpgsql AS $$ BEGIN INSERT INTO once VALUES (1); RETURN 1; END $$`)
	free, outcome := x.run("INSERT INTO log SELECT collide(count(*)) FROM (SELECT FROM t FOR UPDATE) locked", "COMMIT")
	if free != "0" || !strings.Contains(outcome, "23505") {
		t.Errorf("%s rows were free; %s", free, outcome)
	}
}

// TestAbandonedRerunHoldsNoSnapshot has the session fail between a holding run and the next.
func TestAbandonedRerunHoldsNoSnapshot(t *testing.T) {
	t.Parallel()
	x := newRerunWorld(t)
	if _, outcome := x.run(updateWithRoutine, "UPDATE gate SET shut = true; COMMIT"); !strings.Contains(outcome, "shut") {
		t.Fatal(outcome)
	}
	if n := x.r.OpenSnapshots(); n != 0 {
		t.Errorf("the router holds %d snapshots", n)
	}
	if got := x.admin.must("SELECT count(*) FROM (SELECT FROM t FOR UPDATE SKIP LOCKED) free"); got != "40\n" {
		t.Errorf("free rows: %s", got)
	}
}
