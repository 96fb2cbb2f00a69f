package ha

import (
	"context"
	"time"

	"github.com/heliosdb/helios/internal/base/syncutil"
)

// stream is this node's end of a replication stream. The core's messages collect here, and the stream's own
// goroutine sends them. A newer ack or heartbeat replaces an unsent one.
type stream struct {
	id     uint64
	peer   string
	cancel context.CancelFunc
	wake   chan struct{}
	moved  chan struct{} // signalled when the commit LSN has advanced
	mu     struct {
		syncutil.Mutex
		outbox outbox
		// For the next ack: the send time of the last message received, and whether to request the closed
		// timestamp.
		sentMs int64
		ask    bool
	}
}

// outbox holds the messages that a stream has yet to send.
type outbox struct {
	hello     bool
	halfClose bool
	ack       *sendAck
	reply     *replyHello
	start     *startSending
	beat      bool
	failsafe  time.Duration // with beat: request a failsafe confirmation
}

func (n *Node) openStream(peer string, cancel context.CancelFunc) *stream {
	s := &stream{id: n.lastID.Add(1), peer: peer, cancel: cancel, wake: make(chan struct{}, 1), moved: make(chan struct{}, 1)}
	n.mu.Lock()
	n.mu.streams[s.id] = s
	n.mu.Unlock()
	if n.ctx.Err() != nil {
		cancel() // closeStreams may have missed it
	}
	return s
}

// endStream unregisters a stream, and posts its end to the core.
func (n *Node) endStream(s *stream) {
	s.cancel()
	n.mu.Lock()
	delete(n.mu.streams, s.id)
	n.mu.Unlock()
	n.post(disconnected{s.peer, s.id})
}

func (n *Node) closeStream(id uint64) {
	n.mu.Lock()
	s := n.mu.streams[id]
	n.mu.Unlock()
	if s != nil {
		s.cancel()
	}
}

func (n *Node) closeStreams() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, s := range n.mu.streams {
		s.cancel()
	}
}

// enqueue queues a message on a stream, if that is still open.
func (n *Node) enqueue(id uint64, e Effect) {
	n.mu.Lock()
	s := n.mu.streams[id]
	n.mu.Unlock()
	if s != nil {
		s.enqueue(e)
	}
}

func (s *stream) enqueue(e Effect) {
	if beat, ok := e.(sendHeartbeat); ok && beat.commit && beat.failsafe == 0 {
		signal(s.moved)
		return
	}
	s.mu.Lock()
	switch e := e.(type) {
	case sendHello:
		s.mu.outbox.hello = true
	case halfClose:
		s.mu.outbox.halfClose = true
	case sendAck:
		s.mu.outbox.ack = &e
	case replyHello:
		s.mu.outbox.reply = &e
	case startSending:
		s.mu.outbox.start = &e
	case sendHeartbeat:
		s.mu.outbox.beat = true
		s.mu.outbox.failsafe = max(s.mu.outbox.failsafe, e.failsafe)
	}
	s.mu.Unlock()
	signal(s.wake)
}

// next waits for queued messages, and takes them all.
func (s *stream) next(ctx context.Context) (outbox, error) {
	for {
		s.mu.Lock()
		t := s.mu.outbox
		s.mu.outbox = outbox{}
		s.mu.Unlock()
		if t != (outbox{}) {
			return t, nil
		}
		select {
		case <-s.wake:
		case <-ctx.Done():
			return outbox{}, ctx.Err()
		}
	}
}
