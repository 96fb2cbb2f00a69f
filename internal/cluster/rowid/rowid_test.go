package rowid

import (
	"context"
	"fmt"
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/types"
)

// start runs an allocator until stop is called.
func start(t *testing.T, store consensus.Store, wall func() int64) (a *Allocator, stop func()) {
	a = New(store, wall)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { a.Run(ctx) })
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return a, stop
}

func next(t *testing.T, a *Allocator) int64 {
	t.Helper()
	id, err := a.Next(t.Context())
	if err != nil || id < first || id >= limit {
		t.Errorf("got %d, %v; want a number in [2^59, 2^60)", id, err)
	}
	return id
}

func smallBlocks(t *testing.T) {
	before := blockMin
	blockMin = 8
	t.Cleanup(func() { blockMin = before })
}

func stopped() int64 { return 1_800_000_000_000 }

// TestUnique starts processes over a thousand times, with clocks that stand still or are far off.
func TestUnique(t *testing.T) {
	smallBlocks(t)
	synctest.Test(t, func(t *testing.T) {
		store := consensus.NewFake()
		var seen sync.Map
		var processes sync.WaitGroup
		for i, wall := range []int64{stopped(), stopped(), 0, -1, math.MaxInt64} {
			processes.Go(func() {
				for range 250 {
					a, stop := start(t, store.Client(fmt.Sprint(i)), func() int64 { return wall })
					for last, n := int64(0), 0; n < 20; n++ {
						id := next(t, a)
						if _, again := seen.LoadOrStore(id, true); again || id <= last {
							t.Errorf("%d follows %d; handed out before: %v", id, last, again)
						}
						last = id
					}
					stop()
				}
			})
		}
		processes.Wait()
	})
}

func TestOutage(t *testing.T) {
	smallBlocks(t)
	for _, cut := range []consensus.Cut{consensus.CutOff, consensus.CutReplies} {
		synctest.Test(t, func(t *testing.T) {
			store := consensus.NewFake()
			a, _ := start(t, store.Client("a"), stopped)
			synctest.Wait()
			store.Cut("a", cut)
			time.Sleep(24 * time.Hour)
			var last int64
			for range blockMin {
				last = next(t, a)
			}
			if _, err := a.Next(t.Context()); types.CodeOf(err) != "57P03" {
				t.Errorf("beyond the block: got %v, want 57P03", err)
			}
			store.Cut("a", consensus.Connected)
			if id := next(t, a); id <= last {
				t.Errorf("%d follows %d", id, last)
			}
		})
	}
}

func TestNewStoreContinuesAboveTheLostOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wall := func() int64 { return time.Now().UnixMilli() }
		lost := consensus.NewFake()
		var end int64
		for range 10 {
			a, stop := start(t, lost.Client("a"), wall)
			end = next(t, a) + blockMin
			stop()
		}
		time.Sleep(2 * time.Second)
		a, _ := start(t, consensus.NewFake().Client("a"), wall)
		if id := next(t, a); id < end {
			t.Errorf("got %d, although the blocks up to %d are in use", id, end)
		}
	})
}

func TestOldBlockIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := consensus.NewFake()
		early, _ := start(t, store.Client("early"), stopped)
		synctest.Wait()
		late, _ := start(t, store.Client("late"), stopped)
		other := next(t, late)
		time.Sleep(renewAfter)
		next(t, early)
		synctest.Wait()
		if id := next(t, early); id < other {
			t.Errorf("got %d, a minute after another process got %d", id, other)
		}
	})
}
