// Package applier applies a pgoutput stream exactly once. Source and destination are each
// PostgreSQL or Helios. Subscriptions, pipelines and migrations all run it.
//
// It copies tables at a snapshot, and then applies many source transactions in each transaction of
// its own, together with its position. Meanwhile it builds the tables' indexes.
package applier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// Applier runs one stream, whose Store and slot the caller has created.
type Applier struct {
	Source, Destination pgclient.Server
	Name                string // of the Store
	Slot                string
	Publications        []string

	// FollowSchema applies the DDL and sequences of a Helios source, and the changes of tables
	// that the Store does not list.
	FollowSchema bool
	// TrustRoles lets that DDL hold code of the source's ordinary roles: see schemacopy.Trust.
	TrustRoles bool
	// Overwrite makes the first copy replace the rows that a table has, and not add to them.
	Overwrite bool
	// Binary, if set, asks the source for binary values. It returns the base type of a column of the
	// destination, which must be this process.
	Binary func(table pgclient.Name, column string) types.OID
	// Streaming, if set, asks for large transactions while they are in progress, and holds them.
	Streaming *exec.Workspace
	// Skip is the LSN of a source transaction to leave out.
	Skip pgclient.LSN
	// Snapshot, if set, serves the first attempt to copy tables. The applier closes it.
	Snapshot *pgclient.Snapshot
	// Notice is told of progress and of errors that are retried. Calls do not overlap.
	Notice func(string)
	// Health, if set, is told of each error, and of nil whenever the position is stored.
	Health func(error)
	// SkipAdvice and RestartAdvice say how the operator leaves out the transaction at LSN %s, and how to
	// begin again. Errors that need one of them end with it.
	SkipAdvice, RestartAdvice string
	// Superseded, if set, is asked before each commit. True rolls the commit back.
	Superseded func() bool

	failed   pgclient.LSN // the transaction that last failed; those before it commit without it
	joining  bool         // the next attempt needs a snapshot to copy tables from
	reported string       // the last error, until the position moves

	built    <-chan struct{} // closed when the stored statements have run; nil unless they are running
	noticing sync.Mutex
}

// Error is a source transaction that the destination refuses.
type Error struct {
	LSN pgclient.LSN
	Err error
}

func (e *Error) Error() string {
	return fmt.Sprintf("cannot apply the transaction at LSN %s: %v", e.LSN, e.Err)
}

func (e *Error) Unwrap() error { return e.Err }

// ErrSchemaDiffers is wrapped by errors that last until somebody alters the destination.
var ErrSchemaDiffers = errors.New("replication resumes when the destination has it")

const (
	retryMin = 50 * time.Millisecond
	retryMax = 2 * time.Second
	endless  = pgclient.LSN(math.MaxUint64)
)

// Run applies the stream until ctx ends or an error needs an operator. It outlasts lost
// connections, failovers, and tables or columns that the destination does not have yet.
func (a *Applier) Run(ctx context.Context) error {
	defer a.releaseSnapshot()
	for backoff := retry.NewBackoff(retryMin, retryMax); ; {
		began := time.Now()
		err := a.attempt(ctx)
		if time.Since(began) > retryMax || errors.Is(err, errSuperseded) {
			backoff.Reset()
		}
		pause := backoff.Next()
		refused, _ := errors.AsType[*Error](err)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, errSuperseded):
		case errors.Is(err, errJoining):
			a.joining = true
		case pgclient.Code(err) == "55006" && pause < retryMax: // the source has not noticed yet that the last reader left
		case refused != nil && refused.LSN != a.failed:
			a.failed = refused.LSN
		case pgclient.Transient(err) || errors.Is(err, ErrSchemaDiffers) || errors.Is(err, errUnpublished):
			if a.record(ctx, err); err.Error() != a.reported {
				a.reported = err.Error()
				a.Notice("retrying: " + a.reported)
			}
		default:
			err = a.advise(err)
			a.record(ctx, err)
			return err
		}
		if err := retry.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// advise adds the remedy to an error that ends the stream.
func (a *Applier) advise(err error) error {
	if refused, ok := errors.AsType[*Error](err); ok {
		return fmt.Errorf("%w; correct the destination, or leave the transaction out with "+a.SkipAdvice, err, refused.LSN)
	}
	if errors.Is(err, errGap) || !errors.Is(err, errCopy) && pgclient.HasCode(err, "55000", "42704", "42P10") { // the slot is lost or gone
		return fmt.Errorf("%w; %s", err, a.RestartAdvice)
	}
	return err
}

func (a *Applier) report(err error) {
	if a.Health != nil {
		a.Health(err)
	}
}

// record shows an error in the stream's row, if the destination can be reached.
func (a *Applier) record(ctx context.Context, cause error) {
	a.report(cause)
	conn, err := a.Destination.Connect(ctx)
	if err != nil {
		return
	}
	defer conn.Close()
	counter := "apply_errors"
	if errors.Is(cause, errCopy) {
		counter = "copy_errors"
	}
	_ = Store{conn, a.Name}.set(ctx, fmt.Sprintf("last_error = $2, %s = %[1]s + 1", counter), cause.Error()) // the caller reports cause too
}

// attempt does whatever the stored state calls for next, until that fails.
func (a *Applier) attempt(ctx context.Context) error {
	conn, err := a.Destination.ConnectReplica(ctx)
	if err != nil {
		return fmt.Errorf("destination: %w", err)
	}
	defer conn.Close()
	store := Store{conn, a.Name}
	if _, err := store.installed(ctx); err != nil {
		return err
	}
	if err := store.protect(ctx); err != nil {
		return err
	}
	for {
		state, err := store.Load(ctx)
		switch {
		case err != nil:
		case state.Uncopied() != nil:
			err = a.copyTables(ctx, state)
		case state.Hold != nil && *state.Hold <= state.LSN:
			err = retry.Sleep(ctx, retryMin)
		case state.Hold != nil:
			err = a.stream(ctx, store, state, *state.Hold)
		case state.Statements == 0:
			err = a.stream(ctx, store, state, endless)
		case state.LSN < state.consistentAt(): // foreign keys may not hold yet
			err = a.stream(ctx, store, state, state.consistentAt())
		default:
			err = a.finishSchema(ctx, store, state)
		}
		if a.releaseSnapshot(); err != nil {
			return err
		}
	}
}

func (a *Applier) releaseSnapshot() {
	if a.Snapshot != nil {
		a.Snapshot.Close()
		a.Snapshot = nil
	}
}

// notify calls Notice from any goroutine.
func (a *Applier) notify(text string) {
	a.noticing.Lock()
	defer a.noticing.Unlock()
	a.Notice(text)
}

var errGap = errors.New("the changes between are lost")

// checkSlot reports whether the source is Helios. It refuses a slot that is past the stored
// position, because the source would silently start from there.
func (a *Applier) checkSlot(ctx context.Context, store Store, state *State) (helios bool, err error) {
	conn, err := a.Source.Connect(ctx)
	if err != nil {
		return false, fmt.Errorf("source: %w", err)
	}
	defer conn.Close()
	confirmed, err := pgclient.Values[pgclient.LSN](ctx, conn, "SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE slot_name = $1", a.Slot)
	if err != nil || len(confirmed) == 0 || confirmed[0] <= state.LSN {
		return conn.Helios, err // START_REPLICATION reports a missing slot
	}
	if state.LSN == 0 { // a new stream begins wherever its slot is
		state.LSN = confirmed[0]
		return conn.Helios, store.Begin(ctx, state.LSN)
	}
	if now, err := store.Load(ctx); err != nil || now.LSN != state.LSN {
		return false, cmp.Or(err, errSuperseded)
	}
	return false, fmt.Errorf("replication slot %q is at %s, but the destination only at %s: %w", a.Slot, confirmed[0], state.LSN, errGap)
}
