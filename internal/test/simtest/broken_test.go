//go:build chaosbug

package simtest

import (
	"regexp"
	"testing"
)

// TestFindsBrokenBuild holds that the simulation is worth something: in a build that leaves
// out a rule it soon finds what comes of that.
func TestFindsBrokenBuild(t *testing.T) {
	first, count, _ := chosenSeeds(t)
	if count == 1 { // no one seed has the shapes for all bugs
		count = 300
	}
	for _, bug := range []struct {
		rule, sign string
		sharded    bool // whether to try the seeds with several shards, or the others
	}{
		{"confirm before the sync", "FAILURE: lost: ", false},
		{"a lost write is not run again", `FAILURE: .*(there, though it failed| increments were confirmed| times \()`, false},
		{"trust a restored disk", "FAILURE: (lost: |.*DIVERGED)", false},
		{"T13 only a serving primary says not prepared", "FAILURE: (torn|lost): ", true},
		{"a key outside the data space may have no suffix", "FAILURE: .*panic: .*index out of range", true},
	} {
		t.Run(bug.rule, func(t *testing.T) {
			t.Setenv("HELIOS_BUG", bug.rule)
			sign := regexp.MustCompile(bug.sign + ".{0,200}")
			for seed := first; seed < first+count; seed++ {
				if shapeOf(seed).sharded() != bug.sharded {
					continue
				}
				if output, err := runSeed(t, seed); err != nil && sign.MatchString(output) {
					t.Logf("seed %d: %s", seed, sign.FindString(output))
					return
				}
			}
			t.Errorf("%d seeds, and nothing was found", count)
		})
	}
}
