package remote

import (
	"context"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"
)

// tcpPair returns the two ends of a TCP connection on the loopback interface.
func tcpPair(t *testing.T) (ours, theirs net.Conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if ours, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if theirs, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ours.Close(); theirs.Close() })
	return ours, theirs
}

// TestGivenUpRequestIsReset gives up a request that a middlebox holds. The connection must end in a reset, with
// which the kernel drops what it has not delivered. After an orderly close it would go on trying.
func TestGivenUpRequestIsReset(t *testing.T) {
	n := newNetwork()
	n.start(t, "a:1")
	ours, middlebox := tcpPair(t)
	toShard, err := n.dial(t.Context(), "a:1")
	if err != nil {
		t.Fatal(err)
	}
	defer toShard.Close()
	forwarded := make(chan struct{})
	go func() { defer close(forwarded); io.Copy(toShard, middlebox) }()
	go io.Copy(middlebox, toShard)

	unused := make(chan net.Conn, 1)
	unused <- ours
	client := newTestClient(t, n, func(o *Options) {
		o.CancelDeadline = time.Millisecond
		o.Dial = func(context.Context, string) (net.Conn, error) {
			select {
			case conn := <-unused:
				return conn, nil
			default:
				return nil, errors.New("no way for a cancel request")
			}
		}
	})
	conn, err := client.Pool("a:1", "db").Get(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Release()
	middlebox.SetReadDeadline(time.Now())
	<-forwarded
	middlebox.SetReadDeadline(time.Time{})

	ctx, cancel := context.WithCancel(t.Context())
	rows, err := conn.Exec(ctx, stmt("UPDATE t SET n = n + 100"))
	cancel()
	check(t, "the request", read(rows, err), "57014")
	if _, err := io.ReadAll(middlebox); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the connection has ended with %v, want a reset", err)
	}
}
