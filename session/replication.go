package session

import (
	"context"

	"github.com/heliosdb/helios/types"
)

// Slots answers PostgreSQL's functions about logical replication slots and the current LSN.
type Slots interface {
	// Call returns the rows of a function; ok is false for one that it does not provide.
	Call(ctx context.Context, c Caller, function string, args []types.Value) (rows []types.Row, ok bool, err error)
}

// CallerFor describes a session between its statements, for a protocol that wraps it.
func CallerFor(s *Session) Caller { return callerOf(s) }

// RunCommand runs a command of the replication protocol as the session's current call: it shows in
// pg_stat_activity, can be cancelled, and fails an open transaction if it returns an error.
func RunCommand(ctx context.Context, s *Session, text string, run func(context.Context) error) error {
	defer s.awaitNext()
	ctx, done := s.enter(ctx, text)
	defer done()
	if s.tx.state == failed {
		return errFailedBlock()
	}
	s.info.runsUnder(ctx)
	if err := run(ctx); err != nil {
		return s.fail(ctx, err)
	}
	return nil
}
