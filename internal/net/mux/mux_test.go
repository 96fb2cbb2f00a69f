package mux

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/nettest"
)

const idle = 10 * time.Second

// port is a server of carriers at the other end of pipes, and a Dialer for it.
type port struct {
	Dialer
	accepted chan net.Conn
	retire   context.CancelFunc
	serving  sync.WaitGroup
	pipes    []*pipe // our ends
}

// pipe counts writes, which wait while it is held.
type pipe struct {
	net.Conn
	writes atomic.Int32
	held   chan struct{} // holds a token then
}

func (p *pipe) Write(b []byte) (int, error) {
	p.held <- struct{}{}
	<-p.held
	p.writes.Add(1)
	return p.Conn.Write(b)
}

func newPort() *port {
	ctx, retire := context.WithCancel(context.Background())
	p := &port{accepted: make(chan net.Conn, 2*streamsMax), retire: retire}
	p.Connect = func(context.Context, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		p.serving.Go(func() {
			if _, err := io.ReadFull(theirs, make([]byte, 8)); err == nil {
				Serve(ctx, theirs, idle, func(c net.Conn) { p.accepted <- c })
			}
		})
		p.pipes = append(p.pipes, &pipe{Conn: ours, held: make(chan struct{}, 1)})
		return p.pipes[len(p.pipes)-1], nil
	}
	return p
}

// pair opens a stream and gives both ends, which are closed with the test.
func (p *port) pair(t *testing.T) (ours, theirs net.Conn) {
	t.Helper()
	ours, err := p.Dial(t.Context(), "a:1")
	if err != nil {
		t.Fatal(err)
	}
	theirs = <-p.accepted
	t.Cleanup(func() {
		ours.Close()
		theirs.Close()
	})
	return ours, theirs
}

// onPort runs f in a bubble: all goroutines must have ended when its streams are closed.
func onPort(t *testing.T, f func(t *testing.T, p *port)) {
	synctest.Test(t, func(t *testing.T) {
		p := newPort()
		t.Cleanup(func() {
			p.Wait()
			p.serving.Wait()
			p.retire()
		})
		f(t, p)
	})
}

// passes holds that a word gets from one end to the other.
func passes(t *testing.T, from, to net.Conn) {
	t.Helper()
	got := make([]byte, 4)
	if _, err := from.Write([]byte("word")); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(to, got); err != nil || string(got) != "word" {
		t.Fatalf("read %q, %v", got, err)
	}
}

func TestStreamIsAConn(t *testing.T) {
	nettest.TestConn(t, func() (ours, theirs net.Conn, stop func(), err error) {
		p := newPort()
		if ours, err = p.Dial(context.Background(), "a:1"); err != nil {
			return nil, nil, nil, err
		}
		theirs = <-p.accepted
		return ours, theirs, func() {
			ours.Close()
			theirs.Close()
			p.Wait()
			p.retire()
		}, nil
	})
}

func TestStreamsShareAWrite(t *testing.T) {
	onPort(t, func(t *testing.T, p *port) {
		var ours, theirs [8]net.Conn
		for i := range ours {
			ours[i], theirs[i] = p.pair(t)
		}
		way := p.pipes[0]
		way.held <- struct{}{}
		before := way.writes.Load()
		for i, c := range ours {
			c.Write([]byte{byte(i)})
		}
		<-way.held
		for i, c := range theirs {
			got := []byte{99}
			if _, err := c.Read(got); err != nil || int(got[0]) != i {
				t.Errorf("stream %d: %v, %v", i, got, err)
			}
		}
		if writes := way.writes.Load() - before; len(p.pipes) != 1 || writes > 2 {
			t.Errorf("%d writes on %d carriers", writes, len(p.pipes))
		}
	})
}

func TestSlowReaderHoldsUpNobody(t *testing.T) {
	onPort(t, func(t *testing.T, p *port) {
		ours, slow := p.pair(t)
		a, b := p.pair(t)
		much := bytes.Repeat([]byte("0123456"), windowMax)
		ours.SetWriteDeadline(time.Now().Add(time.Minute))
		n, err := ours.Write(much)
		if n != windowFirst || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("wrote %d bytes that nobody reads: %v", n, err)
		}
		passes(t, a, b)
		ours.SetWriteDeadline(time.Time{})
		go func() {
			ours.Write(much[n:])
			ours.Close()
		}()
		if got, err := io.ReadAll(slow); err != nil || !bytes.Equal(got, much) {
			t.Errorf("read %d of %d bytes: %v", len(got), len(much), err)
		}
	})
}

func TestBrokenCarrier(t *testing.T) {
	onPort(t, func(t *testing.T, p *port) {
		ours, theirs := p.pair(t)
		theirs.Write([]byte("last"))
		synctest.Wait()
		p.pipes[0].Close()
		synctest.Wait()
		if unread, ended := ours.(*Stream).Peek(); unread != 4 || !ended {
			t.Errorf("%d bytes are unread, ended: %v", unread, ended)
		}
		if got, _ := io.ReadAll(ours); string(got) != "last" {
			t.Errorf("read %q", got)
		}
		if n, err := ours.Write([]byte("more")); n != 0 || err == nil {
			t.Errorf("wrote %d bytes: %v", n, err)
		}
		if _, err := theirs.Read([]byte{0}); err != io.EOF {
			t.Errorf("the other end reads %v", err)
		}
		ours, theirs = p.pair(t)
		passes(t, ours, theirs)
	})
}

func TestWhenAnotherCarrierIsMade(t *testing.T) {
	onPort(t, func(t *testing.T, p *port) {
		for range streamsMax + 1 {
			p.pair(t)
		}
		if len(p.pipes) != 2 {
			t.Errorf("%d carriers when one is full", len(p.pipes))
		}
		time.Sleep(freshFor + 1)
		if p.pair(t); len(p.pipes) != 3 {
			t.Errorf("%d carriers after a silence", len(p.pipes))
		}
	})
}

func TestServerEndsAfterItsStreams(t *testing.T) {
	onPort(t, func(t *testing.T, p *port) {
		ours, theirs := p.pair(t)
		p.retire()
		synctest.Wait()
		late, err := p.Dial(t.Context(), "a:1")
		if err != nil {
			t.Fatal(err)
		}
		defer late.Close()
		if _, err := late.Read([]byte{0}); err != io.EOF {
			t.Errorf("a stream that comes too late reads %v", err)
		}
		passes(t, ours, theirs)
		theirs.Write([]byte("farewell"))
		theirs.Close()
		p.serving.Wait()
		if got, err := io.ReadAll(ours); string(got) != "farewell" || err != nil {
			t.Errorf("read %q, %v", got, err)
		}
	})
}

func TestPortWithoutStreams(t *testing.T) {
	d := Dialer{Connect: func(context.Context, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go func() {
			defer theirs.Close()
			if _, err := io.ReadFull(theirs, make([]byte, 8)); err == nil {
				theirs.Write([]byte("E"))
			}
		}()
		return ours, nil
	}}
	conn, err := d.Dial(t.Context(), "a:1")
	if _, carried := conn.(*Stream); err != nil || carried {
		t.Fatalf("got %T, %v", conn, err)
	}
	conn.Close()
}

func frame(kind byte, id uint32, n int) []byte {
	b := binary.BigEndian.AppendUint32(nil, uint32(kind)<<24|uint32(n))
	if b = binary.BigEndian.AppendUint32(b, id); kind == frameData {
		b = append(b, make([]byte, n)...)
	}
	return b
}

// hostile sends bytes to a server whose streams nobody reads, and tells how long that went on
// listening, up to an hour, how many streams it took, and how much one held.
func hostile(t *testing.T, frames []byte) (listened time.Duration, opened, held int) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		defer time.AfterFunc(time.Hour, func() { ours.Close() }).Stop()
		go io.Copy(io.Discard, ours)
		go ours.Write(frames)
		var streams []*Stream
		began := time.Now()
		Serve(t.Context(), theirs, idle, func(c net.Conn) { streams = append(streams, c.(*Stream)) })
		listened, opened = time.Since(began), len(streams)
		for _, s := range streams {
			unread, _ := s.Peek()
			held = max(held, unread)
		}
	})
	return listened, opened, held
}

var breaches = map[string][]byte{
	"unknown kind":      frame('?', 0, 0),
	"stream not opened": frame(frameData, 1, 1),
	"number skipped":    frame(frameOpen, 2, 0),
	"opened twice":      append(frame(frameOpen, 1, 0), frame(frameOpen, 1, 0)...),
	"frame too long":    append(frame(frameOpen, 1, 0), frame(frameData, 1, frameMax+1)...),
	"beyond the window": append(frame(frameOpen, 1, 0), bytes.Repeat(frame(frameData, 1, frameMax), 3)...),
	"too much credit":   append(frame(frameOpen, 1, 0), frame(frameCredit, 1, windowMax)...),
}

func TestBreachesEndTheCarrier(t *testing.T) {
	for name, frames := range breaches {
		if listened, _, _ := hostile(t, frames); listened != 0 {
			t.Errorf("%s: it went on for %v", name, listened)
		}
	}
	if listened, _, _ := hostile(t, nil); listened != idle {
		t.Errorf("without a stream it went on for %v", listened)
	}
}

func FuzzFrames(f *testing.F) {
	for _, frames := range breaches {
		f.Add(frames)
	}
	f.Fuzz(func(t *testing.T, frames []byte) {
		if _, _, held := hostile(t, frames); held > windowFirst+frameMax {
			t.Errorf("a stream holds %d bytes", held)
		}
	})
}

func TestStreamsAreBounded(t *testing.T) {
	var frames []byte
	for id := range uint32(10 * streamsMax) {
		frames = append(frames, frame(frameOpen, id+1, 0)...)
	}
	if _, streams, _ := hostile(t, frames); streams != 2*streamsMax {
		t.Errorf("%d streams on one carrier", streams)
	}
}

// TestFailedWriteKeepsReceivedFrames: a peer that sends and hangs up makes this side's next write
// fail, possibly before the frames that have arrived reach their stream.
func TestFailedWriteKeepsReceivedFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		accepted := make(chan net.Conn)
		go Serve(t.Context(), theirs, idle, func(c net.Conn) {
			accepted <- c
			time.Sleep(time.Millisecond) // holds back the next frames until the reader waits
		})
		peer := newCarrier(ours)
		peer.say(frameOpen, 1, 0, nil)
		peer.say(frameData, 1, 4, []byte("last"))
		peer.say(frameClose, 1, 0, nil)
		if _, err := ours.Write(peer.mu.out); err != nil {
			t.Fatal(err)
		}
		ours.Close()
		if got, err := io.ReadAll(<-accepted); string(got) != "last" || err != nil {
			t.Errorf("read %q, %v", got, err)
		}
	})
}
