//go:build e2e

package e2e

import (
	"os"
	"testing"

	"github.com/heliosdb/helios/internal/test/sample"
)

// inThird puts a long scenario into one of three groups, of which a sample runs one. Group 0 is the shortest,
// because CI runs it in the same turn as the race detector.
// Without a sample, as when "go test" is asked for the scenario by name, it always runs.
func inThird(t *testing.T, group int) {
	t.Helper()
	if os.Getenv("HELIOS_SAMPLE") != "" && !sample.Has(t, group, 3) {
		t.Skip("not in this sample of the long scenarios")
	}
}
