package main

import (
	"bufio"
	"io/fs"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/net/socket"
	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/internal/resource/throttle"
)

// pressure is how short the process is of processor time. It is safe for concurrent use.
type pressure struct {
	busy  atomic.Bool  // node.World.Busy
	slots atomic.Int64 // admission.TurnOptions.Slots

	queuedTurns atomic.Int64 // that began after a wait
}

// follow takes the next load.
func (p *pressure) follow(l load) {
	p.busy.Store(l.used > busyFrom)
	slots := 0
	if l.used >= saturatedFrom || l.used >= saturatedDown && p.slots.Load() > 0 {
		slots = throttle.Processors()
	}
	p.slots.Store(int64(slots))
}

// turns returns the turns of tenants under this pressure.
func (p *pressure) turns() *admission.Turns {
	slots, requests := func() int { return int(p.slots.Load()) }, new(arrivals)
	return admission.NewTurns(admission.TurnOptions{Slots: slots, GiveWay: func(waited bool) {
		if waited {
			p.queuedTurns.Add(1)
		}
		requests.admit(slots(), waited)
	}})
}

// recentTurns reports whether statements have queued since the last call, and whether they were so long that another tenant's
// should not wait for their end. Spare threads then let it start at once; with short statements they cost too much.
func (p *pressure) recentTurns(l load, passed time.Duration) (queued, long bool) {
	turns := p.queuedTurns.Swap(0)
	return turns > 0, turns > 0 && l.own*float64(passed)/float64(turns) >= float64(longTurn)
}

// watchMachine looks how the processors are used, until stop is called. Unless GOMAXPROCS is set, it also chooses the
// process's threadState (docs/internals/network.md).
func watchMachine() (_ *pressure, stop func()) {
	var current pressure
	meter := loadMeter{root: os.DirFS("/"), processors: runtime.GOMAXPROCS(0)}
	var share processorShare
	if os.Getenv("GOMAXPROCS") == "" {
		share.half = runtime.GOMAXPROCS(0) / 2
		share.mayExceed = runtime.GOMAXPROCS(0) == runtime.NumCPU()
	}
	follow := func(l load) {
		was := share.state
		switch now := share.follow(l); now {
		case was:
		case allProcessors:
			throttle.UseSpareThreads(0)
		case halfProcessors:
			throttle.UseSpareThreads(0)
			runtime.GOMAXPROCS(share.half)
		case spareThreads:
			throttle.UseSpareThreads(bulkGoroutines)
		}
	}
	look := func(passed time.Duration) (pause time.Duration) {
		l, ok := meter.read(passed, ownTime())
		l.lone = socket.MetLone()
		l.queued, l.bulk = current.recentTurns(l, passed)
		if ok || share.state == spareThreads {
			follow(l)
		}
		current.follow(l) // its slots are those of the new state
		if l.own < restsBelow && share.state != spareThreads {
			return retry.UntilTick(restingEvery)
		}
		return loadEvery
	}
	var thread sync.WaitGroup
	quit := make(chan struct{})
	thread.Go(func() {
		began, next, bulk := time.Now(), time.After(loadEvery), throttle.BulkNoted()
		for {
			select {
			case <-next:
				pause := look(time.Since(began))
				began, next, bulk = time.Now(), time.After(pause), throttle.BulkNoted()
			case <-bulk: // at once, but only once for each load
				follow(load{bulk: true})
				bulk = nil
			case <-quit:
				return
			}
		}
	})
	return &current, func() {
		close(quit)
		thread.Wait()
	}
}

const (
	loadEvery    = 100 * time.Millisecond
	restingEvery = 500 * time.Millisecond // replaces loadEvery after a load below restsBelow
	longTurn     = time.Millisecond
	quotaEvery   = 10 * time.Second // a container's quota can change
	busyFrom     = 0.55             // of load.used
	// Turns begin at saturatedFrom, and end below saturatedDown: the statements that have them then wait for something else.
	saturatedFrom, saturatedDown = 0.85, 0.75
	restsBelow                   = 0.03 // of a processor
	// bulkGoroutines is about how many goroutines a load keeps busy: its session, the applier, a flush, a compaction, and
	// the workers that maintain indexes, orders, statistics and garbage.
	bulkGoroutines = 8
)

// load is how processors were used for a while.
type load struct {
	used   float64       // share of the processor time available to the process that was work, its own or others'
	others float64       // share of all the machine's time that other processes have used
	own    float64       // processors that this process kept busy
	late   time.Duration // who slept meanwhile woke up so much too late
	lone   bool          // one client has had the process to itself
	queued bool          // statements have waited for turns
	bulk   bool          // it runs work behind which short statements would wait for Go's preemption
}

// processorShare decides how many processors the runtime gets. With more of them than it
// has work for, it wakes a thread for each goroutine that becomes ready: on a machine that is shared
// that takes time from those whom the process is waiting for.
type processorShare struct {
	half      int  // 0: never
	mayExceed bool // no quota limits the process to fewer processors than the machine has
	state     threadState
	rest      int // loads to pass before it is halved again
	bulk      int // loads to pass before bulk work counts as ended
}

// threadState is how many goroutines the runtime may run at once, relative to the processors.
type threadState uint8

const (
	allProcessors threadState = iota
	halfProcessors
	// spareThreads exceeds the processors. Go leaves a processor to a goroutine for 10 ms, and polls the network only
	// when one is idle, whereas the kernel prefers a thread that wakes up to one that keeps computing.
	spareThreads
)

// follow takes the next load, and returns the state for it.
func (s *processorShare) follow(l load) threadState {
	const (
		othersFrom, othersDown = 0.35, 0.2
		ownMost                = 0.9 // of the half
		lateMost               = 8 * time.Millisecond
		restLoads              = 10
		bulkLoads              = 20
	)
	s.rest, s.bulk = max(s.rest-1, 0), max(s.bulk-1, 0)
	if l.bulk && s.mayExceed {
		s.bulk = bulkLoads
	}
	halved := s.state == halfProcessors
	switch {
	case s.bulk > 0:
		s.state = spareThreads
	case l.bulk, l.queued, l.own >= ownMost*float64(s.half), halved && l.late > lateMost: // it needs more
		s.state, s.rest = allProcessors, restLoads
	case l.others < othersDown, l.lone, s.state == spareThreads:
		s.state = allProcessors
	case l.others >= othersFrom && s.rest == 0:
		s.state = halfProcessors
	}
	return s.state
}

// loadMeter gives loads one after another.
type loadMeter struct {
	root       fs.FS
	processors int // that the runtime may use

	quota    cpuQuota
	quotaAge time.Duration // 0: it is to be read
	last     usage
}

// usage is the processor time used so far. While the process rests only own is set: on large machines the others are dear to read.
type usage struct {
	own, container time.Duration
	machine        processorTimes
}

// read gives the load of the time that has passed since the last call; false if it is not known. own is ownTime.
func (m *loadMeter) read(passed, own time.Duration) (l load, ok bool) {
	was := m.last
	m.last = usage{own: own}
	if l.own = float64(own-was.own) / float64(passed); l.own < restsBelow {
		return l, false
	}
	l.used = max(l.own/float64(m.processors), m.readQuotaShare(passed, was.container, l.own))
	m.last.machine = readProcessorTimes(m.root)
	all := float64(m.last.machine.all - was.machine.all)
	if was.machine.all == 0 || all <= 0 {
		return l, false
	}
	const tick = 10 * time.Millisecond // USER_HZ
	machine := float64(m.last.machine.working-was.machine.working) / all
	if m.quota.processors == 0 || machine >= saturatedFrom { // a host with time to spare lets a container have its quota
		l.used = max(l.used, machine)
	}
	l.others = machine - float64(own-was.own)/float64(tick)/all
	l.late = passed - loadEvery
	return l, true
}

// readQuotaShare returns the share of the container's quota that was used, or 0 if it has none. before is the last
// usage.container, and own is load.own.
func (m *loadMeter) readQuotaShare(passed, before time.Duration, own float64) float64 {
	if m.quotaAge == 0 {
		m.quota, before = findQuota(m.root), 0
	}
	if m.quotaAge += passed; m.quotaAge >= quotaEvery {
		m.quotaAge = 0
	}
	if m.quota.processors == 0 {
		return 0
	}
	if m.last.container = m.quota.used(); before > 0 {
		own = max(own, float64(m.last.container-before)/float64(passed))
	}
	return own / m.quota.processors
}

// processorTimes are the ticks of all processors since the machine started.
type processorTimes struct{ working, all int64 }

func readProcessorTimes(root fs.FS) processorTimes {
	f, err := root.Open("proc/stat")
	if err != nil {
		return processorTimes{}
	}
	defer f.Close()
	line, _ := bufio.NewReader(f).ReadString('\n') // what is cut short has no times
	return parseProcessorTimes(line)
}

// parseProcessorTimes reads "cpu user nice system idle iowait irq softirq steal …"; see proc_stat(5).
func parseProcessorTimes(line string) (t processorTimes) {
	const idle, iowait, steal = 4, 5, 8
	fields := strings.Fields(line)
	if len(fields) <= steal {
		return t
	}
	for i := 1; i <= steal; i++ {
		ticks, _ := strconv.ParseInt(fields[i], 10, 64) // what is no number counts for nothing
		if t.all += ticks; i != idle && i != iowait {
			t.working += ticks
		}
	}
	return t
}
