package remote

import (
	"context"
	"errors"
	"fmt"

	"github.com/heliosdb/helios/types"
	"github.com/jackc/pgx/v5/pgconn"
)

// unsent marks the cause of an error that came before anything was sent.
type unsent struct{ error }

func (u unsent) Unwrap() error { return u.error }

// notSent marks e: what was asked did certainly not happen.
func notSent(e *types.Error) *types.Error {
	c := *e
	cause := e.Cause
	if cause == nil {
		cause = errors.New(e.Message)
	}
	c.Cause = unsent{cause}
	return &c
}

// NotSent tells whether err came before anything was sent, so that trying again, even on
// another node, cannot do a thing twice.
func NotSent(err error) bool {
	var u unsent
	return errors.As(err, &u)
}

// broke marks the cause of an error that reports a lost connection.
type broke struct{ error }

func (b broke) Unwrap() error { return b.error }

// Disconnected reports whether err is this package's 08006 or 08001: the connection to a node broke, or could not be made.
func Disconnected(err error) bool {
	if code := types.CodeOf(err); code != "08006" && code != "08001" {
		return false
	}
	var b broke
	return errors.As(err, &b) || NotSent(err)
}

// held marks the cause of an error that came after all the waiting that a Shards does.
type held struct{ error }

func (h held) Error() string {
	if h.error == nil {
		return "the node is not listening"
	}
	return h.error.Error()
}

func (h held) Unwrap() error { return h.error }

// Held tells whether a statement has waited for a node as long as it may: it is not to wait
// again.
func Held(err error) bool {
	var h held
	return errors.As(err, &h)
}

// ended says that a context ended.
func ended(ctx context.Context) *types.Error {
	return types.Errorf("57014", "canceling statement: %w", context.Cause(ctx))
}

// errSpoke is why a connection is not used whose node said more than that it is ready.
var errSpoke = errors.New("unexpected message from an idle connection")

func errUnexpected(kind byte) error { return fmt.Errorf("unexpected message %q", kind) }

// connectError turns the failure to connect into an SQL error.
func connectError(ctx context.Context, addr string, err error) *types.Error {
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok {
		return fromServer(pg)
	}
	if ctx.Err() != nil {
		return ended(ctx)
	}
	// The error without pgconn's prefix, which names the user and database of the router.
	var inner *pgconn.ConnectError
	if errors.As(err, &inner) {
		err = inner.Unwrap()
	}
	return types.Errorf("08001", "cannot connect to %s: %w", addr, err)
}

// fromServer takes over all fields of an ErrorResponse or NoticeResponse.
func fromServer(e *pgconn.PgError) *types.Error {
	severity := e.SeverityUnlocalized
	if severity == "" {
		severity = e.Severity
	}
	switch severity {
	case "ERROR", "FATAL", "PANIC": // it ended the connection to the node, not the client's
		severity = ""
	}
	return &types.Error{
		Code: e.Code, Severity: severity, Message: e.Message, Detail: e.Detail, Hint: e.Hint,
		Position: int(e.Position), Where: e.Where, Schema: e.SchemaName, Table: e.TableName,
		Column: e.ColumnName, DataType: e.DataTypeName, Constraint: e.ConstraintName,
		Cause: fmt.Errorf("from the shard: %w", e),
	}
}
