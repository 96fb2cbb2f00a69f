//go:build e2e

package e2e

import "testing"

// fastProfile returns the name of the profile whose lease lasts 1.2 s. A busy machine can cost a primary that lease
// without a fault, so the attribute keeps the test out of the gate: see internal/test/schedule.
func fastProfile(t testing.TB) string {
	t.Attr("lease", "short")
	return "fast"
}
