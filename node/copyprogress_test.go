package node

import (
	"io"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

func TestCopyProgress(t *testing.T) {
	t.Parallel()
	loader := newPair(t).sharded(1)
	observer, err := pgx.ConnectConfig(t.Context(), loader.Config())
	if err != nil {
		t.Fatal(err)
	}
	defer observer.Close(t.Context())
	mustExec(t, loader, "CREATE TABLE t (n int); CREATE ROLE plain")
	data, send := io.Pipe()
	done := make(chan error, 1)
	go func() {
		_, err := loader.PgConn().CopyFrom(t.Context(), data, "COPY t FROM STDIN")
		done <- err
	}()
	if _, err := io.WriteString(send, "1\n22\n333\n"); err != nil {
		t.Fatal(err)
	}
	const progress = "SELECT coalesce(string_agg(concat_ws(' ', datid > 0, relid::regclass, command, bytes_processed, tuples_processed), ';'), '') FROM pg_stat_progress_copy"
	for got, tries := "", 0; got != "t t COPY FROM 9 3"; tries++ {
		if err := observer.QueryRow(t.Context(), progress).Scan(&got); err != nil || tries == 2000 {
			t.Fatalf("progress %q, %v", got, err)
		}
		time.Sleep(5 * time.Millisecond)
	}
	mustExec(t, observer, "SET ROLE plain")
	wantText(t, observer, progress, "t")
	send.Close()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	wantText(t, observer, progress, "")
}
