// Package routers lets a router query the other routers of its cluster, for the views and functions
// that cover all of them. A router that is dead or frozen delays a query by a bounded time.
package routers

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"
	"syscall"
	"time"
)

const (
	// Timeout bounds the wait for other routers.
	Timeout = time.Second
	// listTimeout bounds the wait for the control store.
	listTimeout = Timeout / 2
	// backoff is how long a router or control store that has timed out is not asked again. One
	// statement may ask for each of its rows, as with pg_blocking_pids.
	backoff = 5 * time.Second
)

// Options connects a Group to the cluster.
type Options struct {
	// Self is this router's number. A loopback address in the list may lead back to it.
	Self uint32
	// List returns the SQL addresses of the other routers.
	List func(ctx context.Context) ([]string, error)
	// Call delivers an encoded Request and returns the encoded Reply.
	Call func(ctx context.Context, addr, request string) (string, error)
}

// Group is the other routers as one router sees them. It is safe for concurrent use. A nil Group
// has no members.
//
// Each call runs in a goroutine, which may outlive Ask while it abandons its connection. Close
// waits for them.
type Group struct {
	o     Options
	calls sync.WaitGroup

	mu struct {
		sync.Mutex
		members   []string             // as last listed
		listAfter time.Time            // end of the control store's backoff
		silent    map[string]time.Time // end of each router's backoff
	}
}

// NewGroup returns a Group; it contacts nobody yet.
func NewGroup(o Options) *Group {
	g := &Group{o: o}
	g.mu.silent = map[string]time.Time{}
	return g
}

// Close waits for abandoned calls. No other method may be running.
func (g *Group) Close() {
	if g != nil {
		g.calls.Wait()
	}
}

// Members returns the addresses of the other routers. While the control store does not answer, it
// returns the last list.
func (g *Group) Members(ctx context.Context) []string {
	g.mu.Lock()
	members, wait := g.mu.members, time.Now().Before(g.mu.listAfter)
	g.mu.Unlock()
	if wait {
		return members
	}
	limited, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	members, err := g.o.List(limited)
	g.mu.Lock()
	defer g.mu.Unlock()
	if err == nil {
		g.mu.members = members
	} else if ctx.Err() == nil {
		g.mu.listAfter = time.Now().Add(backoff)
	}
	return g.mu.members
}

// Ask sends a request to all other routers in parallel. silent lists those that may be running but
// gave no answer. A router that refuses the connection has stopped, and is in neither result.
func (g *Group) Ask(ctx context.Context, request Request) (replies []Reply, silent []string) {
	if g == nil {
		return nil, nil
	}
	return g.AskOnly(ctx, request, g.Members(ctx)...)
}

// answer is the result of one call.
type answer struct {
	reply Reply
	err   error
}

// AskOnly is Ask for the routers at some addresses.
func (g *Group) AskOnly(ctx context.Context, request Request, addrs ...string) (replies []Reply, silent []string) {
	limited, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	answers, pending := make(chan answer, len(addrs)), map[string]bool{}
	seen := map[uint32]bool{g.o.Self: true}
	for _, addr := range addrs {
		if g.backingOff(addr) {
			silent = append(silent, addr)
			continue
		}
		pending[addr] = true
		g.calls.Go(func() { answers <- g.call(limited, addr, request) })
	}
	for len(pending) > 0 && limited.Err() == nil {
		select {
		case <-limited.Done():
		case a := <-answers:
			switch {
			case a.err == nil:
				if !seen[a.reply.Router] {
					seen[a.reply.Router], replies = true, append(replies, a.reply)
				}
			case limited.Err() != nil:
				continue
			case !errors.Is(a.err, syscall.ECONNREFUSED):
				silent = append(silent, a.reply.From)
			}
			delete(pending, a.reply.From)
		}
	}
	late := slices.Sorted(maps.Keys(pending))
	if ctx.Err() == nil {
		g.backOff(late)
	}
	return replies, append(silent, late...)
}

func (g *Group) call(ctx context.Context, addr string, request Request) answer {
	a := answer{reply: Reply{From: addr}}
	encoded, err := json.Marshal(request)
	var text string
	if err == nil {
		text, err = g.o.Call(ctx, addr, string(encoded))
	}
	if a.err = err; err == nil {
		a.err = json.Unmarshal([]byte(text), &a.reply)
	}
	return a
}

func (g *Group) backingOff(addr string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return time.Now().Before(g.mu.silent[addr])
}

func (g *Group) backOff(addrs []string) {
	now := time.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.mu.silent, func(_ string, until time.Time) bool { return now.After(until) })
	for _, addr := range addrs {
		g.mu.silent[addr] = now.Add(backoff)
	}
}
