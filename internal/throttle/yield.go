package throttle

import (
	"context"
	"math"
	"time"

	"golang.org/x/sync/semaphore"
)

// Yielder makes concurrent background workers pause together, for three times as long as they have worked,
// while there is foreground work. Without any they run at full speed.
type Yielder struct {
	foreground func() int64

	// turns guards what follows: a step holds one turn, and a pause all. A goroutine that waits for a
	// sync.RWMutex would stop the fake clock of a simulation.
	turns   *semaphore.Weighted
	resumed time.Time // end of the last pause
	seen    int64     // foreground at the start of that pause
}

const (
	yieldAfter = 300 * time.Millisecond // after a long pause, a vector index would take the writes for finished
	pauseMax   = 5 * time.Second        // a step may have taken long only because it waited for a lock
)

// NewYielder returns a Yielder. foreground returns a counter of the work that has precedence.
func NewYielder(foreground func() int64) *Yielder {
	return &Yielder{foreground: foreground, turns: semaphore.NewWeighted(allTurns), resumed: time.Now(), seen: foreground()}
}

const allTurns = math.MaxInt64

func (y *Yielder) acquire(turns int64) {
	_ = y.turns.Acquire(context.Background(), turns) // fails only when its context ends
}

// Step runs one piece of background work, after a pause if one is due. The end of ctx ends the pause.
func (y *Yielder) Step(ctx context.Context, work func()) {
	y.acquire(1)
	defer y.turns.Release(1)
	if time.Since(y.resumed) >= yieldAfter {
		y.turns.Release(1)
		y.pause(ctx)
		y.acquire(1)
	}
	work()
}

func (y *Yielder) pause(ctx context.Context) {
	y.acquire(allTurns)
	defer y.turns.Release(allTurns)
	worked := time.Since(y.resumed)
	if worked < yieldAfter { // another worker has paused for all
		return
	}
	if count := y.foreground(); count != y.seen {
		y.seen = count
		select {
		case <-time.After(min(3*worked, pauseMax)):
		case <-ctx.Done():
		}
	}
	y.resumed = time.Now()
}
