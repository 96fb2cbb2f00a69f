//go:build (amd64 || arm64) && !race

package socket

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"testing"
	"time"
)

// lonePair gives a connection whose server has just had a request, waited for on its own thread.
func lonePair(t *testing.T) (client net.Conn, server *served) {
	t.Helper()
	before := runtime.GOMAXPROCS(2)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
	client, accepted := pair(t)
	client, server = inside(client), accepted.(*served) // as in another process
	ask(t, client, server)
	for server.mu.inner != nil { // a signal may end the read
		hurry(server)
		ask(t, client, server)
	}
	return client, server
}

// hurry has the next round count as the last of many brisk ones.
func hurry(s *served) { s.pace = pace{points: pointsMax, yielded: -time.Hour} }

// ask has the server answer, and then read a request.
func ask(t *testing.T, client, server net.Conn) {
	t.Helper()
	b := []byte{1, 0}
	for _, step := range []func([]byte) (int, error){server.Write, client.Read, client.Write} {
		if _, err := step(b[:1]); err != nil {
			t.Fatal(err)
		}
	}
	if n, err := server.Read(b); n != 1 || err != nil {
		t.Fatalf("read %d bytes: %v", n, err)
	}
}

// wait has the server answer and read, while the client does something.
func wait(server net.Conn, meanwhile func()) error {
	defer beside(meanwhile)()
	if _, err := server.Write([]byte{1}); err != nil {
		return err
	}
	_, err := server.Read(make([]byte, 2))
	return err
}

func TestLoneClientPauses(t *testing.T) {
	client, server := lonePair(t)
	err := wait(server, func() {
		for polled := false; !polled; time.Sleep(time.Millisecond) {
			server.mu.Lock()
			polled = server.mu.inner != nil
			server.mu.Unlock()
		}
		client.Write([]byte{1}) //nolint:errcheck // the server tells
	})
	if err != nil {
		t.Error(err)
	}
}

func TestLoneReadEnds(t *testing.T) {
	for want, end := range map[error]func(client, server net.Conn){
		io.EOF:                 func(c, _ net.Conn) { inside(c).CloseWrite() }, //nolint:errcheck // the server tells
		net.ErrClosed:          func(_, s net.Conn) { s.Close() },
		os.ErrDeadlineExceeded: func(_, s net.Conn) { s.SetReadDeadline(time.Unix(1, 0)) },
	} {
		client, server := lonePair(t)
		if err := wait(server, func() { end(client, server) }); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestLoneServerWritesMuch(t *testing.T) {
	client, server := lonePair(t)
	want := bytes.Repeat([]byte("1234567"), 2<<20)
	defer beside(func() {
		if _, err := server.Write(want); err != nil {
			t.Error(err)
		}
		server.Close()
	})()
	if got, err := io.ReadAll(client); !bytes.Equal(got, want) || err != nil {
		t.Errorf("read %d bytes that are not the %d written: %v", len(got), len(want), err)
	}
}

// Of clients that take turns, each is the last one heard when its server goes back to read.
func TestTurnsAreCompany(t *testing.T) {
	client, server := lonePair(t)
	otherClient, other := pair(t)
	ask(t, otherClient, other)
	ask(t, client, server)
	hurry(server)
	if ask(t, client, server); server.mu.inner == nil {
		t.Error("the poller does not have the socket")
	}
}

// What counts is how soon a client asks again, not how long its answer took.
func TestSlowAnswersAreNoPause(t *testing.T) {
	client, server := lonePair(t)
	for range 100 {
		hurry(server)
		ask(t, client, server)
		time.Sleep(2 * briskMax)
		if ask(t, client, server); server.pace.points == pointsMax && MetLone() {
			return
		}
	}
	t.Errorf("%d points", server.pace.points)
}

func TestWhoIsNotLone(t *testing.T) {
	for name, change := range map[string]func(*served){
		"company":       func(*served) { c, s := pair(t); ask(t, c, s) },
		"deadline":      func(s *served) { s.SetWriteDeadline(time.Now().Add(time.Hour)) },
		"one processor": func(*served) { runtime.GOMAXPROCS(1) },
	} {
		client, server := lonePair(t)
		change(server)
		hurry(server)
		if ask(t, client, server); server.mu.inner == nil {
			t.Errorf("%s: the poller does not have the socket", name)
		}
	}
}
