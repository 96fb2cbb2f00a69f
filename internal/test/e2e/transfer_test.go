//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// TestTransfers moves money over shards and wants the same sum in every snapshot.
func TestTransfers(t *testing.T) {
	t.Parallel()
	c := start(t)
	conn := connect(t, c.url)
	b := newBank(t, conn, 60)
	moves, reads := newLoad(t), newLoad(t)
	began := time.Now()
	for range 8 {
		moves.client(c.url, b.transfer)
	}
	for range 2 {
		reads.client(c.url, b.sum)
	}
	time.Sleep(8 * time.Second)
	eventually(t, time.Minute, "100 transfers and 20 sums", func() (bool, string) {
		transfers, sums := moves.done.Load(), reads.done.Load()
		return transfers >= 100 && sums >= 20, fmt.Sprintf("only %d and %d; %s, %s", transfers, sums, moves.failures(), reads.failures())
	})
	moves.stop()
	reads.stop()
	seconds := time.Since(began).Seconds()
	moves.check()
	reads.check()
	b.audit(t, conn)
	t.Logf("transfers=%d per_second=%.0f %s; sums=%d per_second=%.0f %s", moves.done.Load(), float64(moves.done.Load())/seconds,
		moves.failures(), reads.done.Load(), float64(reads.done.Load())/seconds, reads.failures())
}

// undecidedLimit is how long a dead router may leave a prepared transaction undecided.
const undecidedLimit = 10 * time.Second

// TestCoordinatorKilled kills the router in the middle of commits over shards, until a kill
// left prepared transactions behind; each time all of them must be decided.
func TestCoordinatorKilled(t *testing.T) {
	t.Parallel()
	killCoordinator(t)
}

// BenchmarkCoordinatorKilled runs the test, and fails if a transaction stays undecided for more than undecidedLimit.
func BenchmarkCoordinatorKilled(b *testing.B) {
	var slowest time.Duration
	for b.Loop() {
		slowest = max(slowest, killCoordinator(b))
	}
	if b.ReportMetric(slowest.Seconds(), "undecided-s"); slowest > undecidedLimit {
		b.Errorf("a transaction was undecided for %v, more than %v", slowest, undecidedLimit)
	}
}

// killCoordinator returns the longest time from a kill until all transactions were decided.
func killCoordinator(t testing.TB) (slowest time.Duration) {
	c := start(t)
	b := newBank(t, connect(t, c.url), 60)
	left, rounds := 0, 0
	for left == 0 && rounds < 8 {
		rounds++
		l := newLoad(t)
		transferBothWays(t, l, c.url, b)
		c.do("kill", "router")
		stopped := make(chan struct{})
		go func() { l.stop(); close(stopped) }()
		shards := make([]*pgx.Conn, 3)
		for i := range shards {
			shards[i] = connect(t, c.nodeURL(i+1, "a"))
		}
		prepared := func() (n int) {
			for _, shard := range shards {
				n += value[int](t, shard, "SELECT count(*) FROM pg_prepared_xacts")
			}
			return n
		}
		left += prepared()
		took := eventually(t, time.Minute, "decided transactions", func() (bool, string) {
			n := prepared()
			return n == 0, itoa(n) + " are prepared"
		})
		slowest = max(slowest, took)
		<-stopped
		c.startRouter()
		b.audit(t, connect(t, c.url))
	}
	if left == 0 {
		t.Errorf("%d killed routers left nothing prepared: the test does not reach what it is about", rounds)
	}
	t.Logf("kills=%d left_prepared=%d decided_after_ms=%d transfers=%d", rounds, left, slowest.Milliseconds(), b.moved.count())
	return slowest
}

// TestRouterAndPrimaryKilled kills the router together with a primary. The other shards must then decide
// each transaction with a successor that has only the log: none that was acknowledged is lost, and none is half done.
func TestRouterAndPrimaryKilled(t *testing.T) {
	t.Parallel()
	c := start(t)
	b := newBank(t, connect(t, c.url), 60)
	l := newLoad(t)
	transferBothWays(t, l, c.url, b)
	c.do("kill", "s2a")
	c.do("kill", "router")
	l.stop()
	c.startRouter()
	for _, url := range []string{c.nodeURL(1, "a"), c.nodeURL(2, "b"), c.nodeURL(3, "a")} {
		shard := connect(t, url)
		eventually(t, 2*pauseLimit+undecidedLimit, "decided transactions", func() (bool, string) {
			var n int
			err := shard.QueryRow(t.Context(), "SELECT count(*) FROM pg_prepared_xacts").Scan(&n)
			if err != nil { // a promotion ends the node's sessions
				shard = connect(t, url)
			}
			return err == nil && n == 0, itoa(n) + " are prepared " + errorText(err)
		})
	}
	b.audit(t, connect(t, c.url))
	c.do("start", "s2a")
	c.awaitStandbys()
}

// transferBothWays starts clients that use staged commits and others that use two phases, and returns
// when they are under way.
func transferBothWays(t testing.TB, l *load, url string, b *bank) {
	for range 4 {
		l.client(url, b.transfer)
		l.client(url+"?helios.staged_commit=off", b.transfer)
	}
	eventually(t, 30*time.Second, "transfers", func() (bool, string) { return l.done.Load() > 100, "too few" })
}

func (c *cluster) startRouter() {
	c.do("start", "router")
	eventually(c.t, 30*time.Second, "the router", func() (bool, string) {
		conn, err := pgx.Connect(c.t.Context(), c.url)
		if err != nil {
			return false, err.Error()
		}
		return true, errorText(conn.Close(context.Background()))
	})
}
