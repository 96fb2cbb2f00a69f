package main

import (
	"bufio"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/internal/net/socket"
	"github.com/heliosdb/helios/internal/resource/throttle"
)

// watchMachine looks how the machine's processors are used, until stop is called: busy is for
// node.World.Busy. Unless GOMAXPROCS is set, it also chooses the process's threadState (docs/internals/network.md).
func watchMachine() (busy func() bool, stop func()) {
	var is atomic.Bool
	var meter loadMeter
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
	look := func(passed time.Duration) {
		l, ok := meter.read(passed)
		l.lone = socket.MetLone()
		if is.Store(l.machine > busyFrom); ok || share.state == spareThreads {
			follow(l)
		}
	}
	var thread sync.WaitGroup
	quit := make(chan struct{})
	thread.Go(func() {
		began, next, bulk := time.Now(), time.After(loadEvery), throttle.BulkNoted()
		for {
			select {
			case <-next:
				look(time.Since(began))
				began, next, bulk = time.Now(), time.After(loadEvery), throttle.BulkNoted()
			case <-bulk: // at once, but only once for each load
				follow(load{bulk: true})
				bulk = nil
			case <-quit:
				return
			}
		}
	})
	return is.Load, func() {
		close(quit)
		thread.Wait()
	}
}

const (
	loadEvery  = 100 * time.Millisecond
	busyFrom   = 0.55 // of the machine's processor time
	restsBelow = 0.03 // of a processor
	// bulkGoroutines is about how many goroutines a load keeps busy: its session, the applier, a flush, a compaction, and
	// the workers that maintain indexes, orders, statistics and garbage.
	bulkGoroutines = 8
)

// load is how processors were used for a while.
type load struct {
	machine, others float64       // share of all the machine's time that was work, and that of other processes
	own             float64       // processors that this process kept busy
	late            time.Duration // who slept meanwhile woke up so much too late
	lone            bool          // one client has had the process to itself
	bulk            bool          // it runs work behind which short statements would wait for Go's preemption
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
	case l.bulk, l.own >= ownMost*float64(s.half), halved && l.late > lateMost: // it needs more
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
	own     time.Duration  // processor time of the process
	machine processorTimes // zero while the process rests: on large machines they are dear to read
}

// read gives the load of the time that has passed since the last call; false if it is not known.
func (m *loadMeter) read(passed time.Duration) (l load, ok bool) {
	was := *m
	*m = loadMeter{own: ownTime()}
	if l.own = float64(m.own-was.own) / float64(passed); l.own < restsBelow {
		return l, false
	}
	m.machine = readProcessorTimes()
	all := float64(m.machine.all - was.machine.all)
	if was.machine.all == 0 || all <= 0 {
		return l, false
	}
	const tick = 10 * time.Millisecond // USER_HZ
	l.machine = float64(m.machine.working-was.machine.working) / all
	l.others = l.machine - float64(m.own-was.own)/float64(tick)/all
	l.late = passed - loadEvery
	return l, true
}

// processorTimes are the ticks of all processors since the machine started.
type processorTimes struct{ working, all int64 }

func readProcessorTimes() processorTimes {
	f, err := os.Open("/proc/stat")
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
