package router

import (
	"context"
	"errors"
	"time"

	"github.com/heliosdb/helios/internal/cluster/relay"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/retry"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// What a shard's answer means for the statement.
type verdict int

const (
	final      verdict = iota // the client's to know
	staleMap                  // ZH001: another shard owns what was asked for
	staleMade                 // ZH003: planned for another catalog
	newer                     // ZH002: run again at or above a timestamp
	noPrimary                 // 57P03: nothing was done, look for the new primary
	neverSent                 // the connection broke before anything was sent
	lostAnswer                // the connection broke afterwards: done or not, nobody knows
)

func judge(err error) verdict {
	switch types.CodeOf(err) {
	case shardproto.StaleMap:
		return staleMap
	case shardproto.StaleSchema:
		return staleMade
	case shardproto.Restart:
		return newer
	case "57P03":
		return noPrimary
	case "08006", "08001", "57P01", "57P02":
		if remote.NotSent(err) {
			return neverSent
		}
		return lostAnswer
	case "0A000", "26000":
		if remote.Outdated(err) { // how a shard's answer looks is the router's concern alone
			return staleMade
		}
	}
	return final
}

// passing tells errors that another try may not meet.
func passing(err error) bool {
	v := judge(err)
	return v == noPrimary || v == neverSent || v == lostAnswer
}

// passingIfMoved makes an error pass that a change of the cluster map has caused, so that Router.until
// repeats a transaction of the router's own with the newest map.
func passingIfMoved(err error) error {
	if e, ok := errors.AsType[*types.Error](err); ok && (judge(e) == staleMap || e.Cause != nil && judge(e.Cause) == staleMap) {
		return types.Errorf("57P03", "the cluster map is changing: %s", e.Message)
	}
	return err
}

// public turns what must not reach a client into what may.
func public(err error) error {
	if err == nil {
		return nil
	}
	if relay.IsRefusal(err) { // after rows have been passed on
		return serialization(err, "a shard has handed the statement back")
	}
	switch judge(err) {
	case staleMap:
		return serialization(err, "the rows have moved to another shard")
	case staleMade:
		return serialization(err, "the schema has changed")
	case newer:
		return serialization(err, "a newer row version was found")
	case neverSent, lostAnswer:
		return serialization(err, "the connection to a shard was lost")
	}
	return err
}

func serialization(cause error, why string) error {
	e := types.Errorf("40001", "could not serialize access: %s while the statement ran", why).
		WithHint("Run the transaction again.")
	e.Cause = cause
	return e
}

// unknownOutcome is the answer when a commit's fate cannot be found out in time.
func unknownOutcome(cause error) *types.Error {
	why := "the connection to the shard broke"
	if types.CodeOf(cause) == "40003" { // the shard's own word
		why = "it was logged, and the wait for the standby was interrupted"
	}
	e := types.Errorf("40003", "the outcome of the statement is unknown: %s", why).
		WithHint("It may have taken effect. Check before you run it again.")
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

// cancelled words the end of a context.
func cancelled(ctx context.Context) error {
	cause := context.Cause(ctx)
	if e := types.AsError(cause); e.Code != "XX000" {
		return e
	}
	return types.Errorf("57014", "canceling statement due to user request")
}
