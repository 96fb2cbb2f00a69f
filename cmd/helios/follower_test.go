package main

import (
	"errors"
	"io/fs"
	"net"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/heliosdb/helios/internal/changes/pgclient"
)

func TestFollowerHealth(t *testing.T) {
	var h followerHealth
	want := func(peer, path string, status int, text string) {
		t.Helper()
		response, request := httptest.NewRecorder(), httptest.NewRequest("GET", path, nil)
		request.RemoteAddr = peer + ":1"
		if h.handler().ServeHTTP(response, request); response.Code != status || !strings.Contains(response.Body.String(), text) {
			t.Errorf("%s: got %d %q, want %d %q", path, response.Code, response.Body, status, text)
		}
	}
	h.set(errors.New("key (id)=(3)"))
	want("127.0.0.1", "/metrics", 200, "helios_follower_up 0")
	want("127.0.0.1", "/health", 503, "key (id)=(3)")
	want("192.0.2.1", "/health", 503, "see the command's log")
	h.set(nil)
	want("127.0.0.1", "/metrics", 200, "helios_follower_up 1")
	want("127.0.0.1", "/health", 200, "ok")

	h.stallAfter = time.Minute
	h.progressed.Store(new(time.Now().Add(-time.Hour)))
	want("127.0.0.1", "/health", 503, "no progress for 1h")
	h.progress()
	want("127.0.0.1", "/health", 200, "ok")
}

// lateServer returns the URL of a server that is down until start is called, and then refuses every login.
func lateServer(t *testing.T) (url string, start func()) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var up atomic.Bool
	var serving sync.WaitGroup
	t.Cleanup(func() { l.Close(); serving.Wait() })
	serving.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			b := pgproto3.NewBackend(conn, conn)
			if _, err := b.ReceiveStartupMessage(); err == nil && up.Load() {
				b.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: "28P01", Message: "refused"})
				b.Flush()
			}
			conn.Close()
		}
	})
	return "postgres://helios@" + l.Addr().String() + "/db?sslmode=disable", func() { up.Store(true) }
}

type writerFunc func([]byte)

func (f writerFunc) Write(p []byte) (int, error) { f(p); return len(p), nil }

// TestFollowersWaitAtStart starts each follower during an outage. It must wait for the server, and
// still end at an error that needs an operator.
func TestFollowersWaitAtStart(t *testing.T) {
	for _, args := range []string{
		"backup --follow --url URL --to " + t.TempDir(),
		"pipeline run --source URL --destination URL",
		"branch push dev --follow --url URL --to URL",
	} {
		url, start := lateServer(t)
		cmd := command()
		cmd.SetErr(writerFunc(func(line []byte) {
			if strings.Contains(string(line), "retrying") {
				start()
			}
		}))
		cmd.SetArgs(strings.Fields(strings.ReplaceAll(args, "URL", url)))
		if err := cmd.ExecuteContext(t.Context()); pgclient.Code(err) != "28P01" {
			t.Errorf("helios %s: got %v, want the refused login", args, err)
		}
	}
}

func TestUnreachable(t *testing.T) {
	for err, want := range map[error]bool{
		&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}:                       true,
		&net.DNSError{Name: "router", IsNotFound: true}:                           true,
		&pgconn.PgError{Code: "57P03"}:                                            true,
		&pgconn.PgError{Code: "3D000"}:                                            false,
		&net.OpError{Op: "remote error", Err: errors.New("tls: bad certificate")}: false,
		&fs.PathError{Op: "open", Err: syscall.ENOENT}:                            false,
	} {
		if unreachable(err) != want {
			t.Errorf("unreachable(%v) is %t", err, !want)
		}
	}
}
