package main

import (
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// The least pause between two polls of the network, while statements queue and while they do not.
const (
	pollPauseQueued = 100 * time.Microsecond
	pollPauseFree   = 2 * time.Millisecond
)

// arrivals brings the requests that have reached a saturated process into its rota.
//
// Go polls the network only when a processor has nothing to run. If statements followed one another without a break,
// requests would wait unseen in their sockets and in Go's run queue, first come first served. So a busy tenant's
// statement begins its turn by sleeping until the next poll. The other requests meanwhile run up to their place in the rota.
//
// The kernel likewise lets a thread finish its time slice, while a router on the same machine holds another tenant's request.
// So the statement also offers its processor to other threads.
type arrivals struct {
	nextYield atomic.Int64 // in Unix nanoseconds

	mu struct {
		sync.Mutex
		polled chan struct{} // nil unless a poll is awaited
		last   time.Time     // the end of the last poll
		took   time.Duration // its length
	}
}

// admit sleeps until the next poll, if one is due or awaited already. With more threads than slots, a spare one polls all the time.
func (a *arrivals) admit(slots int, queued bool) {
	pause, began := pollPauseFree, time.Now()
	if queued {
		pause = pollPauseQueued
		a.yield(began)
		began = time.Now()
	}
	a.mu.Lock()
	if polled := a.mu.polled; polled != nil {
		a.mu.Unlock()
		<-polled
		runtime.Gosched() // behind those whom the poll has woken
		return
	}
	if began.Sub(a.mu.last) < max(pause, 2*a.mu.took) { // other work may keep the processors from polling
		a.mu.Unlock()
		return
	}
	polled := make(chan struct{})
	a.mu.polled = polled
	a.mu.Unlock()
	if runtime.GOMAXPROCS(0) <= slots {
		awaitPoll()
		runtime.Gosched()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.mu.polled, a.mu.last, a.mu.took = nil, time.Now(), time.Since(began)
	close(polled)
}

// A yield that lasts longYield has gone to a process that keeps computing, and not to one that passes a request on. Such
// yields may take one part in longYieldShare of the time, averaged over longYieldWindow.
const (
	longYield       = time.Millisecond
	longYieldShare  = 2
	longYieldWindow = 200 * time.Millisecond
)

// yield offers the processor to other threads, unless they have lately kept it for long.
func (a *arrivals) yield(now time.Time) {
	if now.UnixNano() < a.nextYield.Load() {
		return
	}
	yieldProcessor()
	if took := time.Since(now); took >= longYield {
		a.nextYield.Store(max(a.nextYield.Load(), now.Add(-longYieldWindow).UnixNano()) + int64(longYieldShare*min(took, longYieldWindow)))
	}
}

// pollPipe belongs to the process, like the network poller. It stays open.
var pollPipe struct {
	sync.Mutex
	r, w *os.File
}

// awaitPoll parks the goroutine on a pipe that becomes readable at that moment, so only the network poller can wake it.
// After an error it returns early, which costs only fairness.
func awaitPoll() {
	pollPipe.Lock()
	defer pollPipe.Unlock()
	if pollPipe.r == nil {
		r, w, err := os.Pipe()
		if err != nil {
			return
		}
		pollPipe.r, pollPipe.w = r, w
	}
	raw, err := pollPipe.r.SyscallConn()
	if err != nil {
		return
	}
	var signal [1]byte
	written := 0
	_ = raw.Read(func(uintptr) (done bool) {
		if written > 0 {
			return true
		}
		written, _ = pollPipe.w.Write(signal[:])
		return written == 0
	})
	_, _ = pollPipe.r.Read(signal[:written])
}
