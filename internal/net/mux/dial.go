package mux

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"time"
)

// Request is the code by which a connection to a SQL port asks to be a carrier, in the place of
// PostgreSQL's SSLRequest. granted is the answer of who can.
const (
	Request = 1234<<16 | 7401
	granted = 'M'
)

const (
	streamsMax = 64 // of a carrier, which one goroutine reads
	// freshFor is how long after it was heard last a carrier gets new streams. One that is cut off
	// may be silent for long after a new connection would get through.
	freshFor = time.Second
)

// Dialer opens streams. Its methods may be called at any time.
//
// Threads: two for each carrier, which end a second at most after its last stream is closed; Wait
// waits for them.
type Dialer struct {
	// Connect opens a connection to host:port.
	Connect func(ctx context.Context, addr string) (net.Conn, error)

	carriers sync.WaitGroup
	mu       sync.Mutex
	peers    map[string]*peer
}

// peer is what is known of an address.
type peer struct {
	turn    chan struct{} // holds a token while somebody opens a stream
	carrier *carrier      // the newest; of who has the turn
}

// Dial gives a stream to a SQL port, or a connection of its own where that has no streams.
func (d *Dialer) Dial(ctx context.Context, addr string) (net.Conn, error) {
	p := d.peer(addr)
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if s := p.carrier.open(); s != nil {
		return s, nil
	}
	conn, err := d.Connect(ctx, addr)
	if err != nil {
		return nil, err
	}
	if c, ok := conn.(interface{ Detoured() bool }); ok && c.Detoured() { // streams would keep it beyond the detour
		return conn, nil
	}
	if ok, err := request(ctx, conn); !ok {
		if conn.Close(); err != nil {
			return nil, err
		}
		return d.Connect(ctx, addr)
	}
	resetOnClose(conn)
	p.carrier = newCarrier(conn)
	s := p.carrier.open()
	d.carriers.Go(p.carrier.run)
	return s, nil
}

// Wait returns when all streams have been closed and their carriers have ended.
func (d *Dialer) Wait() { d.carriers.Wait() }

func (d *Dialer) peer(addr string) *peer {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.peers == nil {
		d.peers = map[string]*peer{}
	}
	if d.peers[addr] == nil {
		d.peers[addr] = &peer{turn: make(chan struct{}, 1)}
	}
	return d.peers[addr]
}

// request asks that a connection be a carrier.
func request(ctx context.Context, conn net.Conn) (ok bool, err error) {
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	packet := binary.BigEndian.AppendUint64(nil, 8<<32|Request)
	if _, err = conn.Write(packet); err == nil {
		_, err = io.ReadFull(conn, packet[:1])
	}
	if !stop() {
		return false, ctx.Err()
	}
	return err == nil && packet[0] == granted, err
}

// open begins a stream; nil if there is no carrier, or it takes none.
func (c *carrier) open() *Stream {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.last > 0 && (c.over() || len(c.mu.streams) >= streamsMax || c.mu.last == 1<<32-1 || time.Since(c.mu.heard) > freshFor) {
		return nil
	}
	s := c.add()
	c.say(frameOpen, s.id, 0, nil)
	return s
}
