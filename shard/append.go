package shard

import (
	"context"
	"errors"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// errCeiling says that the clock has run ahead of what the committed log allows.
var errCeiling = errors.New("the clock is above its ceiling")

// appendRecord appends a record as primary. build runs under the log latch with mu
// held: it sees the timestamp, may still refuse, and gives the payload. done, if not
// nil, is called once, with mu held: when the record is applied, or with an error when
// this node stops being primary before that.
func (s *Shard) appendRecord(typ wal.Type, flags uint8, txid uint64, build func(ts hlc.Timestamp) ([]byte, error), done func(error)) (wal.LSN, hlc.Timestamp, error) {
	var ts hlc.Timestamp
	s.mu.Lock()
	term := s.mu.term
	s.mu.Unlock()
	end, err := s.appendIn(term, typ, flags, txid, func(lsn wal.LSN) (uint64, []byte, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.mu.leading || s.mu.term != term {
			return 0, nil, errNotPrimary()
		}
		if typ == wal.TypeSeqMark && done != nil && s.mu.draining && s.mu.drained {
			return 0, nil, errNotPrimary()
		}
		var within bool
		if ts, within = s.clock.Next(); !within && typ != wal.TypeHeartbeat {
			return 0, nil, errCeiling
		}
		return s.record(lsn, ts, build, done)
	})
	if err == nil {
		s.counters.logWrites.Add(1)
	}
	return end, ts, err
}

// appendIn appends a record of a term as primary. The log has gone on in a later one as soon
// as another primary was heard of, and a primary whose log has failed is none any more.
//
// Without replication a record is committed when it is on disk. A client that commits alone then does
// the work of the log's writer and of the applier, and cannot be cancelled meanwhile, as in PostgreSQL
// (docs/internals/storage.md).
func (s *Shard) appendIn(term uint32, typ wal.Type, flags uint8, txid uint64, fill wal.Fill) (end wal.LSN, err error) {
	if typ == wal.TypeTxn && s.opts.OnFlush == nil {
		end, err = s.appendAlone(wal.Record{Term: term, Type: typ, Flags: flags, TxID: txid}, fill)
	} else {
		end, err = s.log.Append(term, typ, flags, txid, fill)
	}
	if errors.Is(err, wal.ErrRefused) || errors.Is(err, wal.ErrFailed) {
		err = errNotPrimary()
	}
	return end, err
}

// appendAlone fills a record in, appends it, and applies it if it has written it as well.
func (s *Shard) appendAlone(r wal.Record, fill wal.Fill) (wal.LSN, error) {
	end, flushed, err := s.log.AppendAlone(r.Term, r.Type, r.Flags, r.TxID, func(lsn wal.LSN) (_ uint64, _ []byte, err error) {
		r.LSN = lsn
		r.Time, r.Payload, err = fill(lsn)
		return r.Time, r.Payload, err
	})
	if flushed {
		s.applyFlushed(r)
	}
	return end, err
}

// MaxRecordBytes bounds a record, header included: it goes to the standbys in one message
// (rpc.MaxMessageBytes), and its longest value in one of a base copy, behind up to 1 MiB of others.
const MaxRecordBytes = 510 << 20

// fits refuses a payload that no record can hold. Whoever changes memory with its record asks
// ahead of that: what is refused leaves nothing behind.
func fits(payload []byte) error {
	if len(payload) <= MaxRecordBytes-wal.HeaderBytes {
		return nil
	}
	return types.Errorf("54000", "the change is too large to be logged: %d bytes", len(payload)).
		WithHint("Change fewer rows in one transaction.")
}

// record builds a record's payload and notes what waits for it; mu is held.
func (s *Shard) record(lsn wal.LSN, ts hlc.Timestamp, build func(hlc.Timestamp) ([]byte, error), done func(error)) (uint64, []byte, error) {
	payload, err := build(ts)
	if err == nil {
		err = fits(payload)
	}
	if err != nil {
		return 0, nil, err
	}
	end := lsn + wal.LSN(wal.HeaderBytes+len(payload))
	s.mu.inflight = append(s.mu.inflight, flight{time: ts, end: end})
	if done != nil {
		s.mu.pending[end] = done
	}
	return uint64(ts), payload, nil
}

// logRecord appends a record, again above a raised ceiling if need be, and waits until
// it is applied. A wait that is given up is an unknown outcome, 40003.
func (s *Shard) logRecord(ctx context.Context, typ wal.Type, txid uint64, build func(ts hlc.Timestamp) ([]byte, error)) (hlc.Timestamp, error) {
	return s.logHolding(ctx, typ, txid, build, func() {})
}

// logHolding is logRecord under locks: end gives them back, when the record is applied or never
// will be, whether somebody still waits for it or not.
func (s *Shard) logHolding(ctx context.Context, typ wal.Type, txid uint64, build func(ts hlc.Timestamp) ([]byte, error), end func()) (hlc.Timestamp, error) {
	for {
		answer := make(chan error, 1)
		_, ts, err := s.appendRecord(typ, 0, txid, build, func(err error) {
			end()
			answer <- err
		})
		if errors.Is(err, errCeiling) {
			if err = s.raiseCeiling(ctx); err == nil {
				continue
			}
		}
		if err != nil {
			end()
			return 0, err
		}
		if typ == wal.TypePrepare && seeded("T10 a prepare is answered when it is safe") {
			return ts, nil
		}
		select {
		case err := <-answer:
			return ts, err
		case <-ctx.Done():
			return ts, types.Errorf("40003", "the outcome of the statement is unknown: %w", context.Cause(ctx)).
				WithHint("The change was logged and waits for the standby; it may still take effect.")
		}
	}
}

// raiseCeiling logs a heartbeat at the clock's time and waits until it is committed:
// after it the clock may give timestamps for another while.
func (s *Shard) raiseCeiling(ctx context.Context) error {
	answer, err := logCeiling(s)
	if err != nil {
		return err
	}
	select {
	case err := <-answer:
		return harmless(ctx, err)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// logCeiling appends a heartbeat at the clock's time. The channel reports its commit.
func logCeiling(s *Shard) (<-chan error, error) {
	answer := make(chan error, 1)
	_, _, err := s.appendRecord(wal.TypeHeartbeat, 0, 0, func(ts hlc.Timestamp) ([]byte, error) {
		return record.Heartbeat{Ceiling: hlc.At(ts.Millis()+ceilingAhead, 0), Closed: s.mu.closed, Horizon: s.store().Horizon()}.Encode(), nil
	}, func(err error) { answer <- err })
	return answer, err
}

// harmless words the failure of a record whose outcome is nothing to the statement that waited for
// it, as a heartbeat's or a sequence's mark: the statement has failed for certain.
func harmless(ctx context.Context, err error) error {
	switch {
	case types.CodeOf(err) != "40003":
		return err
	case ctx.Err() != nil:
		return context.Cause(ctx)
	}
	return errNotPrimary()
}

// mayWrite checks ownership where it matters: under the log latch, against the units
// written. mu is held.
func (s *Shard) mayWrite(written *writtenUnits) error {
	for u := range written.all {
		if err := s.mu.units.may(u, true); err != nil && !seeded("T19 a commit looks at who owns its rows") {
			return types.Errorf("40001", "could not commit: %s moved to another shard", u).
				WithHint("Run the transaction again.")
		}
	}
	return nil
}

// sameShards holds, under the log latch, that what went to all shards went to all that
// there are now: reference tables and the catalog. version is that of the set of shards
// when the transaction first wrote such, 0 for none. mu is held.
func (s *Shard) sameShards(version uint64) error {
	if version != 0 && version != s.mu.members {
		return types.Errorf("40001", "could not commit: the set of shards has changed").WithHint("Run the transaction again.")
	}
	return nil
}
