//go:build chaosbug

package storage

import "os"

// seeded reports whether HELIOS_BUG names this rule.
func seeded(rule string) bool { return os.Getenv("HELIOS_BUG") == rule }
