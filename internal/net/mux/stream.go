package mux

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// Stream is a connection on a carrier, whose addresses it has. Its fields are guarded by the
// carrier's mu.
type Stream struct {
	c       *carrier
	id      uint32
	changed sync.Cond

	in     queue // has come and was not read
	window int   // of what comes
	owed   int   // bytes read that the peer has not heard of
	run    int   // bytes read since the last Write
	credit int   // bytes that may be sent
	hungUp bool  // the peer has closed it
	closed bool

	reading, writing deadline
}

var _ net.Conn = (*Stream)(nil)

func (s *Stream) Read(b []byte) (int, error) {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	for ; ; s.changed.Wait() {
		switch {
		case s.closed:
			return 0, s.failure("read", net.ErrClosed)
		case s.reading.passed:
			return 0, s.failure("read", os.ErrDeadlineExceeded)
		case s.in.length > 0 || len(b) == 0:
			return s.give(b), nil
		case s.hungUp:
			return 0, io.EOF
		case s.c.mu.err != nil:
			return 0, s.c.broken()
		}
	}
}

// give fills b with what has come, and lets the peer send more.
func (s *Stream) give(b []byte) int {
	n := s.in.read(b)
	s.run += n
	if s.owed += n; s.owed >= s.window/4 {
		more := 0
		if s.busy() {
			more = s.grow()
		}
		s.c.say(frameCredit, s.id, s.owed+more, nil)
		s.window, s.owed = s.window+more, 0
	}
	return n
}

func (s *Stream) Write(b []byte) (n int, err error) {
	c := s.c
	c.mu.Lock()
	defer c.mu.Unlock()
	s.run = 0
	for {
		switch {
		case s.closed:
			return n, s.failure("write", net.ErrClosed)
		case s.writing.passed:
			return n, s.failure("write", os.ErrDeadlineExceeded)
		case s.hungUp || c.mu.err != nil:
			return n, s.failure("write", syscall.EPIPE)
		case s.credit == 0:
			s.changed.Wait()
		case len(c.mu.out) >= backlogMax:
			c.room.Wait()
		default:
			part := b[n:min(len(b), n+min(frameMax, s.credit))]
			c.say(frameData, s.id, len(part), part)
			s.credit -= len(part)
			if n += len(part); n == len(b) {
				return n, nil
			}
		}
	}
}

// Close ends the stream. What was written is still sent.
func (s *Stream) Close() error {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	if s.closed {
		return s.failure("close", net.ErrClosed)
	}
	s.closed, s.in = true, queue{}
	s.releaseWindow()
	s.reading.stop()
	s.writing.stop()
	s.c.remove(s)
	s.wake()
	return nil
}

// Peek tells how many bytes have come that nobody has read, and whether no more will.
func (s *Stream) Peek() (unread int, ended bool) {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	return s.in.length, s.closed || s.hungUp || s.c.mu.err != nil
}

// wake has all who wait look at the stream again.
func (s *Stream) wake() {
	s.changed.Broadcast()
	s.c.room.Broadcast()
}

func (s *Stream) failure(op string, err error) error {
	return &net.OpError{Op: op, Net: "mux", Source: s.LocalAddr(), Addr: s.RemoteAddr(), Err: err}
}

func (s *Stream) LocalAddr() net.Addr  { return s.c.conn.LocalAddr() }
func (s *Stream) RemoteAddr() net.Addr { return s.c.conn.RemoteAddr() }

func (s *Stream) SetDeadline(t time.Time) error      { return s.limit(t, &s.reading, &s.writing) }
func (s *Stream) SetReadDeadline(t time.Time) error  { return s.limit(t, &s.reading) }
func (s *Stream) SetWriteDeadline(t time.Time) error { return s.limit(t, &s.writing) }

// deadline is that of reading or of writing.
type deadline struct {
	timer  *time.Timer // nil when there is none to come
	passed bool
}

func (d *deadline) stop() {
	if d.timer != nil {
		d.timer.Stop()
	}
	*d = deadline{}
}

// limit sets deadlines; the zero time lifts them.
func (s *Stream) limit(t time.Time, deadlines ...*deadline) error {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	if s.closed {
		return s.failure("set", net.ErrClosed)
	}
	for _, d := range deadlines {
		if d.stop(); !t.IsZero() {
			s.expire(d, time.Until(t))
		}
	}
	return nil
}

// expire has a deadline pass after a while; mu is held.
func (s *Stream) expire(d *deadline, after time.Duration) {
	if d.passed = after <= 0; d.passed {
		s.wake()
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(after, func() {
		s.c.mu.Lock()
		defer s.c.mu.Unlock()
		if d.timer == timer { // else it was moved meanwhile
			s.expire(d, 0)
		}
	})
	d.timer = timer
}
