package wallclock

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestGuard gives a node's clock and those of its peers an offset from the true time. want is the offset
// of the time that the node uses five seconds later.
func TestGuard(t *testing.T) {
	const year, day = 365 * 24 * time.Hour, 24 * time.Hour
	for name, c := range map[string]struct {
		away, atStart, later time.Duration // since the last record; the offset at the start and afterwards
		empty                bool
		peers                []time.Duration
		wait, want           time.Duration
		ahead                bool
	}{
		"right":                         {peers: []time.Duration{0}},
		"slightly ahead":                {atStart: time.Second, later: time.Second, want: time.Second},
		"starts ahead":                  {atStart: year, later: year, peers: []time.Duration{0}, ahead: true},
		"starts empty and ahead":        {empty: true, atStart: year, later: year, peers: []time.Duration{0, 0}, ahead: true},
		"starts ahead, is corrected":    {atStart: year, peers: []time.Duration{0}},
		"jumps":                         {later: year, peers: []time.Duration{0, year, 0}, ahead: true},
		"jumps, and nobody answers":     {later: year},
		"all are set forward":           {later: day, peers: []time.Duration{day, day}, want: day},
		"is set forward, alone":         {later: day, wait: patience, want: day},
		"returns after a day":           {away: day, peers: []time.Duration{0}},
		"returns first":                 {away: day},
		"returns beside a reset clock":  {away: day, peers: []time.Duration{-20 * year}},
		"is outvoted by no single peer": {away: day, peers: []time.Duration{-time.Hour, 0}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var offset atomic.Int64
				offset.Store(int64(c.atStart))
				g := New(func() int64 { return time.Now().Add(time.Duration(offset.Load())).UnixMilli() }, func(context.Context) (times []int64) {
					for _, d := range c.peers {
						times = append(times, time.Now().Add(d).UnixMilli())
					}
					return times
				})
				logged := time.Now().Add(-c.away).UnixMilli()
				if c.empty {
					logged = 0
				}
				g.Start(t.Context(), logged)
				go g.Run(t.Context())
				offset.Store(int64(c.later))
				if got := time.Until(time.UnixMilli(g.Now())); !c.empty && got > Limit {
					t.Errorf("before the first comparison, the time is %v ahead", got)
				}
				time.Sleep(5*time.Second + c.wait)
				if got := time.Until(time.UnixMilli(g.Now())); got != c.want || (g.Ahead() > 0) != c.ahead {
					t.Errorf("the time is %v ahead, want %v; the machine counts as %v ahead", got, c.want, g.Ahead())
				}
			})
		})
	}
}
