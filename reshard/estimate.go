package reshard

import (
	"math"
	"time"
)

// A job starts slowly, since it first joins shards and copies at a low rate. Estimate therefore predicts the time
// left only once paceAfterShare of the work is done or paceAfterTime has passed.
const paceAfterShare, paceAfterTime = 0.25, 30 * time.Second

// Estimate returns a job's mean rate in bytes per second from its start until now or its end, without its pauses,
// and the time that the rest would take at that pace. known is false if the job is paused, has ended, or has only
// begun.
func (j *Job) Estimate(now time.Time) (rate float64, left time.Duration, known bool) {
	if j.State.Ended() {
		now = j.Finished
	}
	if !j.PausedAt.IsZero() {
		now = j.PausedAt
	}
	elapsed := now.Sub(j.Started) - time.Duration(j.PausedMS)*time.Millisecond
	if elapsed <= 0 {
		return 0, 0, false
	}
	var copied, done, all float64
	for _, m := range j.Moves {
		size := float64(max(m.Size, int64(len(m.Units)))) // without sizes, units count alike
		copied, done, all = copied+float64(m.Bytes), done+size*m.share(), all+size
	}
	rate = copied / elapsed.Seconds()
	early := done == 0 || done < paceAfterShare*all && elapsed < paceAfterTime
	if j.State.Ended() || j.Paused || early {
		return rate, 0, false
	}
	return rate, time.Duration(min(float64(elapsed)*(all-done)/done, math.MaxInt64/2)), true
}

// share estimates the completed fraction of a move, from 0 to 1. Copying counts as three quarters of the whole.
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
