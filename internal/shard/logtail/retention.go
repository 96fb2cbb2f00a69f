package logtail

import (
	"sync"
	"time"

	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/wal"
)

// gracePeriod is how long a Retention keeps a reader's position after its last stream ended.
var gracePeriod = threshold.Of("logtail.gracePeriod", time.Minute, 5*time.Second, 30*time.Second)

// Retention tracks the log positions that named readers, such as the tails of
// moves, still need. It is safe for concurrent use.
type Retention struct {
	now func() time.Time
	mu  struct {
		syncutil.Mutex
		readers map[string]*position
	}
}

type position struct {
	from    wal.LSN   // the reader needs nothing below
	streams int       // number of open streams
	closed  time.Time // when a stream last ended
}

// NewRetention returns a Retention without readers that takes the time from now.
func NewRetention(now func() time.Time) *Retention {
	r := &Retention{now: now}
	r.mu.readers = map[string]*position{}
	return r
}

// Open retains the log from an LSN for a reader, until a grace period after done is called.
// Calling done again has no effect.
func (r *Retention) Open(reader string, from wal.LSN) (done func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	x := r.mu.readers[reader]
	if x == nil {
		x = &position{from: from}
		r.mu.readers[reader] = x
	}
	x.from = min(x.from, from)
	x.streams++
	return sync.OnceFunc(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		x.streams--
		x.closed = r.now()
	})
}

// Advance records that a reader is done with the log below an LSN.
func (r *Retention) Advance(reader string, to wal.LSN) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if x := r.mu.readers[reader]; x != nil {
		x.from = max(x.from, to)
	}
}

// Lowest returns the lowest LSN that any reader needs, or end if that is lower. It forgets readers
// whose grace period has expired.
func (r *Retention) Lowest(end wal.LSN) wal.LSN {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, x := range r.mu.readers {
		if x.streams == 0 && r.now().Sub(x.closed) > gracePeriod {
			delete(r.mu.readers, name)
			continue
		}
		end = min(end, x.from)
	}
	return end
}
