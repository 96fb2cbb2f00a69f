package node

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// hopeless is the number of waits after which outrun takes no further lock.
const hopeless = 10

// outrun runs a statement beside a writer that always has one of its rows locked, and commits only once the statement
// waits for it. Before that, it runs the next round's two statements: one that commits, and one that takes the next lock.
// outrun returns how often the statement has waited, which is at most once in each run.
func outrun(t *testing.T, p *pair, addr, statement string, round func(n int) (commits, locks string)) (waits int) {
	t.Helper()
	return outrunOn(t, func() *pgx.Conn { return p.connect(addr) }, statement, round)
}

// outrunOn is outrun with the sessions that connect opens.
func outrunOn(t *testing.T, connect func() *pgx.Conn, statement string, round func(n int) (commits, locks string)) (waits int) {
	t.Helper()
	bulk, admin, writers := connect(), connect(), [2]*pgx.Conn{connect(), connect()}
	done := make(chan error, 1)
	// A router may start another attempt between a round's two statements, which then has the row. The writer cannot wait
	// for that attempt, because it waits for the other writer. So it goes on to the next round.
	rounds := 0
	begin := func(writer int) {
		for {
			commits, locks := round(rounds)
			rounds++
			mustExec(t, admin, commits)
			_, err := writers[writer%2].Exec(t.Context(), "BEGIN; SET LOCAL lock_timeout = '2s'; "+locks)
			if err == nil {
				return
			} else if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != "55P03" || rounds > 2*hopeless {
				t.Fatalf("%s: %v", locks, err)
			}
			mustExec(t, writers[writer%2], "ROLLBACK")
		}
	}
	begin(0)
	go func() { _, err := bulk.Exec(t.Context(), statement); done <- err }()
	for {
		blocker := writers[waits%2]
		select {
		case err := <-done:
			if mustExec(t, blocker, "COMMIT"); err != nil {
				t.Fatalf("%s: %v", statement, err)
			}
			return waits
		case <-time.After(20 * time.Millisecond):
		}
		if textOf(t, admin, fmt.Sprintf("SELECT %d = ANY (pg_blocking_pids(%d))", blocker.PgConn().PID(), bulk.PgConn().PID())) != "true" {
			continue
		}
		if waits++; waits < hopeless {
			begin(waits)
		} else {
			mustExec(t, writers[waits%2], "BEGIN")
		}
		mustExec(t, blocker, "COMMIT")
	}
}

// TestBulkStatementsEnd has each run of a statement meet a row that is newer than the run before, and changes under it.
func TestBulkStatementsEnd(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn, most := p.connect(addr), 2
		if p.front != nil {
			most = 4 // a router's first two attempts may be too quick to hold their rows
		}
		mustExec(t, conn, `CREATE TABLE tenant (id int PRIMARY KEY); INSERT INTO tenant VALUES (1); CREATE TABLE fired (id int);
			CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO fired VALUES (NEW.id); RETURN NEW; END $$`)
		const bumped = "SELECT count(*) FROM t WHERE id <= 100 AND n = 1"
		for _, c := range []struct{ prepare, statement, check string }{
			{"", "UPDATE t SET n = n + 1", bumped},
			{"", "BEGIN; UPDATE t SET n = n + 1 WHERE id = 0; UPDATE t SET n = n + 1; COMMIT", bumped},
			{"", "DO $$ BEGIN UPDATE t SET n = n + 1; END $$", bumped},
			{"", "UPDATE t SET n = n + 1 FROM tenant WHERE tenant.id = t.tenant", bumped},
			{"", "UPDATE t SET n = n + 1 WHERE tenant = (SELECT max(id) FROM tenant)", bumped},
			{"", "UPDATE t SET n = n + 1 WHERE tenant IN (SELECT id FROM tenant ORDER BY id LIMIT 1)", bumped},
			{"CREATE UNIQUE INDEX ON t (u)", "UPDATE t SET n = n + 1, u = id", bumped},
			{"", "DELETE FROM t USING tenant WHERE tenant.id = t.tenant", "SELECT 100 - count(*) FROM t WHERE id <= 100"},
			{"", "DELETE FROM t WHERE id IN (SELECT id FROM t FOR UPDATE)", "SELECT 100 - count(*) FROM t WHERE id <= 100"},
			{"", "UPDATE t SET n = n + 1 WHERE id + 0 IN (SELECT id FROM t FOR UPDATE)", bumped},
			{"", "SELECT id FROM t FOR UPDATE", "SELECT count(*) FROM t WHERE id <= 100"},
			{"", "INSERT INTO fired SELECT id FROM t FOR SHARE", "SELECT count(*) FROM fired WHERE id <= 100"},
			{"", "WITH gone AS (DELETE FROM t) SELECT 1", "SELECT 100 - count(*) FROM t WHERE id <= 100"},
			{"", "WITH gone AS (DELETE FROM t RETURNING id) INSERT INTO fired SELECT id FROM gone", "SELECT count(*) FROM fired WHERE id <= 100"},
			{
				"CREATE TRIGGER note BEFORE UPDATE OF n ON t FOR EACH ROW EXECUTE FUNCTION note()", "UPDATE t SET n = n + 1",
				"SELECT count(*) FROM fired JOIN t USING (id) WHERE id <= 100 AND n = 1",
			},
		} {
			for _, write := range []string{"UPDATE t SET done = true WHERE id = %d", "DELETE FROM t WHERE id = %d", "UPDATE t SET id = id * 9 WHERE id = %d"} {
				mustExec(t, conn, `DROP TABLE IF EXISTS t; DELETE FROM fired;
					CREATE TABLE t (id int PRIMARY KEY, tenant int DEFAULT 1, n int DEFAULT 0, u int, done bool);
					INSERT INTO t (id) SELECT generate_series(1, 100); `+c.prepare)
				waits := outrun(t, p, addr, c.statement, func(n int) (string, string) {
					return fmt.Sprintf("INSERT INTO t (id) VALUES (%d)", 101+n), fmt.Sprintf(write, 101+n)
				})
				if waits < 2 || waits > most {
					t.Errorf("%s beside %s: %d runs have waited, want 2 to %d", c.statement, write, waits, most)
				}
				wantText(t, conn, c.check, "100")
			}
		}
	})
}

// TestBulkStatementsFollowMovedRows moves a row under each of a statement's first runs. None may take it for a new one.
func TestBulkStatementsFollowMovedRows(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, "CREATE TABLE one (id int PRIMARY KEY); INSERT INTO one VALUES (1)")
		const slow = "(tag > 1 OR pg_sleep(0.05 * tag) IS NOT NULL)"
		const columns = "CREATE TABLE t (id int, home int NOT NULL, tag int, n int, "
		for _, c := range [][2]string{
			{columns + "PRIMARY KEY (id))", "id = id + 1000"},
			{columns + "PRIMARY KEY (id)) WITH (helios.shard_key = 'home')", "home = home + 1000"},
			{columns + "x int)", "id = id + 1000"},
			{columns + `PRIMARY KEY (id, home)) PARTITION BY LIST (home); CREATE TABLE rest PARTITION OF t DEFAULT;
				CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1001, 3001, 5001)`, "home = home + 1000"},
		} {
			for _, statement := range []string{"UPDATE t SET n = n + 1 WHERE " + slow, "UPDATE t SET n = n + 1 FROM one WHERE one.id = sign(tag) AND " + slow} {
				mustExec(t, conn, "DROP TABLE IF EXISTS t; "+c[0])
				mustExec(t, conn, "INSERT INTO t SELECT g, g, g, 0 FROM generate_series(1, 50) g")
				chase(t, p, addr, statement, "UPDATE t SET "+c[1]+" WHERE tag = 1")
				wantText(t, conn, "SELECT count(*) FROM t WHERE n = 1", "50")
			}
		}
	})
}

// TestBulkUpdateBesideEmbeddings has a worker move each new row of a table that is placed by vector to another cell,
// and then one row again and again.
func TestBulkUpdateBesideEmbeddings(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(3)
	mustExec(t, conn, `CREATE EXTENSION vector;
		CREATE TABLE t (id int PRIMARY KEY, n int DEFAULT 0, v vector(2)) WITH (helios.strategy = 'vector', helios.shard_key = 'v', helios.num_centroids = 6)`)
	mustExec(t, conn, "INSERT INTO t (id, v) SELECT g, ARRAY[sin(g), cos(g)] FROM generate_series(1, 1200) g")
	mustExec(t, conn, "CALL helios.train('t')")
	wantText(t, conn, "SELECT count(DISTINCT helios_slot) > 1 FROM t", "true")
	waits := outrun(t, p, p.front.addr, "UPDATE t SET n = n + 1", func(n int) (string, string) {
		return fmt.Sprintf("INSERT INTO t (id, v) VALUES (%d, '[1,0]')", 2000+n), fmt.Sprint("UPDATE t SET v = '[-1,0]' WHERE id = ", 2000+n)
	})
	if waits < 2 || waits > 4 {
		t.Errorf("%d runs have waited, want 2 to 4", waits)
	}
	chase(t, p, p.front.addr, "UPDATE t SET n = n + 1 WHERE id > 1 OR pg_sleep(0.05 * id) IS NOT NULL", "UPDATE t SET v = v * '[-1,-1]' WHERE id = 1")
	wantText(t, conn, "SELECT count(*) FROM t WHERE id <= 1200 AND n = 2", "1200")
}

// chase runs a statement while another session moves one row again and again. The statement sleeps as it reads the
// row, so the next move usually takes its lock between the statement's snapshot and the statement's lock.
func chase(t *testing.T, p *pair, addr, statement, move string) {
	t.Helper()
	bulk, mover, admin := p.connect(addr), p.connect(addr), p.connect(addr)
	mustExec(t, mover, "BEGIN; "+move)
	done := make(chan error, 1)
	go func() { _, err := bulk.Exec(t.Context(), statement); done <- err }()
	blocks := fmt.Sprintf("SELECT %d = ANY (pg_blocking_pids(%d))", mover.PgConn().PID(), bulk.PgConn().PID())
	for moves := 0; ; {
		select {
		case err := <-done:
			if mustExec(t, mover, "COMMIT"); err != nil {
				t.Fatalf("%s: %v", statement, err)
			}
			return
		case <-time.After(10 * time.Millisecond):
		}
		if textOf(t, admin, blocks) != "true" {
			continue
		}
		if mustExec(t, mover, "COMMIT; BEGIN"); moves < 4 {
			mustExec(t, mover, move) // if it comes late, it waits for the statement's end
		}
		moves++
	}
}

// TestBulkStatementsFollowTheirChoice has each run of a statement choose other rows than the run before, by another
// table. A writer changes one of them under each run, and the statement must still change all rows of one choice.
func TestBulkStatementsFollowTheirChoice(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, `CREATE TABLE t (id int PRIMARY KEY, n int DEFAULT 0, done bool); INSERT INTO t (id) SELECT generate_series(0, 29);
			CREATE TABLE choice (id int); INSERT INTO choice VALUES (0)`)
		for _, c := range [][2]string{
			{"WHERE id = (SELECT max(id) * 2 FROM choice)", "1"},
			{"WHERE id / 2 = (SELECT id FROM choice)", "2"},
			{"WHERE id IN (SELECT id * 2 FROM choice)", "1"},
			{"WHERE id / 2 IN (SELECT id FROM choice WHERE random() < 2)", "2"},
			{"FROM choice WHERE t.id = choice.id * 2", "1"},
		} {
			mustExec(t, conn, "UPDATE t SET n = 0")
			outrun(t, p, addr, "UPDATE t SET n = n + 1 "+c[0], func(n int) (string, string) {
				return fmt.Sprint("UPDATE choice SET id = ", n), fmt.Sprint("UPDATE t SET done = true WHERE id = ", 2*n)
			})
			if got := textOf(t, conn, "SELECT count(*) FROM t WHERE n = 1"); got != c[1] {
				t.Errorf("%s: %s rows have changed, want %s", c[0], got, c[1])
			}
		}
	})
}

// TestBulkUpdateFollowsRowBackToItsPartition has a row leave its partition under the holding run and return before the
// next, under which it changes again.
func TestBulkUpdateFollowsRowBackToItsPartition(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	addr := p.alone()
	bulk, mover, locker, admin := p.connect(addr), p.connect(addr), p.connect(addr), p.connect(addr)
	mustExec(t, admin, `CREATE TABLE t (id int, home int, n int DEFAULT 0, done bool, PRIMARY KEY (id, home)) PARTITION BY LIST (home);
		CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1); CREATE TABLE t2 PARTITION OF t FOR VALUES IN (2);
		INSERT INTO t VALUES (1, 1), (2, 2)`)
	blocks := func(blocker *pgx.Conn) {
		t.Helper()
		asked := fmt.Sprintf("SELECT %d = ANY (pg_blocking_pids(%d))", blocker.PgConn().PID(), bulk.PgConn().PID())
		for limit := time.Now().Add(time.Minute); textOf(t, admin, asked) != "true"; time.Sleep(10 * time.Millisecond) {
			if time.Now().After(limit) {
				t.Fatal("the statement does not wait")
			}
		}
	}
	mustExec(t, mover, "BEGIN; UPDATE t SET home = 2 WHERE id = 1")
	mustExec(t, locker, "BEGIN; SELECT FROM t WHERE id = 2 FOR UPDATE")
	done := make(chan error, 1)
	go func() { _, err := bulk.Exec(t.Context(), "UPDATE t SET n = n + 1"); done <- err }()
	blocks(mover)
	mustExec(t, mover, "COMMIT")
	blocks(locker)
	mustExec(t, mover, "UPDATE t SET home = 1 WHERE id = 1")
	mustExec(t, mover, "BEGIN; UPDATE t SET done = true WHERE id = 1")
	mustExec(t, locker, "COMMIT")
	blocks(mover)
	mustExec(t, mover, "COMMIT")
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	wantText(t, admin, "SELECT count(*) FROM t WHERE n = 1", "2")
}

// TestBulkStatementsApplyAWholeChoice has the run after a holding one choose other rows, of which one changes under it.
func TestBulkStatementsApplyAWholeChoice(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, `CREATE TABLE t (id int PRIMARY KEY, n int DEFAULT 0, done bool); INSERT INTO t (id) SELECT generate_series(0, 59);
			CREATE TABLE choice (id int); INSERT INTO choice VALUES (0)`)
		for _, rest := range []string{
			"FROM choice WHERE t.id / 4 = choice.id", "WHERE id / 4 IN (SELECT id FROM choice)",
			"WHERE EXISTS (SELECT FROM choice WHERE choice.id = t.id / 4)", "WHERE id / 4 = (SELECT id FROM choice LIMIT 1)",
		} {
			mustExec(t, conn, "UPDATE t SET n = 0")
			outrun(t, p, addr, "UPDATE t SET n = n + 1 "+rest, func(n int) (string, string) {
				return fmt.Sprint("UPDATE choice SET id = ", n), fmt.Sprint("UPDATE t SET done = true WHERE id = ", 4*n)
			})
			if got := textOf(t, conn, "SELECT count(*) || ' of ' || count(DISTINCT id / 4) FROM t WHERE n = 1"); got != "4 of 1" {
				t.Errorf("%s: has changed %s choices", rest, got)
			}
		}
	})
}

// TestOtherStatementsEnd has a writer change another of a statement's rows whenever that waits. It may wait for each of
// them, but must not start over for each.
func TestOtherStatementsEnd(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, "CREATE TABLE tenant (id int PRIMARY KEY)")
		const upsert = "INSERT INTO t (id, u) SELECT g, g FROM generate_series(1, 45) g WHERE g NOT IN (SELECT id FROM tenant) ON CONFLICT "
		for _, c := range [][2]string{
			{"", "MERGE INTO t USING generate_series(1, 40) g ON id = g WHEN MATCHED THEN UPDATE SET n = n + 1 WHEN NOT MATCHED THEN INSERT VALUES (g)"},
			{"", "UPDATE t SET n = n + 1 WHERE id IN (SELECT id FROM t ORDER BY id LIMIT 40)"},
			{"", "UPDATE t SET n = n + 1 WHERE tenant = (SELECT min(tenant) FROM t)"},
			{"", "WITH gone AS (DELETE FROM tenant) UPDATE t SET n = n + 1"},
			{"WITH (helios.strategy = 'reference')", "UPDATE t SET n = n + 1"},
			{"", "UPDATE t SET n = n + 1 WHERE id IN (SELECT id FROM t ORDER BY id LIMIT 40 FOR UPDATE)"},
			{"", "WITH old AS (SELECT id, n FROM t FOR UPDATE) UPDATE t SET n = old.n + 1 FROM old WHERE old.id = t.id"},
			{"", upsert + "(id) DO UPDATE SET n = t.n + 1"},
			{"", upsert + "(id) DO UPDATE SET n = t.n + (SELECT count(*) + 1 FROM tenant)"},
			{"; CREATE UNIQUE INDEX ON t (u)", upsert + "(u) DO UPDATE SET n = t.n + 1"},
			{"WITH (helios.strategy = 'reference')", upsert + "(id) DO UPDATE SET n = t.n + 1"},
		} {
			mustExec(t, conn, `DROP TABLE IF EXISTS t;
				CREATE TABLE t (id int PRIMARY KEY, tenant int DEFAULT 1, n int DEFAULT 0, u int, done bool) `+c[0])
			mustExec(t, conn, "INSERT INTO t (id, u) SELECT g, g FROM generate_series(1, 40) g")
			before := restartsOf(p)
			besideRowWriters(t, p, addr, c[1], 10)
			if got := restartsOf(p) - before; got < 1 || got > 3 {
				t.Errorf("%s %s: %d restarts, want 1 to 3", c[0], c[1], got)
			}
			wantText(t, conn, "SELECT count(*) || ' ' || count(done) FROM t WHERE n = 1", "40 10")
		}
	})
}

// besideRowWriters runs a statement beside transactions that have each changed one row of t, and that commit one at a time,
// once the statement waits for them.
func besideRowWriters(t *testing.T, p *pair, addr, statement string, count int) {
	t.Helper()
	bulk, admin, writers := p.connect(addr), p.connect(addr), map[string]*pgx.Conn{}
	for id := range count {
		w := p.connect(addr)
		mustExec(t, w, fmt.Sprint("BEGIN; UPDATE t SET done = true WHERE id = ", id+1))
		writers[fmt.Sprint(w.PgConn().PID())] = w
	}
	done := make(chan error, 1)
	go func() { _, err := bulk.Exec(t.Context(), statement); done <- err }()
	for {
		select {
		case err := <-done:
			if err != nil || len(writers) > 0 {
				t.Fatalf("%s: %v, beside %d writers", statement, err, len(writers))
			}
			return
		case <-time.After(20 * time.Millisecond):
		}
		blocker := textOf(t, admin, fmt.Sprintf("SELECT coalesce((pg_blocking_pids(%d))[1], 0)", bulk.PgConn().PID()))
		if w := writers[blocker]; w != nil {
			mustExec(t, w, "COMMIT")
			delete(writers, blocker)
		}
	}
}

// TestLimitTakesAllItsRows has each run of a statement choose a new row of its own table, which changes under it.
func TestLimitTakesAllItsRows(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		for _, rest := range []string{
			"WHERE id IN (SELECT id FROM t ORDER BY id DESC LIMIT 3)", "WHERE id > (SELECT max(id) - 3 FROM t)",
			"FROM (SELECT id FROM t ORDER BY id DESC LIMIT 3) last WHERE last.id = t.id",
		} {
			mustExec(t, conn, `DROP TABLE IF EXISTS t; CREATE TABLE t (id int PRIMARY KEY, n int DEFAULT 0, done bool);
				INSERT INTO t (id) SELECT generate_series(1, 100)`)
			outrun(t, p, addr, "UPDATE t SET n = n + 1 "+rest, func(n int) (string, string) {
				return fmt.Sprintf("INSERT INTO t (id) VALUES (%d)", 101+n), fmt.Sprint("UPDATE t SET done = true WHERE id = ", 101+n)
			})
			wantText(t, conn, "SELECT count(*) FROM t WHERE n = 1", "3")
		}
	})
}

// TestNewRowsDisplaceHeldOnes has each run of a statement choose the newest row of a group in the place of the one that
// it holds. That row changes under it, and the statement must still change one row of each group.
func TestNewRowsDisplaceHeldOnes(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		const update = "UPDATE t SET n = t.n + 1 "
		for _, statement := range []string{
			update + "WHERE id = (SELECT max(id) FROM t peer WHERE peer.g = t.g)",
			update + "WHERE id IN (SELECT max(id) FROM t GROUP BY g)",
			update + "WHERE id IN (SELECT DISTINCT ON (g) id FROM t ORDER BY g, id DESC)",
			update + "WHERE NOT EXISTS (SELECT FROM t peer WHERE peer.g = t.g AND peer.id > t.id)",
			update + "FROM (SELECT id, rank() OVER (PARTITION BY g ORDER BY id DESC) FROM t) r WHERE r.id = t.id AND rank = 1",
			update + "WHERE id NOT IN (SELECT a.id FROM t a JOIN t b ON a.g = b.g AND a.id < b.id)",
			update + "WHERE id >= ALL (SELECT id FROM t peer WHERE peer.g = t.g)",
			update + "FROM t a LEFT JOIN t b ON a.g = b.g AND a.id < b.id WHERE a.id = t.id AND b.id IS NULL",
			update + "WHERE id IN (SELECT id FROM t EXCEPT SELECT a.id FROM t a JOIN t b ON a.g = b.g AND a.id < b.id)",
			"WITH every AS MATERIALIZED (SELECT id, g FROM t) " + update + "WHERE id IN (SELECT max(id) FROM every GROUP BY g)",
		} {
			mustExec(t, conn, `DROP TABLE IF EXISTS t; CREATE TABLE t (id int PRIMARY KEY, g int, n int DEFAULT 0, done bool);
				INSERT INTO t SELECT id, id % 3 FROM generate_series(1, 30) id`)
			waits := outrun(t, p, addr, statement, func(n int) (string, string) {
				return fmt.Sprintf("INSERT INTO t VALUES (%d, 0)", 101+n), fmt.Sprint("UPDATE t SET done = true WHERE id = ", 101+n)
			})
			if waits > rankingWaitsMax(p) {
				t.Errorf("%s: %d runs have waited", statement, waits)
			}
			if got := textOf(t, conn, "SELECT string_agg(g::text, ' ' ORDER BY g) FROM t WHERE n = 1"); got != "0 1 2" {
				t.Errorf("%s: has changed rows of the groups %s", statement, got)
			}
		}
	})
}

// TestRedirectedStatementChangesOneRow has another table direct each run of a statement to a row that is newer than the
// run before, and changes under it. The statement must change one row of each choice, as PostgreSQL does.
func TestRedirectedStatementChangesOneRow(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		for _, statement := range []string{
			"UPDATE t SET n = n + 1 FROM choice WHERE t.id = choice.id",
			"UPDATE t SET n = n + 1 WHERE id IN (SELECT id FROM choice)",
			"UPDATE t SET n = n + 1 WHERE id = (SELECT max(id) FROM choice) OR id = 0",
			"WITH changed AS (UPDATE t SET n = n + 1 FROM choice WHERE t.id = choice.id RETURNING t.id) INSERT INTO done SELECT id FROM changed",
		} {
			mustExec(t, conn, `DROP TABLE IF EXISTS t, choice, done; CREATE TABLE t (id int PRIMARY KEY, n int DEFAULT 0, done bool);
				CREATE TABLE choice (name text, id int); CREATE TABLE done (id int);
				INSERT INTO t VALUES (0); INSERT INTO choice VALUES ('first', 0), ('latest', 0)`)
			waits := outrun(t, p, addr, statement, func(n int) (string, string) {
				return fmt.Sprintf("INSERT INTO t VALUES (%d); UPDATE choice SET id = %[1]d WHERE name = 'latest'", n+1),
					fmt.Sprint("UPDATE t SET done = true WHERE id = ", n+1)
			})
			if waits > rankingWaitsMax(p) {
				t.Errorf("%s: %d runs have waited", statement, waits)
			}
			if got := textOf(t, conn, "SELECT count(*) FROM t WHERE n = 1"); got != "2" {
				t.Errorf("%s: has changed %s rows, want 2", statement, got)
			}
		}
	})
}

// TestLargeStatementsEnd has more rows than a shard prefetches or keeps in its lock table. In the join, each changed row
// ceases to qualify, which must not count as the loss of a held row.
func TestLargeStatementsEnd(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, `CREATE TABLE t (id int PRIMARY KEY, tenant int DEFAULT 1, n int DEFAULT 0, done bool);
			CREATE TABLE tenant (id int PRIMARY KEY); INSERT INTO tenant VALUES (1); INSERT INTO t (id) SELECT generate_series(1, 9000)`)
		for i, statement := range []string{
			"SELECT id FROM t ORDER BY id FOR UPDATE",
			"UPDATE t SET n = n + 1 FROM tenant WHERE tenant.id = t.tenant AND done IS NULL",
		} {
			first := 10_000 + 100*i
			waits := outrun(t, p, addr, statement, func(n int) (string, string) {
				return fmt.Sprintf("INSERT INTO t (id) VALUES (%d)", first+n), fmt.Sprint("UPDATE t SET done = true WHERE id = ", first+n)
			})
			if waits > 4 {
				t.Errorf("%s: %d runs have waited", statement, waits)
			}
		}
		wantText(t, conn, "SELECT count(*) FROM t WHERE n = 1 AND id <= 9000", "9000")
	})
}

// TestLockingClauseKeepsItsLimit has the first row change under a statement, which must not lock the others.
func TestLockingClauseKeepsItsLimit(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, done bool); INSERT INTO t SELECT generate_series(1, 40)")
		besideRowWriters(t, p, addr, "BEGIN; SELECT FROM t ORDER BY id LIMIT 5 FOR UPDATE", 5)
		wantText(t, conn, "SELECT count(*) FROM (SELECT FROM t FOR UPDATE SKIP LOCKED) free", "35")
	})
}

// TestOutdatedRunsLeaveNoTrace has rows change under statements that lock the wrong job, or fail, in a run that passes
// outdated rows on or leaves them out.
func TestOutdatedRunsLeaveNoTrace(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, `CREATE TABLE t (id int PRIMARY KEY, n int, done bool); CREATE TABLE log (n int);
			CREATE VIEW checked AS SELECT n FROM log WHERE n = 5 WITH CHECK OPTION; CREATE ROLE worker; GRANT ALL ON t, log TO worker;
			ALTER TABLE log ENABLE ROW LEVEL SECURITY; CREATE POLICY whole ON log USING (n = 5)`)
		const (
			upsert = "WITH up AS (INSERT INTO t SELECT generate_series(1, 5) ON CONFLICT (id) DO UPDATE SET n = 1 RETURNING id) "
			logged = "SELECT sum(n)::int FROM log"
		)
		for _, c := range [][3]string{
			{
				"SELECT pg_advisory_lock(id) FROM (SELECT id FROM t WHERE done IS NULL ORDER BY id LIMIT 1 FOR UPDATE) job",
				"SELECT string_agg(g::text, ' ') FROM generate_series(1, 6) g WHERE NOT pg_try_advisory_xact_lock(g)", "6",
			},
			{"INSERT INTO log SELECT (SELECT id FROM t WHERE done IS NULL FOR UPDATE)", logged, "6"},
			{upsert + "SELECT 1 / (count(*) / 5) FROM up", "SELECT sum(n)::int FROM t", "5"},
			{upsert + ", note AS (INSERT INTO log SELECT 1 / (count(*) / 5) FROM up) SELECT 1", logged, "1"},
			{upsert + "INSERT INTO checked SELECT count(*) FROM up", logged, "5"},
			{"SET ROLE worker; " + upsert + "INSERT INTO log SELECT count(*) FROM up", logged, "5"},
		} {
			mustExec(t, conn, "DELETE FROM log; DELETE FROM t; INSERT INTO t SELECT generate_series(1, 6)")
			besideRowWriters(t, p, addr, c[0], 5)
			wantText(t, conn, c[1], c[2])
		}
	})
}

// TestOlderRowsHideNoDisplacedOne has another table redirect each run of a statement to a new row, which changes under it.
// That table also selects one more of the older rows for each run, or the same one once more.
func TestOlderRowsHideNoDisplacedOne(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		const update, updated = "UPDATE t SET n = n + 1 FROM choice WHERE t.id = choice.id", "SELECT count(*) FROM t WHERE id < 100 AND n = 1"
		for _, c := range []struct{ statement, older, check string }{
			{update, "(SELECT 100 + count(*) FROM choice)", updated},
			{update + " AND n = 0", "(SELECT 100 + count(*) FROM choice)", updated},
			{"INSERT INTO done SELECT id FROM t JOIN choice USING (id) FOR UPDATE OF t", "100", "SELECT count(*) FROM done WHERE id < 100"},
		} {
			mustExec(t, conn, `DROP TABLE IF EXISTS t, choice, done; CREATE TABLE t (id int PRIMARY KEY, n int DEFAULT 0, done bool);
				CREATE TABLE choice (name text, id int); CREATE TABLE done (id int);
				INSERT INTO t SELECT generate_series(100, 130); INSERT INTO choice VALUES ('latest', 0)`)
			outrun(t, p, addr, c.statement, func(n int) (string, string) {
				const redirect = "INSERT INTO t VALUES (%d); UPDATE choice SET id = %[1]d WHERE name = 'latest'; INSERT INTO choice VALUES ('', %s)"
				return fmt.Sprintf(redirect, n, c.older), fmt.Sprint("UPDATE t SET done = true WHERE id = ", n)
			})
			if got := textOf(t, conn, c.check); got != "1" {
				t.Errorf("%s: has taken %s of the latest rows, want 1", c.statement, got)
			}
		}
	})
}

func restartsOf(p *pair) int64 {
	if p.front != nil {
		return p.front.router.Stats().Restarts
	}
	return p.server.shard.Stats().Restarts
}
