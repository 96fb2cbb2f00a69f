package simtest

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/node"
)

// putsDisksBack reports whether the run restores a disk from a snapshot. In mode async that may lose writes unseen.
func (s *sim) putsDisksBack() bool { return s.seed%5 == 0 && s.shape.mode != ha.Async }

// putDiskBack returns a node's disk to the state that it had a while ago. Mostly that is the primary's. Another
// node has every acknowledged write, so none may be lost.
func (s *sim) putDiskBack(rng *rand.Rand) {
	s.startAll()
	g := s.groups[rng.IntN(s.shape.shards)]
	replicated := func(context.Context) error {
		lease, _, err := g.lease()
		if err == nil && lease.Acks == 0 && !g.drained.Load() {
			return errors.New("commits wait for no standby")
		}
		return err
	}
	if s.within(5*time.Minute, "a standby before a snapshot", replicated) != nil {
		return
	}
	m := g.primary()
	if rng.IntN(4) == 0 {
		m = g.standby(rng)
	}
	earlier := m.snapshot()
	s.activity.stir()
	time.Sleep(between(rng, 50*time.Millisecond, 3*time.Second))
	s.activity.warmUp(rng)
	if earlier == nil || replicated(context.Background()) != nil || g.drained.Load() {
		return
	}
	var reconnects []func() // a standby without the control store cannot take over before the node is back
	for _, other := range g.nodes {
		if other != m && other != g.primary() && rng.IntN(4) > 0 {
			reconnects = append(reconnects, s.store.cut(other.name, rng))
		}
	}
	m.powerOff()
	m.restore(earlier)
	time.Sleep(between(rng, time.Millisecond, 3*time.Second))
	s.activity.stir()
	m.powerOn()
	time.Sleep(5 * time.Second)
	for _, reconnect := range reconnects {
		reconnect()
	}
	// Until the node has caught up, a further fault could take the only copy.
	_ = s.within(5*time.Minute, "the restored node to catch up", func(context.Context) error { return g.level() })
}

// level returns an error unless a primary serves, and every node has all that the control store knows to be committed.
func (g *group) level() error {
	before, _, err := g.lease()
	time.Sleep(time.Second)
	lease, _, _ := g.lease()
	if err != nil || g.drained.Load() {
		return err
	}
	if lease.Term != before.Term || lease.Renewal == before.Renewal || lease.Acks == 0 {
		return errors.New("no primary serves with a standby")
	}
	for _, m := range g.nodes {
		var status ha.Status
		if m.inspect(func(n *node.Member) { status = n.HA().Status() }); status.LogTerm != lease.Term || status.Flush < before.End.Flush {
			return errors.New(m.name + " is behind")
		}
	}
	return nil
}

// snapshot returns the files that a loss of power would leave now, or nil if the machine is off.
func (m *machine) snapshot() *vfs.MemFS {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.life == nil {
		return nil
	}
	m.sim.trace("%s: snapshot of the disk", m.name)
	return m.mu.life.disk.CrashClone(vfs.CrashCloneCfg{})
}

// restore replaces the files of a machine that is off.
func (m *machine) restore(files *vfs.MemFS) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sim.trace("%s: the disk is put back", m.name)
	m.mu.files = files
}
