package throttle

import (
	"context"
	"math"
	"time"
)

// Worker is one kind of background work of a Scheduler. Goroutines that do the same work share it. All
// methods do nothing on a nil Worker.
type Worker struct {
	s *Scheduler

	// Guarded by the scheduler's lock.
	status     Status
	owed, paid float64   // seconds of allowance since the start
	nextRun    time.Time // by checkCeiling
}

// Class decides a worker's part of the allowance while other classes compete for it.
type Class uint8

const (
	// Bulk is a client's own large work, which holds locks.
	Bulk Class = iota
	// Maintenance must keep up with the clients' writes, as garbage collection does.
	Maintenance
	// Job is work with an end, such as a copy or a build.
	Job
	// Check is periodic work without an end. Each such worker keeps checkCeiling, also on an idle machine.
	Check
)

var classes = [...]struct {
	name   string
	weight float64
}{Bulk: {"bulk", 4}, Maintenance: {"maintenance", 3}, Job: {"job", 2}, Check: {"check", 1}}

// String returns the name of the class in helios.background_work.
func (c Class) String() string { return classes[c].name }

// Cost is what one batch has used.
type Cost struct {
	Time  time.Duration
	Bytes int64 // read from or written to disk
}

// Status is a worker's totals since the process started.
type Status struct {
	Name             string
	Class            Class
	Batches, Bytes   int64
	Running, Waiting time.Duration
}

const (
	// checkCeiling is the share of the time that a worker of class Check may run.
	checkCeiling = 0.03
	// batchMax is the most time that a batch is charged. A longer one has waited for something.
	batchMax = time.Second
	// debtMax bounds the seconds that a worker owes, which grow while it is charged and does not wait.
	debtMax = 2.0
	// A pause below pauseMin is saved up, because timers overshoot by about as much.
	pauseMin = time.Millisecond
)

// Pace charges a finished batch, and waits until the next may begin. The caller should hold no lock that
// clients need. It fails only when ctx ends.
func (w *Worker) Pace(ctx context.Context, c Cost) error {
	w.Charge(c)
	return w.Wait(ctx)
}

// Charge records a finished batch. It never waits.
func (w *Worker) Charge(c Cost) {
	if w == nil {
		return
	}
	s := w.s
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.advanceLocked()
	w.status.Batches++
	w.status.Bytes += c.Bytes
	w.status.Running += c.Time
	if w.status.Class == Check {
		w.nextRun = now.Add(max(0, w.nextRun.Sub(now)) + time.Duration(float64(c.Time)*(1/checkCeiling-1)))
	}
	if !s.mu.hasClients {
		return
	}
	price := s.priceLocked(now, c)
	covered := min(price, s.mu.unused, s.allowanceLocked()*c.Time.Seconds()) // while the batch ran
	s.mu.unused, s.mu.windowWork = s.mu.unused-covered, s.mu.windowWork+price
	w.owed = min(w.owed+price-covered, w.paid+debtMax)
}

// Wait returns once the worker's share has covered the batches charged so far, or the cause of ctx's end.
func (w *Worker) Wait(ctx context.Context) error {
	if w == nil {
		return nil
	}
	pause, due := w.pauseFor(math.Inf(1))
	for ; pause >= pauseMin; pause, _ = w.pauseFor(due) {
		began := time.Now()
		select {
		case <-time.After(pause):
			w.noteWait(began)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// MustWait reports whether Wait would block. It serves callers that have other work to do first.
func (w *Worker) MustWait() bool {
	if w == nil {
		return false
	}
	pause, _ := w.pauseFor(math.Inf(1))
	return pause >= pauseMin
}

// pauseFor returns how long to sleep before asking again whether the worker has paid up to limit, and that
// limit, cut to what it owes now.
func (w *Worker) pauseFor(limit float64) (pause time.Duration, due float64) {
	w.s.mu.Lock()
	defer w.s.mu.Unlock()
	now, due := w.s.advanceLocked(), min(limit, w.owed)
	pause = time.Duration((due - w.paid) / w.s.allowanceLocked() * float64(time.Second))
	return max(min(pause, throttleCheck), w.nextRun.Sub(now)), due
}

// NextRun charges a run of a Check that lasted from began until now, and returns when the next is due. It
// serves callers that have other work to do meanwhile; the rest counts as waiting.
func (w *Worker) NextRun(began time.Time) time.Time {
	if w == nil {
		return began
	}
	resting, _ := w.pauseFor(0)
	w.Charge(Cost{Time: time.Since(began)})
	w.s.mu.Lock()
	defer w.s.mu.Unlock()
	w.status.Waiting += max(0, time.Until(w.nextRun)-max(0, resting))
	return w.nextRun
}

func (w *Worker) noteWait(began time.Time) {
	if w == nil {
		return
	}
	w.s.mu.Lock()
	defer w.s.mu.Unlock()
	w.status.Waiting += time.Since(began)
}
