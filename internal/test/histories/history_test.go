package histories

import (
	"reflect"
	"slices"
	"testing"
)

func TestSeedsRepeatAndCoverAllKinds(t *testing.T) {
	kinds, followers := map[Kind]bool{}, map[Follower]bool{}
	for seed := range uint64(16) {
		h := Generate(seed)
		if !reflect.DeepEqual(h, Generate(seed)) {
			t.Fatalf("seed %d gives two histories", seed)
		}
		for _, s := range h.Steps {
			kinds[s.Kind] = true
		}
		for _, f := range h.Followers {
			followers[f] = true
		}
	}
	if len(kinds) != 10 || len(followers) != 6 {
		t.Errorf("the histories have only %v and %v", kinds, followers)
	}
}

func TestShrink(t *testing.T) {
	h := Generate(1)
	h.Steps[3] = Step{Kind: SQL, Text: "cause"}
	h.Steps[17] = Step{Kind: Concurrent, First: h.Steps[:3], Second: []Step{{Text: "other"}, {Text: "effect"}, {Text: "other"}}}
	has := func(steps []Step, text string) bool {
		return slices.ContainsFunc(steps, func(s Step) bool { return s.Text == text })
	}
	got := Shrink(h, func(h History) bool {
		return has(h.Steps, "cause") && slices.ContainsFunc(h.Steps, func(s Step) bool { return has(s.Second, "effect") })
	})
	if len(got.Steps) != 2 || len(got.Steps[1].First) != 0 || len(got.Steps[1].Second) != 1 || len(h.Steps[17].Second) != 3 {
		t.Errorf("shrunk to\n%s", got)
	}
}
