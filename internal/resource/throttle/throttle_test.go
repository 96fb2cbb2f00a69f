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

// TestStallsAreMadeUp has a worker lose a sixth of its time in stalls. It reaches the rate all the same, without
// bursts, and a long pause earns it nothing.
func TestStallsAreMadeUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit := New(8e6)
		took := func(batches int) time.Duration {
			began := time.Now()
			for range batches {
				if err := limit.Pay(t.Context(), 16_000); err != nil {
					t.Fatal(err)
				}
			}
			return time.Since(began)
		}
		began := time.Now()
		for range 20 {
			time.Sleep(40 * time.Millisecond)
			if got := took(50); got < 75*time.Millisecond {
				t.Fatalf("after a stall, 100 ms of the rate passed in %v", got)
			}
			took(70)
		}
		if got := time.Since(began); got < 4800*time.Millisecond || got > 4850*time.Millisecond {
			t.Errorf("4.8 s of the rate took %v", got)
		}
		for range 10 {
			time.Sleep(100 * time.Millisecond)
			limit.SetRate(8e6) // as a driver repeats it
		}
		if got := took(500); got < time.Second-slack {
			t.Errorf("after a pause, a second of the rate passed in %v", got)
		}
	})
}
