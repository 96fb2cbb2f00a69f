//go:build chaosbug

package txntable

import (
	"testing"

	"github.com/heliosdb/helios/internal/test/broken"
)

// TestFindsSeededBugs holds that TestRules is worth something.
func TestFindsSeededBugs(t *testing.T) { broken.Found(t, rules) }
