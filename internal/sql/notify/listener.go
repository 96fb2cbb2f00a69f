package notify

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// maxQueueBytes bounds what waits for a client that stays in a transaction or does not read.
const maxQueueBytes = 64 << 20

// Listener is one session's channels, and the notifications that wait for its client. It implements
// pgwire.NotificationQueue.
type Listener struct {
	hub       *Hub
	database  types.OID
	terminate func(*types.Error)
	ready     chan struct{}

	// Guarded by the hub's mutex.
	channels []string
	queue    []pgwire.Notification
	bytes    int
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
	topics := l.hub.mu.topics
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
	l.queue = slices.DeleteFunc(l.queue, func(n pgwire.Notification) bool {
		if !kept[n.Channel] {
			l.bytes -= Message{n.Channel, n.Payload}.size()
		}
		return !kept[n.Channel]
	})
}

// Ready implements pgwire.NotificationQueue.
func (l *Listener) Ready() <-chan struct{} { return l.ready }

// Take implements pgwire.NotificationQueue.
func (l *Listener) Take() []pgwire.Notification {
	l.hub.mu.Lock()
	defer l.hub.mu.Unlock()
	queue := l.queue
	l.queue, l.bytes = nil, 0
	return queue
}

func (l *Listener) pushLocked(n pgwire.Notification) {
	l.queue, l.bytes = append(l.queue, n), l.bytes+Message{n.Channel, n.Payload}.size()
	if l.bytes > maxQueueBytes {
		l.failLocked(types.Errorf("54000", "terminating connection because more than %d MiB of notifications wait for it", maxQueueBytes>>20).
			WithHint("A listening session must read from its connection, and end its transactions."))
		return
	}
	select {
	case l.ready <- struct{}{}:
	default:
	}
}

func (l *Listener) failLocked(e *types.Error) {
	l.keepLocked(nil)
	e.Severity = "FATAL"
	l.terminate(e)
}
