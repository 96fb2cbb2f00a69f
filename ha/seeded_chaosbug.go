//go:build chaosbug

package ha

// seededBug names the bug that is switched on.
var seededBug string

func seeded(bug string) bool { return bug == seededBug }
