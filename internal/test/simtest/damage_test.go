//go:build !chaosbug

package simtest

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/shard/integrity"
	"github.com/heliosdb/helios/internal/test/simworld"
)

const countVisits = "SELECT count(*) FROM visits WHERE v = md5(id::text)"

// playDamage runs a script against a shard whose nodes all have three tables in their files.
func playDamage(t *testing.T, nodes int, mode ha.Mode, script func(*scenario, *group)) {
	playShape(t, shape{shards: 1, nodes: nodes, routers: 1, mode: mode, damages: true}, func(c *scenario) {
		g := c.groups[0]
		c.run("CREATE TABLE accounts (id int PRIMARY KEY)", "INSERT INTO accounts SELECT generate_series(1, 100)",
			"CREATE TABLE visits (id int PRIMARY KEY, v text)", "INSERT INTO visits SELECT i, md5(i::text) FROM generate_series(1, 5000) i",
			"CREATE TABLE pages (id int PRIMARY KEY, v text)", "INSERT INTO pages VALUES (1, repeat('x', 60000))", "CHECKPOINT")
		for _, m := range slices.Concat(g.nodes[1:], g.nodes[:min(1, nodes-1)]) {
			c.awaitStandbys()
			c.run("CALL helios.switchover('" + m.name + "')")
			c.await("CHECKPOINT", "")
		}
		c.awaitStandbys()
		time.Sleep(3 * time.Second)
		script(c, g)
	})
}

// firstRecord is an offset in the first record of a segment.
const firstRecord = 3*4096 + 30

// spoil restarts a node with inverted bits in a file of a kind: the largest, or the last of the log.
func (c *scenario) spoil(m *machine, kind string, mask ...byte) (name string) {
	for _, dir := range simworld.Glob(m.files(), "data/db*") {
		_ = integrity.SyncDir(m.files(), dir) // or deleted tables would come back
	}
	m.powerOff()
	defer m.powerOn()
	largest, at := int64(0), simworld.Middle
	for _, other := range simworld.Glob(m.files(), "data/"+kind) {
		if info, err := m.files().Stat(other); err == nil && (info.Size() >= largest || kind == "wal/*.wal") {
			name, largest = other, info.Size()
		}
	}
	if kind == "wal/*.wal" {
		at = func(int) int { return firstRecord }
	}
	if err := simworld.Invert(m.files(), name, at, mask...); err != nil {
		c.t.Fatalf("%s: %v", kind, err)
	}
	return name[len("data/"):]
}

func (c *scenario) awaitState(m *machine, want string) {
	c.t.Helper()
	c.await("SELECT role, state FROM helios.cluster_nodes WHERE node_id = '"+m.name+"'", want)
}

func (c *scenario) awaitMended(g *group) {
	c.t.Helper()
	time.Sleep(fileCheck)
	_ = c.within(5*time.Minute, "the repair", g.mended)
	c.awaitStandbys()
	c.expect(countVisits, "5000")
	c.expect("SELECT DISTINCT result FROM helios.verify()", "equal")
}

var manyBits = bytes.Repeat([]byte{0xa5}, 8)

// TestDamagedCopyIsReplaced damages each kind of file of a primary and of a standby, by one bit and by many.
func TestDamagedCopyIsReplaced(t *testing.T) {
	for i, kind := range fileKinds[:checkedKinds] {
		t.Run(kind, func(t *testing.T) {
			playDamage(t, 2, []ha.Mode{ha.SemiSync, ha.Sync}[i%2], func(c *scenario, g *group) {
				for round, mask := range [][]byte{{4}, {4}, manyBits, manyBits} {
					m := []*machine{g.primary(), g.standby(c.rng)}[round%2]
					store := simworld.Glob(m.files(), "data/db*")[0]
					if err := integrity.WriteLine(m.files(), store+"/old", nil); err != nil {
						t.Fatal(err)
					}
					c.spoil(m, kind, mask...)
					c.awaitMended(g)
					if m == g.primary() || m.has("db*/old") {
						t.Fatalf("round %d: %s is the primary, or has its old store", round, m.name)
					}
				}
			})
		})
	}
}

// TestLastCopyServes flips a bit in each kind of file of a shard's only node.
func TestLastCopyServes(t *testing.T) {
	playDamage(t, 1, ha.SemiSync, func(c *scenario, g *group) {
		m := g.nodes[0]
		for i, kind := range slices.DeleteFunc(slices.Clone(fileKinds), func(kind string) bool { return !m.has(kind) }) {
			c.spoil(m, kind, 0x20)
			c.awaitState(m, "primary|damaged")
			for j := range 3 { // in all, more flushes than may wait for a compaction
				c.run(fmt.Sprintf("INSERT INTO accounts VALUES (%d); INSERT INTO pages VALUES (-%[1]d)", 101+3*i+j), "CHECKPOINT")
			}
			c.expect("SELECT count(*) FROM accounts", fmt.Sprint(103+3*i))
		}
		_ = c.refuse(countVisits, "XX001")
		_ = c.refuse("SELECT length(v) FROM pages", "XX001")
		c.run("DROP TABLE visits")
	})
}

// TestDamagedStandbyIsLastResort keeps a standby damaged by a full disk.
func TestDamagedStandbyIsLastResort(t *testing.T) {
	playDamage(t, 3, ha.SemiSync, func(c *scenario, g *group) {
		a, b, healthy := g.nodes[0], g.nodes[1], g.nodes[2]
		b.full.Store(true)
		file := c.spoil(b, fileKinds[0], 4)
		c.awaitState(b, "standby|damaged")
		time.Sleep(fileCheck)
		_ = c.refuse("CALL helios.switchover('s1b')", "55000")
		a.powerOff()
		_ = c.refuse("CALL helios.failover('s1b')", "55000")
		c.awaitState(healthy, "primary|serving")
		c.await("SELECT node_id FROM helios.cluster_nodes WHERE published", b.name)
		healthy.shutDown()
		healthy.powerOn()
		c.awaitState(healthy, "primary|serving")
		c.expect("SELECT count(*) FROM helios.failover_history WHERE new_primary = 's1b'", "1") // of playDamage
		c.run("INSERT INTO accounts VALUES (0)")
		healthy.powerOff()
		c.awaitState(b, "primary|damaged")
		if c.expect("SELECT count(*) FROM accounts", "101"); !b.has(file) {
			t.Error("the damaged file was deleted without a new copy")
		}
		b.full.Store(false)
		c.startAll()
		c.awaitMended(g)
	})
}

// TestBothCopiesDamaged holds that neither node gives its files up.
func TestBothCopiesDamaged(t *testing.T) {
	playDamage(t, 2, ha.SemiSync, func(c *scenario, g *group) {
		a, b := g.nodes[0], g.nodes[1]
		first, second := c.spoil(a, fileKinds[1], manyBits...), c.spoil(b, fileKinds[0], manyBits...)
		time.Sleep(3 * fileCheck)
		c.expect("SELECT count(*) FROM helios.cluster_nodes WHERE state = 'damaged'", "2")
		if c.expect("SELECT count(*) FROM accounts", "100"); !a.has(first) || !b.has(second) {
			t.Error("a damaged file was deleted without a new copy")
		}
	})
}

// TestStandbyNeedsDamagedLog damages the part of a running primary's log that its stopped standby lacks.
func TestStandbyNeedsDamagedLog(t *testing.T) {
	playDamage(t, 2, ha.SemiSync, func(c *scenario, g *group) {
		a, b := g.nodes[0], g.nodes[1]
		b.powerOff()
		c.run("INSERT INTO pages VALUES (2, repeat('y', 60000))", "INSERT INTO pages VALUES (3, repeat('y', 60000))", "CHECKPOINT")
		segments := simworld.Glob(a.files(), "data/wal/*.wal")
		if err := simworld.Invert(a.files(), segments[len(segments)-2], func(int) int { return firstRecord }, manyBits...); err != nil {
			t.Fatal(err)
		}
		c.awaitState(a, "primary|damaged")
		b.powerOn()
		c.awaitMended(g)
		c.expect("SELECT count(*) FROM pages", "3")
	})
}

// TestApplierMeetsDamage has running nodes apply a commit that must read a damaged block.
func TestApplierMeetsDamage(t *testing.T) {
	for nodes, mask := range map[int][]byte{1: {4}, 2: manyBits} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			playShape(t, shape{shards: 1, nodes: nodes, routers: 1, mode: ha.SemiSync, damages: true}, func(c *scenario) {
				g := c.groups[0]
				c.run("CREATE TABLE accounts (id int)", "CREATE TABLE pages (id int PRIMARY KEY, v text)", "CHECKPOINT")
				c.run("BEGIN", "INSERT INTO pages SELECT i, repeat(md5(i::text), 30) FROM generate_series(2, 200) i",
					"PREPARE TRANSACTION 'p'", "CHECKPOINT")
				tables := simworld.Glob(g.nodes[0].files(), "data/db/*.sst")
				c.spoil(g.nodes[0], tables[len(tables)-1][len("data/"):], mask...) // it has the intents
				c.await("SELECT count(*) FROM accounts", "0")
				_, _ = c.try("COMMIT PREPARED 'p'") // its node may restart
				if c.await("SELECT count(*) FROM pages", "199"); nodes > 1 {
					_ = c.within(time.Minute, "the repair", g.mended)
				}
			})
		})
	}
}
