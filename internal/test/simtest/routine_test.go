//go:build !chaosbug

package simtest

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/heliosdb/helios/ha"
)

// longestWrite inserts rows through the second router while work runs, and returns the longest wait.
func (c *scenario) longestWrite(work func()) (longest time.Duration) {
	c.run("CREATE TABLE beat (id int PRIMARY KEY)")
	writer := &scenario{sim: c.sim, w: c.w, conn: c.session(1)}
	defer writer.close()
	ctx, stop := context.WithCancel(context.Background())
	var writing sync.WaitGroup
	written := 0
	writing.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			began := time.Now()
			if _, err := writer.try(fmt.Sprintf("INSERT INTO beat VALUES (%d)", written)); err != nil {
				c.t.Errorf("a write: %v", err)
				return
			}
			longest, written = max(longest, time.Since(began)), written+1
		}
	})
	func() {
		defer writing.Wait()
		defer stop()
		work()
	}()
	c.expect("SELECT count(*) FROM beat", fmt.Sprint(written))
	return longest
}

// TestRollingRestart stops the standby and then the primary cleanly, twice, beside an idle transaction.
func TestRollingRestart(t *testing.T) {
	play(t, 1, ha.SemiSync, func(c *scenario) {
		g := c.groups[0]
		c.run("CREATE TABLE held (id int)")
		idle := &scenario{sim: c.sim, w: c.w, conn: c.session(0)}
		defer idle.close()
		idle.run("BEGIN", "INSERT INTO held VALUES (1)")
		longest := c.longestWrite(func() {
			for range 2 {
				for _, m := range []*machine{g.standby(c.rng), g.primary()} {
					m.shutDown()
					time.Sleep(8 * time.Second)
					m.powerOn()
					c.awaitStandbys()
				}
			}
		})
		if longest > time.Second {
			c.t.Errorf("a write waited for %v", longest)
		}
	})
}

// TestSilentRouter cuts a router off without closing its connections. An idle transaction of a live one stays.
func TestSilentRouter(t *testing.T) {
	play(t, 1, ha.SemiSync, func(c *scenario) {
		c.run("CREATE TABLE t (id int PRIMARY KEY, n int)", "INSERT INTO t VALUES (1, 0), (2, 0)")
		frozen, idle := &scenario{sim: c.sim, w: c.w, conn: c.session(1)}, &scenario{sim: c.sim, w: c.w, conn: c.session(0)}
		defer frozen.close()
		defer idle.close()
		frozen.run("SELECT pg_advisory_lock(1)", "BEGIN", "UPDATE t SET n = 1 WHERE id = 1")
		idle.run("BEGIN", "UPDATE t SET n = 1 WHERE id = 2")
		began := time.Now()
		end := c.isolate(c.routers[1].name, c.rng, c.net.Partition)
		c.run("UPDATE t SET n = n + 2 WHERE id = 1", "SELECT pg_advisory_lock(1)")
		if took := time.Since(began); took < 50*time.Second || took > 75*time.Second {
			c.t.Errorf("the locks were released after %v, want about a minute", took)
		}
		end()
		idle.run("COMMIT")
		if _, err := frozen.try("COMMIT"); err == nil {
			c.t.Error("the transaction of the silent router has committed")
		}
		c.expect("SELECT n FROM t ORDER BY id", "2\n1")
	})
}

// TestClockFarAhead sets the clock of a standby, and of the primary, more than a year ahead.
func TestClockFarAhead(t *testing.T) {
	play(t, 1, ha.SemiSync, func(c *scenario) {
		const year = 400 * 24 * time.Hour
		first, second := c.groups[0].primary(), c.groups[0].standby(c.rng)
		c.run("CREATE TABLE t (n int)")
		second.powerOff()
		second.wall.Store(year.Milliseconds())
		second.powerOn()
		c.awaitStandbys()
		c.refuse("CALL helios.switchover('"+second.name+"')", "55000")

		second.wall.Store(0)
		first.wall.Store(year.Milliseconds())
		c.run("INSERT INTO t VALUES (1)")
		c.await("SELECT node_id FROM helios.cluster_nodes WHERE state = 'serving'", second.name)

		c.awaitStandbys()
		second.powerOff() // a failover takes what there is
		c.await("SELECT node_id FROM helios.cluster_nodes WHERE state = 'clock_ahead'", first.name)
		c.run("INSERT INTO t VALUES (2)")
		c.expect("SELECT abs((current_setting('helios.last_commit_ts')::bigint >> 16) / 1000 - extract(epoch FROM now())) < 10", "t")
	})
}

// TestFullDisk fills the disk of the standby, and then that of the primary.
func TestFullDisk(t *testing.T) {
	play(t, 2, ha.SemiSync, func(c *scenario) {
		first, second := c.groups[1].primary(), c.groups[1].standby(c.rng)
		c.run("CREATE TABLE t (id int PRIMARY KEY)", "INSERT INTO t SELECT generate_series(1, 200)")
		first.full.Store(true)
		second.full.Store(true)
		c.await("SELECT node_id FROM helios.cluster_nodes WHERE state = 'disk_full'", first.name)
		c.refuse("CALL helios.switchover('"+second.name+"')", "55000")
		c.run("CALL helios.set_weight(2, 300)")
		c.await("SELECT error LIKE '%disk%' FROM helios.reshard_jobs", "t")

		second.full.Store(false)
		c.await("SELECT node_id FROM helios.cluster_nodes WHERE shard = 2 AND state = 'serving'", second.name)
		c.run("INSERT INTO t SELECT generate_series(201, 300)")
		c.await("SELECT state FROM helios.reshard_jobs", "done")
	})
}

// TestMoveKeepsCopies moves rows to a shard whose standby is down.
func TestMoveKeepsCopies(t *testing.T) {
	play(t, 2, ha.SemiSync, func(c *scenario) {
		c.run("CREATE TABLE t (id int PRIMARY KEY)", "INSERT INTO t SELECT generate_series(1, 200)")
		primary, standby := c.groups[1].primary(), c.groups[1].standby(c.rng)
		standby.powerOff()
		c.run("CALL helios.set_weight(2, 300)")
		time.Sleep(time.Minute)
		c.expect("SELECT moves_done, error LIKE '%waiting for a standby of shard 2%' FROM helios.reshard_jobs", "0|t")
		standby.powerOn()
		c.await("SELECT state FROM helios.reshard_jobs", "done")
		primary.powerOff()
		c.await("SELECT count(*) FROM t", "200")
	})
}

// TestLoadAfterUnresolvedDefinition stops a shard at each moment of a CREATE TABLE, and loads the table
// while the shard starts again. The shard may then have the definition only as a prepared transaction.
func TestLoadAfterUnresolvedDefinition(t *testing.T) {
	play(t, 2, ha.SemiSync, func(c *scenario) {
		for i, loaded := 0, 0; i < 12 || loaded == 0; i++ {
			if i == 100 {
				c.t.Fatal("no definition has committed")
			}
			// The first statement after a restart also connects, so the second gives the time of a definition.
			c.run(fmt.Sprintf("CREATE TABLE warm%d (id int PRIMARY KEY)", i))
			began := time.Now()
			c.run(fmt.Sprintf("CREATE TABLE timed%d (id int PRIMARY KEY)", i))
			took, table := time.Since(began), fmt.Sprint("t", i)
			time.AfterFunc(took*time.Duration(i)/10, func() {
				for _, m := range c.groups[1].nodes {
					m.powerOff()
				}
			})
			_, err := c.try("CREATE TABLE " + table + " (id int PRIMARY KEY)")
			time.Sleep(time.Second)
			if c.startAll(); err == nil {
				loaded++
				if err := copyIn(c.t.Context(), c.conn, "COPY "+table+" FROM STDIN", []byte("1\n2\n3\n4\n5\n6\n7\n8\n")); codeOf(err) == "42P01" {
					c.t.Errorf("a load of %s: %v", table, err)
				}
			}
			c.reconnect(0)
			c.awaitStandbys()
		}
	})
}
