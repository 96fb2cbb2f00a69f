package main

import (
	"errors"
	"strings"
	"testing"

	"github.com/heliosdb/helios/node"
)

// TestPods in deploy/helm/test runs both commands against a cluster.
func TestGrowthSteps(t *testing.T) {
	two, three := []int{1, 2}, []int{1, 2, 3}
	for name, c := range map[string]struct {
		now  topology
		want growthStep
		says string
	}{
		"enough shards":    {topology{shards: three}, growthDone, "has 3 shards"},
		"more shards":      {topology{shards: []int{1, 2, 3, 4}}, growthDone, "has 4 shards"},
		"a drain runs":     {topology{shards: three, job: jobSummary{id: 1, state: "copying", target: 2}}, growthDone, "has 3 shards"},
		"no standby":       {topology{shards: two, nodes: map[int]int{3: 1}}, growthWait, "shard 3: 1 of 2"},
		"a gap":            {topology{shards: []int{2, 3}, nodes: map[int]int{4: 2}}, growthWait, "shard 1: 0 of 2"},
		"nodes are up":     {topology{shards: two, nodes: map[int]int{3: 2}}, growthStart, "from 2 to 3"},
		"an earlier abort": {topology{shards: two, nodes: map[int]int{3: 2}, job: jobSummary{id: 1, state: "aborted", target: 3}}, growthStart, "from 2 to 3"},
		"another job runs": {topology{shards: two, nodes: map[int]int{3: 2}, job: jobSummary{id: 4, state: "copying", target: 2}}, growthWait, "job 4 to end"},
		"the job runs":     {topology{shards: three, job: jobSummary{id: 4, state: "copying", target: 3, done: 1, total: 2}}, growthWait, "1 of 2 moves"},
	} {
		g := growth{shards: 3, standbys: 1}
		if got, line, err := g.next(c.now); got != c.want || !strings.Contains(line, c.says) || err != nil {
			t.Errorf("%s: got step %d, %q, %v; want %d, %q", name, got, line, err, c.want, c.says)
		}
	}
}

func TestGrowthRespectsAbort(t *testing.T) {
	g, now := growth{shards: 2}, topology{shards: []int{1}, nodes: map[int]int{2: 1}}
	if step, _, err := g.next(now); step != growthStart {
		t.Fatalf("got step %d, %v, want a start", step, err)
	}
	now.job = jobSummary{id: 1, state: "aborted", target: 2}
	if _, _, err := g.next(now); !errors.Is(err, errGrowthAborted) || exitCode(err) != 3 {
		t.Errorf("got %v, want the abort with exit code 3", err)
	}
}

func TestDrainedAbove(t *testing.T) {
	for _, c := range []struct {
		now  topology
		want error
	}{
		{topology{shards: []int{1, 2}}, nil},
		{topology{shards: []int{1, 2}, job: jobSummary{id: 1, state: "aborted", target: 3}}, nil},
		{topology{shards: []int{1, 2}, job: jobSummary{id: 1, state: "planned", target: 3}}, errNotDrained},
		{topology{shards: []int{1, 3}}, errNotDrained},
	} {
		if got := c.now.drainedAbove(2); !errors.Is(got, c.want) {
			t.Errorf("%+v: got %v, want %v", c.now, got, c.want)
		}
	}
}

func TestFirstPrimary(t *testing.T) {
	for _, c := range []struct{ id, mode, want string }{
		{"db-0", "standalone", "primary"},
		{"db-1", "standalone", "standby"},
		{"", "standalone", "--first-primary needs --node-id"},
		{"db-0", "observer", "--first-primary replaces --ha-mode: give only one of them"},
	} {
		cmd, o := serverCommand(), node.ServerOptions{NodeID: c.id, Mode: c.mode}
		err := cmd.Flags().Set("first-primary", "db-0")
		if err == nil {
			err = applyFirstPrimary(cmd, &o, "db-0")
		}
		got := o.Mode
		if err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("node %q in mode %s: got %q, want %q", c.id, c.mode, got, c.want)
		}
	}
}
