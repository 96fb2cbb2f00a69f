package sql

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/heliosdb/helios/types"
)

const stackChild = "HELIOS_TEST_STACK_CHILD"

// In the child, init parses on the main thread, to which it is locked.
func init() {
	if os.Getenv(stackChild) != "" {
		runtime.LockOSThread()
		if !refusesDeepChain() {
			os.Exit(3)
		}
		runtime.UnlockOSThread()
	}
}

// refusesDeepChain parses the deepest chain that guard does not look at.
func refusesDeepChain() bool {
	_, err := Parse("SELECT 1" + strings.Repeat("+1", freeLength/2-100))
	return types.CodeOf(err) == "54001"
}

// TestAnyStackLimit: no ulimit -s lets a statement overflow the C parser's stack, on the main thread or
// on another.
func TestAnyStackLimit(t *testing.T) {
	if os.Getenv(stackChild) != "" {
		if !refusesDeepChain() {
			t.Error("want 54001")
		}
		return
	}
	for _, limit := range []string{"unlimited", "512"} {
		const skip = 77
		cmd := exec.CommandContext(t.Context(), "sh", "-c", `ulimit -s "$1" || exit 77; exec "$0" -test.run '^TestAnyStackLimit$'`, os.Args[0], limit)
		cmd.Env = append(os.Environ(), stackChild+"=1")
		if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() == skip {
			t.Logf("the hard limit does not allow ulimit -s %s", limit)
		} else if err != nil {
			t.Errorf("ulimit -s %s: %v\n%.500s", limit, err, out)
		}
	}
}
