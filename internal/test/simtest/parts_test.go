package simtest

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/shard/record"
)

// logsInParts reports whether the node has drawn a small size for the parts of transactions at its start.
func (m *machine) logsInParts() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.life != nil && m.mu.life.inParts > 0
}

// failsBetweenParts reports whether the run calls strikeParts.
func (s *sim) failsBetweenParts() bool { return s.shape.sharded() && s.seed%16 == 12 }

// strikeParts cuts the power of all primaries just when one streams an early part of a large commit.
func (s *sim) strikeParts(rng *rand.Rand) {
	part := 1 + rng.IntN(2)
	if s.activity.stir(); !s.net.Await(record.PartGID("", part), 3*time.Second) {
		return
	}
	s.trace("a primary sends part %d", part)
	s.suffer(crashPrimaries, s.groups[0], between(rng, 300*time.Millisecond, 3*time.Second), rng)
}

var crashPrimaries = fault{"crash all primaries", func(s *sim, _ *group, _ *rand.Rand) func() {
	var off []*machine
	for _, g := range s.groups {
		m := g.primary()
		m.powerOff()
		off = append(off, m)
	}
	return func() {
		for _, m := range off {
			m.powerOn()
		}
	}
}}

// TestFailoverBetweenParts cuts a primary's power while it streams the first parts of a commit. The
// statement is repeated on the next primary, over what the first attempt has left.
func TestFailoverBetweenParts(t *testing.T) {
	play(t, 1, ha.SemiSync, func(c *scenario) {
		c.run("CREATE TABLE t (id text PRIMARY KEY, n int, e vector(2))", "CREATE INDEX ON t USING hnsw (e vector_l2_ops)",
			"INSERT INTO t SELECT g || repeat('x', 100), 0, '[1,1]' FROM generate_series(1, 40) g")
		for part := range 4 {
			for _, m := range c.machines() {
				for !m.logsInParts() {
					m.powerOff()
					m.powerOn()
				}
			}
			time.Sleep(5 * time.Second)
			c.awaitStandbys()
			m := c.groups[0].primary()
			var fault sync.WaitGroup
			fault.Go(func() {
				if !c.net.Await(record.PartGID("", 1+part), time.Minute) {
					c.t.Error("the update was not logged in parts")
				}
				m.powerOff()
			})
			c.await("UPDATE t SET n = n + 1", "")
			fault.Wait()
			m.powerOn()
			c.await("SELECT count(*), count(DISTINCT n) FROM t", "40|1")
		}
		c.await(faultsOfCheck, "")
	})
}
