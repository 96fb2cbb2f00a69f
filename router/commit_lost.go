package router

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// A connection may break after a single-shard COMMIT was sent and before its reply has come. Each shard
// session has a number, which its log records carry. The shard's primary, the same or a new one, can
// therefore say whether the session has committed anything above the last timestamp that the router saw on
// the connection. From then on it refuses any late commit of that session.

// sessionOutcome asks a shard whether the last pipeline over a broken connection has committed. It retries
// for up to Limits.Hold, even if the client cancels, and returns 40003 if the outcome stays unknown.
func (r *Router) sessionOutcome(l *link, cause error) (twophase.Outcome, error) {
	var o twophase.Outcome
	if seeded("a lost write is not run again") {
		return twophase.Outcome{State: twophase.Aborted}, nil
	}
	if l.last.session == "" {
		r.log.Warn("cannot determine the outcome of a commit: the shard's session had not responded before", "shard", l.shard)
		return o, unknownOutcome(cause)
	}
	ctx, cancel := context.WithTimeout(r.ctx, r.o.Limits.Hold)
	defer cancel()
	err := r.retryTransient(ctx, func() error {
		text, err := r.queryValue(ctx, primaryOf(l.shard), shardproto.SessionOutcome,
			bigintParam(l.last.session), bigintParam(strconv.FormatUint(uint64(l.last.heard), 10)))
		if err == nil {
			o, err = twophase.ParseOutcome(text)
		}
		return err
	})
	if err != nil || o.State == twophase.Undecided {
		r.log.Warn("the outcome of a commit is not known", "shard", l.shard, "session", l.last.session, "after", l.last.heard, "err", err)
		return o, unknownOutcome(errors.Join(cause, err))
	}
	return o, nil
}

// outcomeUnknown reports whether a committing pipeline that failed with err may still have committed: its
// reply was lost, or the shard itself could not tell.
func (l *link) outcomeUnknown(err error) bool {
	switch classify(err) {
	case neverSent:
		return false
	case lostAnswer:
		return true
	}
	return l.dead || types.CodeOf(err) == "40003"
}

// lostCommit determines the outcome of a single-shard COMMIT whose reply was lost. It returns nil if the
// transaction has committed, 40001 if not, and 40003 if it cannot tell.
func (t *Tx) lostCommit(ctx context.Context, l *link, cause error) error {
	if ctx.Err() != nil { // the client has cancelled
		return unknownOutcome(cause)
	}
	o, err := t.r.sessionOutcome(l, cause)
	switch {
	case err != nil:
		return err
	case o.State == twophase.Aborted:
		return errLostSession(l.shard)
	}
	t.r.observe(o.Time)
	t.committedAt(o.Time)
	return nil
}

// doneError tells Tx.run that a self-committing statement succeeded although its reply was lost. rows is its
// row count, from the shard's log.
type doneError struct{ rows int64 }

func (e *doneError) Error() string { return fmt.Sprintf("the statement has changed %d rows", e.rows) }

// lostWrite determines the outcome of a failed statement that carried its own commit. It returns nil if the
// statement had no effect and may run again, and a doneError if it has committed and its whole result is known.
// Otherwise it returns 40003: returned rows are lost with the reply, and so is a very large row count.
func (t *Tx) lostWrite(ctx context.Context, s *statement, l *link, cause error) error {
	switch {
	case l.err == nil: // the shard committed, and the router failed afterwards
		return hasCommitted(cause, t.s.lastCommit())
	case !l.outcomeUnknown(l.err):
		return nil
	case ctx.Err() != nil: // the client has cancelled
		return unknownOutcome(cause)
	}
	o, err := t.r.sessionOutcome(l, cause)
	switch {
	case err != nil:
		return err
	case o.State == twophase.Aborted:
		return nil
	}
	t.r.observe(o.Time)
	t.committedAt(o.Time)
	if w := s.q.PointWrite(); w != nil && w.New != nil {
		return &doneError{1}
	}
	if len(s.q.Columns) == 0 {
		if n := t.r.sessionRows(l); n >= 0 {
			return &doneError{n}
		}
	}
	return hasCommitted(cause, o.Time)
}

// sessionRows asks a shard how many rows the last, committed pipeline over a broken connection has changed.
// It returns -1 if that is unknown.
func (r *Router) sessionRows(l *link) int64 {
	ctx, cancel := context.WithTimeout(r.ctx, r.o.Limits.Hold)
	defer cancel()
	n := int64(-1)
	err := r.retryTransient(ctx, func() error {
		text, err := r.queryValue(ctx, primaryOf(l.shard), shardproto.SessionRows,
			bigintParam(l.last.session), bigintParam(strconv.FormatUint(uint64(l.last.heard), 10)))
		if err == nil {
			n, err = strconv.ParseInt(text, 10, 64)
		}
		return err
	})
	if err != nil {
		r.log.Warn("the row count of a statement is unknown", "shard", l.shard, "err", err)
		return -1
	}
	return n
}

// hasCommitted returns the error 40003 for a write that is known to have committed, but whose result is lost.
func hasCommitted(cause error, at hlc.Timestamp) error {
	e := types.Errorf("40003", "the result of the statement is lost: the connection to the shard broke").
		WithDetail("It has committed, at %d; the rows that it changed are not known.", uint64(at))
	e.Cause = cause
	return e
}

func bigintParam(s string) remote.Param {
	return remote.Param{Type: types.Int8OID, Format: remote.Text, Value: []byte(s)}
}
