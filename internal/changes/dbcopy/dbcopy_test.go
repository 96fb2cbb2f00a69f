package dbcopy_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/test/alone"
)

// TestFailedCopyLeavesNothing has an index expression fail, or run until a timeout, while the copy loads a row.
func TestFailedCopyLeavesNothing(t *testing.T) {
	url, stop := alone.Start()
	defer stop()
	run := func(database string, statements ...string) (last string, err error) {
		conn, err := pgx.Connect(t.Context(), strings.Replace(url, "heliosdb", database, 1))
		if err != nil {
			return "", err
		}
		defer conn.Close(context.Background())
		for _, text := range statements {
			if err := conn.QueryRow(t.Context(), text).Scan(&last); err != nil && !errors.Is(err, pgx.ErrNoRows) {
				return "", err
			}
		}
		return last, nil
	}
	const function = "CREATE OR REPLACE FUNCTION f(id int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN %s RETURN id; END'"
	_, created := run("heliosdb", "CREATE DATABASE model")
	_, filled := run("model", "CREATE TABLE t (id int)", "INSERT INTO t SELECT generate_series(1, 9999)",
		fmt.Sprintf(function, ""), "CREATE INDEX ON t (f(id))")
	if err := errors.Join(created, filled); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ body, timeout, code string }{
		{"id := id / 0;", "0", "22012"}, {"FOR i IN 1..1000000 LOOP END LOOP;", "500", "57014"},
	} {
		if _, err := run("model", fmt.Sprintf(function, c.body)); err != nil {
			t.Fatal(err)
		}
		_, err := run("heliosdb", "SET statement_timeout = "+c.timeout, "CREATE DATABASE copy TEMPLATE model")
		if !pgclient.HasCode(err, c.code) {
			t.Errorf("%s: got %v, want %s", c.body, err, c.code)
		}
		if left, err := run("heliosdb", "SELECT count(*)::text FROM pg_database WHERE datname LIKE '%copy%'"); left != "0" {
			t.Errorf("%s: %s databases are left, %v", c.body, left, err)
		}
	}

	// A cancel request can miss the statement that loads the rows. The drop of the unfinished copy must then end it.
	failed := make(chan error, 1)
	go func() {
		_, err := run("heliosdb", "CREATE DATABASE copy TEMPLATE model")
		failed <- err
	}()
	var unfinished string
	for unfinished == "" && len(failed) == 0 {
		time.Sleep(500 * time.Millisecond)
		unfinished, _ = run("heliosdb", "SELECT datname::text FROM pg_database WHERE datname LIKE 'helios_copy%'")
	}
	drop := "DROP DATABASE " + pgx.Identifier{unfinished}.Sanitize() + " WITH (FORCE)"
	if _, err := run("heliosdb", "SET statement_timeout = '20s'", drop); err != nil {
		t.Fatal(err)
	}
	if err := <-failed; err == nil {
		t.Error("the copy has succeeded after its drop")
	}
}
