package pgclient

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/sql/catalog"
)

// LSN is a position in a source's stream. The commits before it are those with a lower LSN.
type LSN = pglogrepl.LSN

// Replicate opens a connection that takes replication commands.
func (s Server) Replicate(ctx context.Context) (*pgconn.PgConn, error) {
	config := s.Config.Config.Copy()
	config.RuntimeParams["replication"] = "database"
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err == nil && Major(conn) >= 17 { // an exported snapshot is a transaction
		if err = liftTimeouts(ctx, conn); err != nil {
			Disconnect(conn)
		}
	}
	return conn, err
}

// Snapshot is an exported snapshot that shows exactly the commits before LSN. Sessions can import
// it until Close.
type Snapshot struct {
	Name string
	LSN  LSN
	conn *pgconn.PgConn
}

// Close releases the snapshot.
func (s *Snapshot) Close() { Disconnect(s.conn) }

// UniqueName appends a random suffix, of characters that a slot's name may have.
func UniqueName(prefix string) string { return prefix + "_" + strings.ToLower(rand.Text()[:10]) }

// CreateSlot creates a pgoutput slot, and returns the snapshot at which its stream begins.
func (s Server) CreateSlot(ctx context.Context, name string) (*Snapshot, error) {
	return s.createSlot(ctx, name, false)
}

// Snapshot exports the present state. It takes a temporary slot, because PostgreSQL has no other
// way to relate a snapshot to an LSN.
func (s Server) Snapshot(ctx context.Context) (*Snapshot, error) {
	return s.createSlot(ctx, UniqueName("helios_snapshot"), true)
}

func (s Server) createSlot(ctx context.Context, name string, temporary bool) (*Snapshot, error) {
	conn, err := s.Replicate(ctx)
	if err != nil {
		return nil, err
	}
	slot, err := pglogrepl.CreateReplicationSlot(ctx, conn, pgx.Identifier{name}.Sanitize(), "pgoutput",
		pglogrepl.CreateReplicationSlotOptions{Temporary: temporary, SnapshotAction: "EXPORT_SNAPSHOT"})
	snapshot := &Snapshot{Name: slot.SnapshotName, conn: conn}
	if err == nil {
		snapshot.LSN, err = pglogrepl.ParseLSN(slot.ConsistentPoint)
	}
	if err != nil {
		snapshot.Close()
		return nil, fmt.Errorf("could not create replication slot %q: %w", name, err)
	}
	return snapshot, nil
}

// DropSlot drops a slot if it exists. It waits up to 15 s for the slot's reader to leave.
func (c *Conn) DropSlot(ctx context.Context, name string) error {
	deadline := time.Now().Add(15 * time.Second)
	return Poll(ctx, func() (bool, error) {
		if !c.Helios && time.Now().Before(deadline) { // PostgreSQL would log each failed attempt as an error
			active, err := Values[bool](ctx, c, "SELECT active FROM pg_replication_slots WHERE slot_name = $1", name)
			if err != nil || len(active) == 0 {
				return true, err
			}
			if active[0] {
				return false, nil
			}
		}
		switch err := c.Run(ctx, "SELECT pg_drop_replication_slot($1)", name); {
		case Code(err) == "55006" && time.Now().Before(deadline):
			return false, nil
		case Code(err) == "42704":
			return true, nil
		default:
			return true, err
		}
	})
}

// SlotState says whether a slot is being read, and whether it can be.
type SlotState string

// States of a slot. A missing one is lost.
const (
	SlotActive SlotState = "active"
	SlotIdle   SlotState = "idle"
	SlotLost   SlotState = "lost"
)

// SlotState looks up a slot.
func (c *Conn) SlotState(ctx context.Context, name string) (SlotState, error) {
	return Value[SlotState](ctx, c, `SELECT coalesce(max(CASE WHEN to_jsonb(s) ->> 'wal_status' = 'lost' THEN 'lost' WHEN active THEN 'active' ELSE 'idle' END), 'lost')
		FROM pg_replication_slots s WHERE slot_name = $1`, name)
}

// Mark returns a position behind all acknowledged commits, which the stream is sure to reach. On
// PostgreSQL it commits a marker, which also flushes earlier asynchronous commits.
func (c *Conn) Mark(ctx context.Context) (LSN, error) {
	if c.Helios {
		return Value[LSN](ctx, c, "SELECT pg_current_wal_lsn()")
	}
	return Value[LSN](ctx, c, "SELECT pg_logical_emit_message(true, 'helios.marker', '')")
}

// Published is a table's membership in one publication.
type Published struct {
	Name
	Columns []string // nil for all
	Filter  string   // an SQL condition
}

// Published lists the tables of publications.
func (c *Conn) Published(ctx context.Context, publications []string) ([]Published, error) {
	version, err := Value[int](ctx, c, "SELECT current_setting('server_version_num')::int")
	if err != nil {
		return nil, err
	}
	lists := "attnames::text[], coalesce(rowfilter, 'true')"
	if version < 150000 {
		lists = "NULL::text[], 'true'"
	}
	return Rows[Published](ctx, c, "SELECT schemaname::text, tablename::text, "+lists+
		" FROM pg_publication_tables WHERE pubname::text = ANY ($1::text[]) AND schemaname <> $2 ORDER BY 1, 2", publications, catalog.ReplicationSchema)
}
