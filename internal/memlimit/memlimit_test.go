package memlimit

import (
	"math"
	"runtime/debug"
	"testing"

	cgroups "github.com/KimMachineGun/automemlimit/memlimit"
)

// inCgroup makes the process seem to be in a cgroup with a limit, or without one if that is 0.
func inCgroup(t *testing.T, limit uint64) {
	before := debug.SetMemoryLimit(math.MaxInt64)
	t.Cleanup(func() {
		fromCgroup = cgroups.FromCgroup
		debug.SetMemoryLimit(before)
	})
	fromCgroup = func() (uint64, error) {
		if limit == 0 {
			return 0, cgroups.ErrNoLimit
		}
		return limit, nil
	}
}

func TestAvailable(t *testing.T) {
	for limit, want := range map[uint64]int64{0: machine(), 100 << 20: 100 << 20, 1 << 60: least(machine(), 1<<60)} {
		inCgroup(t, limit)
		if got := Available(); got != want {
			t.Errorf("in a cgroup of %d bytes: %d, want %d", limit, got, want)
		}
	}
}

func TestLimitHeap(t *testing.T) {
	const mb = 1 << 20
	for _, test := range []struct {
		variable      string
		outside, want int64
	}{{"", 0, 900 * mb}, {"", 100 * mb, 800 * mb}, {"", 900 * mb, 500 * mb}, {"off", 0, math.MaxInt64}} {
		inCgroup(t, 1000*mb)
		debug.SetMemoryLimit(math.MaxInt64)
		t.Setenv("GOMEMLIMIT", test.variable)
		LimitHeap(test.outside)
		if got := debug.SetMemoryLimit(-1); got != test.want || Configured() != math.MaxInt64 {
			t.Errorf("%+v: the limit is %d, the configured one %d", test, got, Configured())
		}
	}
	t.Setenv("GOMEMLIMIT", "")
	debug.SetMemoryLimit(700 * mb)
	if LimitHeap(0); debug.SetMemoryLimit(-1) != 700*mb || Configured() != 700*mb {
		t.Errorf("a limit that was set has become %d", debug.SetMemoryLimit(-1))
	}
}
