package shard

import (
	"time"

	"github.com/heliosdb/helios/internal/base/syncutil"
)

// sampleRing holds the newest accessesKept samples. The zero value is empty.
type sampleRing[T any] struct {
	mu struct {
		syncutil.Mutex
		samples []T
		times   []time.Time
		next    int // the oldest sample, once the ring is full
	}
}

func (r *sampleRing[T]) add(sample T, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.mu.samples) < accessesKept {
		r.mu.samples, r.mu.times = append(r.mu.samples, sample), append(r.mu.times, now)
		return
	}
	r.mu.samples[r.mu.next], r.mu.times[r.mu.next] = sample, now
	r.mu.next = (r.mu.next + 1) % accessesKept
}

// recent returns the samples of the last minute. If the ring covers less, perMinute is the factor that extrapolates them.
func (r *sampleRing[T]) recent(now time.Time) (samples []T, perMinute float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	span := accessWindow
	if len(r.mu.samples) == accessesKept {
		span = max(time.Millisecond, min(span, now.Sub(r.mu.times[r.mu.next])))
	}
	samples = make([]T, 0, len(r.mu.samples))
	for i, at := range r.mu.times {
		if now.Sub(at) <= accessWindow {
			samples = append(samples, r.mu.samples[i])
		}
	}
	return samples, float64(time.Minute) / float64(span)
}
