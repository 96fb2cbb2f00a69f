//go:build chaosbug

package router

import "os"

// seeded reports whether HELIOS_BUG names this rule, which the router then deliberately breaks.
func seeded(rule string) bool { return os.Getenv("HELIOS_BUG") == rule }
