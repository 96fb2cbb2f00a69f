package session_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/internal/sql/exec"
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

// TestPreparedStatementsBeyondTheirShare prepares ten times as many statements as fit, of each kind, and uses them.
func TestPreparedStatementsBeyondTheirShare(t *testing.T) {
	const statements = 4000
	s := serveTight(t)
	conn, ctx := s.connect(), t.Context()
	// A process keeps the parser's and the functions' tables from its first statement on.
	if got := lastValue(ctx, conn, "PREPARE first AS SELECT 1 + 1; EXECUTE first; DEALLOCATE first; SELECT 2"); got != "2" {
		t.Fatal(got)
	}
	before := liveHeap()
	for i := range statements {
		var err error
		switch name, text := fmt.Sprint("q", i), fmt.Sprintf("SELECT %d + $1::int AS n /* %s */", i, strings.Repeat("x", 500)); i % 3 {
		case 0:
			_, err = conn.Exec(ctx, "SELECT 1; PREPARE "+name+" (int) AS "+text)
		case 1:
			_, err = conn.PgConn().Prepare(ctx, name, text, nil)
		default:
			vector := "'[" + strings.Repeat("1,", 99) + "1]'::vector"
			_, err = conn.PgConn().Prepare(ctx, name, fmt.Sprintf("SELECT %d + $1::int + (%s <-> %[2]s)::int AS n", i, vector), nil)
		}
		if err != nil {
			t.Fatalf("statement %d: %v", i, err)
		}
	}
	if grown := liveHeap() - before; grown > 1<<20 {
		t.Errorf("the statements keep %d bytes", grown)
	}
	for i := 0; i < statements; i += 97 {
		res := conn.PgConn().ExecPrepared(ctx, fmt.Sprint("q", i), [][]byte{[]byte("1")}, nil, nil).Read()
		if res.Err != nil || string(res.Rows[0][0]) != fmt.Sprint(i+1) || res.FieldDescriptions[0].Name != "n" {
			t.Fatalf("statement %d: %s, %v", i, res.Rows, res.Err)
		}
	}
	for _, x := range [][2]string{
		{"EXECUTE q3000 (2)", "3002"},
		{"PREPARE q3000 AS SELECT 1", "42P05"},
		{"EXECUTE q3000 (3); DEALLOCATE q3000; DEALLOCATE q3001; SELECT count(*) FROM pg_prepared_statements", "3998"},
		{"EXECUTE q3000 (2)", "26000"},
		{"DEALLOCATE q3001", "26000"},
		{"PREPARE q3000 AS SELECT 'again'; EXECUTE q3000", "again"},
		{"DEALLOCATE ALL; SELECT count(*) FROM pg_prepared_statements", "0"},
	} {
		if got := lastValue(ctx, conn, x[0]); got != x[1] {
			t.Errorf("%s: %s, want %s", x[0], got, x[1])
		}
	}
	s.await("the share is empty", func(bytes int64, _ int) bool { return bytes == 0 })
}

// lastValue returns the first value of the last result of a query string, or the code of its error.
func lastValue(ctx context.Context, conn *pgx.Conn, text string) string {
	results, err := conn.PgConn().Exec(ctx, text).ReadAll()
	if err != nil {
		return stateOf(err)
	}
	if rows := results[len(results)-1].Rows; len(rows) > 0 {
		return string(rows[0][0])
	}
	return ""
}

// TestTemporaryTablesBeyondTheirShare has several sessions whose tables each exceed the share of all.
func TestTemporaryTablesBeyondTheirShare(t *testing.T) {
	s := serveTight(t)
	useTemporaryTables(t, s.connect()) // what a process builds at its first use does not count
	conns, before := []*pgx.Conn{s.connect(), s.connect(), s.connect()}, liveHeap()
	useTemporaryTables(t, conns...)
	if grown := liveHeap() - before; grown > 2<<20 {
		t.Errorf("the tables keep %d bytes", grown)
	}
}

func useTemporaryTables(t *testing.T, conns ...*pgx.Conn) {
	for _, x := range [][2]string{
		{"CREATE TEMP TABLE scratch (id int PRIMARY KEY, body text); INSERT INTO scratch SELECT i, repeat('x', 1000) FROM generate_series(1, 4000) i", ""},
		{"BEGIN; UPDATE scratch SET body = 'y' || body; ROLLBACK; DELETE FROM scratch WHERE id > 3000", ""},
		{"SELECT sum(length(body)) FROM scratch", "3000000"},
	} {
		for _, conn := range conns {
			if got := lastValue(t.Context(), conn, x[0]); got != x[1] {
				t.Fatalf("%s: %s, want %s", x[0], got, x[1])
			}
		}
	}
}

// TestOpenPortalsAreCharged opens cursors with parameters of several sizes, until they are more than one session can have.
func TestOpenPortalsAreCharged(t *testing.T) {
	s := serveTight(t)
	for _, size := range []int{10_000, 300_000} {
		conn, opened := s.connect(), 0
		_, err := conn.Exec(t.Context(), "BEGIN")
		for ; err == nil && opened*size < 16<<20; opened++ {
			if held, _ := s.gate.Usage(); opened > 10 && held < int64(opened*size) {
				t.Fatalf("%d parameters of %d bytes are charged %d", opened, size, held)
			}
			_, err = conn.Exec(t.Context(), fmt.Sprintf("DECLARE c%d CURSOR FOR SELECT $1::text", opened), pgx.QueryExecModeExec, strings.Repeat("x", size))
		}
		if stateOf(err) != "53200" || opened*size < 2<<20 {
			t.Errorf("after %d parameters of %d bytes: %v", opened, size, err)
		}
		lastValue(t.Context(), conn, "ROLLBACK")
		s.await("all memory is returned", func(bytes int64, _ int) bool { return bytes == 0 })
	}
}

// serveWork is a server whose running statements share 4 MB, and whose plans 256 kB.
func serveWork(t *testing.T, catalogBytes int64) (tight, *exec.Workspace) {
	dir, m := t.TempDir(), newMemory()
	gate := admission.NewGate(admission.Options{Running: 8 << 20, Ceiling: 16 << 20, Kept: 1 << 20, Catalog: catalogBytes})
	work := exec.NewWorkspace(exec.WorkspaceOptions{Memory: 4 << 20, Create: func() (exec.TempFile, error) { return os.CreateTemp(dir, "") }})
	h := session.NewHost(session.Options{Engine: func() (session.Engine, error) { return m, nil }, Admission: gate, Work: work, PlanCacheBytes: 256 << 10})
	return tight{t, gate, serveHost(t, h)}, work
}

func TestHeldCursorsLeaveTheShare(t *testing.T) {
	s, work := serveWork(t, 0)
	conn := s.connect()
	lastValue(t.Context(), conn, "DECLARE c SCROLL CURSOR WITH HOLD FOR SELECT i, repeat('x', 1000) FROM generate_series(1, 2000) i")
	if held, _, _ := work.Usage(); held > 0 {
		t.Errorf("an idle session has %d bytes", held)
	}
	for _, at := range []string{"2000", "1", "1234"} {
		if got := lastValue(t.Context(), conn, "FETCH ABSOLUTE "+at+" FROM c"); got != at {
			t.Errorf("row %s is %s", at, got)
		}
	}
}

// TestPlansOfRoutinesAreEvicted has many sessions call a long function, again after its plans are gone.
func TestPlansOfRoutinesAreEvicted(t *testing.T) {
	s, _ := serveWork(t, 0)
	conns := []*pgx.Conn{s.connect()}
	body := strings.Repeat("n := n + length(lower('a') || n::text) / 100 + 1;", 40)
	if got := lastValue(t.Context(), conns[0], "CREATE FUNCTION f(n int) RETURNS int LANGUAGE plpgsql AS $$BEGIN "+body+" RETURN n; END$$"); got != "" {
		t.Fatal(got)
	}
	for range 40 {
		conns = append(conns, s.connect())
		lastValue(t.Context(), conns[len(conns)-1], "SELECT 1")
	}
	lastValue(t.Context(), conns[0], "SELECT f(2)") // what a process builds at its first use does not count
	before := liveHeap()
	for range 2 {
		for _, conn := range conns {
			if got := lastValue(t.Context(), conn, "SELECT f(2)"); got != "42" {
				t.Fatal(got)
			}
		}
		if grown := liveHeap() - before; grown > 1<<20 {
			t.Errorf("idle sessions keep %d bytes", grown)
		}
	}
}

// TestCatalogIsCharged creates tables until the catalog has three times its share.
func TestCatalogIsCharged(t *testing.T) {
	s, work := serveWork(t, 64<<10)
	conn, tables := s.connect(), 0
	for tables < 1000 && lastValue(t.Context(), conn, fmt.Sprintf("CREATE TABLE t%d (id int PRIMARY KEY, body text)", tables)) == "" {
		tables++
	}
	if held, _, _ := work.Usage(); tables < 30 || tables > 200 || held < 128<<10 {
		t.Errorf("%d tables take %d bytes from running statements", tables, held)
	}
	const create = "CREATE TABLE last (id int)"
	if got := lastValue(t.Context(), conn, create); got != "53200" {
		t.Errorf("another table: %q", got)
	}
	for i := range tables {
		lastValue(t.Context(), conn, fmt.Sprint("DROP TABLE t", i))
	}
	got := lastValue(t.Context(), conn, create)
	if held, _, _ := work.Usage(); got != "" || held != 0 {
		t.Errorf("without the tables: %q, and %d bytes are taken", got, held)
	}
}

// TestCurrentQueryIsWhole calls current_query in a statement whose text pg_stat_activity cuts.
func TestCurrentQueryIsWhole(t *testing.T) {
	conn := serveTight(t).connect()
	text := "SELECT length(current_query()) /*" + strings.Repeat("x", 100_000) + "*/"
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeSimpleProtocol, pgx.QueryExecModeCacheStatement, pgx.QueryExecModeCacheStatement} {
		var got int
		if err := conn.QueryRow(t.Context(), text, mode).Scan(&got); err != nil || got != len(text) {
			t.Errorf("%v: %d bytes, %v; want %d", mode, got, err, len(text))
		}
	}
}

// TestSlowCopyReturnsItsMemory has a client send enough to be charged, and then one line at a time.
func TestSlowCopyReturnsItsMemory(t *testing.T) {
	m, gate := newMemory(), admission.NewGate(admission.Options{Running: 16 << 20, Ceiling: 32 << 20, Buffers: 1 << 20, Kept: 1 << 20})
	s := tight{t, gate, serveHost(t, session.NewHost(session.Options{Engine: func() (session.Engine, error) { return m, nil }, Admission: gate}))}
	conn, admin := s.connect(), s.connect()
	if _, err := admin.Exec(t.Context(), "CREATE TABLE t (id int PRIMARY KEY, line text)"); err != nil {
		t.Fatal(err)
	}
	in, out := io.Pipe()
	done := make(chan pgconn.CommandTag, 1)
	go func() {
		tag, err := conn.PgConn().CopyFrom(t.Context(), in, "COPY t FROM STDIN")
		in.CloseWithError(err)
		done <- tag
	}()
	lines := 0
	sendUntil := func(charged bool, width int) {
		s.await(fmt.Sprint("charged is ", charged), func(bytes int64, _ int) bool {
			lines++
			if _, err := fmt.Fprintf(out, "%d\t%s\n", lines, strings.Repeat("x", width)); err != nil {
				t.Fatal(err)
			}
			return bytes >= 8<<20 == charged
		})
	}
	sendUntil(true, 20_000)
	sendUntil(false, 1)
	s.await("the COPY waits for its client", func(int64, int) (waits bool) {
		const query = "SELECT wait_event = 'ClientRead' IS TRUE FROM pg_stat_activity WHERE query LIKE 'COPY%'"
		return admin.QueryRow(t.Context(), query).Scan(&waits) == nil && waits
	})
	sendUntil(true, 20_000)
	out.Close()
	if tag := <-done; tag.RowsAffected() != int64(lines) {
		t.Errorf("%q for %d lines", tag, lines)
	}
}

// TestPausedCopyReturnsItsMemory has a client send enough to be charged, and then stop amid a row and a message.
func TestPausedCopyReturnsItsMemory(t *testing.T) {
	m, gate := newMemory(), admission.NewGate(admission.Options{Running: 16 << 20, Ceiling: 32 << 20, Buffers: 1 << 20, Kept: 1 << 20})
	s := tight{t, gate, serveHost(t, session.NewHost(session.Options{Engine: func() (session.Engine, error) { return m, nil }, Admission: gate}))}
	conn, admin := s.connect().PgConn(), s.connect()
	lastValue(t.Context(), admin, "CREATE TABLE t (id int PRIMARY KEY, line text)")
	send := func(bytes []byte) {
		if _, err := conn.Conn().Write(bytes); err != nil {
			t.Fatal(err)
		}
	}
	const lines = 50
	var data []byte
	for i := range lines {
		data = fmt.Appendf(data, "%d\t%s\n", i, strings.Repeat("x", 20_000))
	}
	messages, _ := (&pgproto3.Query{String: "COPY t FROM STDIN"}).Encode(nil)
	messages, _ = (&pgproto3.CopyData{Data: data}).Encode(messages)
	messages, _ = (&pgproto3.CopyDone{}).Encode(messages)
	half := len(messages) / 2
	send(messages[:half])
	s.await("the COPY has read rows, and is charged nothing", func(int64, int) bool {
		hasRead := lastValue(t.Context(), admin, "SELECT bytes_processed > 400000 FROM pg_stat_progress_copy") == "t"
		bytes, _ := gate.Usage()
		return hasRead && bytes < 1<<20
	})
	send(messages[half:])
	for {
		switch message, err := conn.ReceiveMessage(t.Context()); m := message.(type) {
		case *pgproto3.CopyInResponse:
		case *pgproto3.CommandComplete:
			if string(m.CommandTag) != fmt.Sprint("COPY ", lines) {
				t.Errorf("%s for %d lines", m.CommandTag, lines)
			}
			return
		default:
			t.Fatalf("%+v, %v", message, err)
		}
	}
}

// TestSlowLongRowIsCharged sends one row in pieces that are each free of charge, with pauses between them.
func TestSlowLongRowIsCharged(t *testing.T) {
	m, gate := newMemory(), admission.NewGate(admission.Options{Running: 16 << 20, Ceiling: 32 << 20, Buffers: 1 << 20, Kept: 1 << 20})
	s := tight{t, gate, serveHost(t, session.NewHost(session.Options{Engine: func() (session.Engine, error) { return m, nil }, Admission: gate}))}
	conn := s.connect()
	lastValue(t.Context(), conn, "CREATE TABLE t (id int PRIMARY KEY, line text)")
	send := func(message pgproto3.FrontendMessage) {
		conn.PgConn().Frontend().Send(message)
		if err := conn.PgConn().Frontend().Flush(); err != nil {
			t.Fatal(err)
		}
	}
	const pieces, pieceBytes = 4, 100_000
	send(&pgproto3.Query{String: "COPY t FROM STDIN"})
	send(&pgproto3.CopyData{Data: []byte("1\t")})
	for range pieces {
		send(&pgproto3.CopyData{Data: []byte(strings.Repeat("x", pieceBytes))})
		time.Sleep(400 * time.Millisecond)
	}
	s.await("the incomplete row is charged", func(bytes int64, _ int) bool { return bytes >= pieces*pieceBytes })
}
