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
	sharded := func(s *sim) bool { return s.shape.sharded() }
	single := func(s *sim) bool { return !sharded(s) }
	for _, bug := range []struct {
		rule, sign string
		tries      func(*sim) bool // selects the seeds
	}{
		{"confirm before the sync", "FAILURE: lost: ", single},
		{"a lost write is not run again", `FAILURE: .*(there, though it failed| increments were confirmed| times \()`, single},
		{"trust a restored disk", "FAILURE: (lost: |.*DIVERGED)", func(s *sim) bool { return single(s) && s.putsDisksBack() }},
		{"a write that was given up is refused", "FAILURE: late: ", (*sim).delaysRequests},
		{"T13 only a serving primary says not prepared", "FAILURE: (torn|lost): ", sharded},
		{"collection keeps an anchor", "FAILURE: .*dangling reference", func(*sim) bool { return true }},
		{"an order lists its prepared rows", "FAILURE: torn: a search", (*sim).searchesAmidParts},
		{"a key outside the data space may have no suffix", "FAILURE: .*panic: .*index out of range", func(s *sim) bool { return !s.hasLargeVectors() }},
	} {
		t.Run(bug.rule, func(t *testing.T) {
			t.Setenv("HELIOS_BUG", bug.rule)
			sign := regexp.MustCompile(bug.sign + ".{0,200}")
			for seed := first; seed < first+count; seed++ {
				if !bug.tries(&sim{seed: seed, shape: shapeOf(seed)}) {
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
