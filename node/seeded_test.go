//go:build chaosbug

package node

import (
	"testing"

	"github.com/heliosdb/helios/internal/test/broken"
)

// TestFindsSeededBugs holds that TestRules is worth something.
func TestFindsSeededBugs(t *testing.T) {
	broken.Found(t, rules)
	broken.Found(t, historyRules)
	broken.Found(t, restoreRules)
	broken.Found(t, ownershipRules)
}
