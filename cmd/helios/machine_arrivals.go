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
	yields, polls allowance

	mu struct {
		sync.Mutex
		polled chan struct{} // nil unless a poll is awaited
		last   time.Time     // the end of the last poll
	}
}

// admit sleeps until the next poll, if one is due or awaited already. With more threads than slots, a spare one polls all the time.
func (a *arrivals) admit(slots int, queued bool) {
	pause, began := pollPauseFree, time.Now()
	if queued {
		pause = pollPauseQueued
		began = a.yield(began)
	}
	a.mu.Lock()
	if polled := a.mu.polled; polled != nil {
		a.mu.Unlock()
		<-polled
		runtime.Gosched() // behind those whom the poll has woken
		return
	}
	if began.Sub(a.mu.last) < pause || a.polls.isSpent(began) {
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
	a.mu.polled, a.mu.last = nil, time.Now()
	a.polls.charge(began, a.mu.last, longPollShare)
	close(polled)
}

// yield offers the processor to other threads, unless they have lately kept it for long. It returns the time afterwards.
func (a *arrivals) yield(began time.Time) time.Time {
	if a.yields.isSpent(began) {
		return began
	}
	yieldProcessor()
	ended := time.Now()
	a.yields.charge(began, ended, longYieldShare)
	return ended
}

// A yield or poll that lasts longWait has given way to work that keeps computing, and not only to requests that are
// passed on. Such waits may take one part in their share of the time, averaged over longWaitWindow.
const (
	longWait                      = time.Millisecond
	longWaitWindow                = 200 * time.Millisecond
	longYieldShare, longPollShare = 2, 3
)

// allowance bounds the time that turns lose to one kind of long wait. A single one must not stop the next waits: requests
// would pile up meanwhile, and make the next wait long too. The zero value has nothing spent.
type allowance struct {
	spentUntil atomic.Int64 // in Unix nanoseconds
}

func (a *allowance) isSpent(now time.Time) bool { return now.UnixNano() < a.spentUntil.Load() }

// charge records a wait. Of concurrent charges, one may be lost.
func (a *allowance) charge(began, ended time.Time, share time.Duration) {
	if took := ended.Sub(began); took >= longWait {
		from := max(a.spentUntil.Load(), began.Add(-longWaitWindow).UnixNano())
		a.spentUntil.Store(from + int64(share*min(took, longWaitWindow)))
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
