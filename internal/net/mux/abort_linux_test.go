package mux

import (
	"context"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"
)

// frozenPeer opens two streams to a TCP peer that grants the carrier, and then reads nothing.
func frozenPeer(t *testing.T) (first, second *Stream, peer net.Conn) {
	small := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) (err error) {
		return errors.Join(c.Control(func(fd uintptr) {
			err = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 2048)
		}), err)
	}}
	l, err := small.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	d := &Dialer{Connect: func(_ context.Context, addr string) (net.Conn, error) {
		conn, err := net.Dial("tcp", addr)
		if err == nil {
			peer, err = l.Accept()
		}
		if err == nil {
			_, err = peer.Write([]byte{granted})
		}
		return conn, err
	}}
	conn, err := d.Dial(t.Context(), l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	first = conn.(*Stream)
	first.c.mu.Lock()
	second = first.c.add()
	first.c.mu.Unlock()
	t.Cleanup(func() { first.Close(); second.Close(); peer.Close(); d.Wait() })
	return first, second, peer
}

// A request that is stuck in the kernel when it is given up never arrives, though another stream is open.
func TestAbortDropsUnsentRequest(t *testing.T) {
	s, other, peer := frozenPeer(t)
	request := make([]byte, frameMax)
	if _, err := s.Write(request); err != nil {
		t.Fatal(err)
	}
	tcp, _ := tcpOf(s.c.conn)
	for limit := time.Now().Add(time.Minute); !stalled(tcp); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(limit) {
			t.Fatal("the connection does not stall")
		}
	}
	s.Abort()
	peer.SetReadDeadline(time.Now().Add(time.Minute))
	if n, err := io.ReadFull(peer, request); !errors.Is(err, syscall.ECONNRESET) {
		t.Fatalf("the peer has read %d bytes, and then %v; want a reset", n, err)
	}
	if _, err := other.Read(request); err == nil {
		t.Error("the other stream has not heard of the reset")
	}
}

func TestAbortSparesWorkingCarrier(t *testing.T) {
	s, other, peer := frozenPeer(t)
	s.Abort()
	if _, err := peer.Write(frame(frameData, other.id, 1)); err != nil {
		t.Fatal(err)
	}
	if _, err := other.Read(make([]byte, 1)); err != nil {
		t.Errorf("the other stream: %v", err)
	}
}
