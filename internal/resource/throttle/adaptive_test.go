package throttle

import (
	"math/rand/v2"
	"testing"
	"time"
)

// machine models a shard that can move capacity bytes a second. Its clients complete statements a second, and
// lose time to the work only beyond the spare share of the machine.
type machine struct{ capacity, statements, spare float64 }

// run returns the mean rate of the work over ten minutes, and the share of their statements that clients keep.
func (m machine) run(a *Adaptive) (rate, kept float64) {
	const windows = 1200
	rng := rand.New(rand.NewPCG(1, 2))
	for range windows {
		moved := m.capacity
		if limit := float64(a.Rate()); limit > 0 {
			moved = min(moved, limit)
		}
		left := max(0.01, min(1, (1-moved/m.capacity)/(1-m.spare)))
		n := m.statements * left / 2 * (1 + 0.03*rng.NormFloat64())
		a.Step(Window{Elapsed: time.Second / 2, Statements: int64(n), Latency: time.Duration(n * 1e6 / left), Bytes: int64(moved / 2)})
		rate, kept = rate+moved/windows, kept+left/windows
	}
	return rate, kept
}

func TestAdaptive(t *testing.T) {
	for _, test := range []struct {
		name       string
		machine    machine
		rate, kept float64 // at least
	}{
		{"idle", machine{200e6, 0, 0}, 195e6, 0},
		{"small and saturated", machine{20e6, 5000, 0}, firstRate, 0.75},
		{"slowed by the first rate", machine{7e6, 5000, 0}, firstRate / 2, 0.75},
		{"large and saturated", machine{400e6, 50000, 0}, 20e6, 0.8},
		{"large with room", machine{400e6, 5000, 0.7}, 150e6, throughputFall},
	} {
		if rate, kept := test.machine.run(new(Adaptive)); rate < test.rate || kept < test.kept {
			t.Errorf("%s: %.1f MB/s, and clients keep %.2f; want at least %.1f and %.2f", test.name, rate/1e6, kept, test.rate/1e6, test.kept)
		}
	}
}

func TestAdaptiveFollowsClients(t *testing.T) {
	var a Adaptive
	busy, quiet := Window{time.Second, 1000, time.Second, 1e9}, Window{Elapsed: time.Second}
	for i, step := range []struct {
		window Window
		rate   int64
	}{
		{quiet, 0},
		{busy, baselineRate},
		{busy, firstRate},
		{Window{time.Second, 1000, time.Second, 0}, firstRate}, // nothing was copied
		{busy, 1.25 * firstRate},
		{quiet, firstRate}, // the work may have stalled them
		{quiet, 0},
	} {
		if a.Step(step.window); a.Rate() != step.rate {
			t.Fatalf("after window %d: rate %d, want %d", i, a.Rate(), step.rate)
		}
	}
}

func TestSlowBaselineHidesNoHarm(t *testing.T) {
	var a Adaptive
	fast, slow := Window{time.Second, 1000, time.Second, 1e9}, Window{time.Second, 600, time.Second, 1e9}
	for _, w := range []Window{fast, slow, slow, slow} { // a baseline and harm, twice
		a.Step(w)
	}
	if a.Rate() != baselineRate {
		t.Errorf("the rate is %d, although clients are slower than in the first baseline", a.Rate())
	}
}
