package notify

import (
	"context"
	"maps"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/types"
)

// Source opens a cursor at the present: every commit at or below the returned timestamp is visible,
// and every commit that begins later is above it.
type Source func(ctx context.Context) (Cursor, hlc.Timestamp, error)

// Cursor follows the notifications of all shards. It holds no resources before the first Next.
type Cursor interface {
	// Next waits for the window that follows the last one. It returns an empty one every few seconds,
	// so that the cursor stays above the garbage horizon. After an error, commits may have been missed.
	Next(ctx context.Context) (Window, error)
	Close()
}

// Hub delivers notifications to the listeners of one process. It reads only while there are any. It
// is safe for concurrent use. Run is its goroutine, and mu also guards its listeners.
type Hub struct {
	// HeldMax bounds the memory of all queues. It may be lowered before Run.
	HeldMax int

	source   Source
	start    chan Cursor // from Listen to Run
	advanced Signal      // position has changed

	mu struct {
		syncutil.Mutex
		following bool          // Run has a cursor, or will find one in start
		position  hlc.Timestamp // all commits up to it are in the queues
		topics    map[topic]map[*Listener]hlc.Timestamp
		waiting   map[*Listener]bool // those whose queues are not empty
		held      int                // the memory of all queues
	}
}

// topic is a channel of one database. A listener gets its commits above the timestamp in Hub.mu.topics.
type topic struct {
	database types.OID
	channel  string
}

// NewHub returns a hub.
func NewHub(source Source) *Hub {
	h := &Hub{HeldMax: maxHeldBytes, source: source, start: make(chan Cursor, 1)}
	h.mu.topics, h.mu.waiting = map[topic]map[*Listener]hlc.Timestamp{}, map[*Listener]bool{}
	return h
}

// Run delivers notifications until ctx ends.
func (h *Hub) Run(ctx context.Context) {
	for {
		select {
		case c := <-h.start:
			h.follow(ctx, c)
		case <-ctx.Done():
			return
		}
	}
}

// follow reads a cursor until nobody listens.
func (h *Hub) follow(ctx context.Context, c Cursor) {
	defer c.Close()
	for more := true; more; {
		var w Window
		err := types.Guarded(func() (err error) {
			w, err = c.Next(ctx)
			return err
		})
		if ctx.Err() != nil {
			return
		}
		more = h.advance(w, err)
	}
}

// advance queues a window, or ends all listeners if it could not be read. It reports whether any remain.
func (h *Hub) advance(w Window, err error) bool {
	for i := 0; i < len(w.Commits) && err == nil; i++ {
		var s Sent
		if s, err = Decode(w.Commits[i].Batch); err == nil {
			h.queue(w.Commits[i].Time, s)
		}
	}
	defer h.advanced.Broadcast()
	h.mu.Lock()
	defer h.mu.Unlock()
	if err == nil {
		h.mu.position = w.Until
	} else {
		for _, listeners := range h.mu.topics {
			for l := range listeners {
				l.failLocked(errGap(err))
			}
		}
	}
	h.mu.following = len(h.mu.topics) > 0
	return h.mu.following
}

// queue gives a commit to its listeners, who share one copy of it. While the queues take too much memory, it
// ends the listener that holds the most.
func (h *Hub) queue(at hlc.Timestamp, s Sent) {
	d, sizes := &delivery{Sent: s, at: at, bytes: deliveryBytes}, map[string]int{}
	for _, m := range s.Messages {
		sizes[m.Channel] += m.size()
		d.bytes += m.size() + decodedBytes
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for channel, size := range sizes {
		for l, from := range h.mu.topics[topic{s.Database, channel}] {
			if at > from {
				l.pushLocked(d, size)
			}
		}
	}
	for h.mu.held > h.HeldMax {
		most := slices.MaxFunc(slices.Collect(maps.Keys(h.mu.waiting)), func(a, b *Listener) int { return a.held - b.held })
		most.failLocked(errBacklog("the waiting notifications of all sessions take more than %d MiB", h.HeldMax))
	}
}

func errGap(cause error) *types.Error {
	e := types.AsError(cause)
	detail := e.Detail
	if detail == "" {
		detail = e.Message
	}
	return types.Errorf("08006", "terminating connection because notifications may have been lost").
		WithDetail("%s", detail).WithHint("Connect and LISTEN again, then read the state that the notifications announce.")
}

// CatchUp returns when the commits up to a timestamp are in the queues, or ctx has ended.
func (h *Hub) CatchUp(ctx context.Context, to hlc.Timestamp) {
	for ctx.Err() == nil {
		advanced := h.advanced.Next()
		h.mu.Lock()
		done := h.mu.position >= to || !h.mu.following
		h.mu.Unlock()
		if done {
			return
		}
		select {
		case <-advanced:
		case <-ctx.Done():
		}
	}
}

// Usage returns the share of its limit that the fullest queue takes, or all queues together if that is more.
func (h *Hub) Usage() float64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	most := 0
	for l := range h.mu.waiting {
		most = max(most, l.bytes)
	}
	return max(float64(most)/maxQueueBytes, float64(h.mu.held)/float64(h.HeldMax))
}
