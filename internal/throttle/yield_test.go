package throttle

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestYielder(t *testing.T) {
	for perStep, want := range []time.Duration{3 * time.Second, 11100 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			var foreground int64
			y, began := NewYielder(func() int64 { return foreground }), time.Now()
			for range 30 {
				y.Step(t.Context(), func() { time.Sleep(100 * time.Millisecond) })
				foreground += int64(perStep)
			}
			if got := time.Since(began); got != want {
				t.Errorf("with %d foreground operations per step, 3s of work took %v, want %v", perStep, got, want)
			}
		})
	}
}
