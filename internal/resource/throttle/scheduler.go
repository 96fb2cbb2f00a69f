package throttle

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Scheduler divides one allowance among the background workers of a router or node. Without clients the
// allowance is unlimited. With clients it is minimumShare, plus what Adaptive finds that they bear. Workers
// that have batches to pay for share it by the weights of their classes, so several jobs together take no more
// than one, and no class starves.
//
// It is safe for concurrent use, and has no goroutine. A nil Scheduler returns nil workers, which never wait.
type Scheduler struct {
	busy  func() bool
	scale float64 // of the allowance: 1 for up to two processors
	epoch time.Time

	// The clients' part of the current window, which they update without the lock.
	statements, latency atomic.Int64
	windowEnd           atomic.Int64 // in nanoseconds since epoch

	mu struct {
		sync.Mutex
		workers     []*Worker
		adaptive    Adaptive
		hasClients  bool
		windowBegan time.Time
		windowWork  float64   // seconds charged in the window
		accrued     time.Time // the allowance is distributed up to here
		unused      float64   // seconds of allowance that passed while no worker owed any
		charged     time.Time // the end of the last batch
		busyUntil   time.Time
	}
}

const (
	// minimumShare is the seconds of work per second that background work gets whatever clients suffer.
	minimumShare = 0.2
	// bytesPerSecond is how many bytes of disk cost as much as a second of work.
	bytesPerSecond = 40e6
	// windowLength is how long clients are measured for one step of Adaptive.
	windowLength = 250 * time.Millisecond
	// LatencyCap keeps one long query or lock wait from outweighing thousands of short statements.
	LatencyCap = 100 * time.Millisecond
	// slowClients is the share of a window from which statements count as clients, however few they are.
	slowClients = 0.1
)

// NewScheduler returns a scheduler without workers. busy reports whether the machine is short of processor
// time; while it is not, only bytes are charged. If busy is nil, time is always charged, as suits a router,
// whose batches run on other machines.
func NewScheduler(busy func() bool) *Scheduler {
	s := &Scheduler{busy: busy, scale: max(1, float64(Processors())/2), epoch: time.Now()}
	s.mu.windowBegan, s.mu.accrued = s.epoch, s.epoch
	return s
}

// Worker returns the worker of a name, and registers it at the first call.
func (s *Scheduler) Worker(name string, class Class) *Worker {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.mu.workers, func(w *Worker) bool { return w.status.Name == name }); i >= 0 {
		return s.mu.workers[i]
	}
	w := &Worker{s: s, status: Status{Name: name, Class: class}}
	s.mu.workers = append(s.mu.workers, w)
	return w
}

// Status returns the totals of all workers.
func (s *Scheduler) Status() (all []Status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, w := range s.mu.workers {
		all = append(all, w.status)
	}
	return all
}

// Observe records that clients have waited from began to now for so many statements; a commit counts as none.
func (s *Scheduler) Observe(statements int64, began, now time.Time) {
	if s == nil {
		return
	}
	if int64(now.Sub(s.epoch)) >= s.windowEnd.Load() && s.mu.TryLock() {
		s.advanceLocked()
		s.mu.Unlock()
	}
	s.statements.Add(statements)
	s.latency.Add(int64(min(now.Sub(began), LatencyCap)))
}

// allowanceLocked returns the seconds of work per second that workers share while there are clients.
func (s *Scheduler) allowanceLocked() float64 {
	return s.scale * (minimumShare + float64(s.mu.adaptive.Rate())/bytesPerSecond)
}

// advanceLocked distributes the allowance up to now, which it returns, and ends the window if that is due.
func (s *Scheduler) advanceLocked() time.Time {
	now, allowance := time.Now(), s.allowanceLocked()
	left := s.distributeLocked(allowance * now.Sub(s.mu.accrued).Seconds())
	s.mu.accrued, s.mu.unused = now, min(s.mu.unused+left, allowance*batchMax.Seconds())
	if elapsed := now.Sub(s.mu.windowBegan); elapsed >= windowLength {
		s.adaptLocked(elapsed)
		s.mu.windowBegan, s.mu.windowWork = now, 0
		s.windowEnd.Store(int64(now.Sub(s.epoch) + windowLength))
	}
	return now
}

// adaptLocked sets the allowance by the window that ends.
func (s *Scheduler) adaptLocked(elapsed time.Duration) {
	aboveMinimum := max(0, s.mu.windowWork/s.scale-minimumShare*elapsed.Seconds())
	w := Window{
		Elapsed: elapsed, Statements: s.statements.Swap(0), Latency: time.Duration(s.latency.Swap(0)),
		Bytes: int64(aboveMinimum * bytesPerSecond),
	}
	measurable := float64(w.Statements) >= statementsMin*elapsed.Seconds()
	hadClients := s.mu.hasClients
	s.mu.hasClients = measurable || w.Latency.Seconds() >= slowClients*elapsed.Seconds()
	switch {
	case !s.mu.hasClients:
		for _, worker := range s.mu.workers {
			worker.paid = worker.owed
		}
	case measurable && hadClients:
		s.mu.adaptive.Step(w)
	default: // a window of unlimited work, or of few statements, is no baseline
		s.mu.adaptive = Adaptive{}
	}
}

// distributeLocked pays the workers' debts from so many seconds of allowance, and returns what is left.
// Each class with a debt gets a part by its weight, and divides it equally among its debtors.
func (s *Scheduler) distributeLocked(seconds float64) float64 {
	for range s.mu.workers { // each round clears a debt, or spends everything
		var debtors [len(classes)]float64
		var weights float64
		for _, w := range s.mu.workers {
			if class := w.status.Class; w.paid < w.owed {
				if debtors[class]++; debtors[class] == 1 {
					weights += classes[class].weight
				}
			}
		}
		if weights == 0 || seconds == 0 {
			break
		}
		var left float64
		for _, w := range s.mu.workers {
			if class := w.status.Class; w.paid < w.owed {
				paid := w.paid + seconds*classes[class].weight/weights/debtors[class]
				w.paid, left = min(paid, w.owed), left+max(0, paid-w.owed)
			}
		}
		seconds = left
	}
	return seconds
}

// priceLocked returns the seconds of allowance that a batch costs: its time or its bytes, whichever is dearer.
func (s *Scheduler) priceLocked(now time.Time, c Cost) float64 {
	starting := now.Sub(s.mu.charged) > contentionLasts // the machine's load does not include the work yet
	if s.mu.charged = now; starting || s.busy == nil || s.busy() {
		s.mu.busyUntil = now.Add(contentionLasts)
	}
	if now.After(s.mu.busyUntil) {
		c.Time = 0
	}
	return max(min(c.Time, batchMax).Seconds(), float64(c.Bytes)/bytesPerSecond)
}
