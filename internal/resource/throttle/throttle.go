// Package throttle limits background and bulk work, so that it leaves processors and disks to clients.
//
// Each router and node has one Scheduler. It measures the clients' latency, lets Adaptive find how much
// background work they bear, and divides that among its Workers by Class. A worker reports each batch, and
// waits until its share has covered it:
//
//	worker := scheduler.Worker("index build", throttle.Job)
//	for more {
//		began := time.Now()
//		bytes := doBatch()
//		if err := worker.Pace(ctx, throttle.Cost{Time: time.Since(began), Bytes: bytes}); err != nil {
//			return err
//		}
//	}
//
// A Limiter enforces a rate that an operator or a job has named.
package throttle

import (
	"context"
	"sync"
	"time"
)

// Limiter limits the bytes that concurrent workers process. They make up for short stalls at a slightly
// higher rate. Idle time earns no burst beyond slack, so the limit also holds over a series of small
// jobs. The zero value has no limit.
type Limiter struct {
	// Worker is charged with the bytes, so that other background work leaves room for them. It may be nil, and
	// must be set before the first payment.
	Worker *Worker

	mu struct {
		sync.Mutex
		rate       float64 // bytes per second; 0 is unlimited
		owed, paid float64 // bytes since the start
		arrears    float64 // bytes that stalls have cost, and that may still be made up
		at         time.Time
		active     time.Time // when a worker last paid or waited
	}
}

// New returns a Limiter with a rate in bytes per second; 0 is unlimited.
func New(bytesPerSecond int64) *Limiter {
	t := &Limiter{}
	t.SetRate(bytesPerSecond)
	return t
}

// minBatch keeps the overhead of a batch small at low rates.
const minBatch = 16 << 10

// Batch returns how many bytes, up to most, a worker should process between two payments: about 2 ms
// of the rate. Larger batches would reach the same average in bursts, which clients wait behind.
func (t *Limiter) Batch(most int) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.rate == 0 {
		return most
	}
	return min(most, max(minBatch, int(t.mu.rate/500)))
}

// throttleCheck bounds how long a waiting worker takes to notice a new rate.
const throttleCheck = 50 * time.Millisecond

// SetRate changes the limit, also for workers that are waiting.
func (t *Limiter) SetRate(bytesPerSecond int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.accrue()
	if rate := float64(max(0, bytesPerSecond)); rate != t.mu.rate {
		t.mu.rate, t.mu.arrears = rate, 0
	}
}

// slack is how much idle time is credited. A worker that pays every 2 ms would otherwise lose what it
// oversleeps and works in between, and stay far below the rate.
const slack = 4 * time.Millisecond

const (
	// stallMax is the longest gap between payments that is made up, and the most time that is owed for all.
	stallMax = 500 * time.Millisecond
	// catchUp is the share by which workers may exceed the rate meanwhile.
	catchUp = 0.25
)

// accrue credits the time since the last call. mu must be held.
func (t *Limiter) accrue() {
	now := time.Now()
	earned := t.mu.rate * now.Sub(t.mu.at).Seconds()
	room := t.mu.owed + t.mu.rate*slack.Seconds() - t.mu.paid
	credited := min(room, earned+min(t.mu.arrears, catchUp*earned))
	t.mu.paid += credited
	if t.mu.arrears = min(t.mu.arrears+earned-credited, t.mu.rate*stallMax.Seconds()); now.Sub(t.mu.active) > stallMax {
		t.mu.arrears = 0
	}
	if t.mu.at = now; t.mu.rate == 0 {
		t.mu.paid = t.mu.owed
	}
}

// Pay waits until the rate has covered bytes and everything before them.
func (t *Limiter) Pay(ctx context.Context, bytes int) error {
	t.Worker.Charge(Cost{Bytes: int64(bytes)})
	defer t.Worker.noteWait(time.Now())
	t.mu.Lock()
	t.accrue()
	t.mu.owed, t.mu.active = t.mu.owed+float64(bytes), t.mu.at
	due := t.mu.owed
	t.mu.Unlock()
	for {
		t.mu.Lock()
		t.accrue()
		t.mu.active = t.mu.at
		left, rate := due-t.mu.paid, t.mu.rate
		t.mu.Unlock()
		if left < 1 {
			return nil
		}
		select {
		case <-time.After(min(throttleCheck, time.Duration(left/rate*float64(time.Second))+time.Microsecond)):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
