// Package stmttrace records where one statement spends its time: in round trips to shards, on each
// shard, in lock waits and in the commit. EXPLAIN ANALYZE and the slow-statement log show the result.
//
// A session owns one Trace and puts it into the context of its statements, where the connections to
// shards and the lock tables find it. A shard records a router's request in the same way, and reports
// the result in a run-time parameter, which the router adds to its own statement.
package stmttrace

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Summary is the record of one statement.
type Summary struct {
	// RoundTrips is the length of the longest chain of requests in which each was sent after the
	// answer to the one before. Requests that run in parallel count once.
	RoundTrips int
	Shards     []Shard       // sorted by ID
	LockWait   time.Duration // summed over this process and all shards
	Commit     time.Duration
}

// Shard is the work of one shard for a statement. Time includes its lock waits and its commit.
type Shard struct {
	ID       uint16
	Requests int
	Time     time.Duration
}

// Trace records the statements of a session, one at a time. Its methods are safe for concurrent use,
// and do nothing on a nil Trace or between Stop and Start.
type Trace struct {
	recording atomic.Bool

	mu struct {
		sync.Mutex
		Summary
		began       time.Time
		epoch       uint64        // counts Starts, so that a late answer is not charged to the next statement
		committing  bool          // between the start and the end of a commit of this process
		shardCommit time.Duration // the longest that a shard has reported outside of that
	}
}

type contextKey struct{}

// NewContext returns a context that carries t.
func NewContext(ctx context.Context, t *Trace) context.Context {
	return context.WithValue(ctx, contextKey{}, t)
}

// From returns the Trace of a context, or nil.
func From(ctx context.Context) *Trace {
	t, _ := ctx.Value(contextKey{}).(*Trace)
	return t
}

// Recording reports whether a statement is being recorded.
func (t *Trace) Recording() bool { return t != nil && t.recording.Load() }

// Start discards the last record and begins a new one.
func (t *Trace) Start() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.Summary = Summary{Shards: t.mu.Shards[:0]}
	t.mu.began, t.mu.epoch, t.mu.committing, t.mu.shardCommit = time.Now(), t.mu.epoch+1, false, 0
	t.recording.Store(true)
}

// Stop ends the recording. Summary still returns the record.
func (t *Trace) Stop() { t.recording.Store(false) }

// Summary returns a copy of what has been recorded since Start.
func (t *Trace) Summary() Summary {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.mu.Summary
	s.Shards, s.Commit = slices.Clone(s.Shards), s.Commit+t.mu.shardCommit
	return s
}

// WaitedForLock records a lock wait that began at since and ends now. Callers defer it.
func (t *Trace) WaitedForLock(since time.Time) {
	if t.Recording() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.mu.LockWait += time.Since(since)
	}
}

// Commit runs a commit, or a phase of one, and records its duration.
func (t *Trace) Commit(run func() error) error {
	if !t.Recording() {
		return run()
	}
	began := time.Now()
	t.mu.Lock()
	t.mu.committing = true
	t.mu.Unlock()
	err := run()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.committing = false
	t.mu.Commit += time.Since(began)
	return err
}

// Parameter is the run-time parameter in which a shard sends a Report before ReadyForQuery.
const Parameter = "helios.timing"

// reportedFrom is the duration of the shortest request that a shard reports. Most requests are shorter,
// and so cost no message.
const reportedFrom = time.Millisecond

// Report is a shard's account of one request.
type Report struct{ Elapsed, LockWait, Commit time.Duration }

// ParseReport reads a value of Parameter. It returns the zero Report for a malformed one.
func ParseReport(value string) (r Report) {
	if _, err := fmt.Sscan(value, &r.Elapsed, &r.LockWait, &r.Commit); err != nil {
		return Report{}
	}
	return r
}

// StopAndReport is Stop on a shard. It returns the value of Parameter, or "" if the request was too
// short to report.
func (t *Trace) StopAndReport() string {
	if !t.recording.Swap(false) {
		return ""
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if elapsed := time.Since(t.mu.began); elapsed >= reportedFrom {
		return fmt.Sprintf("%d %d %d", elapsed, t.mu.LockWait, t.mu.Commit)
	}
	return ""
}

// Request is a request to a shard that is under way. The zero Request records nothing.
type Request struct {
	trace *Trace
	shard uint16
	epoch uint64
	depth int
	sent  time.Time
}

// Send records that a request goes to a shard.
func (t *Trace) Send(shard uint16) Request {
	if !t.Recording() {
		return Request{}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return Request{trace: t, shard: shard, epoch: t.mu.epoch, depth: t.mu.RoundTrips + 1, sent: time.Now()}
}

// Answered records the end of a request; report is the value of Parameter that came with the answer,
// or "". The sender's clock alone would charge a fast shard with the wait for a slow one whose answer
// was read first, so it only counts up to the duration from which shards report.
func (r Request) Answered(report string) {
	if r.trace == nil {
		return
	}
	heard, t := ParseReport(report), r.trace
	elapsed := cmp.Or(heard.Elapsed, min(time.Since(r.sent), reportedFrom))
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.epoch != r.epoch {
		return
	}
	i, known := slices.BinarySearchFunc(t.mu.Shards, r.shard, func(s Shard, id uint16) int { return cmp.Compare(s.ID, id) })
	if !known {
		t.mu.Shards = slices.Insert(t.mu.Shards, i, Shard{ID: r.shard})
	}
	t.mu.Shards[i].Requests++
	t.mu.Shards[i].Time += elapsed
	t.mu.RoundTrips, t.mu.LockWait = max(t.mu.RoundTrips, r.depth), t.mu.LockWait+heard.LockWait
	if !t.mu.committing {
		t.mu.shardCommit = max(t.mu.shardCommit, heard.Commit)
	}
}
