package main

import (
	"fmt"
	"testing"
	"testing/fstest"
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
		{"tenants wait for turns", load{others: 0.5, own: 1, queued: true}, 20, false},
		{"and did a moment ago", shared, 9, false},
		{"but no longer", shared, 1, true},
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

func TestQuotaIsTheTightestOfAllAncestors(t *testing.T) {
	for name, c := range map[string]struct {
		files      map[string]string
		processors float64
	}{
		"no cgroups":   {},
		"v2, no limit": {files: map[string]string{"proc/self/cgroup": "0::/a\n", "sys/fs/cgroup/a/cpu.max": "max 100000\n"}},
		"v2": {processors: 0.5, files: map[string]string{
			"proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/b/cpu.max": "200000 100000\n",
			"sys/fs/cgroup/a/cpu.max": "50000 100000\n", "sys/fs/cgroup/a/cpu.stat": "usage_usec 3000000\nuser_usec 1\n",
		}},
		"v1, no limit": {files: map[string]string{
			"proc/self/cgroup": "2:cpu:/\n", "sys/fs/cgroup/cpu/cpu.cfs_quota_us": "-1\n", "sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000\n",
		}},
		"v1, mounted at its own group": {processors: 3, files: map[string]string{
			"proc/self/cgroup": "3:cpuset:/\n2:cpu,cpuacct:/docker/1f\n0::/\n", "sys/fs/cgroup/cpuacct/cpuacct.usage": "3000000000\n",
			"sys/fs/cgroup/cpu/cpu.cfs_quota_us": "300000\n", "sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000\n",
		}},
	} {
		root := fstest.MapFS{}
		for file, text := range c.files {
			root[file] = &fstest.MapFile{Data: []byte(text)}
		}
		if q := findQuota(root); q.processors != c.processors || q.processors > 0 && q.used() != 3*time.Second {
			t.Errorf("%s: a quota of %v processors", name, q.processors)
		}
	}
}

// TestPressureFollowsTheQuota has a process on a host of 100 processors. All amounts are in processors.
func TestPressureFollowsTheQuota(t *testing.T) {
	for _, c := range []struct {
		quota, own, container, host int
		busy, saturated             bool
	}{
		{own: 2, host: 2},
		{own: 2, host: 70, busy: true},
		{quota: 2, own: 2, container: 2, host: 2, busy: true, saturated: true},
		{quota: 10, own: 1, container: 7, host: 7, busy: true},
		{quota: 10, own: 1, container: 1, host: 70},
		{quota: 10, own: 1, container: 1, host: 99, busy: true, saturated: true},
		{own: 16, host: 16, busy: true, saturated: true},
	} {
		root := fstest.MapFS{
			"proc/self/cgroup":      {Data: []byte("0::/\n")},
			"sys/fs/cgroup/cpu.max": {Data: fmt.Appendf(nil, "%d 1", c.quota)},
		}
		meter := loadMeter{root: root, processors: 16}
		var p pressure
		for second := 1; second <= 3; second++ {
			root["proc/stat"] = &fstest.MapFile{Data: fmt.Appendf(nil, "cpu %d 0 0 %d 0 0 0 0 0\n", 100*second*c.host, 100*second*(100-c.host))}
			root["sys/fs/cgroup/cpu.stat"] = &fstest.MapFile{Data: fmt.Appendf(nil, "usage_usec %d\n", 1e6*second*c.container)}
			l, _ := meter.read(time.Second, time.Duration(second*c.own)*time.Second)
			p.follow(l)
		}
		if p.busy.Load() != c.busy || p.turns().Saturated() != c.saturated {
			t.Errorf("%+v: busy is %t, with %d slots", c, p.busy.Load(), p.slots.Load())
		}
	}
}

func TestAwaitPollLeavesItsPipeEmpty(t *testing.T) {
	for range 100 {
		awaitPoll()
	}
	var got [2]byte
	if _, err := pollPipe.w.Write([]byte{1}); err != nil {
		t.Fatal(err)
	}
	if n, err := pollPipe.r.Read(got[:]); n != 1 || got[0] != 1 || err != nil {
		t.Errorf("read %v: %v", got[:n], err)
	}
}

func TestAllowanceBoundsOnlyLastingWaits(t *testing.T) {
	const wait, turn = 10 * time.Millisecond, 300 * time.Microsecond
	var a allowance
	began := time.Now()
	if a.charge(began, began.Add(wait), longPollShare); a.isSpent(began.Add(wait)) {
		t.Error("one long wait stops the next")
	}
	now, waited := began.Add(wait), wait
	for ; now.Sub(began) < time.Minute; now = now.Add(turn) {
		if !a.isSpent(now) {
			a.charge(now, now.Add(wait), longPollShare)
			now, waited = now.Add(wait), waited+wait
		}
	}
	if share := float64(waited) / float64(now.Sub(began)) * longPollShare; share < 0.99 || share > 1.01 {
		t.Errorf("long waits take %.2f times their share", share)
	}
}
