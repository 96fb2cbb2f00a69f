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
// a shard or a router, and gives what ends it.
type fault struct {
	name  string
	begin func(s *sim, g *group, rng *rand.Rand) (end func())
}

var faults = []fault{
	{"crash the primary", func(_ *sim, g *group, rng *rand.Rand) func() { return g.primary().crash(rng) }},
	{"crash the primary", func(_ *sim, g *group, rng *rand.Rand) func() { return g.primary().crash(rng) }},
	{"crash a standby", func(_ *sim, g *group, rng *rand.Rand) func() { return g.standby(rng).crash(rng) }},
	{"crash all", func(_ *sim, g *group, rng *rand.Rand) func() {
		var ends []func()
		for _, i := range rng.Perm(len(g.nodes)) {
			ends = append(ends, g.nodes[i].crash(rng))
		}
		return func() {
			for _, end := range ends {
				end()
			}
		}
	}},
	{"lose a standby's disk", func(s *sim, g *group, rng *rand.Rand) func() {
		b := g.standby(rng)
		b.powerOff()
		if s.shape.mode != ha.Async { // there it may have the only copy of what a failover took back
			b.newDisk()
		}
		return b.powerOn
	}},
	{"fail a write to the primary's disk", func(_ *sim, g *group, rng *rand.Rand) func() { return g.primary().failDisk(rng) }},
	{"fail a write to a standby's disk", func(_ *sim, g *group, rng *rand.Rand) func() { return g.standby(rng).failDisk(rng) }},
	{"cut off the primary", func(s *sim, g *group, rng *rand.Rand) func() {
		return s.isolate(g.primary().name, rng, s.net.Partition)
	}},
	{"do not hear the primary", func(s *sim, g *group, rng *rand.Rand) func() {
		return s.isolate(g.primary().name, rng, s.net.Silence)
	}},
	{"cut the primary off the control store", func(s *sim, g *group, rng *rand.Rand) func() {
		return s.store.cut(g.primary().name, rng)
	}},
	{"cut a standby off the primary", func(s *sim, g *group, rng *rand.Rand) func() {
		return s.separate(g.primary().name, g.standby(rng).name, rng)
	}},
	{"cut a router off the primary", func(s *sim, g *group, rng *rand.Rand) func() {
		return s.separate(g.primary().name, pick(rng, s.routers).name, rng)
	}},
	{"cut a router off the control store", func(s *sim, _ *group, rng *rand.Rand) func() {
		return s.store.cut(pick(rng, s.routers).name, rng)
	}},
	{"cut any links", func(s *sim, _ *group, rng *rand.Rand) func() { return s.cut(s.anyLinks(rng)) }},
	{"restart a router", func(s *sim, _ *group, rng *rand.Rand) func() { return pick(rng, s.routers).crash() }},
	{"stop the control store", func(s *sim, _ *group, _ *rand.Rand) func() { return s.store.crash() }},
	{"set a clock", func(_ *sim, g *group, rng *rand.Rand) func() {
		m := pick(rng, g.nodes)
		m.wall.Store(rng.Int64N(20_001) - 10_000)
		return func() { m.wall.Store(0) }
	}},
	{"switch over", switchOver},
	{"order a change of the primary by SQL", func(s *sim, g *group, rng *rand.Rand) func() {
		b, procedure, end := g.standby(rng), pick(rng, []string{"switchover", "failover"}), func() {}
		if procedure == "failover" && rng.IntN(4) > 0 { // otherwise it is refused
			p := g.primary()
			p.powerOff()
			end = p.powerOn
		}
		s.operate(pick(rng, []string{b.sql, pick(rng, s.routers).addr}), "CALL helios."+procedure+"($1)", []byte(b.name))
		return end
	}},
	{"cut the primary off another shard's", func(s *sim, g *group, rng *rand.Rand) func() { // last: see strikeBriefly
		next := s.groups[int(g.id)%len(s.groups)]
		return s.separate(g.primary().name, next.primary().name, rng)
	}},
}

// switchOver orders a switchover. Half the time its target is cut off just after the order,
// and the operator gives up or waits until the primary does.
func switchOver(s *sim, g *group, rng *rand.Rand) (end func()) {
	p, b, end := g.primary(), g.standby(rng), func() {}
	var old *ha.Node
	if !p.inspect(func(n *node.Member) { old = n.HA() }) {
		return end
	}
	fails := rng.IntN(2) == 0
	ctx, cancel := context.WithTimeout(context.Background(), pick(rng, []time.Duration{time.Minute, between(rng, time.Millisecond, 5*time.Second)}))
	defer cancel()
	var order sync.WaitGroup
	defer order.Wait()
	order.Go(func() { s.trace("switchover to %s: %v", b.name, old.Switchover(ctx, b.name)) })
	if fails {
		time.Sleep(between(rng, 10*time.Microsecond, 200*time.Millisecond))
		end = s.separate(p.name, b.name, rng)
	}
	return end
}

// separate cuts every path between two processes, with each of the others on one side. At times it cuts only
// their own link, so that they take a detour.
func (s *sim) separate(a, b string, rng *rand.Rand) (end func()) {
	near, far := []string{a}, []string{b}
	if rng.IntN(4) > 0 {
		share := pick(rng, []int{0, 1, 2})
		for _, name := range s.processes() {
			switch {
			case name == a || name == b:
			case rng.IntN(2) < share:
				near = append(near, name)
			default:
				far = append(far, name)
			}
		}
	}
	return s.cut(linksBetween(near, far))
}

// isolate cuts a process off from the control store, the routers and the nodes, not from clients.
func (s *sim) isolate(name string, rng *rand.Rand, way func(from, to string, cut bool)) (end func()) {
	all := func(cut bool) {
		for _, r := range s.routers {
			way(name, r.name, cut && r.name != name)
		}
		for _, m := range s.machines() {
			way(name, m.name, cut && m.name != name)
		}
	}
	all(true)
	reconnect := s.store.cut(name, rng)
	return func() {
		all(false)
		reconnect()
	}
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

// failDisk makes a write or a sync of the log or the store fail. Pebble ends the process itself if one of
// its manifest fails, which is a crash.
func (m *machine) failDisk(rng *rand.Rand) (end func()) {
	if changes := 1 + rng.Int64N(4); rng.IntN(3) > 0 {
		m.failWithin(changes, "/wal/")
	} else {
		m.failWithin(changes, ".sst")
		m.sim.operate(m.sql, "CHECKPOINT")
	}
	return func() {
		m.powerOff()
		m.powerOn()
	}
}

// inflict plays the faults of the seed: brief ones, and outages before or after them. All have
// ended when it returns. It calls beforeLast before the last episode.
func (s *sim) inflict(beforeLast func()) {
	episodes := []func(*rand.Rand){s.strikeBriefly}
	switch {
	case s.shape.damages: // days of frequent file checks would take too long
	case s.shape.sharded() && !s.tends():
		episodes = append(episodes, s.outage, s.outage, s.outage)
	case s.tends() || s.rng.IntN(8) == 0:
		episodes = append(episodes, s.outage)
	}
	for n, i := range s.rng.Perm(len(episodes)) {
		if n == len(episodes)-1 {
			beforeLast()
		}
		episodes[i](stream(s.seed, uint64(90+i)))
	}
}

// suffer plays one fault from its beginning to its end.
func (s *sim) suffer(f fault, g *group, lasts time.Duration, rng *rand.Rand) {
	s.trace("shard %d: %s, for %v", g.id, f.name, lasts)
	end := f.begin(s, g, rng)
	time.Sleep(lasts)
	s.trace("shard %d: no longer: %s", g.id, f.name)
	s.activity.stir()
	end()
}

// strikeBriefly lets faults of up to seconds strike, some while others last.
func (s *sim) strikeBriefly(schedule *rand.Rand) {
	possible := faults
	if !s.shape.sharded() {
		possible = faults[:len(faults)-1]
	}
	var all sync.WaitGroup
	for i := range 1 + schedule.IntN(4) {
		f, g, rng := pick(schedule, possible), pick(schedule, s.groups), stream(s.seed, uint64(100+i))
		start := time.Duration(schedule.Int64N(int64(3500 * time.Millisecond)))
		lasts := time.Millisecond + time.Duration(schedule.Int64N(int64(2500*time.Millisecond)))
		all.Go(func() {
			time.Sleep(start)
			s.activity.warmUp(rng)
			s.suffer(f, g, lasts, rng)
		})
	}
	all.Wait()
	time.Sleep(time.Duration(schedule.Int64N(int64(500 * time.Millisecond))))
}
