package throttle

import (
	"runtime"
	"testing"
)

func TestSpareThreadsAreNoProcessors(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	UseSpareThreads(0)
	want := Processors()
	for _, spare := range []int{8, 8, 3, 0} {
		if UseSpareThreads(spare); Processors() != want || runtime.GOMAXPROCS(0) != want+spare {
			t.Errorf("with %d spare threads: %d of %d are processors, want %d", spare, Processors(), runtime.GOMAXPROCS(0), want)
		}
	}
}
