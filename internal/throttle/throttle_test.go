package throttle

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestThrottle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var limit Limiter
		// took returns how long four streams need to pay for 10 MB each.
		took := func() time.Duration {
			began := time.Now()
			var streams sync.WaitGroup
			for range 4 {
				streams.Go(func() {
					for range 10 {
						if err := limit.Pay(t.Context(), 1e6); err != nil {
							t.Error(err)
						}
					}
				})
			}
			streams.Wait()
			return time.Since(began).Round(100 * time.Millisecond)
		}
		if got := took(); got != 0 {
			t.Errorf("without a limit: %v", got)
		}
		limit.SetRate(10e6)
		time.Sleep(time.Hour) // earns no burst
		if got := took(); got != 4*time.Second {
			t.Errorf("at 10 MB/s: %v, want 4s", got)
		}
		limit.SetRate(1e6)
		time.AfterFunc(10*time.Second, func() { limit.SetRate(30e6) })
		if got := took(); got != 11*time.Second {
			t.Errorf("at 1 MB/s, and 30 MB/s after 10 s: %v, want 11s", got)
		}
	})
}

// TestWorkBetweenPayments: a single worker reaches the rate although it spends time between its batches.
func TestWorkBetweenPayments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit, began := New(8e6), time.Now()
		for range 1000 {
			if err := limit.Pay(t.Context(), 16_000); err != nil {
				t.Fatal(err)
			}
			time.Sleep(1500 * time.Microsecond)
		}
		if got := time.Since(began).Round(10 * time.Millisecond); got != 2*time.Second {
			t.Errorf("16 MB at 8 MB/s took %v", got)
		}
	})
}
