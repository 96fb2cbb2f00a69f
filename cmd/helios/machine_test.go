package main

import (
	"testing"
	"time"
)

func TestProcessorTimes(t *testing.T) {
	for line, want := range map[string]processorTimes{
		"cpu  100 1 20 800 70 2 3 4 50 0\n": {working: 130, all: 1000}, // a guest's ticks are among the user's
		"cpu  100 1":                        {},
		"":                                  {},
	} {
		if got := parseProcessorTimes(line); got != want {
			t.Errorf("%q: %+v, want %+v", line, got, want)
		}
	}
}

func TestProcessorShare(t *testing.T) {
	shared, alone := load{others: 0.5, own: 1}, load{others: 0.1, own: 1}
	share := processorShare{half: 2}
	for i, step := range []struct {
		why   string
		load  load
		times int
		want  bool
	}{
		{"the machine is its own", alone, 1, false},
		{"others take a little", load{others: 0.3, own: 1}, 1, false},
		{"they take half", shared, 1, true},
		{"and a little again", load{others: 0.3, own: 1}, 1, true},
		{"they are gone", alone, 1, false},
		{"and back", shared, 1, true},
		{"it has one client", load{others: 0.5, own: 1, lone: true}, 1, false},
		{"and several again", shared, 1, true},
		{"it fills its half", load{others: 0.5, own: 1.9}, 1, false},
		{"which is remembered", shared, 9, false},
		{"for a second", shared, 1, true},
		{"it runs bulk work", load{bulk: true}, 1, false},
		{"which is remembered too", shared, 9, false},
		{"until it has ended", shared, 1, true},
		{"its goroutines wait", load{others: 0.7, own: 1, late: 15 * time.Millisecond}, 1, false},
	} {
		for range step.times {
			if got := share.follow(step.load) == halfProcessors; got != step.want {
				t.Fatalf("%d, %s: halved is %v", i, step.why, got)
			}
		}
	}
	if one := (processorShare{}); one.follow(shared) != allProcessors || one.follow(load{bulk: true}) != allProcessors {
		t.Error("a number of processors that was set has changed")
	}
}

func TestSpareThreadsLastAsLongAsBulkWork(t *testing.T) {
	shared, share := load{others: 0.5, own: 0.5}, processorShare{half: 2, mayExceed: true}
	for i, step := range []struct {
		load  load
		times int
		want  threadState
	}{
		{shared, 1, halfProcessors},
		{load{bulk: true}, 1, spareThreads},
		{shared, 15, spareThreads},
		{load{bulk: true}, 1, spareThreads},
		{load{}, 19, spareThreads},
		{shared, 1, allProcessors},
		{shared, 1, halfProcessors},
	} {
		for range step.times {
			if got := share.follow(step.load); got != step.want {
				t.Fatalf("step %d: state %d, want %d", i, got, step.want)
			}
		}
	}
}
