package node

import (
	"fmt"
	"testing"
)

// rerunRoutines are routines for statements on t. All but touch and checked run statements of their own.
const rerunRoutines = `CREATE TABLE tenant (id int PRIMARY KEY); INSERT INTO tenant VALUES (1); CREATE TABLE fired (id int);
	CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.at := now(); RETURN NEW; END $$;
	CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO fired VALUES (NEW.id); RETURN NEW; END $$;
	CREATE FUNCTION note(id int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN INSERT INTO fired VALUES (id); RETURN 1; END $$;
	CREATE FUNCTION known(wanted int) RETURNS bool STABLE LANGUAGE plpgsql AS $$
		BEGIN RETURN EXISTS (SELECT FROM tenant WHERE id = wanted); END $$;
	CREATE FUNCTION checked(id int, done bool) RETURNS int LANGUAGE plpgsql AS $$
		BEGIN IF id <= 12 AND done IS NULL THEN RAISE 'row % is outdated', id; END IF; RETURN id; END $$`

const rerunTable = `DROP TABLE IF EXISTS t; DELETE FROM fired;
	CREATE TABLE t (id int PRIMARY KEY, tenant int DEFAULT 1, n int DEFAULT 0, done bool, at timestamptz);
	INSERT INTO t (id) SELECT generate_series(1, 40);`

// TestStatementsWithRoutinesEnd has a writer change another of a statement's rows whenever that waits. Its routines must
// take effect once for each row.
func TestStatementsWithRoutinesEnd(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, rerunRoutines)
		const (
			upsert  = "INSERT INTO t (id) SELECT generate_series(1, 45) ON CONFLICT (id) DO UPDATE SET n = t.n + "
			trigger = "CREATE TRIGGER x %s ON t FOR EACH %s EXECUTE FUNCTION %s()"
		)
		for _, c := range []struct{ prepare, statement, want string }{
			{fmt.Sprintf(trigger, "BEFORE UPDATE OF n", "ROW", "touch"), upsert + "1", "40 0"},
			{fmt.Sprintf(trigger, "BEFORE UPDATE OF n", "ROW", "audit"), upsert + "1", "40 40"},
			{fmt.Sprintf(trigger, "AFTER UPDATE OF n", "ROW", "audit"), upsert + "1", "40 40"},
			{fmt.Sprintf(trigger, "BEFORE INSERT", "ROW", "audit"), upsert + "1", "40 45"},
			{fmt.Sprintf(trigger, "BEFORE INSERT", "STATEMENT", "audit"), upsert + "1", "40 1"},
			{"", upsert + "note(t.id)", "40 40"},
			{"", "BEGIN; " + upsert + "note(t.id); COMMIT", "40 40"},
			{"", "DO $$ BEGIN " + upsert + "note(t.id); END $$", "40 40"},
			{"", "UPDATE t SET n = n + 1 WHERE known(tenant)", "40 0"},
			{"", "SELECT id FROM t WHERE known(tenant) FOR UPDATE", "0 0"},
			{"", "SELECT note(id) FROM (SELECT id FROM t FOR UPDATE) locked", "0 40"},
		} {
			mustExec(t, conn, rerunTable+c.prepare)
			before := restartsOf(p)
			besideRowWriters(t, p, addr, c.statement, 12)
			if got := restartsOf(p) - before; got < 1 || got > 3 {
				t.Errorf("%s; %s: %d restarts, want 1 to 3", c.prepare, c.statement, got)
			}
			wantText(t, conn, "SELECT count(*) || ' ' || (SELECT count(*) FROM fired) FROM t WHERE n = 1", c.want)
		}
	})
}

// TestRoutinesFailOnNoOutdatedRow has a routine refuse the versions of locked rows that writers replace.
func TestRoutinesFailOnNoOutdatedRow(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, rerunRoutines)
		const locked = " FROM (SELECT id, done FROM t FOR UPDATE) locked"
		for _, statement := range []string{"INSERT INTO fired SELECT checked(id, done)", "SELECT note(id), checked(id, done)"} {
			mustExec(t, conn, rerunTable)
			besideRowWriters(t, p, addr, statement+locked, 12)
			wantText(t, conn, "SELECT count(*) FROM fired", "40")
		}
	})
}

// TestStatementsWithRoutinesKeepTheirRows has each run of a statement meet a row that is newer than the run before, and
// changes under it. The rows of a holding run must stay locked, although the session undoes its routines.
func TestStatementsWithRoutinesKeepTheirRows(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, rerunRoutines)
		for statement, routed := range map[string]int{
			"UPDATE t SET n = n + 1 WHERE known(tenant)": 2, "SELECT id FROM t WHERE known(tenant) FOR UPDATE": 3,
		} {
			runs := 2
			if p.front != nil {
				runs = routed
			}
			mustExec(t, conn, rerunTable)
			waits := outrun(t, p, addr, statement, func(n int) (string, string) {
				if n == runs { // the last run waits
					wantText(t, conn, "SELECT count(*) FROM (SELECT FROM t WHERE id <= 40 FOR UPDATE SKIP LOCKED) free", "0")
				}
				return fmt.Sprintf("INSERT INTO t (id) VALUES (%d)", 101+n), fmt.Sprint("UPDATE t SET done = true WHERE id = ", 101+n)
			})
			if waits < 2 || waits > runs {
				t.Errorf("%s: %d runs have waited, want 2 to %d", statement, waits, runs)
			}
		}
	})
}
