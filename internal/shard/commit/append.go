package commit

import (
	"context"
	"errors"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// MaxRecordBytes bounds a record, header included. A record reaches the standbys in one message
// (rpc.MaxMessageBytes), and so does its longest value in a base backup, after up to 1 MiB of others.
const MaxRecordBytes = 510 << 20

// smallRecordBytes bounds the records that SmallCommits counts.
var smallRecordBytes = threshold.Of("commit.smallRecordBytes", 16<<10, 256, 4<<10)

// Fits refuses a payload that no record can hold. A Build that changes memory calls it first, so
// that a refused record leaves nothing behind.
func Fits(payload []byte) error {
	if len(payload) <= MaxRecordBytes-wal.HeaderBytes {
		return nil
	}
	return types.Errorf("54000", "the change is too large to be logged: %d bytes", len(payload)).
		WithHint("Change fewer rows in one transaction.")
}

// Header holds the fields of a record that are known before the log latch is taken.
type Header struct {
	Type  wal.Type
	Flags uint8
	TxID  uint64 // the lock owner in a PREPARE record, and otherwise the committing session or 0

	lazy bool // see wal.Log.AppendLazy
}

// session returns the session whose transaction the record commits, or 0.
func (h Header) session() uint64 {
	if h.Type == wal.TypePrepare {
		return 0
	}
	return h.TxID
}

// Build returns the payload of a record that has timestamp ts, or refuses the record. It runs under
// the log latch with the mutex held, so its checks still hold at the record's place in the log.
type Build func(ts hlc.Timestamp) ([]byte, error)

// Log is Commit for a record that belongs to no transaction and holds no locks.
func (p *Pipeline) Log(ctx context.Context, typ wal.Type, build Build) (hlc.Timestamp, error) {
	return p.Commit(ctx, Header{Type: typ}, build, func() {})
}

// Commit appends a record and returns its timestamp when it is committed and visible. If ctx ends
// first, or the node steps down, the outcome is unknown: 40003.
//
// release frees the locks that cover the record. It runs once, when the record is applied or never
// will be here, even if Commit has returned by then. The mutex may be held.
func (p *Pipeline) Commit(ctx context.Context, h Header, build Build, release func()) (hlc.Timestamp, error) {
	for {
		outcome := make(chan error, 1)
		_, ts, err := p.Append(h, build, func(err error) {
			release()
			outcome <- err
		})
		if errors.Is(err, errCeiling) {
			if err = p.RaiseCeiling(ctx); err == nil {
				continue
			}
		}
		if err != nil {
			release()
			return 0, err
		}
		if h.Type == wal.TypePrepare && seeded("T10 a prepare is answered when it is safe") ||
			h.session() != 0 && seeded("T9 a commit is answered when it is safe and seen") {
			return ts, nil
		}
		select {
		case err := <-outcome:
			return ts, err
		case <-ctx.Done():
			return ts, errUnknownOutcome(h, context.Cause(ctx))
		}
	}
}

func errUnknownOutcome(h Header, cause error) error {
	if h.session() != 0 {
		return types.Errorf("40003", "the outcome of the transaction is unknown: %s", cause).
			WithHint("It was logged and waits for the standby; it may still take effect.")
	}
	return types.Errorf("40003", "the outcome of the statement is unknown: %w", cause).
		WithHint("The change was logged and waits for the standby; it may still take effect.")
}

// Definite turns 40003 into a plain failure. It is for records whose outcome does not matter to the
// statement that waited, such as a heartbeat or a sequence's mark.
func Definite(ctx context.Context, err error) error {
	switch {
	case types.CodeOf(err) != "40003":
		return err
	case ctx.Err() != nil:
		return context.Cause(ctx)
	}
	return NotPrimary()
}

// Append appends a record as primary and returns its end and timestamp without waiting. If it
// succeeds, done, unless nil, runs once with the mutex held: when the record is applied, or with an
// error when the node steps down first.
func (p *Pipeline) Append(h Header, build Build, done func(error)) (wal.LSN, hlc.Timestamp, error) {
	var ts hlc.Timestamp
	term := p.Term()
	end, err := p.appendIn(term, h, func(lsn wal.LSN) (uint64, []byte, error) {
		p.o.Mu.Lock()
		defer p.o.Mu.Unlock()
		if !p.LeadsInLocked(term) {
			return 0, nil, NotPrimary()
		}
		// Sequences log outside transactions, so a drain does not stop them otherwise.
		if h.Type == wal.TypeSeqMark && done != nil && p.o.DrainedLocked != nil && p.o.DrainedLocked() {
			return 0, nil, NotPrimary()
		}
		var within bool
		if ts, within = p.o.Clock.Next(); !within && h.Type != wal.TypeHeartbeat {
			return 0, nil, errCeiling
		}
		payload, err := build(ts)
		if err == nil {
			err = Fits(payload)
		}
		if err != nil {
			return 0, nil, err
		}
		if h.TxID != 0 && len(payload) <= smallRecordBytes {
			p.small.Add(1)
			throttle.NoteForeground()
		}
		end := recordEnd(lsn, payload)
		p.inflight = append(p.inflight, inflightRecord{time: ts, end: end})
		if done != nil {
			p.pending[end] = waiter{h.session(), done}
		}
		return uint64(ts), payload, nil
	})
	return end, ts, err
}

// LogResolution logs the RESOLVE record of a prepared transaction and waits until it is applied.
// The record carries the commit timestamp, or 0 for an abort. That may be below its neighbours', so
// the record does not count as in flight: the intents stand in for it (T4).
func (p *Pipeline) LogResolution(ctx context.Context, gid string, committed hlc.Timestamp) error {
	return p.ResolveEarly(ctx, gid, committed, false, func() {})
}

// ResolveEarly is LogResolution that calls placedLocked once the record has its place in the log, so that
// no later record can survive without it. With lazy the record forces no sync.
func (p *Pipeline) ResolveEarly(ctx context.Context, gid string, committed hlc.Timestamp, lazy bool, placedLocked func()) error {
	if !seeded("T10 an early release pushes the clock") {
		p.o.Clock.Observe(committed)
	}
	term, outcome := p.Term(), make(chan error, 1)
	payload := record.Resolution{GID: gid}.Encode()
	_, err := p.appendIn(term, Header{Type: wal.TypeResolve, lazy: lazy}, func(lsn wal.LSN) (uint64, []byte, error) {
		p.o.Mu.Lock()
		defer p.o.Mu.Unlock()
		if !p.LeadsInLocked(term) {
			return 0, nil, NotPrimary()
		}
		p.pending[recordEnd(lsn, payload)] = waiter{done: func(err error) { outcome <- err }}
		placedLocked()
		return uint64(committed), payload, nil
	})
	if err != nil {
		return err
	}
	select {
	case err := <-outcome:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func recordEnd(lsn wal.LSN, payload []byte) wal.LSN {
	return lsn + wal.LSN(wal.HeaderBytes+len(payload))
}

// appendIn appends a record of a term. The log refuses it once it has seen a later term or has
// failed; in both cases this node is no longer primary.
func (p *Pipeline) appendIn(term uint32, h Header, fill wal.Fill) (end wal.LSN, err error) {
	if h.Type == wal.TypeTxn && p.o.ApplyInline != nil {
		end, err = p.appendInline(wal.Record{Term: term, Type: h.Type, Flags: h.Flags, TxID: h.TxID}, fill)
	} else if h.lazy {
		end, err = p.log.AppendLazy(term, h.Type, h.Flags, h.TxID, fill)
	} else {
		end, err = p.log.Append(term, h.Type, h.Flags, h.TxID, fill)
	}
	switch {
	case err == nil:
		p.appended.Add(1)
	case errors.Is(err, wal.ErrRefused), errors.Is(err, wal.ErrFailed):
		err = NotPrimary()
	}
	return end, err
}

// appendInline is the inline commit: a client that commits alone flushes and applies its record
// itself, which saves two goroutine switches. It cannot be cancelled meanwhile, as in PostgreSQL
// (docs/internals/storage.md).
func (p *Pipeline) appendInline(r wal.Record, fill wal.Fill) (wal.LSN, error) {
	end, flushed, err := p.log.AppendAlone(r.Term, r.Type, r.Flags, r.TxID, func(lsn wal.LSN) (_ uint64, _ []byte, err error) {
		r.LSN = lsn
		r.Time, r.Payload, err = fill(lsn)
		return r.Time, r.Payload, err
	})
	if flushed {
		p.o.ApplyInline(r)
	}
	return end, err
}
