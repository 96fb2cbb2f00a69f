package simtest

import (
	"testing"
	"time"

	"github.com/heliosdb/helios/ha"
)

// at opens a session on a node.
func (c *scenario) at(m *machine) *scenario {
	conn, err := c.w.connect(c.t.Context(), m.sql)
	if err != nil {
		c.t.Fatal(err)
	}
	return &scenario{sim: c.sim, w: c.w, conn: conn}
}

// TestDeposedPrimaryReads cuts a primary off from the cluster, but not from its clients. Sessions that began on
// it as the primary never read what its successor has overwritten.
func TestDeposedPrimaryReads(t *testing.T) {
	play(t, 1, ha.SemiSync, func(c *scenario) {
		const read = "SELECT n FROM t"
		c.run("CREATE TABLE t (id int PRIMARY KEY, n int)", "INSERT INTO t VALUES (1, 0)")
		old, next := c.groups[0].primary(), c.groups[0].standby(c.rng)
		idle, inBlock, repeatable := c.at(old), c.at(old), c.at(old)
		defer idle.close()
		defer inBlock.close()
		defer repeatable.close()
		inBlock.run("BEGIN READ ONLY", read)
		repeatable.run("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY", read)

		rejoin := c.store.cut(old.name, c.rng)
		partition := func(cut bool) {
			for _, name := range []string{next.name, c.routers[0].name, c.routers[1].name} {
				c.net.Partition(old.name, name, cut)
			}
		}
		partition(true)
		time.Sleep(30 * time.Second)
		c.await("UPDATE t SET n = 1 RETURNING n", "1")

		idle.refuse(read, "57P03")
		inBlock.refuse(read, "57P03")
		repeatable.expect(read, "0") // its snapshot precedes the change
		repeatable.run("COMMIT")
		repeatable.refuse("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT 1; "+read, "57P03")
		idle.expect("SELECT pg_is_in_recovery()", "t")
		ofStandby := c.at(old)
		defer ofStandby.close()
		ofStandby.expect("SHOW in_hot_standby", "on")
		ofStandby.expect(read, "0")

		rejoin()
		partition(false)
		idle.await(read, "1")
		for _, n := range []string{"2", "3", "4", "5"} {
			c.run("UPDATE t SET n = " + n)
			idle.expect(read, n)
		}
	})
}
