package remote

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/heliosdb/helios/internal/net/mux"
	"github.com/heliosdb/helios/types"
)

// onCrowd runs f with a pool that has so many connections in use that the last ones are shared.
func onCrowd(t *testing.T, f func(t *testing.T, shard *toyShard, pool *Pool, conns []*Conn)) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		shard := n.start(t, "a:1")
		dialer := &mux.Dialer{Connect: n.dial}
		t.Cleanup(dialer.Wait)
		pool := newTestClient(t, n, func(o *Options) { o.DialShared = dialer.Dial }).Pool("a:1", "db")
		var conns []*Conn
		for i := range crowdFrom + 2 {
			conns = append(conns, get(t, pool))
			if _, carried := conns[i].wire.net.(*mux.Stream); carried != (i >= crowdFrom) {
				t.Errorf("connection %d is a %T", i, conns[i].wire.net)
			}
		}
		f(t, shard, pool, conns)
	})
}

func releaseAll(conns []*Conn) {
	for _, c := range conns {
		c.Release()
	}
}

func TestSharedWhileCrowded(t *testing.T) {
	onCrowd(t, func(t *testing.T, _ *toyShard, pool *Pool, conns []*Conn) {
		releaseAll(conns)
		for i := range 2 * crowdFor {
			conn := get(t, pool)
			if err := conn.Ping(t.Context()); err != nil || conn.shared != (i < crowdFor-1) {
				t.Fatalf("%d after the crowd: shared is %v, %v", i, conn.shared, err)
			}
			conn.Release()
		}
		if open := pool.Status().Open; open != len(conns) {
			t.Errorf("%d connections are open", open)
		}
	})
}

func TestSharedConnectionsEndAlone(t *testing.T) {
	onCrowd(t, func(t *testing.T, shard *toyShard, _ *Pool, conns []*Conn) {
		defer releaseAll(conns)
		one, other := conns[crowdFrom], conns[crowdFrom+1]
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			defer cancel()
			<-shard.hanging
			if _, err := other.Run(t.Context(), stmt("rows 100000")); err != nil {
				t.Errorf("beside one that hangs: %v", err)
			}
		}()
		if _, err := one.Run(ctx, stmt("hang")); types.CodeOf(err) != "57014" || one.Broken() {
			t.Errorf("cancelled: %v", err)
		}
		if _, err := one.Run(t.Context(), stmt("crash")); err == nil {
			t.Error("a session that crashes goes on")
		}
		if err := other.Ping(t.Context()); err != nil || hungUp(other.wire.net) {
			t.Errorf("beside one that has crashed: %v", err)
		}
		shard.stop()
		synctest.Wait()
		if !hungUp(other.wire.net) || !Unread(other.wire.net) {
			t.Error("a shard that stops has not said farewell")
		}
	})
}

func TestKeptConnectionsAreACrowdOfTheirOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		n.start(t, "a:1")
		dialer := &mux.Dialer{Connect: n.dial}
		t.Cleanup(dialer.Wait)
		pool := newTestClient(t, n, func(o *Options) { o.DialShared = dialer.Dial }).Pool("a:1", "db")
		var kept []*Conn
		for i := range crowdFrom + 2 {
			conn, err := pool.GetKept(t.Context())
			if err != nil || conn.shared != (i >= crowdFrom) {
				t.Fatalf("kept connection %d: %+v, %v", i, conn, err)
			}
			kept = append(kept, conn)
		}
		other := get(t, pool)
		if other.shared {
			t.Error("a lone connection is shared with the kept ones")
		}
		kept[0].Discard()
		if releaseAll(append(kept[1:], other)); pool.users.kept.Load() != 0 {
			t.Errorf("%d connections still count as kept", pool.users.kept.Load())
		}
	})
}

// TestCrowdEndsWhenItIsKept has a crowd go on by GetKept, as a tenant's sessions do once they wait for turns.
func TestCrowdEndsWhenItIsKept(t *testing.T) {
	onCrowd(t, func(t *testing.T, _ *toyShard, pool *Pool, conns []*Conn) {
		releaseAll(conns)
		for range crowdFor {
			conn, err := pool.GetKept(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			conn.Release()
		}
		other := get(t, pool)
		defer other.Release()
		if other.shared {
			t.Error("a lone connection is shared with a crowd that has left")
		}
	})
}

// TestLoneConnectionBesideAFullPool has more idle connections of a crowd than the pool's size, all newer than the lone one.
func TestLoneConnectionBesideAFullPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		n.start(t, "a:1")
		dialer := &mux.Dialer{Connect: n.dial}
		t.Cleanup(dialer.Wait)
		const size = 2 * crowdFrom
		pool := newTestClient(t, n, func(o *Options) { o.DialShared, o.ConnsMax = dialer.Dial, size }).Pool("a:1", "db")
		var kept []*Conn
		for range 2 * size {
			conn, err := pool.GetKept(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			kept = append(kept, conn)
		}
		releaseAll(kept)
		for range 3 {
			lone := get(t, pool)
			if lone.shared {
				t.Error("a lone connection is shared with the crowd")
			}
			lone.Release()
		}
		if open := pool.Status().Open; open > size {
			t.Errorf("%d connections are open", open)
		}
	})
}

// TestBurstIsACrowd has callers ask at once, so that no login ends before the last begins.
func TestBurstIsACrowd(t *testing.T) {
	for name, ask := range map[string]func(*Pool, context.Context) (*Conn, error){"Get": (*Pool).Get, "GetKept": (*Pool).GetKept} {
		synctest.Test(t, func(t *testing.T) {
			n := newNetwork()
			n.start(t, "a:1")
			dialer := &mux.Dialer{Connect: n.dial}
			t.Cleanup(dialer.Wait)
			const callers = 3 * crowdFrom
			var plain atomic.Int64
			begin := make(chan struct{})
			pool := newTestClient(t, n, func(o *Options) {
				o.DialShared, o.ConnsMax = dialer.Dial, callers
				o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
					plain.Add(1)
					<-begin
					return n.dial(ctx, addr)
				}
			}).Pool("a:1", "db")
			conns := make([]*Conn, callers)
			var all sync.WaitGroup
			for i := range conns {
				all.Go(func() {
					var err error
					if conns[i], err = ask(pool, t.Context()); err != nil {
						t.Error(err)
					}
				})
				synctest.Wait()
			}
			close(begin)
			all.Wait()
			if plain.Load() != crowdFrom {
				t.Errorf("%s: %d callers have dialled a connection of their own, want %d", name, plain.Load(), crowdFrom)
			}
			releaseAll(conns)
		})
	}
}
