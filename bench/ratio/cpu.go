package main

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// times are the processor times of some processes so far, by their ids.
type times map[int]time.Duration

// cpu gives those of a server.
func (s *server) cpu() times {
	all := times{}
	for _, pid := range s.pids() {
		var t unix.Timespec
		if unix.ClockGettime(int32(^pid<<3|2), &t) == nil { // Linux's clock_getcpuclockid
			all[pid] = time.Duration(t.Nano())
		}
	}
	return all
}

// since is what the processes have used since an earlier look. One that has ended does not count.
func (t times) since(before times) (sum time.Duration) {
	for pid, used := range t {
		sum += used - before[pid]
	}
	return sum
}

// restLength is how long a server has to do next to nothing to be at rest: Helios looks for work
// once a second.
const restLength = 1200 * time.Millisecond

// rest waits until a server has done what earlier statements have left it to do.
func (s *server) rest(ctx context.Context) error {
	for {
		before := s.cpu()
		select {
		case <-time.After(restLength):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if s.cpu().since(before) < restLength/50 {
			return nil
		}
	}
}

// quiesce waits until each server uses less than a third of a processor, for at most 20 s. A cluster never
// rests entirely: its three shards use up to a fifth to renew their leases.
func quiesce(ctx context.Context, servers []*server) error {
	const window, limit = 300 * time.Millisecond, 20 * time.Second
	for range limit / window {
		before := map[*server]times{}
		for _, s := range servers {
			before[s] = s.cpu()
		}
		select {
		case <-time.After(window):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if !slices.ContainsFunc(servers, func(s *server) bool { return s.cpu().since(before[s]) >= window/3 }) {
			break
		}
	}
	return nil
}

// pace is how often something was done in a second of a server's processor time, and of the clock.
type pace struct{ cpu, clock float64 }

// repeat does something over and over for a while.
func (s *server) repeat(length time.Duration, work func() error) (pace, error) {
	before, began, n := s.cpu(), time.Now(), 0.0
	for ; time.Since(began) < length; n++ {
		if err := work(); err != nil {
			return pace{}, err
		}
	}
	clock := time.Since(began)
	return pace{n / s.cpu().since(before).Seconds(), n / clock.Seconds()}, nil
}
