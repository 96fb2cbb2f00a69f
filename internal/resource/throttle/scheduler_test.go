package throttle

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// load is a minute of workers beside a client, in fake time.
type load struct {
	workers []Class
	bytes   int64   // of each batch of 10 ms
	idle    bool    // there is no client
	harm    float64 // by how many times its own length each running batch prolongs a statement
	busy    func() bool
}

// run returns the share of the time that each worker has run, and the client's statements.
func (l load) run(t *testing.T) (shares []float64, statements int) {
	synctest.Test(t, func(t *testing.T) {
		const batch = 10 * time.Millisecond
		s := NewScheduler(l.busy)
		s.scale = 1
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var running atomic.Int64
		var all sync.WaitGroup
		for i, class := range l.workers {
			w := s.Worker(strconv.Itoa(i), class)
			all.Go(func() {
				for ctx.Err() == nil {
					running.Add(1)
					time.Sleep(batch)
					running.Add(-1)
					_ = w.Pace(ctx, Cost{Time: batch, Bytes: l.bytes})
				}
			})
		}
		for ; !l.idle && ctx.Err() == nil; statements++ {
			began := time.Now()
			time.Sleep(time.Duration(1.003e6 * (1 + l.harm*float64(running.Load()))))
			s.Observe(1, began, time.Now())
		}
		all.Wait()
		for _, w := range s.Status() {
			if shares = append(shares, w.Running.Minutes()); (w.Running + w.Waiting - time.Minute).Abs() > time.Second {
				t.Errorf("%+v does not add up to the minute", w)
			}
		}
	})
	return shares, statements
}

func TestSchedulerShareOfOneWorker(t *testing.T) {
	job, spare := []Class{Job}, func() bool { return false }
	for name, c := range map[string]struct {
		load
		least, most float64
	}{
		"an idle cluster never rests":         {load{workers: job, idle: true, bytes: 1 << 30}, 1, 1.001},
		"a check keeps its ceiling":           {load{workers: []Class{Check}, idle: true}, 0.029, 0.031},
		"clients that suffer":                 {load{workers: job, harm: 4}, minimumShare, 0.4},
		"clients that do not":                 {load{workers: job}, 0.85, 1},
		"spare processors are free":           {load{workers: job, harm: 4, busy: spare}, 0.95, 1},
		"bytes count beside spare processors": {load{workers: job, harm: 4, busy: spare, bytes: 1e6}, 0.08, 0.3},
	} {
		if shares, _ := c.run(t); shares[0] < c.least || shares[0] > c.most {
			t.Errorf("%s: the worker ran %.3f of the time, want %v to %v", name, shares[0], c.least, c.most)
		}
	}
}

func TestThreeJobsTakeNoMoreThanOne(t *testing.T) {
	_, one := load{workers: []Class{Job}, harm: 4}.run(t)
	for _, workers := range [][]Class{{Job, Job, Job}, {Bulk, Maintenance, Job}} {
		if _, three := (load{workers: workers, harm: 4}).run(t); float64(three) < 0.97*float64(one) {
			t.Errorf("the client ran %d statements beside %v, and %d beside one job", three, workers, one)
		}
	}
}

func TestEveryClassHasAMinimumShare(t *testing.T) {
	workers := []Class{Check, Job, Maintenance, Bulk, Bulk, Bulk, Bulk, Bulk, Bulk}
	shares, _ := load{workers: workers, harm: 50}.run(t)
	for i, least := range []float64{0.018, 0.036, 0.054} {
		if shares[i] < least {
			t.Errorf("class %v ran %.3f of the time, want %v", workers[i], shares[i], least)
		}
	}
}

func TestNextRunKeepsTheCeilingOverAllCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewScheduler(nil).Worker("check", Check)
		for _, want := range []time.Duration{97 * time.Second, 194 * time.Second} {
			if got := time.Until(w.NextRun(time.Now().Add(-3 * time.Second))).Round(time.Second); got != want {
				t.Errorf("the next run is due in %v, want %v", got, want)
			}
		}
	})
}
