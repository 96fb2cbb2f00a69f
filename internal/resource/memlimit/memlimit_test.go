package memlimit

import (
	"math"
	"runtime"
	"runtime/debug"
	"testing"

	cgroups "github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/heliosdb/helios/internal/resource/admission"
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

func TestBudget(t *testing.T) {
	const mb = 1 << 20
	inCgroup(t, 1000*mb)
	t.Setenv("GOMEMLIMIT", "")
	t.Cleanup(func() { SetBudget(0) })
	for set, want := range map[int64]int64{0: 900 * mb, 480 * mb: 480 * mb} {
		SetBudget(set)
		LimitHeap(100 * mb)
		if got := debug.SetMemoryLimit(-1); Budget() != want || got != want-100*mb {
			t.Errorf("after SetBudget(%d) the budget is %d and the heap limit %d", set, Budget(), got)
		}
		for _, nodes := range []int{1, 7} {
			s := Divide(nodes)
			if sum := int64(nodes) * (s.Blocks + s.Vectors + s.Transactions + s.Statements); sum < want/2 || sum > want/10*8 {
				t.Errorf("%d nodes get %d of %d bytes", nodes, sum, want)
			}
		}
	}
}

func TestHeadroom(t *testing.T) {
	const mb = 1 << 20
	inCgroup(t, 1000*mb)
	t.Setenv("GOMEMLIMIT", "")
	LimitHeap(100 * mb)
	for _, step := range []struct {
		usage
		limit    int64
		strained bool
	}{
		{usage{live: 1000 * mb, overhead: 20 * mb}, 1120 * mb, true},
		{usage{live: 600 * mb}, 800 * mb, true},
		{usage{live: 500 * mb, outside: 250 * mb}, 650 * mb, true},
		{usage{live: 500 * mb, outside: 50 * mb}, 800 * mb, false},
	} {
		adjust(step.usage, 32*mb)
		if got := debug.SetMemoryLimit(-1) - 32*mb; got != step.limit || Configured() != math.MaxInt64 {
			t.Errorf("%+v: the limit is %d", step, got)
		}
		if got := admission.UnderStrain(mb) < mb; got != step.strained {
			t.Errorf("%+v: strained is %t", step, got)
		}
	}
}

func TestMeasure(t *testing.T) {
	const mb = 1 << 20
	live := make([]byte, 120*mb)
	runtime.GC()
	if u := measure(20 * mb); u.live < 100*mb || u.live > 110*mb || u.overhead <= 0 || u.overhead > 50*mb {
		t.Errorf("120 MB, of which 20 are ballast, measure as %+v", u)
	}
	runtime.KeepAlive(live)
}
