package pgclient_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/test/postgres"
)

// afterQuery is a tracer that is called with the outcome of each query.
type afterQuery func(text string, err error)

type queryText struct{}

func (afterQuery) TraceQueryStart(ctx context.Context, _ *pgx.Conn, d pgx.TraceQueryStartData) context.Context {
	return context.WithValue(ctx, queryText{}, d.SQL)
}

func (f afterQuery) TraceQueryEnd(ctx context.Context, _ *pgx.Conn, d pgx.TraceQueryEndData) {
	f(ctx.Value(queryText{}).(string), d.Err)
}

// TestDropSlotCausesNoErrors drops an active slot and a missing one. PostgreSQL logs every error.
func TestDropSlotCausesNoErrors(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	config, err := pgx.ParseConfig(postgres.Start(t))
	must(err)
	replication := config.Config.Copy()
	replication.RuntimeParams["replication"] = "true"
	reader, err := pgconn.ConnectConfig(ctx, replication)
	must(err)
	defer pgclient.Disconnect(reader)
	must(reader.Exec(ctx, "CREATE_REPLICATION_SLOT s PHYSICAL").Close())
	system, err := pglogrepl.IdentifySystem(ctx, reader)
	must(err)
	must(pglogrepl.StartReplication(ctx, reader, "s", system.XLogPos, pglogrepl.StartReplicationOptions{Mode: pglogrepl.PhysicalReplication}))

	config.Tracer = afterQuery(func(text string, err error) {
		if err != nil {
			t.Errorf("%s: %v", text, err)
		}
		if strings.Contains(text, "replication_slot") {
			pgclient.Disconnect(reader)
		}
	})
	conn, err := pgclient.New(config, "test").Connect(ctx)
	must(err)
	defer conn.Close()
	must(conn.DropSlot(ctx, "s"))
	if n, err := pgclient.Value[int](ctx, conn, "SELECT count(*) FROM pg_replication_slots"); n != 0 || err != nil {
		t.Errorf("%d slots are left, %v", n, err)
	}
	must(conn.DropSlot(ctx, "s"))
}

// TestLostSnapshotIsTransient ends a snapshot's connection before a copy has imported the snapshot.
func TestLostSnapshotIsTransient(t *testing.T) {
	config, err := pgx.ParseConfig(postgres.Start(t))
	if err != nil {
		t.Fatal(err)
	}
	server := pgclient.New(config, "test")
	snapshot, err := server.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	snapshot.Close()
	err = pgclient.Poll(t.Context(), func() (bool, error) { // the server ends the session a moment later
		conn, err := server.ConnectAt(t.Context(), snapshot.Name)
		if err == nil {
			conn.Close()
		}
		return false, err
	})
	if !errors.Is(err, pgclient.ErrSnapshotLost) || !pgclient.Transient(err) {
		t.Errorf("got %v, want a transient ErrSnapshotLost", err)
	}
}
