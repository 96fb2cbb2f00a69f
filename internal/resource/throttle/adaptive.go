package throttle

import (
	"cmp"
	"math"
	"time"
)

// Adaptive finds the highest rate of background work that a shard's clients bear. It takes their latency and
// throughput beside almost no work as a baseline, raises the rate while both hold, and halves it when not. It then
// takes a new baseline, since their workload may have changed. Without clients there is no limit.
// The zero value begins with a baseline.
type Adaptive struct {
	rate      float64 // bytes per second, or 0 while a baseline is taken
	unlimited bool
	resume    float64       // the rate after the next baseline, if above firstRate
	baselines [2]Window     // the last two windows at baselineRate: one that a compaction has slowed would hide harm
	age       time.Duration // of the baseline
	quiet     time.Duration // how long there have been no clients
}

// Window is what a shard has done in an interval.
type Window struct {
	Elapsed    time.Duration
	Statements int64         // of clients
	Latency    time.Duration // their sum
	Bytes      int64         // of the background work
}

const (
	// A window at firstRate or more follows each baseline, so that the work ends whatever the clients do. On a small
	// machine that rate already slows them, so it cannot be the baseline's. Both are in bytes per second.
	baselineRate, firstRate = 2e5, 2e6

	latencyRise    = 1.2  // clients suffer if their mean latency exceeds the baseline's by this factor,
	throughputFall = 0.85 // or if they complete less than this share of its statements
	// baselineLasts makes up for a workload that has become faster, against which the baseline hides harm.
	baselineLasts = 5 * time.Second
	// Clients that vanish may be stalled by the work, so they count as gone only after quietFor.
	quietFor      = 2 * time.Second
	statementsMin = 10 // per second; fewer give no measure, and count as no clients
)

// Rate returns the limit in bytes per second, or 0 for none.
func (a *Adaptive) Rate() int64 {
	if a.unlimited {
		return 0
	}
	return int64(max(a.rate, baselineRate))
}

// Step adapts the rate to a window that ran at Rate.
func (a *Adaptive) Step(w Window) {
	rate, achieved := float64(a.Rate()), float64(w.Bytes)/w.Elapsed.Seconds()
	if a.age += w.Elapsed; float64(w.Statements) < statementsMin*w.Elapsed.Seconds() {
		a.quiet += w.Elapsed
		if a.rate = firstRate; a.baselines[0].Statements == 0 || a.quiet >= quietFor {
			*a = Adaptive{unlimited: true}
		}
		return
	}
	a.quiet = 0
	switch {
	case a.unlimited:
		*a = Adaptive{}
	case a.rate == 0:
		a.baselines, a.age = [2]Window{w, cmp.Or(a.baselines[0], w)}, 0
		a.rate, a.resume = max(a.resume, firstRate), 0
	case a.baselines[0] == Window{}: // its window was missed
		a.rate = 0
	case w.worseThan(a.baselines[0]) || w.worseThan(a.baselines[1]):
		a.rate, a.resume = 0, min(rate, achieved)/2
	case a.age > baselineLasts:
		a.rate, a.resume = 0, rate
	case achieved >= rate/2: // a rate that was not used has not been shown to be harmless
		a.rate = rate * 1.25
	}
}

// Miss notes a window that could not be measured. The rate stays, unless it is that of a baseline.
func (a *Adaptive) Miss() { a.rate = max(a.rate, firstRate) }

// worseThan reports whether clients have suffered in w, by more than the chance variation of so few statements.
func (w Window) worseThan(baseline Window) bool {
	mean := func(w Window) float64 { return float64(w.Latency) / float64(w.Statements) }
	perSecond := func(w Window) float64 { return float64(w.Statements) / w.Elapsed.Seconds() }
	noise := 1.5 / math.Sqrt(float64(min(w.Statements, baseline.Statements)))
	return mean(w) > mean(baseline)*(latencyRise+noise) || perSecond(w) < perSecond(baseline)*(throughputFall-noise)
}
