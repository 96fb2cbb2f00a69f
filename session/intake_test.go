package session_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/admission"
	"github.com/heliosdb/helios/session"
)

// tight is a server with little memory for statements, and no room for plans.
type tight struct {
	t    *testing.T
	gate *admission.Gate
	addr string
}

func serveTight(t *testing.T) tight {
	dir, m := t.TempDir(), newMemory()
	gate := admission.NewGate(admission.Options{
		Running: 2 << 20, Ceiling: 8 << 20, Buffers: 256 << 10, Kept: 256 << 10, Temporary: 1 << 20,
		Create: func() (admission.File, error) { return os.CreateTemp(dir, "") },
	})
	h := session.NewHost(session.Options{Engine: func() (session.Engine, error) { return m, nil }, Admission: gate, PlanCacheBytes: 1})
	return tight{t, gate, serveHost(t, h)}
}

func (s tight) connect() *pgx.Conn {
	conn, err := pgx.Connect(s.t.Context(), fmt.Sprintf("postgres://postgres@%s/db?sslmode=disable", s.addr))
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}

func (s tight) await(what string, holds func(bytes int64, waiting int) bool) {
	s.t.Helper()
	for end := time.Now().Add(time.Minute); !holds(s.gate.Usage()); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatalf("never: %s", what)
		}
	}
}

func stateOf(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return fmt.Sprint(err)
}

func lengthOf(n int) string { return "SELECT length('" + strings.Repeat("x", n) + "')" }

// TestLargeMessages sends each kind of message through a file, and one that can never fit.
func TestLargeMessages(t *testing.T) {
	s := serveTight(t)
	conn := s.connect()
	for size, want := range map[int]string{100_000: "<nil>", 1 << 20: "<nil>", 2 << 20: "53200"} {
		for name, args := range map[string][]any{
			"Query": {lengthOf(size), pgx.QueryExecModeSimpleProtocol},
			"Parse": {lengthOf(size), pgx.QueryExecModeExec},
			"Bind":  {"SELECT length($1)", strings.Repeat("x", size)},
		} {
			got := size
			if err := conn.QueryRow(t.Context(), args[0].(string), args[1:]...).Scan(&got); stateOf(err) != want || got != size {
				t.Errorf("%s of %d bytes: %d, %v; want %s", name, size, got, err, want)
			}
		}
	}
	if _, err := conn.Exec(t.Context(), "SELECT 1 IN ("+strings.Repeat("1,", 12_000)+"1)"); stateOf(err) != "53200" {
		t.Errorf("a short text with a large tree: %v", err)
	}
	conn.Close(t.Context())
	s.await("all memory is returned", func(bytes int64, _ int) bool { return bytes == 0 })
}

// TestWaitForMemory ends a wait by a cancellation, by a timeout, and by a release. Small statements pass meanwhile.
func TestWaitForMemory(t *testing.T) {
	s := serveTight(t)
	all := s.gate.NewTicket(nil)
	if err := all.Grow(t.Context(), 8<<20, time.Time{}); err != nil {
		t.Fatal(err)
	}
	conn := s.connect()
	waits := func(end func(), want string) {
		t.Helper()
		done := make(chan error)
		go func() {
			_, err := conn.Exec(t.Context(), lengthOf(500_000))
			done <- err
		}()
		s.await("the statement waits", func(_ int64, waiting int) bool { return waiting == 1 })
		if _, err := s.connect().Exec(t.Context(), "BEGIN; SELECT 1; COMMIT"); err != nil {
			t.Error(err)
		}
		if end(); stateOf(<-done) != want {
			t.Fatalf("the statement does not end with %s", want)
		}
	}
	waits(func() { _ = conn.PgConn().CancelRequest(t.Context()) }, "57014")
	hasty := s.connect()
	if _, err := hasty.Exec(t.Context(), "SET statement_timeout = '200ms'"); err != nil {
		t.Fatal(err)
	}
	if _, err := hasty.Exec(t.Context(), lengthOf(500_000)); stateOf(err) != "57014" {
		t.Errorf("with a timeout: %v", err)
	}
	waits(all.Release, "<nil>")
}

func send(t *testing.T, conn net.Conn, kind byte, announced int, body string) {
	t.Helper()
	if _, err := conn.Write(append(binary.BigEndian.AppendUint32([]byte{kind}, uint32(announced+4)), body...)); err != nil {
		t.Fatal(err)
	}
}

func TestStalledSendersBlockNobody(t *testing.T) {
	s := serveTight(t)
	for _, size := range []int{200_000, 1 << 20, 1 << 20, 1 << 20, 1 << 20, 400 << 20} {
		send(t, s.connect().PgConn().Conn(), 'Q', size, strings.Repeat(" ", 150_000))
	}
	s.await("a buffer is taken", func(bytes int64, _ int) bool { return bytes == 200_000 })
	if _, err := s.connect().Exec(t.Context(), lengthOf(1500_000)); err != nil {
		t.Error(err)
	}
}

// TestCopyDataOfAnySize sends a message that exceeds the memory, to a COPY that succeeds and to one that fails.
func TestCopyDataOfAnySize(t *testing.T) {
	dir, m := t.TempDir(), newMemory()
	gate := admission.NewGate(admission.Options{
		Running: 16 << 20, Ceiling: 16 << 20, Kept: 1 << 20, Create: func() (admission.File, error) { return os.CreateTemp(dir, "") },
	})
	h := session.NewHost(session.Options{Engine: func() (session.Engine, error) { return m, nil }, Admission: gate})
	conn := tight{t, gate, serveHost(t, h)}.connect()
	if _, err := conn.Exec(t.Context(), "CREATE TABLE t (n int, body text)"); err != nil {
		t.Fatal(err)
	}
	rows := strings.Repeat("1\t"+strings.Repeat("x", 10_000)+"\n", 500)
	for _, x := range [][2]string{{rows, "<nil>"}, {"no number\t\n" + rows, "22P02"}, {"1\t" + strings.Repeat("x", 5<<20), "53200"}} {
		results := conn.PgConn().Exec(t.Context(), "COPY t FROM STDIN")
		send(t, conn.PgConn().Conn(), 'd', len(x[0]), x[0])
		send(t, conn.PgConn().Conn(), 'c', 0, "")
		if err := results.Close(); stateOf(err) != x[1] {
			t.Errorf("got %v, want %s", err, x[1])
		}
	}
	var count int
	if err := conn.QueryRow(t.Context(), "SELECT count(*) FROM t").Scan(&count); err != nil || count != 500 {
		t.Errorf("%d rows, %v", count, err)
	}
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// TestIdleStatementsKeepLittle prepares long statements, and runs them after their trees and plans are collected.
func TestIdleStatementsKeepLittle(t *testing.T) {
	const size, statements = 500_000, 40
	s := serveTight(t)
	conn, before := s.connect().PgConn(), liveHeap()
	for i := range statements {
		if _, err := conn.Prepare(t.Context(), fmt.Sprint("q", i), lengthOf(size+i)+" + $1", nil); err != nil {
			t.Fatal(err)
		}
	}
	if grown := liveHeap() - before; grown > statements*size/4 {
		t.Errorf("idle statements keep %d bytes", grown)
	}
	for i := range statements {
		res := conn.ExecPrepared(t.Context(), fmt.Sprint("q", i), [][]byte{[]byte("1")}, nil, nil).Read()
		if res.Err != nil || string(res.Rows[0][0]) != fmt.Sprint(size+i+1) {
			t.Fatalf("statement %d: %s, %v", i, res.Rows, res.Err)
		}
	}
	res, err := conn.Exec(t.Context(), "SELECT min(length(statement)) > 500000 FROM pg_prepared_statements WHERE name = 'q0'").ReadAll()
	if err != nil || string(res[0].Rows[0][0]) != "t" {
		t.Errorf("the view lacks the text: %v", err)
	}
}

func TestShareOfPreparedStatements(t *testing.T) {
	s := serveTight(t)
	conn := s.connect()
	var err error
	n := 0
	for ; err == nil; n++ {
		_, err = conn.Exec(t.Context(), fmt.Sprintf("PREPARE q%d AS SELECT %[1]d", n))
	}
	if stateOf(err) != "53200" || n < 100 {
		t.Fatalf("after %d statements: %v", n, err)
	}
	liveHeap()
	var got int
	if err := conn.QueryRow(t.Context(), "EXECUTE q7", pgx.QueryExecModeExec).Scan(&got); err != nil || got != 7 {
		t.Errorf("got %d, %v", got, err)
	}
	if _, err := conn.Exec(t.Context(), "DEALLOCATE ALL"); err != nil {
		t.Fatal(err)
	}
	s.await("the share is empty", func(bytes int64, _ int) bool { return bytes == 0 })
}

// TestShareOfTemporaryTables has two sessions whose tables fit only one after the other.
func TestShareOfTemporaryTables(t *testing.T) {
	s := serveTight(t)
	first, second := s.connect(), s.connect()
	const fill = "CREATE TEMP TABLE scratch (body text); INSERT INTO scratch SELECT repeat('x', 1000) FROM generate_series(1, 600)"
	for _, x := range []struct {
		conn       *pgx.Conn
		text, want string
	}{
		{first, fill, "<nil>"},
		{second, fill, "53200"},
		{first, "DROP TABLE scratch", "<nil>"},
		{second, fill, "<nil>"},
		{second, "DISCARD TEMP", "<nil>"},
		{first, fill, "<nil>"},
	} {
		if _, err := x.conn.Exec(t.Context(), x.text); stateOf(err) != x.want {
			t.Fatalf("%s: %v, want %s", x.text, err, x.want)
		}
	}
}
