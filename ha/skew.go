package ha

import "time"

// skewMax is the difference between two nodes' wall clocks above which a warning is logged. No guarantee
// depends on it (I19), but the cluster's timestamps follow the clock that is ahead.
const skewMax = 500 * time.Millisecond

// skewSamples is the number of the primary's messages in one estimate.
const skewSamples = 16

// skewMeter estimates how far this node's clock is ahead of its primary's. Network delay only makes the
// difference look greater, so the estimate is the minimum of several samples.
type skewMeter struct {
	least time.Duration
	taken int
}

// sample adds a message's send time, by the primary's clock, and its arrival time. known is true if that
// completes an estimate.
func (m *skewMeter) sample(sent, came time.Time) (ahead time.Duration, known bool) {
	if d := came.Sub(sent); m.taken == 0 || d < m.least {
		m.least = d
	}
	if m.taken++; m.taken < skewSamples {
		return 0, false
	}
	m.taken = 0
	return m.least, true
}
