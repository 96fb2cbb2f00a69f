package router

import (
	"context"
	"errors"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/liveness"
	"github.com/heliosdb/helios/internal/cluster/relay"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// verdict classifies a shard's error by how the router can recover from it. Tx.run explains what follows
// each.
type verdict int

const (
	final        verdict = iota // not retried: the client gets it
	staleMap                    // ZH001: another shard owns what was asked for
	staleSchema                 // ZH003: planned with another catalog version
	newerVersion                // ZH002: run again at or above a timestamp
	noPrimary                   // 57P03: nothing was done, look for the new primary
	neverSent                   // the connection broke before anything was sent
	lostAnswer                  // the connection broke after sending: the outcome is unknown
)

func classify(err error) verdict {
	switch types.CodeOf(err) {
	case shardproto.StaleMap:
		return staleMap
	case shardproto.StaleSchema:
		return staleSchema
	case shardproto.Restart:
		return newerVersion
	case "57P03":
		return noPrimary
	case "08006", "08001", "57P01", "57P02":
		if remote.NotSent(err) {
			return neverSent
		}
		return lostAnswer
	case "0A000", "26000":
		if remote.Outdated(err) { // only the router sees the result format of a shard's prepared statement
			return staleSchema
		}
	}
	return final
}

// isTransient reports whether an error is a missing primary or a broken connection, which a later attempt may
// not meet.
func isTransient(err error) bool {
	v := classify(err)
	return v == noPrimary || v == neverSent || v == lostAnswer
}

// transientIfMoved converts an error caused by a stale cluster map into the transient 57P03, so that
// Router.retryTransient repeats an internal transaction with the newest map.
func transientIfMoved(err error) error {
	if e, ok := errors.AsType[*types.Error](err); ok && (classify(e) == staleMap || e.Cause != nil && classify(e.Cause) == staleMap) {
		return types.Errorf("57P03", "the cluster map is changing: %s", e.Message)
	}
	return err
}

// clientError converts internal errors, such as a stale map, catalog or snapshot or a lost connection, into
// serialization failures (40001). It returns other errors unchanged.
func clientError(err error) error {
	if err == nil {
		return nil
	}
	if relay.IsRefusal(err) { // after rows have been passed on
		return serialization(err, "a shard has handed the statement back")
	}
	switch classify(err) {
	case staleMap:
		return serialization(err, "the rows have moved to another shard")
	case staleSchema:
		return serialization(err, "the schema has changed")
	case newerVersion:
		return serialization(err, "a newer row version was found")
	case neverSent, lostAnswer:
		return serialization(err, "the connection to a shard was lost")
	}
	return err
}

// ForClient implements session.ErrorTranslator. It is the last resort for a lost connection that no caller of
// clientError has seen. The transaction has had no effect, because commits report an unknown outcome themselves.
func (r *Router) ForClient(err error) error {
	if remote.Disconnected(err) {
		return clientError(err)
	}
	return err
}

func serialization(cause error, why string) error {
	e := types.Errorf("40001", "could not serialize access: %s while the statement ran", why).
		WithHint("Run the transaction again.")
	e.Cause = cause
	return e
}

// unknownOutcome returns the error 40003, for a commit whose outcome could not be determined in time.
func unknownOutcome(cause error) *types.Error {
	why := "the connection to the shard broke"
	if types.CodeOf(cause) == "40003" { // reported by the shard itself
		why = "it was logged, and the wait for the standby was interrupted"
	}
	e := types.Errorf("40003", "the outcome of the statement is unknown: %s", why).
		WithHint("It may have taken effect, or may within %v. Repeat it only in an idempotent form, or after a later check.", liveness.LeaseTerm)
	e.Cause = cause
	return e
}

// statementBackoff spaces the attempts of a statement that waits for a new primary or cluster map.
func statementBackoff() retry.Backoff {
	return retry.NewBackoff(5*time.Millisecond, 250*time.Millisecond)
}

// sleep is retry.Sleep for statements: its error has a SQLSTATE.
func sleep(ctx context.Context, d time.Duration) error {
	if retry.Sleep(ctx, d) != nil {
		return cancelled(ctx)
	}
	return nil
}

// cancelled returns the client's error for a context that has ended: its cause if that has a SQLSTATE, and
// otherwise 57014.
func cancelled(ctx context.Context) error {
	cause := context.Cause(ctx)
	if e := types.AsError(cause); e.Code != "XX000" {
		return e
	}
	return types.Errorf("57014", "canceling statement due to user request")
}
