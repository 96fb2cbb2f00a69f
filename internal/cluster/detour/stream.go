package detour

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"slices"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const (
	service = "helios.v1.Detour"
	method  = "Carry"

	// chunkBytes is the most data in one message, and windowBytes the most that is under way unread to an asker.
	chunkBytes  = 32 << 10
	windowBytes = 1 << 20
)

// request is the first message of a stream.
type request struct {
	// Path lists the addresses that follow this carrier: the doors of further carriers, and then the target.
	Path []string `json:"path,omitempty"`
	// Probe asks only whether the target accepts a connection.
	Probe bool `json:"probe,omitempty"`
	// Abandoned makes the request a notice to the node at the end of Path, which is then a door too. It lists the
	// source addresses of SQL connections that their owner has closed.
	Abandoned []string `json:"abandoned,omitempty"`
}

// messages is either end of a gRPC stream.
type messages interface {
	SendMsg(m any) error
	RecvMsg(m any) error
}

func send(to messages, data []byte) error { return to.SendMsg(wrapperspb.Bytes(data)) }

func receive(from messages) ([]byte, error) {
	m := new(wrapperspb.BytesValue)
	err := from.RecvMsg(m)
	return m.GetValue(), err
}

// sendAll sends what a connection delivers, until either fails.
func sendAll(to messages, from io.Reader) error {
	for buffer := make([]byte, chunkBytes); ; {
		n, err := from.Read(buffer)
		if n > 0 {
			if err := send(to, buffer[:n]); err != nil { // it has encoded the data when it returns
				return err
			}
		}
		if err != nil {
			return err
		}
	}
}

// stream is a request that a carrier has granted. It has a TCP connection of its own, so that it shares no fate and
// no window with others.
type stream struct {
	grpc.ClientStream
	raw    net.Conn
	client *grpc.ClientConn
	tail   string
}

func (s *stream) close() {
	s.raw.Close() // first, so that gRPC does not wait to say goodbye
	if s.client != nil {
		s.client.Close() //nolint:errcheck // it fails only if it is closed already
	}
}

// call sends a request to the carrier at a door, and waits until it is granted. ctx bounds only that wait. reached,
// if not nil, is called when the carrier has accepted the request.
func (d *Dialer) call(ctx context.Context, door string, r request, reached func()) (*stream, error) {
	raw, err := d.o.Direct(ctx, door)
	if err != nil {
		return nil, fmt.Errorf("detour by %s: %v", door, err) //nolint:errorlint // a carrier's refusal is not the target's
	}
	if !r.Probe && r.Abandoned == nil {
		resetOnClose(raw)
	}
	s := &stream{raw: raw}
	stop := context.AfterFunc(ctx, func() { raw.Close() })
	if d.members.Load().byAddr[door].GRPC != door {
		err = knock(raw)
	}
	if err == nil {
		err = s.begin(door, d.o.Credentials, r, reached)
	}
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		s.close()
		return nil, fmt.Errorf("detour by %s: %w", door, err)
	}
	return s, nil
}

// begin sends the request, and reads the carrier's two replies.
func (s *stream) begin(door string, credentials []grpc.DialOption, r request, reached func()) (err error) {
	var used atomic.Bool
	once := func(context.Context, string) (net.Conn, error) {
		if used.Swap(true) {
			return nil, net.ErrClosed
		}
		return s.raw, nil
	}
	s.client, err = grpc.NewClient("passthrough:///"+door, slices.Concat(credentials, []grpc.DialOption{
		grpc.WithContextDialer(once), grpc.WithStaticStreamWindowSize(windowBytes), grpc.WithStaticConnWindowSize(windowBytes),
		grpc.WithReadBufferSize(chunkBytes), grpc.WithWriteBufferSize(chunkBytes), grpc.WithDisableRetry(),
	})...)
	if err != nil {
		return err
	}
	s.ClientStream, err = s.client.NewStream(context.Background(), &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, "/"+service+"/"+method)
	if err != nil {
		return err
	}
	encoded, err := json.Marshal(r)
	if err != nil {
		return err
	}
	_ = send(s, encoded) // receive returns the reason
	if _, err := receive(s); err != nil {
		return err
	}
	if reached != nil {
		reached()
	}
	tail, err := receive(s)
	s.tail = string(tail)
	return err
}

// carried is a stream as a connection. A pipe gives it deadlines.
type carried struct {
	net.Conn
	stream *stream
	target address
	unread atomic.Int64
	ended  atomic.Bool
}

func newCarried(s *stream, target string) *carried {
	near, far := net.Pipe()
	c := &carried{Conn: near, stream: s, target: address(target)}
	go func() {
		_ = sendAll(s, far)             // the other goroutine sees the failure, too,
		_, _ = io.Copy(io.Discard, far) // and until the reader has all data, writes succeed as they do with TCP
	}()
	go func() {
		defer s.close()
		defer far.Close()
		defer c.ended.Store(true)
		for {
			data, err := receive(s)
			if err == nil {
				c.unread.Add(int64(len(data)))
				_, err = far.Write(data)
			}
			if err != nil {
				return
			}
		}
	}()
	return c
}

func (c *carried) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.unread.Add(int64(-n))
	return n, err
}

// Close drops what the carrier has not received yet.
func (c *carried) Close() error {
	c.ended.Store(true)
	c.stream.raw.Close()
	return c.Conn.Close()
}

// Peek returns the number of bytes that can be read without waiting, and whether the connection has ended.
func (c *carried) Peek() (n int, ended bool) { return int(c.unread.Load()), c.ended.Load() }

func (c *carried) LocalAddr() net.Addr  { return c.stream.raw.LocalAddr() }
func (c *carried) RemoteAddr() net.Addr { return c.target }

// address is a host and port, which may not be resolvable here.
type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }
