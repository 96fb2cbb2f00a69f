package throttle

import (
	"context"
	"sync"
	"time"
)

// Yielder makes concurrent background workers pause together, for three times as long as they have worked,
// while there is foreground work. Without any they run at full speed.
type Yielder struct {
	foreground func() int64

	mu struct {
		sync.RWMutex           // shared during a step, exclusive during a pause
		resumed      time.Time // end of the last pause
		seen         int64     // foreground at the start of that pause
	}
}

const (
	yieldAfter = 300 * time.Millisecond // after a long pause, a vector index would take the writes for finished
	pauseMax   = 5 * time.Second        // a step may have taken long only because it waited for a lock
)

// NewYielder returns a Yielder. foreground returns a counter of the work that has precedence.
func NewYielder(foreground func() int64) *Yielder {
	y := &Yielder{foreground: foreground}
	y.mu.resumed, y.mu.seen = time.Now(), foreground()
	return y
}

// Step runs one piece of background work, after a pause if one is due. The end of ctx ends the pause.
func (y *Yielder) Step(ctx context.Context, work func()) {
	y.mu.RLock()
	defer y.mu.RUnlock()
	if time.Since(y.mu.resumed) >= yieldAfter {
		y.mu.RUnlock()
		y.pause(ctx)
		y.mu.RLock()
	}
	work()
}

func (y *Yielder) pause(ctx context.Context) {
	y.mu.Lock()
	defer y.mu.Unlock()
	worked := time.Since(y.mu.resumed)
	if worked < yieldAfter { // another worker has paused for all
		return
	}
	if count := y.foreground(); count != y.mu.seen {
		y.mu.seen = count
		select {
		case <-time.After(min(3*worked, pauseMax)):
		case <-ctx.Done():
		}
	}
	y.mu.resumed = time.Now()
}
