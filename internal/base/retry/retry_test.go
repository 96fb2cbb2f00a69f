package retry

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestBackoffDoublesUpToItsLimit(t *testing.T) {
	b := NewBackoff(5*time.Millisecond, 250*time.Millisecond)
	for range 2 {
		var got []int64
		for range 8 {
			got = append(got, b.Next().Milliseconds())
		}
		if want := []int64{5, 10, 20, 40, 80, 160, 250, 250}; !slices.Equal(got, want) {
			t.Errorf("pauses %v ms, want %v", got, want)
		}
		b.Reset()
	}
}

// Statements create a Backoff before their first attempt.
func TestBackoffDoesNotAllocate(t *testing.T) {
	allocs := testing.AllocsPerRun(100, func() {
		b := NewBackoff(time.Millisecond, time.Second)
		b.Next()
	})
	if allocs != 0 {
		t.Errorf("%v allocations, want 0", allocs)
	}
}

func TestSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cause := errors.New("deadline of the test")
		ctx, cancel := context.WithTimeoutCause(t.Context(), 3*time.Second, cause)
		defer cancel()
		began := time.Now()
		if err := Sleep(ctx, time.Second); err != nil || time.Since(began) != time.Second {
			t.Errorf("a whole sleep returned %v after %v", err, time.Since(began))
		}
		if err := Sleep(ctx, time.Hour); !errors.Is(err, cause) || time.Since(began) != 3*time.Second {
			t.Errorf("an interrupted sleep returned %v after %v", err, time.Since(began))
		}
	})
}

func TestTickEndsAtAMultiple(t *testing.T) {
	for _, c := range []struct{ from, until time.Duration }{
		{0, time.Second},
		{700 * time.Millisecond, time.Second},
		{999 * time.Millisecond, 2 * time.Second}, // as after a timer that fired early
	} {
		synctest.Test(t, func(t *testing.T) {
			midnight := time.Now()
			time.Sleep(c.from)
			if err := Tick(t.Context(), time.Second); err != nil || time.Since(midnight) != c.until {
				t.Errorf("a tick from %v returned %v at %v, want %v", c.from, err, time.Since(midnight), c.until)
			}
		})
	}
}
