//go:build chaosbug

package ha

import "testing"

// TestFindsSeededBugs holds that TestRandom is worth something: with any one rule left out,
// it finds that a promise is broken.
func TestFindsSeededBugs(t *testing.T) {
	const limit = 5000
	defer func() { seededBug = "" }()
	for _, bug := range []string{
		"no fencing", "promote a stale standby", "lease not checked again", "publish before streaming", "acknowledge before the sync",
		"trust a restored disk", "hide a late loss",
	} {
		seededBug = bug
		for seed := uint64(1); ; seed++ {
			if found := randomWorld(seed, 2000, nil); found != "" {
				t.Logf("%s: seed %d: %s", bug, seed, found)
				break
			}
			if seed == limit {
				t.Errorf("%s: not found in %d worlds", bug, limit)
				break
			}
		}
	}
}
