//go:build chaosbug

package search

import "os"

// seeded reports whether HELIOS_BUG names this rule as the one to skip.
func seeded(rule string) bool { return os.Getenv("HELIOS_BUG") == rule }
