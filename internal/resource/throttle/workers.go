package throttle

import (
	"sync/atomic"
	"time"
)

// foreground is the time of the last NoteForeground, in milliseconds since 1970.
var foreground atomic.Int64

// NoteForeground reports that the process has served a short request.
func NoteForeground() {
	if now := time.Now().UnixMilli(); foreground.Load() != now { // a store would contend for the cache line
		foreground.Store(now)
	}
}

// contentionLasts bridges the gaps between requests, and the relief that pauses themselves bring.
const contentionLasts = time.Second

// bulkPieces is the size from which a parallel computation is bulk work.
const bulkPieces = 16

// Workers returns how many goroutines should share a computation of so many pieces: one for each
// processor, but one less while short requests arrive. Those would otherwise wait 10 ms at each step, until
// Go preempts a worker.
func Workers(pieces int) int {
	if pieces >= bulkPieces {
		NoteBulk()
	}
	workers := Processors()
	if time.Since(time.UnixMilli(foreground.Load())).Abs() < contentionLasts {
		workers--
	}
	return max(1, min(workers, pieces))
}
