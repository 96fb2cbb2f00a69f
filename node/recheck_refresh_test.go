package node

import (
	"fmt"
	"testing"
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
			waits := outrun(t, p, addr, update, func(n int) (string, string) {
				return fmt.Sprintf("INSERT INTO t (id, g) VALUES (%d, %d)", 101+n, 3+n), fmt.Sprint(c.write, " WHERE id = ", 101+n)
			})
			if c.ends && waits > rankingWaitsMax(p) {
				t.Errorf("%s: %d runs have waited", c.write, waits)
			}
			wantText(t, conn, "SELECT count(*) FROM t WHERE id > 100 AND NOT ("+c.written+") AND id < 101 + "+fmt.Sprint(waits), "0")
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
