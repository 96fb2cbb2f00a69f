// Package mux carries many connections over one, so that what they say at about the same time
// shares a system call, a packet and the waking of who reads it.
//
// A Stream behaves as a TCP connection does, deadlines included, and is neither authenticated nor
// encrypted: that is done within it. One whose reader is slow holds up no other. Frames are drawn
// in docs/format/mux.md; docs/internals/network.md says when it pays.
package mux

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"sync"
	"time"
)

// Kinds of frames.
const (
	frameOpen   = 'o'
	frameData   = 'd'
	frameCredit = 'c' // so many bytes more may be sent
	frameClose  = 'x'
)

const (
	headerBytes = 8
	frameMax    = 32 << 10 // bytes of data
	// A stream's window is how many bytes may be on their way or unread. It doubles as they are read.
	windowFirst, windowMax = 64 << 10, 2 << 20
	// backlogMax is how much may wait to be sent before writers do. Only data waits for room: twice
	// as much comes of a peer that has frames answered and does not read.
	backlogMax = 256 << 10
	closeMax   = time.Second // for the last frames to leave
)

// carrier is a connection and the streams on it.
//
// Threads: receive hands frames to the streams, send writes what they have said. Both end when the
// carrier is retired and has no stream left, or when the connection fails.
type carrier struct {
	conn   net.Conn
	accept func(net.Conn) // of the side that serves, else nil
	idle   time.Duration  // how long that side goes on without a stream

	mu struct {
		sync.Mutex
		streams map[uint32]*Stream
		last    uint32    // number of the newest
		out     []byte    // frames to be sent
		heard   time.Time // when something came last
		retired bool      // it takes no more streams
		err     error     // why nothing comes any more
	}
	said, room sync.Cond // out has grown, and has been taken
}

func newCarrier(conn net.Conn) *carrier {
	c := &carrier{conn: conn}
	c.mu.streams, c.mu.heard = map[uint32]*Stream{}, time.Now()
	c.said.L, c.room.L = &c.mu, &c.mu
	return c
}

// Serve takes over a connection whose Request has been read, and gives accept each stream that the
// peer opens; accept must not wait. It ends, and closes conn, when that fails, when there has been no
// stream for as long as idle, or with the last stream once ctx has ended.
func Serve(ctx context.Context, conn net.Conn, idle time.Duration, accept func(net.Conn)) {
	c := newCarrier(conn)
	c.accept, c.idle, c.mu.out = accept, idle, []byte{granted}
	conn.SetDeadline(time.Time{})
	conn.SetReadDeadline(time.Now().Add(idle))
	defer context.AfterFunc(ctx, c.retire)()
	c.run()
}

// run works until the carrier ends. Streams learn of a failed write only after they have been given
// the frames that were already read.
func (c *carrier) run() {
	var sender sync.WaitGroup
	cause := make(chan error, 2) // the first error causes the second
	sender.Go(func() {
		cause <- c.send()
		c.conn.Close()
	})
	cause <- c.receive()
	c.fail(<-cause)
	c.conn.Close()
	sender.Wait()
}

// retire has the carrier end with its last stream.
func (c *carrier) retire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.retired = true
	c.windUp()
}

// over tells whether there is nothing to carry any more; mu is held.
func (c *carrier) over() bool { return c.mu.err != nil || c.mu.retired && len(c.mu.streams) == 0 }

func (c *carrier) windUp() {
	if c.over() {
		c.conn.SetWriteDeadline(time.Now().Add(closeMax))
		c.said.Signal()
	}
}

// fail tells all streams that nothing comes or leaves any more.
func (c *carrier) fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.err == nil {
		c.mu.err = err
	}
	for _, s := range c.mu.streams {
		s.changed.Broadcast()
	}
	c.room.Broadcast()
	c.said.Signal()
}

// say adds a frame to what is sent next; mu is held. n is the length of data, or the credit.
func (c *carrier) say(kind byte, id uint32, n int, data []byte) {
	if c.mu.err != nil {
		return
	}
	if len(c.mu.out) == 0 {
		c.said.Signal()
	}
	c.mu.out = binary.BigEndian.AppendUint32(c.mu.out, uint32(kind)<<24|uint32(n))
	c.mu.out = binary.BigEndian.AppendUint32(c.mu.out, id)
	c.mu.out = append(c.mu.out, data...)
}

// gather gives those who can run their turn, for as long as more is said by that: it goes along in
// one write. Nobody is waited for. mu is held before and after.
func (c *carrier) gather() {
	const least, most = 2, 8 // the scheduler may come back before others have run
	for turns, had := 0, 0; turns < most && len(c.mu.out) < frameMax && (turns < least || len(c.mu.out) > had); turns++ {
		had = len(c.mu.out)
		c.mu.Unlock()
		runtime.Gosched()
		c.mu.Lock()
	}
}

// send writes frames until the carrier is over.
func (c *carrier) send() error {
	var frames []byte
	for {
		c.mu.Lock()
		for len(c.mu.out) == 0 && !c.over() {
			c.said.Wait()
		}
		c.gather()
		frames, c.mu.out = c.mu.out, frames[:0]
		c.room.Broadcast()
		c.mu.Unlock()
		if len(frames) == 0 {
			return net.ErrClosed
		}
		if _, err := c.conn.Write(frames); err != nil {
			return err
		}
	}
}

// receive takes frames until the connection fails.
func (c *carrier) receive() error {
	in := bufio.NewReaderSize(c.conn, 2*frameMax)
	for {
		header, err := in.Peek(headerBytes)
		if err != nil {
			return err
		}
		kind, n, id := header[0], int(binary.BigEndian.Uint32(header)&(1<<24-1)), binary.BigEndian.Uint32(header[4:])
		size := headerBytes
		if kind == frameData {
			if size += n; n > frameMax {
				return fmt.Errorf("%w: %d bytes in a frame", errProtocol, n)
			}
		}
		frame, err := in.Peek(size)
		if err != nil {
			return err
		}
		opened, err := c.take(kind, id, n, frame[headerBytes:])
		if err != nil {
			return err
		}
		if opened != nil {
			c.accept(opened)
		}
		in.Discard(size) //nolint:errcheck // they are there
	}
}

var errProtocol = errors.New("mux: protocol violation by the peer")

// take acts on a frame, and gives the stream that it opens, if any.
func (c *carrier) take(kind byte, id uint32, n int, data []byte) (opened *Stream, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.heard = time.Now()
	s := c.mu.streams[id]
	switch {
	case kind == frameOpen:
		return c.opened(id)
	case kind != frameData && kind != frameCredit && kind != frameClose, id > c.mu.last:
		return nil, fmt.Errorf("%w: frame %q of stream %d", errProtocol, kind, id)
	case s == nil: // it has been closed here
		return nil, nil
	case kind == frameData:
		s.in.write(data)
	case kind == frameCredit:
		s.credit += n
	default:
		s.hungUp = true
	}
	if s.in.length+s.owed > s.window || s.credit > windowMax {
		return nil, fmt.Errorf("%w: stream %d is beyond its window", errProtocol, id)
	}
	s.changed.Broadcast()
	return nil, nil
}

// opened takes the peer's word that there is a new stream; mu is held.
func (c *carrier) opened(id uint32) (*Stream, error) {
	switch {
	case c.accept == nil || id != c.mu.last+1 || id == 0:
		return nil, fmt.Errorf("%w: it opens stream %d", errProtocol, id)
	case len(c.mu.out) > 2*backlogMax:
		return nil, fmt.Errorf("%w: it does not read", errProtocol)
	case c.mu.retired, len(c.mu.streams) >= 2*streamsMax: // some that it has closed may still be at work
		c.mu.last = id
		c.say(frameClose, id, 0, nil)
		return nil, nil
	}
	c.conn.SetReadDeadline(time.Time{})
	return c.add(), nil
}

// add makes the next stream; mu is held.
func (c *carrier) add() *Stream {
	c.mu.last++
	s := &Stream{c: c, id: c.mu.last, window: windowFirst, credit: windowFirst}
	s.changed.L = &c.mu
	c.mu.streams[s.id] = s
	return s
}

// remove forgets a stream that was closed; mu is held. Who dialled hangs up after the last one.
func (c *carrier) remove(s *Stream) {
	c.say(frameClose, s.id, 0, nil)
	if delete(c.mu.streams, s.id); len(c.mu.streams) > 0 {
		return
	}
	if c.accept == nil {
		c.mu.retired = true
	} else {
		c.conn.SetReadDeadline(time.Now().Add(c.idle))
	}
	c.windUp()
}

// broken is what a stream's reader gets when nothing comes any more; mu is held.
func (c *carrier) broken() error {
	if errors.Is(c.mu.err, io.EOF) {
		return io.EOF
	}
	return fmt.Errorf("mux: the multiplexed connection failed: %s", c.mu.err) // not wrapped: its deadlines are not the stream's
}
