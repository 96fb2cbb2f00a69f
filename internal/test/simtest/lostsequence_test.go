package simtest

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/ha"
)

const duplicateSerials = "SELECT count(*) - count(DISTINCT n) FROM events"

// mustRun runs a statement in another session than the scenario's. Any goroutine may call it.
func (c *scenario) mustRun(conn *pgconn.PgConn, sql string) {
	c.t.Helper()
	if _, err := query(c.t.Context(), conn, sql); err != nil {
		c.t.Errorf("%s: %v", sql, err)
	}
}

// TestHeldInsertsDrawAgain starts inserts while the primary that issued the router's block is dead. They wait
// for its successor, which lacks that block, and must all succeed with distinct values.
func TestHeldInsertsDrawAgain(t *testing.T) {
	for _, x := range []struct{ name, strategy, insert string }{
		{"plain", "hash", "INSERT INTO events VALUES (%d)"},
		{"function", "hash", "SELECT add_event(id) FROM (VALUES (%d)) v (id) WHERE EXISTS (SELECT FROM pg_class)"},
		{"relayed function", "hash", "SELECT add_event(%d)"},
		{"relayed", "auto", "WITH e AS (INSERT INTO events VALUES (%d) RETURNING n) SELECT n FROM e"},
	} {
		for _, at := range []struct{ shards, lost int }{{1, 0}, {2, 0}, {2, 1}} {
			t.Run(fmt.Sprintf("%s, shard %d of %d", x.name, at.lost+1, at.shards), func(t *testing.T) {
				play(t, at.shards, ha.Async, func(c *scenario) {
					c.run("CREATE TABLE events (id int PRIMARY KEY, n serial) WITH (helios.strategy = '"+x.strategy+"')",
						"CREATE FUNCTION add_event(id int) RETURNS void LANGUAGE plpgsql AS $$BEGIN INSERT INTO events VALUES (id); END$$")
					plan := c.run("EXPLAIN " + fmt.Sprintf(x.insert, 0))
					if strings.Contains(plan, "Helios Relay") != strings.HasPrefix(x.name, "relayed") {
						c.t.Fatalf("unexpected plan:\n%s", plan)
					}
					c.holdInserts(x.insert, c.groups[at.lost])
					c.run("INSERT INTO events SELECT generate_series(1001, 1200)")
					c.expect("SELECT count(*) FROM events WHERE id >= 100", "224")
					c.expect(duplicateSerials, "0")
				})
			})
		}
	}
}

// holdInserts runs an insert for each of 24 ids from 100 on, while a shard that loses commits has no primary.
func (c *scenario) holdInserts(insert string, lost *group) {
	var writers sync.WaitGroup
	c.loseCommits(func() {
		c.run("INSERT INTO events SELECT generate_series(1, 84)")
		for id := range 24 { // more than the rest of the block
			conn := c.session(0)
			writers.Go(func() {
				defer conn.Close(context.Background())
				time.Sleep(2 * time.Second)
				c.mustRun(conn, fmt.Sprintf(insert, 100+id))
			})
		}
	}, lost)
	writers.Wait()
}

// TestOpenTransactionWithLostValue keeps transactions open on each shard while the one with their sequence loses
// commits. The repair cannot see their rows, so they must not commit or prepare. If the other shard loses commits,
// the values stay valid, and a transaction that has only drawn one must commit.
func TestOpenTransactionWithLostValue(t *testing.T) {
	const issuer = 1 // the group that owns the slot of events_n_seq
	for lost := range 2 {
		t.Run(fmt.Sprint("shard", lost+1), func(t *testing.T) {
			play(t, 2, ha.Async, func(c *scenario) {
				c.run("CREATE TABLE events (id int PRIMARY KEY, n serial)")
				ends := map[*pgconn.PgConn]string{}
				c.loseCommits(func() {
					for id := range 8 {
						wrote, drew, prepares := c.session(0), c.session(0), c.session(0)
						c.mustRun(wrote, fmt.Sprintf("BEGIN; INSERT INTO events VALUES (%d)", id))
						c.mustRun(drew, "BEGIN; SELECT nextval('events_n_seq')")
						ends[wrote], ends[drew] = "COMMIT", fmt.Sprintf("INSERT INTO events VALUES (%d, lastval()); COMMIT", 100+id)
						c.mustRun(prepares, fmt.Sprintf("BEGIN; INSERT INTO events VALUES (%d)", 200+id))
						ends[prepares] = fmt.Sprintf("PREPARE TRANSACTION 'p%d'", id)
					}
				}, c.groups[lost])
				c.run("INSERT INTO events SELECT generate_series(1001, 1100)")
				for conn, sql := range ends {
					_, err := query(c.t.Context(), conn, sql)
					if code := codeOf(err); err != nil && code != "40001" {
						c.t.Errorf("%s: %v", sql, err)
					} else if refused := err != nil; strings.HasPrefix(sql, "INSERT") && refused != (lost == issuer) {
						c.t.Errorf("%s: refused: %t, want %t", sql, refused, !refused)
					}
					c.mustRun(conn, "ROLLBACK; BEGIN; INSERT INTO events VALUES (-nextval('events_n_seq')); COMMIT")
					conn.Close(context.Background())
				}
				for gid := range strings.FieldsSeq(c.run("SELECT gid FROM pg_prepared_xacts")) {
					c.run("COMMIT PREPARED '" + gid + "'")
				}
				c.expect(duplicateSerials, "0")
			})
		})
	}
}

// TestDrawnValueSurvivesSwitchover checks that a new term alone fails no transaction.
func TestDrawnValueSurvivesSwitchover(t *testing.T) {
	play(t, 1, ha.Async, func(c *scenario) {
		c.run("CREATE TABLE events (id int PRIMARY KEY, n serial)")
		conn := c.session(0)
		defer conn.Close(context.Background())
		c.mustRun(conn, "BEGIN; SELECT nextval('events_n_seq')")
		c.run("CALL helios.switchover('"+c.groups[0].standby(c.rng).name+"')", "INSERT INTO events VALUES (1)")
		c.mustRun(conn, "INSERT INTO events VALUES (2, lastval()); COMMIT")
		c.expect("SELECT count(DISTINCT n) FROM events", "2")
	})
}
