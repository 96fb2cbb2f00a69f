package main

import (
	"strings"
	"testing"
)

func TestAdviceOutput(t *testing.T) {
	proposal := advice{Table: "tasks", Options: "firm", SQL: "CALL p()"}
	candidates := map[string][]candidate{
		"tasks": {
			{Options: "firm", RoundTrips: 1, Shards: 1, Skew: new(1.1)},
			{Options: "id", RoundTrips: 2, Shards: 4, Present: true},
			{Options: "state", Veto: new("uneven")},
		},
		"firms": {{Options: "id", Present: true}},
	}
	var out strings.Builder
	proposal.print(&out, candidates["tasks"])
	if err := printAdviceSummary(&out, []advice{proposal}, candidates); err != nil {
		t.Fatal(err)
	}
	got := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{
		"tasks: change to firm", "firm 1.00 1.00 1.10 proposed", "id 2.00 4.00 - today", "ruled out: uneven", "CALL p();",
		"firms: no change", "no change", "SKEW the rows", "proposals: 1.",
	} {
		if strings.Count(got, want) != 1 {
			t.Errorf("want %q once in\n%s", want, &out)
		}
	}
}
