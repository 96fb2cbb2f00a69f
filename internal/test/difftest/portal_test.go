package difftest

import (
	"bytes"
	"os"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// TestLockingPortal reads a query FOR UPDATE in pieces, as JDBC does with a fetch size, and changes its rows in between.
func TestLockingPortal(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	urls := map[string]string{"shard": startShard(t), "cluster": startCluster(t)}
	if url := os.Getenv("HELIOS_POSTGRES"); url != "" {
		urls["PostgreSQL"] = url
	}
	for name, url := range urls {
		conn, err := pgconn.Connect(t.Context(), url)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close(t.Context())
		exchange(t, conn, &pgproto3.Query{String: "CREATE TABLE portal_rows (id int PRIMARY KEY, n int); INSERT INTO portal_rows SELECT i, 0 FROM generate_series(1, 6) i"})
		exchange(t, conn, &pgproto3.Parse{Name: "s", Query: "SELECT id * 10 FROM portal_rows ORDER BY id FOR UPDATE"}, &pgproto3.Sync{})
		bind := &pgproto3.Bind{DestinationPortal: "p", PreparedStatement: "s"}
		for range 2 { // the second time with cached plans
			exchange(t, conn, &pgproto3.Query{String: "BEGIN"})
			got := exchange(t, conn, bind, &pgproto3.Execute{Portal: "p", MaxRows: 2}, &pgproto3.Sync{})
			exchange(t, conn, &pgproto3.Query{String: "UPDATE portal_rows SET n = 1 WHERE id = 3"})
			exchange(t, conn, &pgproto3.Query{String: "DELETE FROM portal_rows WHERE id > 5"})
			got += exchange(t, conn, &pgproto3.Execute{Portal: "p", MaxRows: 1}, &pgproto3.Execute{Portal: "p"}, &pgproto3.Sync{})
			exchange(t, conn, &pgproto3.Query{String: "ROLLBACK"})
			if want := "(10)(20)(40)(50)"; got != want {
				t.Errorf("%s: in pieces %s, want %s", name, got, want)
			}
			if got, want := exchange(t, conn, bind, &pgproto3.Execute{Portal: "p"}, &pgproto3.Sync{}), "(10)(20)(30)(40)(50)(60)"; got != want {
				t.Errorf("%s: at once %s, want %s", name, got, want)
			}
		}
		exchange(t, conn, &pgproto3.Query{String: "DROP TABLE portal_rows"})
	}
}

// exchange sends messages, and returns the rows that arrive before the server is ready.
func exchange(t *testing.T, conn *pgconn.PgConn, messages ...pgproto3.FrontendMessage) (rows string) {
	t.Helper()
	for _, m := range messages {
		conn.Frontend().Send(m)
	}
	if err := conn.Frontend().Flush(); err != nil {
		t.Fatal(err)
	}
	for {
		m, err := conn.ReceiveMessage(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		switch m := m.(type) {
		case *pgproto3.ErrorResponse:
			t.Fatal(m.Message)
		case *pgproto3.DataRow:
			rows += "(" + string(bytes.Join(m.Values, []byte(","))) + ")"
		case *pgproto3.ReadyForQuery:
			return rows
		}
	}
}
