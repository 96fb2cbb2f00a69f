package node

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// rankingWaitsMax is how many runs of a statement may meet a changed row if its choice depends on other rows: two that hold
// their rows, and two of a router that may be too quick for that.
func rankingWaitsMax(p *pair) int {
	if p.front != nil {
		return 4
	}
	return 2
}

// TestKeptSnapshotLosesNoWrite has writers change the newest row of a group under each run of a statement that picks the
// newest rows. The statement ends, each writer's change stays, and every index agrees with the rows.
func TestKeptSnapshotLosesNoWrite(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, `CREATE EXTENSION IF NOT EXISTS vector; CREATE TABLE fired (id int);
			CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO fired VALUES (NEW.id); RETURN NEW; END $$`)
		const (
			update  = "UPDATE t SET n = n + 1 WHERE state <> 'off' AND id IN (SELECT max(id) FROM t WHERE state <> 'off' GROUP BY g)"
			trigger = "CREATE TRIGGER note AFTER UPDATE OF n ON t FOR EACH ROW EXECUTE FUNCTION note()"
		)
		for _, c := range []struct {
			prepare, write, written string // written is true for the rows that a writer has changed
			ends                    bool
		}{
			{"", "UPDATE t SET state = 'done', tags = '{2}'", "state = 'done' AND tags @> '{2}'", true},
			{"", "UPDATE t SET e = array_fill(2, '{300}')::vector", "e = array_fill(2, '{300}')::vector", true},
			{trigger, "UPDATE t SET state = 'done'", "state = 'done'", true},
			{"", "UPDATE t SET state = 'off'", "state = 'off' AND n = 0", true},
			{"", "DELETE FROM t", "false", true},
			{"CREATE UNIQUE INDEX ON t (u)", "UPDATE t SET u = id", "u = id", p.front == nil},
			{"", "UPDATE t SET id = id * 100, state = 'moved'", "state = 'moved'", false},
		} {
			mustExec(t, conn, `DROP TABLE IF EXISTS t; DELETE FROM fired;
				CREATE TABLE t (id int PRIMARY KEY, g int, n int DEFAULT 0, u int, state text DEFAULT 'new', tags int[] DEFAULT '{1}',
					e vector(300) DEFAULT array_fill(1, '{300}')::vector);
				CREATE INDEX ON t (state); CREATE INDEX ON t (n, state); CREATE INDEX ON t USING gin (tags);
				CREATE INDEX ON t USING hnsw (e vector_l2_ops); `+c.prepare)
			mustExec(t, conn, "INSERT INTO t (id, g) SELECT id, id % 3 FROM generate_series(1, 30) id")
			rounds := 0
			waits := outrun(t, p, addr, update, func(n int) (string, string) {
				rounds++
				return fmt.Sprintf("INSERT INTO t (id, g) VALUES (%d, %d)", 101+n, 3+n), fmt.Sprint(c.write, " WHERE id = ", 101+n)
			})
			if c.ends && waits > rankingWaitsMax(p) {
				t.Errorf("%s: %d runs have waited", c.write, waits)
			}
			// Each wait is for one writer, and one more may have begun. The writers of the other rounds have given up.
			writers := min(waits+1, hopeless)
			wantText(t, conn, "SELECT count(*) FROM t WHERE id > 100 AND ("+c.written+") IS NOT TRUE", fmt.Sprint(rounds-writers))
			wantText(t, conn, "SELECT count(*) FROM t WHERE n = 1 AND id <= 30", "3")
			wantText(t, conn, "SELECT count(*) FROM t WHERE n <> 1 AND state <> 'off' AND g BETWEEN 3 AND 4", "0")
			if c.prepare == trigger {
				wantText(t, conn, "SELECT (SELECT count(*) FROM fired) - sum(n) FROM t", "0")
			}
			wantText(t, conn, "SELECT concat(array_agg(c)) FROM helios.check() c WHERE result NOT IN ('equal', 'not compared')", "")
		}
	})
}

// TestOuterStatementMeetsRefreshedRow has a statement's function run one that stays at its snapshot, and then leaves a changed
// row alone. The outer statement must still change that row.
func TestOuterStatementMeetsRefreshedRow(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, `CREATE TABLE t (id int PRIMARY KEY, g int, n int DEFAULT 0, m int DEFAULT 0, off bool DEFAULT false);
			INSERT INTO t (id, g) SELECT id, 0 FROM generate_series(1, 30) id;
			CREATE FUNCTION pick() RETURNS int LANGUAGE plpgsql AS $$ BEGIN
				UPDATE t SET m = m + 1 WHERE id > 1 AND id IN (SELECT max(id) FROM t WHERE NOT off GROUP BY g); RETURN 1; END $$`)
		outrun(t, p, addr, "UPDATE t SET n = n + 1 WHERE id = 2 + (SELECT pick())", func(n int) (string, string) {
			return fmt.Sprintf("UPDATE t SET g = %d WHERE id = %d", n+1, n+2), fmt.Sprint("UPDATE t SET off = true WHERE id = ", n+2)
		})
		wantText(t, conn, "SELECT count(*) FROM t WHERE n = 1 AND off", "1")
	})
}

// newestOfGroups is the condition of a statement that each new row makes run again.
const newestOfGroups = " WHERE NOT off AND id IN (SELECT max(id) FROM t WHERE NOT off GROUP BY g)"

// changeNewRow returns rounds for outrun that each insert a row into a new group of t, and then change it.
func changeNewRow(write string) func(int) (string, string) {
	return func(n int) (string, string) {
		return fmt.Sprintf("INSERT INTO t (id, g) VALUES (%d, %d)", 101+n, 3+n), fmt.Sprint(write, " WHERE id = ", 101+n)
	}
}

// TestRefreshedRowIsNoChange has a statement leave the rows that it has refreshed. No consumer of changes may see them again.
func TestRefreshedRowIsNoChange(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, g int, n int DEFAULT 0, off bool DEFAULT false); CREATE PUBLICATION p FOR TABLE t")
		mustExec(t, conn, "SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
		f := follow(t, p.connect(addr), "all")
		for _, write := range []string{"UPDATE t SET off = true", "DELETE FROM t", "UPDATE t SET n = 10"} {
			mustExec(t, conn, "DELETE FROM t")
			mustExec(t, conn, "INSERT INTO t (id, g) SELECT id, id % 3 FROM generate_series(1, 30) id")
			outrun(t, p, addr, "UPDATE t SET n = n + 1"+newestOfGroups, changeNewRow(write))
			for change := range strings.SplitSeq(f.read(nil), "; ") {
				if words := strings.Fields(change); words[0] == "update" && words[2] == words[3] {
					t.Errorf("beside %s, the stream has %s", write, change)
				}
			}
			f.compare(conn, "t", "id, g, n, off")
			wantText(t, conn, `SELECT count(*) - count(DISTINCT data) FROM pg_logical_slot_get_changes('s', NULL, NULL)
				WHERE data LIKE '%UPDATE%'`, "0")
		}
	})
}

// TestRefreshedRowIsNoChangeBesideDDL refreshes rows of a table without a key, in a transaction that also runs DDL.
func TestRefreshedRowIsNoChangeBesideDDL(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, "CREATE TABLE t (id int, g int, n int DEFAULT 0, off bool DEFAULT false)")
		f := follow(t, p.connect(addr), "all")
		for _, ddl := range []string{"CREATE TABLE other (id int)", "ALTER TABLE other ADD r float8 DEFAULT random()", "COMMENT ON TABLE t IS 'a'"} {
			mustExec(t, conn, "DELETE FROM t")
			mustExec(t, conn, "INSERT INTO t (id, g) SELECT id, id % 3 FROM generate_series(1, 30) id")
			update := "BEGIN; UPDATE t SET n = n + 1" + newestOfGroups + "; " + ddl + "; COMMIT"
			if waits := outrun(t, p, addr, update, changeNewRow("UPDATE t SET off = true")); waits > rankingWaitsMax(p) {
				t.Errorf("%s: %d runs have waited", ddl, waits)
			}
			for change := range strings.SplitSeq(f.read(nil), "; ") {
				if words := strings.Fields(change); words[0] == "update" && words[2] == words[3] {
					t.Errorf("beside %s, the stream has %s", ddl, change)
				}
			}
			f.compare(conn, "t", "id, g, n, off")
		}
		// A backfill also writes moved versions, which equal their predecessors where it fills in NULL.
		mustExec(t, conn, "ALTER TABLE t ADD r float8 DEFAULT nullif(floor(random()), 0)")
		if got, want := fmt.Sprint(strings.Count(f.read(nil), "update t ")), textOf(t, conn, "SELECT count(*) FROM t"); got != want {
			t.Errorf("the stream has %s updates for a backfill of %s rows", got, want)
		}
	})
}

// TestRefreshedRowFailsSerializableReader records a documented limit: validation cannot tell a refreshed row from a changed one.
func TestRefreshedRowFailsSerializableReader(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn, reader := p.connect(addr), p.connect(addr)
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, g int, n int DEFAULT 0, off bool DEFAULT false); CREATE TABLE log (n int)")
		mustExec(t, conn, "INSERT INTO t (id, g) SELECT id, id % 3 FROM generate_series(1, 30) id")
		var bulk *pgx.Conn
		connect := func() *pgx.Conn {
			c := p.connect(addr)
			bulk = cmp.Or(bulk, c) // outrunOn runs the statement in its first session
			return c
		}
		waits := outrunOn(t, connect, "BEGIN; UPDATE t SET n = n + 1"+newestOfGroups, changeNewRow("UPDATE t SET off = true"))
		mustExec(t, reader, "BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO log VALUES (1)")
		read := fmt.Sprint("SELECT t::text FROM t WHERE id = ", 100+waits)
		before := textOf(t, reader, read)
		mustExec(t, bulk, "COMMIT")
		wantText(t, conn, read, before)
		_, err := reader.Exec(t.Context(), "COMMIT")
		if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != "40001" {
			t.Errorf("got %v, want 40001", err)
		}
	})
}

// TestKeptSnapshotCascades deletes parents at a kept snapshot. Their children are newer than that.
func TestKeptSnapshotCascades(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, `CREATE TABLE t (id int PRIMARY KEY, g int, n int DEFAULT 0, off bool DEFAULT false); CREATE INDEX ON t (n);
			CREATE TABLE child (id serial PRIMARY KEY, parent int REFERENCES t ON DELETE CASCADE); CREATE INDEX ON child (parent)`)
		for _, set := range []string{"n = 1", "off = true"} {
			mustExec(t, conn, "DELETE FROM t; INSERT INTO t (id, g) SELECT id, id % 3 FROM generate_series(1, 30) id")
			waits := outrun(t, p, addr, "DELETE FROM t"+newestOfGroups, func(n int) (string, string) {
				commits, locks := changeNewRow("UPDATE t SET " + set)(n)
				return commits, fmt.Sprintf("%s; INSERT INTO child (parent) VALUES (%d)", locks, 101+n)
			})
			if waits > rankingWaitsMax(p) {
				t.Errorf("%s: %d runs have waited", set, waits)
			}
			wantText(t, conn, "SELECT count(*) FROM t WHERE id <= 30 OR id <= 102 AND NOT off", "27")
			wantText(t, conn, "SELECT count(*) FROM child FULL JOIN t ON parent = t.id WHERE t.id IS NULL OR t.id > 100 AND parent IS NULL", "0")
			wantText(t, conn, "SELECT concat(array_agg(c)) FROM helios.check() c WHERE result NOT IN ('equal', 'not compared')", "")
		}
	})
}

// TestKeptSnapshotInBranch refreshes inherited rows of a branch, and merges it.
func TestKeptSnapshotInBranch(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := inDatabase(t, p.connect(addr), "heliosdb")
		mustExec(t, conn, `CREATE TABLE t (id int PRIMARY KEY, g int, n int DEFAULT 0, off bool DEFAULT true); CREATE INDEX ON t (off, n);
			INSERT INTO t (id, g) SELECT id, id FROM generate_series(1, 30) id`)
		dev := createBranch(t, conn, "dev")
		writes := []string{"UPDATE t SET off = true, n = 5", "DELETE FROM t", "UPDATE t SET n = 10"}
		connect := func() *pgx.Conn { return inDatabase(t, conn, "dev") }
		waits := outrunOn(t, connect, "UPDATE t SET n = n + 1"+newestOfGroups, func(n int) (string, string) {
			return fmt.Sprint("UPDATE t SET off = false WHERE id = ", n+1), fmt.Sprint(writes[(n+2)%3], " WHERE id = ", n+1)
		})
		if waits > rankingWaitsMax(p) {
			t.Errorf("%d runs have waited", waits)
		}
		wantText(t, dev, "SELECT string_agg(n::text, ' ' ORDER BY id) FROM t WHERE id <= 2", "11 5")
		wantText(t, dev, "SELECT concat(array_agg(c)) FROM helios.check() c WHERE result NOT IN ('equal', 'not compared')", "")
		want := textOf(t, dev, allRows("t"))
		mustExec(t, conn, "CALL helios.merge_branch('dev')")
		wantText(t, conn, allRows("t"), want)
	})
}

// TestDeclinedRefreshKeepsNoLock requires that a statement locks no key that a row has left: the row's holder may move it back.
func TestDeclinedRefreshKeepsNoLock(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, g int, n int DEFAULT 0, off bool DEFAULT false)")
		mustExec(t, conn, "INSERT INTO t (id, g) SELECT id, id % 3 FROM generate_series(1, 30) id")
		outrun(t, p, addr, "BEGIN; UPDATE t SET n = n + 1"+newestOfGroups, changeNewRow("UPDATE t SET id = id * 100"))
		mustExec(t, conn, "SET lock_timeout = '2s'")
		mustExec(t, conn, "INSERT INTO t (id) SELECT id / 100 FROM t WHERE id > 10000")
	})
}

// TestRefreshAwaitsNoUniqueValue has open transactions take the unique values that the changed rows had. The statement
// changes no such value, so to wait for one could only cause a deadlock.
func TestRefreshAwaitsNoUniqueValue(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, `CREATE TABLE t (id int, g int, n int DEFAULT 0, u int DEFAULT 0, off bool DEFAULT false,
			PRIMARY KEY (g, id), UNIQUE (g, u)) WITH (helios.shard_key = 'g')`)
		mustExec(t, conn, "INSERT INTO t (id, g, u) SELECT id, id % 3, id FROM generate_series(1, 30) id")
		var takers sync.WaitGroup
		defer takers.Wait()
		outrun(t, p, addr, "SET statement_timeout = '20s'; UPDATE t SET n = n + 1"+newestOfGroups, func(n int) (string, string) {
			if n > 0 {
				taker, ended := p.connect(addr), new(atomic.Bool)
				waits := fmt.Sprintf("SELECT cardinality(pg_blocking_pids(%d))", taker.PgConn().PID())
				takers.Go(func() {
					defer ended.Store(true)
					taker.Exec(t.Context(), fmt.Sprintf("BEGIN; INSERT INTO t (id, g) VALUES (0, %d)", 2+n)) //nolint:errcheck // outrun may skip a round
				})
				for !ended.Load() && textOf(t, conn, waits) == "0" {
					time.Sleep(5 * time.Millisecond)
				}
			}
			return changeNewRow("UPDATE t SET u = 1")(n)
		})
		wantText(t, conn, "SELECT count(*) FROM t WHERE n = 1 AND id <= 30", "3")
	})
}

// TestKeptSnapshotWhilePlacementChanges has writers change the future shard key of rows that a statement then deletes.
func TestKeptSnapshotWhilePlacementChanges(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sharded(3)
	addr := p.front.addr
	conn := p.connect(addr)
	mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, g int, k int NOT NULL DEFAULT 0, off bool DEFAULT false)")
	mustExec(t, conn, "INSERT INTO t (id, g) SELECT id, id % 3 FROM generate_series(1, 30) id")
	mustExec(t, conn, "CALL helios.alter_placement('t', $$shard_key = 'k'$$, wait => false, rows_per_second => 1)")
	awaitText(t, conn, "SELECT count(*) FROM helios.placement_changes c WHERE c::text LIKE '%copying%'", "1")
	outrun(t, p, addr, "DELETE FROM t"+newestOfGroups, changeNewRow("UPDATE t SET k = id"))
	want := textOf(t, conn, allRows("t"))
	mustExec(t, conn, "CALL helios.placement_resume('t', 1000)")
	awaitText(t, conn, "SELECT count(*) FROM helios.placement_changes", "0")
	wantText(t, conn, "SELECT reloptions::text LIKE '%shard_key=k%' FROM pg_class WHERE relname = 't'", "true")
	wantText(t, conn, allRows("t"), want)
}
