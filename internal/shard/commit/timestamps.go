package commit

import (
	"context"
	"errors"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/wal"
)

// CeilingAhead is how many milliseconds beyond a committed record's timestamp a primary may issue or
// promise timestamps. Its successor starts above that (T2).
const CeilingAhead = 3000

// Ceiling returns the ceiling that a committed record with timestamp ts implies.
func Ceiling(ts hlc.Timestamp) hlc.Timestamp { return hlc.At(ts.Millis()+CeilingAhead, 0) }

// Patience is how long a read waits for the log before it checks whether it still has to.
const Patience = 20 * time.Millisecond

// errCeiling reports that the clock has run ahead of what the committed log allows.
var errCeiling = errors.New("the clock is above its ceiling")

// Heartbeat appends a heartbeat at the clock's time and returns its end; done is as for Append.
func (p *Pipeline) Heartbeat(done func(error)) (wal.LSN, error) {
	end, _, err := p.Append(Header{Type: wal.TypeHeartbeat}, func(ts hlc.Timestamp) ([]byte, error) {
		return record.Heartbeat{Ceiling: Ceiling(ts), Closed: p.closed, Horizon: p.o.Horizon()}.Encode(), nil
	}, done)
	return end, err
}

// RaiseCeiling commits a heartbeat, after which the clock may issue timestamps for another while.
func (p *Pipeline) RaiseCeiling(ctx context.Context) error {
	outcome := make(chan error, 1)
	if _, err := p.Heartbeat(func(err error) { outcome <- err }); err != nil {
		return err
	}
	select {
	case err := <-outcome:
		return Definite(ctx, err)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// AwaitCeiling returns when the ceiling has reached ts, which the clock has observed. It logs a
// heartbeat for that, but a lease renewal may raise the ceiling before the heartbeat commits (T2).
func (p *Pipeline) AwaitCeiling(ctx context.Context, ts hlc.Timestamp) error {
	outcome := make(chan error, 1)
	if _, err := p.Heartbeat(func(err error) { outcome <- err }); err != nil {
		return err
	}
	poll := time.NewTicker(Patience)
	defer poll.Stop()
	for p.o.Clock.Ceiling() < ts {
		select {
		case err := <-outcome:
			return Definite(ctx, err)
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-poll.C:
		}
	}
	return nil
}

// FenceLocked keeps new records above a reader's timestamp (T3). The reader must still wait until
// the log is applied up to end, and call AwaitCeiling unless at is within the ceiling.
func (p *Pipeline) FenceLocked(at hlc.Timestamp) (end wal.LSN, within bool) {
	within = seeded("T3 a read pushes the clock") || p.o.Clock.Observe(at)
	for _, r := range p.inflight {
		if r.time > at || seeded("T3 a read waits for what is in flight") {
			break
		}
		end = r.end
	}
	return end, within
}

// Closed returns the closed timestamp. A primary advances it first, and so promises to commit
// nothing more at or below it (T17). A standby returns its primary's promise.
func (p *Pipeline) Closed() hlc.Timestamp {
	p.o.Mu.Lock()
	defer p.o.Mu.Unlock()
	if !p.leading {
		return p.closed
	}
	closed := p.o.Clock.Last()
	if len(p.inflight) > 0 && !seeded("T17 nothing comes at or below what is closed") {
		closed = min(closed, p.inflight[0].time-1)
	}
	p.closed = max(p.closed, min(closed, p.o.Clock.Ceiling()))
	return p.closed
}

// ClosedLocked returns the closed timestamp without advancing it.
func (p *Pipeline) ClosedLocked() hlc.Timestamp { return p.closed }

// NoteClosedLocked records the primary's promise, once all that it sent before is applied here.
func (p *Pipeline) NoteClosedLocked(closed hlc.Timestamp) { p.closed = max(p.closed, closed) }

// WaitClosed waits on a standby until reached, which runs with the mutex held, accepts the closed
// timestamp. It asks the primary for a newer one instead of waiting for the next heartbeat.
func (p *Pipeline) WaitClosed(ctx context.Context, reached func(closed hlc.Timestamp) bool) error {
	p.o.Mu.Lock()
	there := reached(p.closed)
	p.o.Mu.Unlock()
	if !there && p.o.AskClosed != nil {
		p.o.AskClosed()
	}
	return p.Wait(ctx, func() (bool, error) { return reached(p.closed), nil })
}
