package detour

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"

	"google.golang.org/grpc/peer"
)

// Request is the code by which a connection to a router's SQL port asks for gRPC, in the place of PostgreSQL's
// SSLRequest. granted is the router's answer.
const (
	Request = 1234<<16 | 7402
	granted = 'D'
)

// knock asks a SQL port for gRPC.
func knock(c net.Conn) error {
	packet := binary.BigEndian.AppendUint64(nil, 8<<32|Request)
	_, err := c.Write(packet)
	if err == nil {
		_, err = io.ReadFull(c, packet[:1])
	}
	if err == nil && packet[0] != granted {
		err = errors.New("this SQL port carries no connections")
	}
	return err
}

// Port is a listener for the gRPC server of a router. Its connections are those that have sent Request to the SQL
// port.
type Port struct {
	arrivals chan net.Conn
	closed   chan struct{}
	once     sync.Once
}

// NewPort returns an open Port.
func NewPort() *Port { return &Port{arrivals: make(chan net.Conn), closed: make(chan struct{})} }

// Serve grants the request of a connection, and returns when the gRPC server has closed it or ctx ends. It calls
// member once the server has authenticated a call.
func (p *Port) Serve(ctx context.Context, c net.Conn, member func()) {
	if _, err := c.Write([]byte{granted}); err != nil {
		return
	}
	ctx, done := context.WithCancel(ctx)
	defer done()
	select {
	case p.arrivals <- &guest{Conn: c, from: guestAddr{c.RemoteAddr(), member}, done: done}:
		<-ctx.Done()
	case <-p.closed:
	case <-ctx.Done():
	}
}

// Accept implements net.Listener.
func (p *Port) Accept() (net.Conn, error) {
	select {
	case c := <-p.arrivals:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (p *Port) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

// Addr implements net.Listener.
func (*Port) Addr() net.Addr { return address("SQL port") }

// guest is a connection that the SQL port has lent to a Port.
type guest struct {
	net.Conn
	from guestAddr
	done func()
}

// guestAddr takes Serve's callback to the handler, which sees only the connection's address.
type guestAddr struct {
	net.Addr
	member func()
}

func (g *guest) RemoteAddr() net.Addr { return g.from }

func (g *guest) Close() error {
	defer g.done()
	return g.Conn.Close()
}

// authenticated calls Serve's callback, if the call of ctx has come through a Port.
func authenticated(ctx context.Context) {
	if p, ok := peer.FromContext(ctx); ok {
		if from, ok := p.Addr.(guestAddr); ok {
			from.member()
		}
	}
}
