//go:build e2e

package e2e

import (
	"debug/buildinfo"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"testing"
	"time"
)

// slowdown multiplies the time that tests wait for work. It is 1 unless the binary has the race detector.
var slowdown time.Duration = 1

// runTests runs the tests. If the binary has the race detector, it also fails for a race in any
// process. Most processes are killed, so their exit status would not tell.
func runTests(m *testing.M) (code int, err error) {
	info, err := buildinfo.ReadFile(helios) // fails for a wrapper script
	if err != nil || !slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		return m.Run(), nil
	}
	dir, err := os.MkdirTemp("", "helios-races-")
	if err != nil {
		return 1, err
	}
	if err := os.Setenv("GORACE", "atexit_sleep_ms=0 log_path="+filepath.Join(dir, "race")); err != nil {
		return 1, err
	}
	slowdown = 10
	code = m.Run()
	reports, err := os.ReadDir(dir)
	if err != nil {
		return 1, err
	}
	if len(reports) > 0 {
		return 1, fmt.Errorf("%d processes reported data races: see %s", len(reports), dir)
	}
	return code, os.Remove(dir)
}
