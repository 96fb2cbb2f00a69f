// Package broken asks whether the tests of a package notice when a rule is left out. In builds
// of the tag chaosbug the environment variable HELIOS_BUG names that rule.
package broken

import (
	"bytes"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// Found runs TestRules of this test's program once for each rule, which is left out then, and
// wants the rule's case to fail.
func Found[T any](t *testing.T, rules map[string]T) {
	for rule := range rules {
		t.Run(rule, func(t *testing.T) {
			t.Parallel()
			name := regexp.QuoteMeta(strings.ReplaceAll(rule, " ", "_"))
			cmd := exec.Command(os.Args[0], "-test.run", "^TestRules$/^"+name+"$", "-test.timeout", "2m")
			cmd.Env = append(os.Environ(), "HELIOS_BUG="+rule)
			out, err := cmd.CombinedOutput()
			if err == nil || !bytes.Contains(out, []byte("--- FAIL: TestRules/")) {
				t.Errorf("nobody notices: %v\n%s", err, out)
			}
		})
	}
}
