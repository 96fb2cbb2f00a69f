package throttle

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestPacer(t *testing.T) {
	const work, keyTime = 4 * time.Second, keyPause / 2
	always := func(step int64) Contention { return Contention{Commits: 1 + step, Busy: true} }
	for _, c := range []struct {
		name       string
		keys       int
		contention func(step int64) Contention
		want       time.Duration
	}{
		{"alone on a busy machine", 500, func(int64) Contention { return Contention{Busy: true} }, work},
		{"beside commits on a busy machine", 500, always, 3 * work},
		{"beside rare commits", 500, func(step int64) Contention { return always(step / 100) }, 3 * work},
		{"with processors to spare", 500, func(step int64) Contention { return Contention{Commits: step} }, work + contentionLasts*2/3},
		{"after the last commit", 500, func(int64) Contention { return always(0) }, work + contentionLasts*2/3},
		{"in tiny batches", 10, always, 3 * work},
		{"in huge batches", 50_000, always, work + work/10},
	} {
		synctest.Test(t, func(t *testing.T) {
			var p Pacer
			began, batch := time.Now(), time.Duration(c.keys)*keyTime
			for step := range int64(work / batch) {
				time.Sleep(batch)
				p.Step(t.Context(), c.keys, c.contention(step))
			}
			if got := time.Since(began); (got - c.want).Abs() > stepPauseMax {
				t.Errorf("%s: %v of work took %v, want %v", c.name, work, got, c.want)
			}
		})
	}
}

func TestCancelEndsPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		began := time.Now()
		if new(Pacer).Step(ctx, 1000, Contention{Commits: 1, Busy: true}); time.Since(began) != 0 {
			t.Errorf("cancelled work paused for %v", time.Since(began))
		}
	})
}

func TestNoteBulk(t *testing.T) {
	NoteBulk()
	NoteBulk()
	if <-BulkNoted(); len(BulkNoted()) != 0 {
		t.Error("one receive has not taken both notes")
	}
}
