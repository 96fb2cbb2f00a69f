//go:build chaosbug

package ha

import "os"

// seededBug names the bug that is switched on.
var seededBug = os.Getenv("HELIOS_BUG")

func seeded(bug string) bool { return bug == seededBug }
