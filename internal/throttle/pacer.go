package throttle

import (
	"context"
	"time"
)

// Pacer slows one large transaction while small ones compete with it for a busy machine. Neither Go nor
// the kernel knows which goroutine a client waits for, so the large one leaves a processor idle between
// its batches. The zero value is ready for one goroutine.
//
// Pauses follow the keys, not the clock: a shard's batch also waits for the pauses of other shards.
type Pacer struct {
	owed           time.Duration
	commits        int64 // as last seen
	contendedUntil time.Time
	busyUntil      time.Time
}

// Contention is what a large transaction knows of other work.
type Contention struct {
	Commits int64 // of small transactions, since it began
	Busy    bool  // the machine was short of processor time when it was last measured
}

const (
	// keyPause is about twice the processor time of writing a key.
	keyPause = 4 * time.Microsecond
	// A pause below pauseMin is saved up, because timers overshoot by about as much.
	pauseMin     = time.Millisecond
	stepPauseMax = 10 * time.Millisecond
	// contentionLasts bridges the gaps between commits, and the relief that the pauses themselves bring.
	contentionLasts = time.Second
)

// Step is called for each batch of so many keys, and pauses if that is due. The end of ctx ends the pause.
func (p *Pacer) Step(ctx context.Context, keys int, c Contention) {
	NoteBulk()
	now := time.Now()
	if c.Commits != p.commits {
		p.commits, p.contendedUntil = c.Commits, now.Add(contentionLasts)
	}
	if c.Busy || p.busyUntil.IsZero() { // at first the machine's load does not include the transaction
		p.busyUntil = now.Add(contentionLasts)
	}
	if now.After(p.contendedUntil) || now.After(p.busyUntil) {
		return
	}
	if p.owed += time.Duration(keys) * keyPause; p.owed < pauseMin {
		return
	}
	select {
	case <-time.After(min(p.owed, stepPauseMax)):
	case <-ctx.Done():
	}
	p.owed = 0
}
