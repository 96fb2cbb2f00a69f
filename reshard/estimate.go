package reshard

import (
	"math"
	"time"
)

// Estimate returns a job's mean rate in bytes per second from its start until now or its end, and the time that
// the rest would take at the pace so far. known is false if the job is paused, has ended, or has done nothing
// yet.
func (j *Job) Estimate(now time.Time) (rate float64, left time.Duration, known bool) {
	if j.State.Ended() {
		now = j.Finished
	}
	elapsed := now.Sub(j.Started)
	if elapsed <= 0 {
		return 0, 0, false
	}
	var copied, done, all float64
	for _, m := range j.Moves {
		size := float64(max(m.Size, int64(len(m.Units)))) // without sizes, units count alike
		copied, done, all = copied+float64(m.Bytes), done+size*m.share(), all+size
	}
	rate = copied / elapsed.Seconds()
	if j.State.Ended() || j.Paused || done == 0 {
		return rate, 0, false
	}
	return rate, time.Duration(min(float64(elapsed)*(all-done)/done, math.MaxInt64/2)), true
}

// share returns about how much of a move's time has passed. Copying takes three quarters.
func (m *Move) share() float64 {
	switch m.State {
	case Planned:
		return 0
	case Copying:
		if m.Size == 0 {
			return 0
		}
		return 0.75 * min(1, float64(m.Bytes)/float64(m.Size))
	case Verifying:
		return 0.75
	case Done, Aborted:
		return 1
	}
	return 0.9
}
