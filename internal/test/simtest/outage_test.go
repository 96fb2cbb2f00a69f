package simtest

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// victim is a process that an outage has struck.
type victim struct {
	name string
	end  func()
}

// outage lets several processes fail at one moment, and return one by one in any order. One of the
// intervals between their returns is long. In a supervised outage that is the last one: the other processes
// are restarted within a second, as systemd would do it, and meet the requests that are still being retried.
func (s *sim) outage(rng *rand.Rand) {
	s.activity.warmUp(rng)
	total := rng.IntN(8) == 0
	victims := s.strike(rng, total)
	rng.Shuffle(len(victims), func(i, j int) { victims[i], victims[j] = victims[j], victims[i] })
	if total || rng.IntN(4) > 0 {
		at := len(victims) // so that the others stay half started for long
		if rng.IntN(2) == 0 {
			at = rng.IntN(len(victims) + 1)
		}
		victims = slices.Insert(victims, at, victim{"the control store", s.store.crash()})
	}
	long, supervised := rng.IntN(len(victims)), rng.IntN(2) == 0
	if supervised {
		long = len(victims) - 1
	}
	for i, v := range victims {
		wait := between(rng, time.Millisecond, time.Second)
		if !supervised && rng.IntN(2) == 0 { // the process before it has time to start, and to meet the others
			wait = between(rng, 3*time.Second, 12*time.Second)
		}
		switch {
		case total && i == 0: // nothing runs, so it costs nothing
			wait = between(rng, 10*time.Minute, 50*time.Hour)
		case i == long:
			wait = longInterval(rng)
		}
		s.trace("outage: %s returns in %v", v.name, wait)
		time.Sleep(wait)
		s.activity.stir()
		v.end()
	}
	time.Sleep(between(rng, 100*time.Millisecond, 10*time.Second))
}

// longInterval draws how long some processes run without the others. Idle processes cost processor
// time in proportion, so the longer limits are passed less often.
func longInterval(rng *rand.Rand) time.Duration {
	switch n := rng.IntN(200); {
	case n == 0: // past the hour for which a snapshot is held
		return between(rng, 62*time.Minute, 2*time.Hour)
	case n < 6: // past the ten minutes for which aborts are kept and a move may take
		return between(rng, 11*time.Minute, 13*time.Minute)
	case n < 40: // past leases and the timeouts of statements
		return between(rng, 5*time.Second, time.Minute)
	}
	// Past the garbage horizon, and the retention of decisions and of the log.
	return between(rng, 70*time.Second, 130*time.Second)
}

// between draws a duration whose logarithm is uniform.
func between(rng *rand.Rand, least, most time.Duration) time.Duration {
	return time.Duration(float64(least) * math.Pow(float64(most)/float64(least), rng.Float64())).Round(time.Microsecond)
}

// strike crashes every node and router if total is set. Otherwise it crashes or isolates at least one.
func (s *sim) strike(rng *rand.Rand, total bool) (victims []victim) {
	hit := func(name string, crash func() func()) {
		if !total && rng.IntN(8) == 0 {
			victims = append(victims, victim{name, s.isolate(name, rng, s.net.Partition)})
		} else {
			victims = append(victims, victim{name, crash()})
		}
	}
	first := pick(rng, s.groups)
	for _, g := range s.groups {
		if !total && g != first && rng.IntN(4) > 0 {
			continue
		}
		primary := g.primary()
		for _, m := range g.nodes {
			if total || m == primary || rng.IntN(4) > 0 {
				hit(m.name, func() func() { m.powerOff(); return m.powerOn })
			}
		}
	}
	for _, r := range s.routers {
		if total || rng.IntN(4) == 0 {
			hit(r.name, r.crash)
		}
	}
	return victims
}

// activity paces the clients. They are busy around each change of the world, and slow down in
// proportion to the time since, so that the work of an interval grows with its logarithm.
type activity struct {
	busy   time.Duration // how long after a change clients work at their full rate
	acks   chan struct{} // unbuffered: a client has just had a write of several rows acknowledged
	upkeep chan struct{} // unbuffered: a router has just begun to change a table's cells
	mu     struct {
		sync.Mutex
		last time.Time
		next chan struct{} // closed at the next change
	}
}

func newActivity(busy time.Duration) *activity {
	a := &activity{busy: busy, acks: make(chan struct{}), upkeep: make(chan struct{})}
	a.mu.last, a.mu.next = time.Now(), make(chan struct{})
	return a
}

// stir notes a change, and wakes the clients.
func (a *activity) stir() {
	a.mu.Lock()
	defer a.mu.Unlock()
	close(a.mu.next)
	a.mu.last, a.mu.next = time.Now(), make(chan struct{})
}

// warmUp returns when the clients are at work, so that a fault meets transactions in flight. Mostly
// it returns right at an acknowledgement, when the cluster has promised the most and done the least.
func (a *activity) warmUp(rng *rand.Rand) {
	a.stir()
	time.Sleep(between(rng, 20*time.Millisecond, 100*time.Millisecond))
	if rng.IntN(8) > 0 {
		select {
		case <-a.acks:
		case <-time.After(5 * time.Second):
		}
	}
}

// offer releases a fault that waits for an event, if there is one.
func offer(event chan<- struct{}) {
	select {
	case event <- struct{}{}:
	default:
	}
}

// lull holds a client back while nothing changes.
func (a *activity) lull(ctx context.Context) {
	a.mu.Lock()
	quiet, next := time.Since(a.mu.last), a.mu.next
	a.mu.Unlock()
	if quiet < a.busy {
		return
	}
	select {
	case <-next:
	case <-ctx.Done():
	case <-time.After(quiet):
	}
}
