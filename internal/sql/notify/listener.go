package notify

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

const (
	// maxQueueBytes bounds what waits for a client that stays in a transaction or does not read.
	maxQueueBytes = 64 << 20
	// maxHeldBytes is the default of Hub.HeldMax.
	maxHeldBytes = 128 << 20
	// The memory of a delivery, of each of its messages beyond Message.size, and of a queue's reference to it.
	deliveryBytes, decodedBytes, referenceBytes = 64, 32, 16
	// takenMax bounds the result of Take, so that the hub's mutex is held briefly and the copy is small.
	takenMax = 1024
)

// delivery is a commit that waits in queues.
type delivery struct {
	Sent
	at     hlc.Timestamp
	bytes  int // of memory
	queues int // guarded by the hub's mutex
}

// Listener is one session's channels, and the notifications that wait for its client. It implements
// pgwire.NotificationQueue.
type Listener struct {
	hub       *Hub
	database  types.OID
	terminate func(*types.Error)
	ready     chan struct{}

	// Guarded by the hub's mutex.
	channels []string
	queue    []*delivery
	next     int // the first message of queue[0] that has not been taken
	bytes    int // Message.size of what waits for this listener
	held     int // the memory of the deliveries in queue
}

// NewListener returns a listener without channels. The hub calls terminate, which must not block,
// rather than skip a notification.
func (h *Hub) NewListener(database types.OID, terminate func(*types.Error)) *Listener {
	return &Listener{hub: h, database: database, terminate: terminate, ready: make(chan struct{}, 1)}
}

// Listen adds channels. Any commit is then either visible when Listen returns, or delivered.
func (l *Listener) Listen(ctx context.Context, channels []string) error {
	h := l.hub
	cursor, now, err := h.source(ctx)
	if err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, channel := range channels {
		t := topic{l.database, channel}
		if h.mu.topics[t] == nil {
			h.mu.topics[t] = map[*Listener]hlc.Timestamp{}
		}
		if _, has := h.mu.topics[t][l]; !has {
			h.mu.topics[t][l], l.channels = now, append(l.channels, channel)
		}
	}
	if !h.mu.following {
		h.mu.following, h.mu.position = true, now
		h.start <- cursor // has room: Run took the last one before it cleared following
	}
	return nil
}

// Keep removes all other channels, with their queued notifications.
func (l *Listener) Keep(channels []string) {
	l.hub.mu.Lock()
	defer l.hub.mu.Unlock()
	l.keepLocked(channels)
}

func (l *Listener) keepLocked(channels []string) {
	kept := make(map[string]bool, len(channels))
	for _, channel := range channels {
		kept[channel] = true
	}
	topics, had := l.hub.mu.topics, len(l.channels)
	l.channels = slices.DeleteFunc(l.channels, func(channel string) bool {
		if kept[channel] {
			return false
		}
		t := topic{l.database, channel}
		if delete(topics[t], l); len(topics[t]) == 0 {
			delete(topics, t)
		}
		return true
	})
	if len(l.channels) == had {
		return
	}
	for len(l.channels) == 0 && len(l.queue) > 0 {
		l.popLocked()
	}
	l.bytes = 0
	from := l.next
	for _, d := range l.queue {
		for _, m := range d.Messages[from:] {
			if l.wantsLocked(d, m) {
				l.bytes += m.size()
			}
		}
		from = 0
	}
}

func (l *Listener) wantsLocked(d *delivery, m Message) bool {
	from, listens := l.hub.mu.topics[topic{l.database, m.Channel}][l]
	return listens && d.at > from
}

// Ready implements pgwire.NotificationQueue.
func (l *Listener) Ready() <-chan struct{} { return l.ready }

// Take implements pgwire.NotificationQueue.
func (l *Listener) Take() (taken []pgwire.Notification) {
	l.hub.mu.Lock()
	defer l.hub.mu.Unlock()
	for len(l.queue) > 0 && len(taken) < takenMax {
		d := l.queue[0]
		if m := d.Messages[l.next]; l.wantsLocked(d, m) {
			taken = append(taken, pgwire.Notification{PID: d.PID, Channel: m.Channel, Payload: m.Payload})
			l.bytes -= m.size()
		}
		if l.next++; l.next == len(d.Messages) {
			l.popLocked()
		}
	}
	return taken
}

// pushLocked queues the messages of one channel of a delivery, which have the given size.
func (l *Listener) pushLocked(d *delivery, size int) {
	if h := &l.hub.mu; len(l.queue) == 0 || l.queue[len(l.queue)-1] != d {
		l.queue, l.held, h.waiting[l] = append(l.queue, d), l.held+d.bytes, true
		if h.held += referenceBytes; d.queues == 0 {
			h.held += d.bytes
		}
		d.queues++
	}
	if l.bytes += size; l.bytes > maxQueueBytes {
		l.failLocked(errBacklog("more than %d MiB of notifications wait for it", maxQueueBytes))
		return
	}
	select {
	case l.ready <- struct{}{}:
	default:
	}
}

func (l *Listener) popLocked() {
	h, d := &l.hub.mu, l.queue[0]
	l.queue[0], l.queue, l.next, l.held = nil, l.queue[1:], 0, l.held-d.bytes
	if h.held, d.queues = h.held-referenceBytes, d.queues-1; d.queues == 0 {
		h.held -= d.bytes
	}
	if len(l.queue) == 0 {
		l.queue = nil
		delete(h.waiting, l)
	}
}

func errBacklog(reason string, limit int) *types.Error {
	return types.Errorf("54000", "terminating connection because "+reason, limit>>20).
		WithHint("A listening session must read from its connection, and end its transactions.")
}

func (l *Listener) failLocked(e *types.Error) {
	l.keepLocked(nil)
	e.Severity = "FATAL"
	l.terminate(e)
}
