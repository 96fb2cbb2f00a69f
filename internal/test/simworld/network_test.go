package simworld

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// TestWriteFailsNoEarlierThanRead checks the property of TCP that conn.Write documents.
func TestWriteFailsNoEarlierThanRead(t *testing.T) {
	for name, lose := range map[string]func(*Host, net.Conn){
		"the peer loses power": func(h *Host, _ net.Conn) { h.Off(time.Second) },
		"the peer closes behind a partition": func(h *Host, c net.Conn) {
			h.net.Partition("client", h.name, true)
			time.AfterFunc(time.Second, func() { h.net.Partition("client", h.name, false) })
			_ = c.Close() // it never fails
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := NewNetwork(Steady)
				server := n.Host("server")
				l, err := server.Listen("127.0.0.1:1")
				if err != nil {
					t.Fatal(err)
				}
				client, err := n.Host("client").Dial(t.Context(), "127.0.0.1:1")
				if err != nil {
					t.Fatal(err)
				}
				accepted, err := l.Accept()
				if err != nil {
					t.Fatal(err)
				}
				lose(server, accepted)
				if _, err := client.Write([]byte{1}); err != nil {
					t.Errorf("a write before the news has arrived: %v", err)
				}
				if _, err := client.Read(make([]byte, 1)); err == nil {
					t.Error("a read from a lost peer succeeds")
				}
				if _, err := client.Write([]byte{1}); !errors.Is(err, syscall.ECONNRESET) {
					t.Errorf("a write after the news has arrived: %v, want a reset", err)
				}
			})
		})
	}
}

// TestDialTimesOutAtFullBacklog holds that nodes which dial each other before they accept do not wait for ever.
func TestDialTimesOutAtFullBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := NewNetwork(Steady)
		_, err := n.Host("server").Listen("127.0.0.1:1")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for client := n.Host("client"); err == nil; {
			_, err = client.Dial(ctx, "127.0.0.1:1")
		}
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want a timeout", err)
		}
	})
}
