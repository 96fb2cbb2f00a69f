//go:build chaosbug

package txn

import "os"

// seeded tells whether HELIOS_BUG names this rule.
func seeded(rule string) bool { return os.Getenv("HELIOS_BUG") == rule }
