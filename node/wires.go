package node

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/net/mux"
	"github.com/heliosdb/helios/internal/resource/memlimit"
	"github.com/heliosdb/helios/remote"
)

// wires are connections that can be cut by the address they lead to.
type wires struct {
	dialer mux.Dialer

	mu     sync.Mutex
	open   map[string]map[*wire]struct{}
	silent map[string]time.Time // since when a node has not answered
}

type wire struct {
	net.Conn
	all   *wires
	addr  string
	waits atomic.Bool  // somebody reads
	heard atomic.Int64 // when something came last, as time.Time.UnixNano
}

func (w *wires) connect(ctx context.Context, addr string) (net.Conn, error) {
	return w.by(ctx, w.dialer.Connect, addr)
}

// share is remote.Options.DialShared.
func (w *wires) share(ctx context.Context, addr string) (net.Conn, error) {
	mux.LimitWindows(memlimit.Divide(1).ReadAhead)
	return w.by(ctx, w.dialer.Dial, addr)
}

func (w *wires) by(ctx context.Context, dial func(context.Context, string) (net.Conn, error), addr string) (net.Conn, error) {
	conn, err := dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	x := &wire{Conn: conn, all: w, addr: addr}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.open == nil {
		w.open = map[string]map[*wire]struct{}{}
	}
	if w.open[addr] == nil {
		w.open[addr] = map[*wire]struct{}{}
	}
	w.open[addr][x] = struct{}{}
	return x, nil
}

func (x *wire) Read(b []byte) (int, error) {
	x.waits.Store(true)
	defer x.waits.Store(false)
	n, err := x.Conn.Read(b)
	if n > 0 {
		x.heard.Store(time.Now().UnixNano())
	}
	return n, err
}

// NetConn gives the connection inside.
func (x *wire) NetConn() net.Conn { return x.Conn }

func (x *wire) Close() error {
	x.all.mu.Lock()
	delete(x.all.open[x.addr], x)
	x.all.mu.Unlock()
	return x.Conn.Close()
}

// cut closes all connections to an address.
func (w *wires) cut(addr string) {
	w.cutBut(addr, func(*wire) bool { return false })
}

// cutQuiet closes the connections to an address on which somebody waits and nothing has come since then.
func (w *wires) cutQuiet(addr string, since time.Time) {
	w.cutBut(addr, func(x *wire) bool { return !x.waits.Load() || x.heard.Load() >= since.UnixNano() })
}

// cutBut closes the connections to an address but for those that stay.
func (w *wires) cutBut(addr string, stays func(*wire) bool) {
	w.mu.Lock()
	var leaving []*wire
	for x := range w.open[addr] {
		if !stays(x) {
			leaving = append(leaving, x)
			delete(w.open[addr], x)
		}
	}
	w.mu.Unlock()
	for _, x := range leaving {
		x.Conn.Close() //nolint:errcheck // who reads from it hears of it
	}
}

// heard notes whether the node at an address has answered when it was asked. One that has not for as
// long as hold is given up: who waits for it hears of it, and can ask what became of his work.
func (w *wires) heard(addr string, asked time.Time, answers bool, hold time.Duration) {
	w.mu.Lock()
	since, silent := w.silent[addr]
	switch {
	case answers:
		delete(w.silent, addr)
	case !silent:
		if w.silent == nil {
			w.silent = map[string]time.Time{}
		}
		since = asked
		w.silent[addr] = since
	}
	w.mu.Unlock()
	if !answers && time.Since(since) >= hold {
		w.cut(addr)
	}
}

// guard asks the nodes that somebody waits for whether they are there, until ctx ends. Each has as
// long as a login may take, and what it answers does not matter.
func (w *wires) guard(ctx context.Context, ask func(ctx context.Context, addr string) error, hold time.Duration) {
	for retry.Tick(ctx, checkEvery) == nil {
		var checks sync.WaitGroup
		for _, addr := range w.awaited() {
			checks.Go(func() {
				began := time.Now()
				limited, cancel := context.WithTimeout(ctx, min(hold, answerLimit))
				defer cancel()
				err := ask(limited, addr)
				_, refused := errors.AsType[*pgconn.PgError](err)
				w.heard(addr, began, err == nil || refused || ctx.Err() != nil, hold)
			})
		}
		checks.Wait()
	}
}

// awaited are the addresses from which somebody waits to hear. The silence of others is forgotten.
func (w *wires) awaited() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var out []string
	for addr, open := range w.open {
		for x := range open {
			if x.waits.Load() {
				out = append(out, addr)
				break
			}
		}
	}
	maps.DeleteFunc(w.silent, func(addr string, _ time.Time) bool { return !slices.Contains(out, addr) })
	return out
}

// leave cuts the connections to nodes that are primary no more. One that hangs, or whose
// machine is gone, would keep those waiting that asked it; now they ask the new one what
// became of their work. An answer that has come in part, and whose reader takes his time, as that of a
// cursor does, is left: a node that hands its role over gives the rest, too.
func (w *wires) leave(old, next *cluster.Map) {
	if old == nil {
		return
	}
	for _, s := range old.Shards {
		was, led := s.PrimaryNode()
		if now, ok := next.Shard(s.ID); led && ok && now.Primary != "" && now.Primary != s.Primary {
			w.cutBut(was.SQL, func(x *wire) bool { return !x.waits.Load() && remote.Unread(x.Conn) })
		}
	}
}
