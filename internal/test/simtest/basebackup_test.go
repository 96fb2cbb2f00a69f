//go:build !chaosbug

package simtest

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/shard/transfer"
	"github.com/heliosdb/helios/node"
	"github.com/heliosdb/helios/wal"
)

// awaitProgress returns the progress of a node's base backup as soon as it is beyond a key.
func (c *scenario) awaitProgress(m *machine, beyond []byte) transfer.Progress {
	c.t.Helper()
	for limit := time.Now().Add(time.Minute); time.Now().Before(limit); time.Sleep(200 * time.Microsecond) {
		if p, _ := transfer.ReadProgress(m.files(), "data/db.1"); bytes.Compare(p.Next, beyond) > 0 {
			return p
		}
	}
	c.t.Fatalf("the base backup of %s does not get beyond %x", m.name, beyond)
	return transfer.Progress{}
}

// releaseLog makes a node give up its log below an LSN, whoever needs it.
func (c *scenario) releaseLog(m *machine, below wal.LSN) {
	m.inspect(func(n *node.Member) {
		if err := n.Shard().Log().Release(below); err != nil {
			c.t.Error(err)
		}
	})
}

func (m *machine) logBounds() (start, end wal.LSN) {
	m.inspect(func(n *node.Member) { start, end = n.Shard().Log().Start(), n.Shard().Applied() })
	return start, end
}

// TestBaseBackupResumes seeds a standby amid writes. It loses power, the primary gives up the log from the backup's
// position, and the primary loses power and, with three nodes, its role. The first backup must still be the one
// that is installed.
func TestBaseBackupResumes(t *testing.T) {
	for _, nodes := range []int{2, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			playShape(t, shape{shards: 1, nodes: nodes, routers: 1, mode: ha.SemiSync}, func(c *scenario) {
				g := c.groups[0]
				source, seeded := g.nodes[0], g.nodes[nodes-1]
				seeded.powerOff()
				seeded.newDisk()
				c.run("CREATE TABLE t (id int PRIMARY KEY, v text)")
				for i := range 8 {
					c.run(fmt.Sprintf("INSERT INTO t SELECT %d + 8 * i, repeat('x', 20000) FROM generate_series(1, 400) i", i))
				}
				_, end := source.logBounds()
				c.run("CHECKPOINT")
				c.releaseLog(source, end)
				seeded.powerOn()
				first := c.awaitProgress(seeded, nil)

				seeded.powerOff()
				c.run("UPDATE t SET v = repeat('y', 2000) WHERE id % 16 = 0", "UPDATE t SET v = repeat('y', 2000) WHERE id % 16 = 1")
				_, end = source.logBounds()
				c.run("CHECKPOINT")
				seeded.powerOn()
				second := c.awaitProgress(seeded, first.Next)

				c.releaseLog(source, end)
				if start, _ := source.logBounds(); start <= first.At {
					t.Errorf("the source has its log from %v on, the backup is at %v", start, first.At)
				}
				source.powerOff()
				time.Sleep(3 * time.Second)
				source.powerOn()
				if third := c.awaitProgress(seeded, second.Next); third.Snapshot != first.Snapshot {
					t.Errorf("the backup began again: %+v, then %+v", first, third)
				}
				c.awaitStandbys()
				if start, _ := seeded.logBounds(); start != first.At {
					t.Errorf("the standby's log begins at %v, its first backup was at %v", start, first.At)
				}
				c.expect("SELECT DISTINCT result FROM helios.verify()", "equal")
				if time.Sleep(130 * time.Second); source.has("outgoing/*") || seeded.has("incoming*") {
					t.Error("files of the finished backup remain")
				}
			})
		})
	}
}
