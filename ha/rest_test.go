package ha

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// checkRest fails if a tick that a Node would have left out has done something. until is the core's restsUntil
// before the tick, and was its role. A standby may put off its acknowledgement and heartbeats by one tick.
func (w *world) checkRest(c *Core, was Role, until time.Duration, effects []Effect) {
	if w.now >= until {
		return
	}
	mayWait := func(e Effect) bool {
		switch e.(type) {
		case sendAck, sendHeartbeat:
			return was == Standby && until-w.now <= tickEvery(c.rules.Profile)
		}
		return false
	}
	if due := slices.DeleteFunc(slices.Clone(effects), mayWait); len(due) > 0 || c.role != was {
		w.fail("%s %s rests until %v, but a tick at %v leaves it %s with %#v", was, c.rules.Node, until, w.now, c.role, due)
	}
}

func TestHealthyPairRests(t *testing.T) {
	w, _ := primaryWith(t)
	period := tickEvery(DefaultProfile)
	w.run(2*DefaultProfile.TTL, period)
	for _, name := range w.names {
		const steps = 100
		c, needed := w.nodes[name].core, 0
		for range steps {
			if w.now+period >= c.restsUntil() {
				needed++
			}
			w.run(period, period)
		}
		if needed > steps/2 {
			t.Errorf("%s needs %d of %d ticks", name, needed, steps)
		}
	}
}

// A node whose peer has died gets every tick well before its first timeout.
func TestSurvivorDoesNotRest(t *testing.T) {
	for dead, survivor := range map[string]string{"n1": "n2", "n2": "n1"} {
		w, _ := primaryWith(t)
		period := tickEvery(DefaultProfile)
		w.run(DefaultProfile.TTL, period)
		w.nodes[dead].paused = true
		w.run(DefaultProfile.TTL-DefaultProfile.Heartbeat, period)
		if until := w.nodes[survivor].core.restsUntil(); until != 0 {
			t.Errorf("at %v, %s rests until %v beside a silent %s", w.now, survivor, until, dead)
		}
	}
}

func TestTicker(t *testing.T) {
	const period, never = time.Second, time.Hour
	for name, c := range map[string]struct{ rest, eventAt, restThen, want time.Duration }{
		"no rest":                  {0, 0, 0, period},
		"rest":                     {5 * period, 2 * period, 5 * period, 5 * period},
		"an event shortens it":     {5 * period, period / 2, 3 * period, 3 * period},
		"an event ends it":         {5 * period, period / 2, 0, period},
		"no event postpones ticks": {5 * period, period / 2, never, 5 * period},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, ticks := time.Now(), newTicker(period, 0)
			ticks.restart(0, c.rest)
			time.Sleep(c.eventAt)
			ticks.hasten(c.eventAt, c.restThen)
			if <-ticks.timer.C; time.Since(began) != c.want {
				t.Errorf("%s: the tick came at %v, want %v", name, time.Since(began), c.want)
			}
		})
	}
}
