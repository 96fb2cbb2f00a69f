package simtest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/ha"
)

// TestShardOutsideMap fails over in a shard whose join was aborted, so that the cluster map has no
// address of its nodes. The former primary must follow the new one and refuse what it cannot forward,
// and the shard must join later.
func TestShardOutsideMap(t *testing.T) {
	playShape(t, shape{shards: 1, spare: true, nodes: 2, routers: 2, mode: ha.Sync}, func(c *scenario) {
		c.run("CREATE TABLE t (id int PRIMARY KEY)", "INSERT INTO t SELECT generate_series(1, 100)")
		g := c.groups[1]
		c.run("CREATE TABLE r (id int PRIMARY KEY) WITH (helios.strategy = 'reference')")
		writer := c.session(1)
		if _, err := run(context.Background(), writer, "BEGIN; INSERT INTO r VALUES (1)"); err != nil { // the join waits for it
			t.Fatal(err)
		}
		c.run("CALL helios.reshard(2)", "SELECT pg_sleep(5)")
		c.await("SELECT count(*) FROM helios.cluster_nodes WHERE shard = 2 AND published", "1")
		c.run("CALL helios.reshard_abort()")
		c.await("SELECT count(*) FROM helios.shards", "1")
		hangUp(writer)

		former := g.primary()
		for _, m := range g.nodes { // they forget the last map that named them
			m.powerOff()
		}
		g.standby(c.rng).powerOn()
		time.Sleep(10 * time.Second)
		if g.primary() == former {
			t.Fatal("the standby has not taken over")
		}
		former.powerOn()
		_ = c.within(time.Minute, "the former primary's stream", func(ctx context.Context) error {
			return c.w.do(ctx, former.sql, func(conn *pgconn.PgConn) error {
				rows, err := query(ctx, conn, "SELECT state FROM pg_replication_primary")
				if state := fmt.Sprint(rows); err == nil && state != "[[streaming]]" {
					return fmt.Errorf("its state is %s", state)
				}
				return err
			})
		})
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if err := c.w.do(ctx, former.sql, func(conn *pgconn.PgConn) error {
			_, err := run(ctx, conn, "INSERT INTO r VALUES (2)")
			return err
		}); codeOf(err) != "57P03" {
			t.Errorf("a write at the standby: got %v, want 57P03 at once", err)
		}
		c.run("CALL helios.reshard(2)")
		c.await("SELECT count(*) FROM helios.reshard_jobs WHERE finished_at IS NULL", "0")
		c.expect("SELECT count(*), (SELECT count(*) FROM helios.shards WHERE state = 'active') FROM t", "100|2")
	})
}
