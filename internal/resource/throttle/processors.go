package throttle

import (
	"runtime"
	"sync"
)

// threads is how far GOMAXPROCS exceeds the processors.
var threads struct {
	sync.Mutex
	spare int
}

// UseSpareThreads sets GOMAXPROCS to its default plus n.
func UseSpareThreads(n int) {
	threads.Lock()
	defer threads.Unlock()
	runtime.SetDefaultGOMAXPROCS()
	if threads.spare = n; n > 0 {
		runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + n)
	}
}

// Processors returns how many goroutines can compute at once: GOMAXPROCS without the spare threads.
func Processors() int {
	threads.Lock()
	defer threads.Unlock()
	return max(1, runtime.GOMAXPROCS(0)-threads.spare)
}
