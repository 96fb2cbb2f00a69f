//go:build !chaosbug

package simtest

import (
	"testing"
	"time"

	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/cluster/liveness"
)

// TestGivenUpWriteStaysGivenUp lets a write reach its commit after the time that the manual names.
func TestGivenUpWriteStaysGivenUp(t *testing.T) {
	const pay = "UPDATE accounts SET n = n + 100 WHERE id = 1"
	prepare := func(c *scenario) {
		c.run("CREATE TABLE accounts (id int PRIMARY KEY, n int)", "INSERT INTO accounts VALUES (1, 0)", "SET statement_timeout = '3s'",
			"UPDATE accounts SET n = 0 WHERE id = 1")
	}
	verify := func(c *scenario) {
		time.Sleep(time.Minute)
		c.expect("SELECT n FROM accounts", "0")
		c.run(pay)
		c.expect("SELECT n FROM accounts", "100")
	}
	t.Run("held on the way", func(t *testing.T) {
		play(t, 1, ha.SemiSync, func(c *scenario) {
			prepare(c)
			release := c.holdRequests()
			c.refuse(pay, "40003")
			time.Sleep(liveness.LeaseTerm)
			release()
			verify(c)
		})
	})
	t.Run("waiting for a lock", func(t *testing.T) {
		play(t, 1, ha.SemiSync, func(c *scenario) {
			prepare(c)
			holder := newScenario(c.sim)
			defer holder.close()
			holder.reconnect(1)
			holder.run("BEGIN", "SELECT FROM accounts FOR UPDATE")
			released := make(chan func())
			time.AfterFunc(time.Second, func() { released <- c.holdRequests() })
			c.refuse(pay, "40003")
			release := <-released
			time.Sleep(liveness.LeaseTerm)
			holder.run("COMMIT")
			time.Sleep(10 * time.Second)
			release()
			verify(c)
		})
	})
}

// TestAwaitedWriteCommits has writes outlast many commit leases: in a lock wait, and in an idle transaction.
func TestAwaitedWriteCommits(t *testing.T) {
	play(t, 2, ha.SemiSync, func(c *scenario) {
		c.run("CREATE TABLE accounts (id int PRIMARY KEY, n int)", "INSERT INTO accounts SELECT generate_series(1, 10), 0")
		holder := newScenario(c.sim)
		defer holder.close()
		holder.run("BEGIN", "UPDATE accounts SET n = n + 1")
		committed := make(chan error)
		time.AfterFunc(5*liveness.LeaseTerm, func() {
			_, err := holder.try("COMMIT")
			committed <- err
		})
		c.run("UPDATE accounts SET n = n + 100 WHERE id = 1")
		if err := <-committed; err != nil {
			c.t.Error(err)
		}
		c.expect("SELECT sum(n) FROM accounts", "110")
	})
}
