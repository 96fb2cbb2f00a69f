package throttle

import (
	"math"
	"time"
)

// Adaptive finds the highest rate of background work that a shard's clients bear. It takes their latency and
// throughput at the lowest rate as a baseline, raises the rate while both hold, and halves it when not. Without
// clients there is no limit. The zero value begins at the lowest rate.
type Adaptive struct {
	rate      float64 // bytes per second, if above AdaptiveFloor
	unlimited bool
	baseline  Window        // zero until a window has passed at the floor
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
	// AdaptiveFloor is the lowest rate, in bytes per second. The work must end whatever the clients do.
	AdaptiveFloor = 2e6

	latencyRise    = 1.3  // clients suffer if their mean latency exceeds the baseline's by this factor,
	throughputFall = 0.85 // or if they complete less than this share of its statements
	// baselineLasts makes up for a workload that has become faster, against which the baseline hides harm.
	baselineLasts = time.Minute
	// Clients that vanish may be stalled by the work, so they count as gone only after quietFor.
	quietFor      = 2 * time.Second
	statementsMin = 10 // per second; fewer give no measure, and count as no clients
)

// Rate returns the limit in bytes per second, or 0 for none.
func (a *Adaptive) Rate() int64 {
	if a.unlimited {
		return 0
	}
	return int64(max(a.rate, AdaptiveFloor))
}

// Step adapts the rate to a window that ran at Rate.
func (a *Adaptive) Step(w Window) {
	rate, achieved := float64(a.Rate()), float64(w.Bytes)/w.Elapsed.Seconds()
	if a.age += w.Elapsed; float64(w.Statements) < statementsMin*w.Elapsed.Seconds() {
		a.quiet += w.Elapsed
		if a.rate = 0; a.baseline.Statements == 0 || a.quiet >= quietFor {
			*a = Adaptive{unlimited: true}
		}
		return
	}
	a.quiet = 0
	switch {
	case a.unlimited || a.age > baselineLasts:
		*a = Adaptive{}
	case rate == AdaptiveFloor:
		a.baseline, a.age, a.rate = w, 0, 1.5*AdaptiveFloor
	case w.worseThan(a.baseline):
		a.rate = min(rate, achieved) / 2
	case achieved >= rate/2: // a rate that was not used has not been shown to be harmless
		a.rate = rate * 1.25
	}
}

// worseThan reports whether clients have suffered in w, by more than the chance variation of so few statements.
func (w Window) worseThan(baseline Window) bool {
	mean := func(w Window) float64 { return float64(w.Latency) / float64(w.Statements) }
	perSecond := func(w Window) float64 { return float64(w.Statements) / w.Elapsed.Seconds() }
	noise := 3 / math.Sqrt(float64(min(w.Statements, baseline.Statements)))
	return mean(w) > mean(baseline)*(latencyRise+noise) || perSecond(w) < perSecond(baseline)*(throughputFall-noise)
}
