// Package commit is a shard's commit pipeline. It appends records as primary, draws their
// timestamps under the log latch, and tracks each record until the applier has made it visible.
// It also holds the node's role, because a record may be appended only in the term that it was
// checked in.
//
// The pipeline shares the shard's mutex, so that a commit checks term, ownership and decisions
// atomically. A method whose name ends in Locked needs that mutex; the others take it themselves.
// The log latch is taken before the mutex.
package commit

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// Options connect a Pipeline to its shard. The functions may be nil unless noted.
type Options struct {
	Mu    *syncutil.Mutex
	Clock *hlc.Clock
	// Closing is closed when the shard closes, which ends all waits.
	Closing <-chan struct{}
	// Horizon returns the garbage horizon that heartbeats carry. It is required.
	Horizon func() hlc.Timestamp
	// Lease reports whether this node may still serve as primary.
	Lease func() bool
	// Fatal receives the first failure of the log or the store.
	Fatal func(error)
	// AskClosed requests a new closed timestamp from the primary. It must not block.
	AskClosed func()
	// ApplyInline applies a record that the committing goroutine has flushed itself. It is nil with
	// replication, where a flushed record is not committed yet.
	ApplyInline func(wal.Record)
	// DrainedLocked reports that a switchover has seen the last transaction end.
	DrainedLocked func() bool
}

// Pipeline takes records from their append to their acknowledgement. It has no goroutines.
type Pipeline struct {
	o        Options
	log      *wal.Log
	appended atomic.Int64
	small    atomic.Int64
	applied  atomic.Uint64 // written under the mutex and read without it, so that a busy shard renews its lease

	// Guarded by Options.Mu.
	leading   bool
	term      uint32
	permitted uint32           // the term in which this node may lead, 0 for none
	changed   chan struct{}    // closed by AnnounceLocked; nil if nobody waits
	inflight  []inflightRecord // in log order, which is timestamp order
	pending   map[wal.LSN]waiter
	closed    hlc.Timestamp
	err       error // why nothing is applied any more
}

// inflightRecord has a timestamp and is not applied yet.
type inflightRecord struct {
	time hlc.Timestamp
	end  wal.LSN
}

// waiter receives the outcome of a record.
type waiter struct {
	session uint64 // whose transaction the record commits, 0 for other records
	done    func(error)
}

// New returns a pipeline in the standby role. It needs SetLog before it leads.
func New(o Options) *Pipeline { return &Pipeline{o: o, pending: map[wal.LSN]waiter{}} }

// SetLog sets the log, which is opened after New because it reports its failures to Fail.
func (p *Pipeline) SetLog(log *wal.Log) { p.log = log }

// Appended counts the records that this node has appended as primary.
func (p *Pipeline) Appended() int64 { return p.appended.Load() }

// SmallCommits counts the small records that have committed or prepared a transaction here. Large
// work compares it over time, to learn whether it shares the log.
func (p *Pipeline) SmallCommits() int64 { return p.small.Load() }

// Applied returns the LSN below which every record is applied.
func (p *Pipeline) Applied() wal.LSN { return wal.LSN(p.applied.Load()) }

// NoteAppliedLocked acknowledges the record that ends at end. The applier calls it in log order,
// and AnnounceLocked after each batch.
func (p *Pipeline) NoteAppliedLocked(end wal.LSN) {
	p.applied.Store(uint64(end))
	for len(p.inflight) > 0 && p.inflight[0].end <= end {
		p.inflight = p.inflight[1:]
	}
	if w, ok := p.pending[end]; ok {
		delete(p.pending, end)
		w.done(nil)
	}
}

// ResetLocked continues from a store that is applied up to an LSN: at a start, or after a base backup.
func (p *Pipeline) ResetLocked(applied wal.LSN) {
	p.inflight = nil
	p.applied.Store(uint64(applied))
}

// InFlightLocked reports whether a record with a timestamp in [from, to] is not applied yet.
func (p *Pipeline) InFlightLocked(from, to hlc.Timestamp) bool {
	for _, r := range p.inflight {
		if r.time >= from {
			return r.time <= to
		}
	}
	return false
}

// IdleLocked reports that nobody waits for a record.
func (p *Pipeline) IdleLocked() bool { return len(p.pending) == 0 }

// CommittingLocked reports whether a session's commit record is in flight.
func (p *Pipeline) CommittingLocked(session uint64) bool {
	for _, w := range p.pending {
		if w.session == session && session != 0 {
			return true
		}
	}
	return false
}

// AnnounceLocked makes every Wait evaluate its condition again.
func (p *Pipeline) AnnounceLocked() {
	if p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
}

// Wait returns when cond is true or fails. It calls cond with the mutex held, at first and after
// every announcement.
func (p *Pipeline) Wait(ctx context.Context, cond func() (bool, error)) error {
	for {
		p.o.Mu.Lock()
		ok, err := cond()
		if err == nil && !ok && p.err != nil {
			err = errFailed(p.err)
		}
		if ok || err != nil {
			p.o.Mu.Unlock()
			return err
		}
		if p.changed == nil {
			p.changed = make(chan struct{})
		}
		changed := p.changed
		p.o.Mu.Unlock()
		admission.EndTurn(ctx)
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-p.o.Closing:
			return types.Errorf("57P01", "terminating connection due to administrator command")
		}
	}
}

// WaitApplied returns when every record below end is applied.
func (p *Pipeline) WaitApplied(ctx context.Context, end wal.LSN) error {
	return p.Wait(ctx, func() (bool, error) { return p.Applied() >= end, nil })
}

// Fail ends all waits for good, because memory and disk no longer agree.
func (p *Pipeline) Fail(err error) {
	p.o.Mu.Lock()
	first := p.err == nil
	if first {
		p.err = err
		p.AnnounceLocked()
	}
	p.o.Mu.Unlock()
	if first && p.o.Fatal != nil {
		p.o.Fatal(err)
	}
}

// errFailed ends a session that was waiting when the log or the store failed. The session may have
// logged a change before, so its router asks the next primary for the outcome.
func errFailed(cause error) error {
	reason := "its disk has failed"
	if _, bug := errors.AsType[*types.Panic](cause); bug {
		reason = "of an internal error"
	}
	e := types.Errorf("57P02", "terminating connection: the node is shutting down because %s", reason)
	e.Cause = cause
	return e
}
