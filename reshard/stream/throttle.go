package stream

import (
	"context"
	"sync"
	"time"
)

// throttle limits the bytes that the streams of a target fetch. Each stream pays for a batch after it
// has logged it, so the limit also holds over a series of small moves. The zero value has no limit.
type throttle struct {
	mu struct {
		sync.Mutex
		rate       float64 // bytes per second; 0 is unlimited
		owed, paid float64 // bytes since the start
		at         time.Time
	}
}

// throttleCheck bounds how long a waiting stream takes to notice a new rate.
const throttleCheck = 50 * time.Millisecond

// setRate changes the limit, also for streams that are waiting.
func (t *throttle) setRate(bytesPerSecond int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.accrue()
	t.mu.rate = float64(bytesPerSecond)
}

// accrue credits the time since the last call. Idle time earns nothing. mu must be held.
func (t *throttle) accrue() {
	now := time.Now()
	t.mu.paid = min(t.mu.owed, t.mu.paid+t.mu.rate*now.Sub(t.mu.at).Seconds())
	if t.mu.at = now; t.mu.rate == 0 {
		t.mu.paid = t.mu.owed
	}
}

// pay waits until the rate has covered bytes and everything before them.
func (t *throttle) pay(ctx context.Context, bytes int) error {
	t.mu.Lock()
	t.accrue()
	t.mu.owed += float64(bytes)
	due := t.mu.owed
	t.mu.Unlock()
	for {
		t.mu.Lock()
		t.accrue()
		left, rate := due-t.mu.paid, t.mu.rate
		t.mu.Unlock()
		if left < 1 {
			return nil
		}
		if err := sleep(ctx, min(throttleCheck, time.Duration(left/rate*float64(time.Second))+time.Microsecond)); err != nil {
			return err
		}
	}
}
