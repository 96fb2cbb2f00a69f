package simtest

import (
	"testing"
	"time"

	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
)

// beginFork leaves a transaction open that creates a branch of a vector-placed table.
func (c *scenario) beginFork() {
	c.run("CREATE TABLE v (id int PRIMARY KEY, e vector(2)) WITH (strategy = 'vector')",
		"INSERT INTO v SELECT i, ARRAY[i, 1]::vector FROM generate_series(1, 100) i")
	time.Sleep(10 * time.Second) // the branch point must follow the definitions of a new cluster
	at := hlc.At(time.Now().Add(-time.Second).UnixMilli(), 0)
	c.run("BEGIN", catalogcopy.Request{Stage: catalogcopy.Fork, Database: "dev", At: uint64(at)}.Statement())
}

// moveCellOfParent moves a cell with rows from shard 2, which has the odd ones, to shard 1.
func (c *scenario) moveCellOfParent() {
	c.run(c.run("SELECT format('CALL helios.move_cell(''v'', %s, 1)', min(helios_slot)) FROM v WHERE helios_slot % 2 = 1"))
	c.await("SELECT state"+lastJob, "done")
}

// TestMoveDuringFork moves a cell of the parent after a new branch has copied its owner, and before the
// branch commits.
func TestMoveDuringFork(t *testing.T) {
	play(t, 2, ha.SemiSync, func(c *scenario) {
		operator := &scenario{sim: c.sim, w: c.w, conn: c.session(1)}
		defer operator.close()
		c.beginFork()
		operator.moveCellOfParent()
		if c.refuse("COMMIT", "40001") != nil {
			c.run("CALL helios.create_branch('dev')")
		}
		c.useDatabase("dev")
		c.expect("SELECT count(*) FROM v", "100")
		c.expect(faultsOfCheck, "")
	})
}

// TestForkOvertakesMove has a job plan to move the cells that a failed creation of a branch has left in the
// map. The next attempt gives one of them to the job's target, which must keep it when the job gives up.
func TestForkOvertakesMove(t *testing.T) {
	play(t, 2, ha.SemiSync, func(c *scenario) {
		c.beginFork()
		c.run("ROLLBACK")
		c.moveCellOfParent()
		standby := c.groups[0].standby(c.rng)
		standby.powerOff()
		c.run("CALL helios.set_weight(2, 0)")
		c.await("SELECT error LIKE '%waiting for a standby%'"+lastJob, "t")
		c.run("CALL helios.create_branch('dev')")
		c.useDatabase("dev")
		c.run("UPDATE v SET e = e")
		standby.powerOn()
		c.await("SELECT finished_at IS NOT NULL"+lastJob, "t")
		c.run("CALL helios.set_weight(2, 0)")
		c.await("SELECT state"+lastJob, "done")
		c.expect("SELECT count(*) FROM v", "100")
		c.expect(faultsOfCheck, "")
	})
}
