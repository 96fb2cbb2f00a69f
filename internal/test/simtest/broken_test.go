//go:build chaosbug

package simtest

import (
	"regexp"
	"testing"
)

// TestFindsBrokenBuild holds that the simulation is worth something: in a build that leaves
// out a rule it soon finds what comes of that.
func TestFindsBrokenBuild(t *testing.T) {
	for bug, sign := range map[string]string{
		"confirm before the sync":       "lost: ",
		"a lost write is not run again": "there, though it failed| increments were confirmed| times \\(",
	} {
		t.Run(bug, func(t *testing.T) {
			t.Setenv("HELIOS_BUG", bug)
			const most = 100
			for seed := uint64(1); seed <= most; seed++ {
				failures, _ := runSeed(t, seed)
				for _, f := range failures {
					if regexp.MustCompile(sign).MatchString(f) {
						t.Logf("seed %d: %s", seed, f)
						return
					}
				}
			}
			t.Errorf("%d seeds, and nothing was found", most)
		})
	}
}
