// Package retry provides the pauses between attempts: a sleep that a context can interrupt,
// exponential backoff, and ticks for periodic work.
package retry

import (
	"context"
	"time"

	"github.com/cenkalti/backoff/v7"
)

// Backoff yields pauses that double up to a limit. They have no jitter, so that simulations are
// repeatable. It is a value, so that a loop whose first attempt succeeds allocates nothing.
type Backoff struct {
	pauses backoff.ExponentialBackOff
}

// NewBackoff returns a Backoff that begins at first and never grows beyond limit.
func NewBackoff(first, limit time.Duration) Backoff {
	return Backoff{backoff.ExponentialBackOff{InitialInterval: first, Multiplier: 2, MaxInterval: limit}}
}

// Next returns the next pause.
func (b *Backoff) Next() time.Duration { return b.pauses.NextBackOff() }

// Reset begins again at the first pause. Callers use it after an attempt that made progress.
func (b *Backoff) Reset() { b.pauses.Reset() }

// Sleep waits for d. If ctx ends first, it returns the context's cause.
func Sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// UntilTick returns the time until the wall clock shows the next multiple of period. Periodic work that waits for
// that shares its wake-ups, each of which costs an idle process more than most such work. A multiple that is very
// near is skipped, because a timer may fire slightly early by the wall clock.
func UntilTick(period time.Duration) time.Duration {
	left := period - time.Duration(time.Now().UnixNano())%period
	if left < period/16 {
		left += period
	}
	return left
}

// Tick is Sleep for UntilTick(period). The first pause of a loop may be much shorter than period.
func Tick(ctx context.Context, period time.Duration) error { return Sleep(ctx, UntilTick(period)) }
