// Package sample chooses the part of a long test matrix that a run covers. HELIOS_SAMPLE numbers
// the part; make sets it to the number of commits that change Go files, so one commit always runs the
// same tests and consecutive ones cover them all. HELIOS_LONG=1 selects everything.
package sample

import (
	"fmt"
	"os"
	"strconv"
	"testing"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// Long reports whether matrices run whole.
func Long() bool { return os.Getenv("HELIOS_LONG") != "" }

// Number returns HELIOS_SAMPLE, or 0 if it is not set.
func Number(tb testing.TB) uint64 {
	tb.Helper()
	text := os.Getenv("HELIOS_SAMPLE")
	if text == "" {
		return 0
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		tb.Fatalf("HELIOS_SAMPLE: %v", err)
	}
	return n
}

// Has reports whether the run covers item i of a matrix that is divided into so many parts.
func Has(tb testing.TB, i, parts int) bool {
	tb.Helper()
	return Long() || (uint64(i)+Number(tb))%uint64(parts) == 0
}

// Main runs a package's tests, and returns the exit code. After a failure it prints the thresholds
// that the process has drawn, if any.
func Main(m *testing.M) int {
	code := m.Run()
	if code != 0 {
		fmt.Print(threshold.Describe())
	}
	return code
}
