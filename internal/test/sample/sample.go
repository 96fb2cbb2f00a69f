// Package sample chooses the seeds, and the part of a long test matrix, that a run covers. HELIOS_SAMPLE numbers
// the choice. make sets it to the number in .ci/sample, so that every run of the gate tests the same, and
// .ci/explore draws a new one. HELIOS_LONG=1 selects whole matrices.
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

// Number returns HELIOS_SAMPLE, or 0 if it is not set. The attribute tells internal/test/schedule that the test is
// worth repeating with other samples.
func Number(tb testing.TB) uint64 {
	tb.Helper()
	text := os.Getenv("HELIOS_SAMPLE")
	tb.Attr("sample", text)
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
