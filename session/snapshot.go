package session

import (
	"cmp"
	"context"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// Snapshots lets the sessions of all routers share snapshots by name.
type Snapshots interface {
	// Export keeps the snapshot at a timestamp importable until release is called. Timestamp 0
	// stands for the present.
	Export(ctx context.Context, info *Info, at uint64) (name string, release func(), err error)
	// Import returns the timestamp of an exported snapshot.
	Import(ctx context.Context, info *Info, name string) (at uint64, err error)
}

// SnapshotSharer is a Tx that can read at another session's snapshot.
type SnapshotSharer interface {
	// ShareSnapshot returns the transaction's snapshot, or 0 if each statement takes its own.
	ShareSnapshot() uint64
	// UseSnapshot makes a REPEATABLE READ transaction that has read nothing read at a timestamp.
	UseSnapshot(ctx context.Context, at uint64) error
}

// sharerOf begins the session's transaction, and returns it if it can share snapshots.
func sharerOf(ctx context.Context, s *Session) (SnapshotSharer, error) {
	tx, err := s.begun(ctx)
	if err != nil {
		return nil, err
	}
	sharer, ok := tx.(SnapshotSharer)
	if !ok || s.host.options.Snapshots == nil {
		return nil, types.Errorf("0A000", "snapshots cannot be exported or imported on this node").
			WithHint("Connect to a router, a proxy or the primary.")
	}
	return sharer, nil
}

// exportSnapshot is pg_export_snapshot().
func exportSnapshot(ctx context.Context, s *Session) (string, error) {
	if len(s.tx.savepoints) > 0 {
		return "", types.Errorf("25001", "cannot export a snapshot from a subtransaction")
	}
	sharer, err := sharerOf(ctx, s)
	if err != nil {
		return "", err
	}
	name, release, err := s.host.options.Snapshots.Export(ctx, s.info, sharer.ShareSnapshot())
	if err == nil {
		s.tx.exported = append(s.tx.exported, release)
	}
	return name, err
}

// importSnapshot is SET TRANSACTION SNAPSHOT.
func importSnapshot(ctx context.Context, s *Session, x *sql.Set) error {
	name, err := settingText(x)
	if err = cmp.Or(err, MayImportSnapshot(s)); err != nil {
		return err
	}
	if _, err := sharerOf(ctx, s); err != nil {
		return err
	}
	at, err := s.host.options.Snapshots.Import(ctx, s.info, name)
	if err != nil {
		return err
	}
	return UseSnapshot(ctx, s, at)
}

// MayImportSnapshot requires that a session's transaction is REPEATABLE READ and has done nothing.
func MayImportSnapshot(s *Session) error {
	switch {
	case s.tx.state == idle || s.tx.ran || s.tx.writes || len(s.tx.savepoints) > 0:
		return types.Errorf("25001", "SET TRANSACTION SNAPSHOT must be called before any query")
	case s.values.often().isolation != RepeatableRead:
		return types.Errorf("0A000", "a snapshot-importing transaction must have isolation level SERIALIZABLE or REPEATABLE READ")
	}
	return nil
}

// UseSnapshot makes a transaction that MayImportSnapshot read at a pinned timestamp.
func UseSnapshot(ctx context.Context, s *Session, at uint64) error {
	sharer, err := sharerOf(ctx, s)
	if err != nil {
		return err
	}
	s.tx.ran = true
	return sharer.UseSnapshot(ctx, at)
}

// Caller is what an engine's function may know about the session that calls it.
type Caller struct {
	Info     *Info
	Memory   exec.Memory     // what the statement may hold
	Settings *types.Settings // by which it prints values
	Defining bool            // the transaction has changed the schema, and holds the catalog lock
}

// callerOf describes a session in its present state.
func callerOf(s *Session) Caller {
	return Caller{Info: s.info, Memory: s.memory(), Settings: s.Settings(), Defining: s.tx.ddl}
}

// CallerOf returns the session in which a function runs; 0A000 if it runs in none.
func CallerOf(c *builtin.Context) (Caller, error) {
	if f, ok := c.Catalog.(*functions); ok {
		return callerOf(f.session), nil
	}
	return Caller{}, types.Errorf("0A000", "this function can be called only by a session's own statement")
}

// AtClose has f called when the session ends. Only the session's goroutine may call it.
func (i *Info) AtClose(f func()) { i.atClose = append(i.atClose, f) }
