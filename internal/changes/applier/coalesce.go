package applier

import (
	"context"
	"net"
	"time"

	"github.com/heliosdb/helios/internal/changes/pgclient"
)

const (
	coalesceBytes = 256 << 10
	coalesceBelow = 32 << 10 // a shorter read shows that the reader is ahead of the source
	coalesceDelay = 2 * time.Millisecond
)

// coalescingConn reads a stream in large pieces. PostgreSQL sends each message in a packet of its
// own, and waking up for each costs both sides more than decoding it.
type coalescingConn struct {
	net.Conn
	buffer, unread []byte
	next           time.Time // before which the socket is not read
}

func (c *coalescingConn) Read(p []byte) (int, error) {
	if len(c.unread) == 0 {
		time.Sleep(time.Until(c.next))
		n, err := c.Conn.Read(c.buffer)
		if n == 0 {
			return 0, err
		}
		if c.unread = c.buffer[:n]; n < coalesceBelow {
			c.next = time.Now().Add(coalesceDelay)
		}
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// coalescing returns a server whose TCP connections are coalescingConns. They work below TLS, which
// returns one record at a time. Other sockets buffer too little to be left waiting.
func coalescing(s pgclient.Server) pgclient.Server {
	config := s.Config.Copy()
	config.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := s.Config.DialFunc(ctx, network, addr)
		if _, ok := conn.(*net.TCPConn); ok && err == nil {
			conn = &coalescingConn{Conn: conn, buffer: make([]byte, coalesceBytes)}
		}
		return conn, err
	}
	return pgclient.Server{Config: config}
}
