package recall

import (
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/types"
)

// tenRows draws the recall of a search for ten rows.
func tenRows(r *rand.Rand, mean float64) (recall float64) {
	for range 10 {
		if r.Float64() < mean {
			recall += 0.1
		}
	}
	return recall
}

// response is the recall for an aim, where it is atFirst for 0.95 and misses follow the planned ones to a power.
func response(atFirst, power float64) func(aim float64) float64 {
	return func(aim float64) float64 {
		if aim >= Exhaustive {
			return 1
		}
		return 1 - (1-atFirst)*math.Pow((1-aim)/0.05, power)
	}
}

func TestControllerReachesTarget(t *testing.T) {
	for _, atFirst := range []float64{0.56, 0.84, 0.9, 0.93} {
		for _, power := range []float64{0.02, 0.3, 1} {
			if atFirst > 0.9 && power < 0.1 { // it takes 70 samples to see each of the three steps fail
				continue
			}
			recall, short := response(atFirst, power), 0
			for seed := range uint64(100) {
				r, c := rand.New(rand.NewPCG(seed, 1)), newController(0.95)
				for range 200 {
					c.observe(tenRows(r, recall(c.aim)))
				}
				if recall(c.aim) < 0.945 {
					short++
				}
			}
			if short > 10 {
				t.Errorf("recall %v, power %v: %d of 100 runs are short after 200 samples", atFirst, power, short)
			}
		}
	}
}

func TestControllerSparesEffort(t *testing.T) {
	r, c, raised := rand.New(rand.NewPCG(1, 1)), newController(0.95), 0
	for range 20_000 {
		if c.observe(tenRows(r, response(0.965, 1)(c.aim))); c.aim > c.target {
			raised++
		}
	}
	if raised > 1000 {
		t.Errorf("searches that reach their target aim higher for %d of 20,000 samples", raised)
	}
	for range 100 {
		c.observe(0.5)
	}
	if c.aim != Exhaustive {
		t.Fatalf("aim %v after 100 bad searches", c.aim)
	}
	for range 4000 {
		c.observe(1)
	}
	if c.aim != c.target {
		t.Errorf("aim %v long after searches have become easy", c.aim)
	}
}

// TestControllerBacksOff: where only an exhaustive search reaches the target, less is tried ever more rarely.
func TestControllerBacksOff(t *testing.T) {
	r, c, bad := rand.New(rand.NewPCG(1, 1)), newController(0.95), 0
	for range 20_000 {
		recall := response(0.6, 0)(c.aim)
		if c.observe(tenRows(r, recall)); recall < 1 {
			bad++
		}
	}
	if bad > 200 {
		t.Errorf("%d of 20,000 samples ran with too little effort", bad)
	}
}

func TestRunKeepsToItsShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, keys := NewMonitor(), []Key{{Table: 1, Target: 0.95}, {Table: 2, Target: 0.95}}
		var busy atomic.Int64
		search := func() {
			for _, key := range keys {
				if m.Wants(key) {
					m.Offer(key, Sample{Bytes: 20_000, Check: func(context.Context) (float64, bool) {
						time.Sleep(30 * time.Millisecond)
						busy.Add(30)
						return 0.5 * float64(key.Table), true
					}})
				}
			}
		}
		for range 5000 {
			search()
		}
		if m.mu.bytes > 2*queueBytes {
			t.Errorf("the samples take %d bytes", m.mu.bytes)
		}
		ctx, stop := context.WithTimeout(t.Context(), 100*time.Second-time.Millisecond)
		defer stop()
		var searching sync.WaitGroup
		searching.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(time.Second) {
				search()
			}
		})
		m.Run(ctx, throttle.NewScheduler(nil))
		searching.Wait()
		if got := busy.Load(); got != 3000 {
			t.Errorf("checks took %d ms of 100 s", got)
		}
		s := m.Statuses()
		if len(s) != 2 || s[0].Checked != 50 || m.Aim(keys[0]) != Exhaustive || m.Aim(keys[1]) != 0.95 {
			t.Errorf("statuses %+v", s)
		}
	})
}

// TestRunFallsSilent counts the checks after a burst of searches, after one more, and a day later.
func TestRunFallsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, key := NewMonitor(), Key{Table: 1, Target: 0.95}
		var checks atomic.Int64
		for _, searches := range []int{1000, 1} {
			for range searches {
				if m.Wants(key) {
					m.Offer(key, Sample{Bytes: 100, Check: func(context.Context) (float64, bool) {
						time.Sleep(30 * time.Millisecond) // a second with its rest
						checks.Add(1)
						return 1, true
					}})
				}
			}
			if searches > 1 {
				go m.Run(t.Context(), throttle.NewScheduler(nil))
			}
			time.Sleep(10 * time.Minute)
			if n := checks.Swap(0); n < 1 || n > int64(lull/time.Second)+1 {
				t.Errorf("%d checks in the ten minutes after %d searches", n, searches)
			}
		}
		time.Sleep(forgetAfter + time.Hour)
		if s := m.Statuses(); len(s) != 0 || m.mu.bytes != 0 || checks.Load() != 0 {
			t.Errorf("after a day: %+v, %d bytes of samples, %d checks", s, m.mu.bytes, checks.Load())
		}
	})
}

// TestTablesShareTheTime checks a large table and a small one. The small one gets half of the time, and
// not one check for each of the other's.
func TestTablesShareTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, cost := NewMonitor(), map[Key]time.Duration{{Table: 1, Target: 0.95}: time.Second, {Table: 2, Target: 0.95}: 10 * time.Millisecond}
		for range 505 {
			for key, d := range cost {
				sample := Sample{Check: func(context.Context) (float64, bool) { time.Sleep(d); return 1, true }}
				m.Offer(key, sample)
			}
			m.CheckNext(t.Context())
		}
		if s := m.Statuses(); len(s) != 2 || s[0].Checked != 5 || s[1].Checked != 500 {
			t.Errorf("statuses %+v", s)
		}
	})
}

// TestPartitionsShareOneTurn searches a hundred partitions and a table. The table gets half of the checks, and
// all once the partitions are idle.
func TestPartitionsShareOneTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, live, checks := NewMonitor(), Key{Table: 1, Target: 0.95}, 0
		for range 10 {
			for leaf := range types.OID(100) {
				m.Offer(Key{Table: 100 + leaf, Target: 0.95, Parent: 2}, Sample{Check: func(context.Context) (float64, bool) {
					time.Sleep(time.Millisecond)
					return 1, true
				}})
			}
		}
		for _, want := range []int{50, 100} {
			checks = 0
			for range 100 {
				m.Offer(live, Sample{Check: func(context.Context) (float64, bool) { time.Sleep(time.Millisecond); checks++; return 1, true }})
				m.CheckNext(t.Context())
			}
			if checks != want {
				t.Errorf("the table got %d of 100 checks, want %d", checks, want)
			}
			time.Sleep(lull)
		}
	})
}

// TestShapesHaveTheirOwnAim also fills the monitor with shapes that are used once.
func TestShapesHaveTheirOwnAim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, easy, hard := NewMonitor(), Key{Table: 1, Target: 0.95}, Key{Table: 1, Target: 0.95, Shape: "filtered"}
		for range 30 {
			for key, recall := range map[Key]float64{easy: 1, hard: 0.5} {
				m.Offer(key, Sample{Check: func(context.Context) (float64, bool) { return recall, true }})
				m.CheckNext(t.Context())
			}
		}
		if m.Aim(easy) != 0.95 || m.Aim(hard) <= 0.99 {
			t.Errorf("the aims are %v and %v", m.Aim(easy), m.Aim(hard))
		}
		for table := range types.OID(keysMax) {
			m.Wants(Key{Table: 10 + table})
		}
		time.Sleep(lull)
		if m.series(Key{Table: 2}) == nil || m.series(Key{Table: 3}) == nil || m.Aim(hard) <= 0.99 {
			t.Errorf("a full monitor refuses a new key, or forgets a raised aim: %v", m.Aim(hard))
		}
	})
}
