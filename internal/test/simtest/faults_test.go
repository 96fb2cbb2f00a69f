package simtest

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/node"
)

// fault is something that goes wrong and is put right again: begin runs when it strikes
// and gives what ends it, which heal does for all that still last.
type fault struct {
	name  string
	begin func(s *sim, rng *rand.Rand) (end func())
}

var faults = []fault{
	{"crash the primary", func(s *sim, rng *rand.Rand) func() { return s.primary().crash(rng) }},
	{"crash the primary", func(s *sim, rng *rand.Rand) func() { return s.primary().crash(rng) }},
	{"crash a standby", func(s *sim, rng *rand.Rand) func() { return s.standby(rng).crash(rng) }},
	{"crash all", func(s *sim, rng *rand.Rand) func() {
		var ends []func()
		for _, i := range rng.Perm(len(s.nodes)) {
			ends = append(ends, s.nodes[i].crash(rng))
		}
		return func() {
			for _, end := range ends {
				end()
			}
		}
	}},
	{"lose a standby's disk", func(s *sim, rng *rand.Rand) func() {
		b := s.standby(rng)
		b.powerOff()
		if s.mode != ha.Async { // there it may have the only copy of what a failover took back
			b.newDisk()
		}
		return b.powerOn
	}},
	{"cut off the primary", func(s *sim, _ *rand.Rand) func() {
		p := s.primary()
		return s.isolate(p, func(other string, cut bool) { s.net.partition(p.name, other, cut) })
	}},
	{"do not hear the primary", func(s *sim, _ *rand.Rand) func() {
		p := s.primary()
		return s.isolate(p, func(other string, cut bool) { s.net.silence(p.name, other, cut) })
	}},
	{"cut the primary off the control store", func(s *sim, _ *rand.Rand) func() {
		p := s.primary()
		p.holdStore(true)
		return func() { p.holdStore(false) }
	}},
	{"cut a standby off the primary", func(s *sim, rng *rand.Rand) func() {
		p, b := s.primary(), s.standby(rng)
		s.net.partition(p.name, b.name, true)
		return func() { s.net.partition(p.name, b.name, false) }
	}},
	{"cut the router off the primary", func(s *sim, _ *rand.Rand) func() {
		p := s.primary()
		s.net.partition(p.name, "router", true)
		return func() { s.net.partition(p.name, "router", false) }
	}},
	{"cut the router off the control store", func(s *sim, _ *rand.Rand) func() {
		s.store.Cut("router", cutOff)
		return func() { s.store.Cut("router", connected) }
	}},
	{"restart the router", func(s *sim, _ *rand.Rand) func() {
		s.front.stop()
		return s.front.start
	}},
	{"set a clock", func(s *sim, rng *rand.Rand) func() {
		m := s.nodes[rng.IntN(len(s.nodes))]
		m.wall.Store(rng.Int64N(20_001) - 10_000)
		return func() { m.wall.Store(0) }
	}},
	{"switch over", func(s *sim, rng *rand.Rand) func() {
		p, b := s.primary(), s.standby(rng)
		var old *ha.Node
		if p.inspect(func(n *node.Member) { old = n.HA() }) {
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			defer cancel()
			s.trace("switchover to %s: %v", b.name, old.Switchover(ctx, b.name))
		}
		return func() {}
	}},
}

// isolate cuts a machine off from the control store, the router and the other nodes, not from
// clients.
func (s *sim) isolate(m *machine, way func(other string, cut bool)) (end func()) {
	all := func(cut bool) {
		m.holdStore(cut)
		way("router", cut)
		for _, other := range s.nodes {
			if other != m {
				way(other.name, cut)
			}
		}
	}
	all(true)
	return func() { all(false) }
}

// crash takes a machine's power, at once or amid one of its next changes to the disk.
func (m *machine) crash(rng *rand.Rand) (end func()) {
	if rng.IntN(3) == 0 {
		m.powerOff()
	} else {
		m.powerOffWithin(1 + rng.Int64N(40))
	}
	return func() {
		m.powerOff()
		m.powerOn()
	}
}

// inflict lets the faults of the seed strike, some while others last.
func (s *sim) inflict() {
	var all sync.WaitGroup
	for i := range 1 + s.rng.IntN(4) {
		f := faults[s.rng.IntN(len(faults))]
		rng := stream(s.seed, uint64(100+i))
		start := time.Duration(s.rng.Int64N(int64(3500 * time.Millisecond)))
		lasts := 20*time.Millisecond + time.Duration(s.rng.Int64N(int64(2500*time.Millisecond)))
		all.Go(func() {
			time.Sleep(start)
			s.trace("%s, for %v", f.name, lasts)
			end := f.begin(s, rng)
			time.Sleep(lasts)
			s.trace("no longer: %s", f.name)
			end()
		})
	}
	all.Wait()
	time.Sleep(time.Duration(s.rng.Int64N(int64(500 * time.Millisecond))))
}
