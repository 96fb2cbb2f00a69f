package ha_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/wal"
)

// Writers write while the primary of a pair is killed: what was answered is on
// the promoted standby, and on the old primary once it has come back. Proves S2, S13.
func TestPairFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, pairRules(ha.SemiSync), "a", "b")
		a := c.primary(0)
		c.state(a, "b", "streaming")
		acked := make(chan string, 10000)
		ctx, stop := context.WithCancel(t.Context())
		var writers sync.WaitGroup
		for w := range 8 {
			writers.Go(func() {
				for i := 0; ctx.Err() == nil; i++ {
					key := fmt.Sprintf("%d/%d", w, i)
					if err := a.put(ctx, key, "x"); err == nil {
						acked <- key
					} else if !errors.Is(err, ha.ErrUnknown) && !errors.Is(err, ha.ErrNotPrimary) && !errors.Is(err, wal.ErrClosed) {
						t.Errorf("put: %v", err)
					}
					time.Sleep(time.Millisecond)
				}
			})
		}
		time.Sleep(300 * time.Millisecond)
		term, committed := a.node.Term(), a.node.LSNManager().Committed()
		c.crash("a")
		stop()
		writers.Wait()
		close(acked)
		killed := time.Now()
		b := c.primary(term)
		if b.name != "b" {
			t.Fatalf("%s serves", b.name)
		}
		if took := time.Since(killed); took > 15*time.Second {
			t.Errorf("failover took %v, want at most 15 s", took)
		}
		rows, n := b.shard.snapshot(), 0
		for key := range acked {
			n++
			if rows[key] != "x" {
				t.Errorf("%s was answered and is gone", key)
			}
		}
		if n == 0 {
			t.Fatal("nothing was written")
		}
		if err := b.put(t.Context(), "after", "1"); err != nil {
			t.Fatal(err)
		}
		c.start("a")
		c.state(b, "a", "streaming")
		for _, m := range []*member{b, c.nodes["a"]} {
			if got := m.node.LSNManager().Current(); got < committed {
				t.Errorf("%s is at %v, it was committed up to %v", m.name, got, committed)
			}
		}
		if err := b.put(t.Context(), "both", "1"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if got, want := c.nodes["a"].shard.snapshot(), b.shard.snapshot(); !maps.Equal(got, want) {
			t.Errorf("the old primary has %d rows, the new one %d", len(got), len(want))
		}
		t.Logf("%d writes answered before the crash", n)
	})
}

// With its standby gone a sync primary never answers, a semi-sync one goes on
// after a while. Proves S16.
func TestPairStandbyGone(t *testing.T) {
	for mode, answers := range map[ha.Mode]bool{ha.Sync: false, ha.SemiSync: true} {
		t.Run(string(mode), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, pairRules(mode), "a", "b")
				a := c.primary(0)
				c.state(a, "b", "streaming")
				c.crash("b")
				ctx, stop := context.WithTimeout(t.Context(), time.Minute)
				defer stop()
				began := time.Now()
				err := a.put(ctx, "k", "v")
				if answered := err == nil; answered != answers {
					t.Fatalf("got %v after %v", err, time.Since(began))
				}
				if err != nil && !errors.Is(err, ha.ErrUnknown) {
					t.Errorf("got %v, want ErrUnknown", err)
				}
				if got, want := a.node.Status().Degraded, answers; got != want {
					t.Errorf("degraded: got %v, want %v", got, want)
				}
				c.store.Cut("a", consensus.CutOff) // which cannot publish a standby now
				c.start("b")
				if answers {
					c.state(a, "b", "synced")
				}
				c.store.Cut("a", consensus.Connected)
				c.state(a, "b", "streaming")
			})
		})
	}
}

// When a primary has levelled its standbys, they show all that it answered.
func TestPairLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, pairRules(ha.SemiSync), "a", "b")
		a := c.primary(0)
		c.state(a, "b", "streaming")
		for i := range 100 {
			key := fmt.Sprint(i)
			if err := a.put(t.Context(), key, "v"); err != nil {
				t.Fatal(err)
			}
			if err := a.node.Level(t.Context(), time.Second); err != nil {
				t.Fatal(err)
			}
			if c.nodes["b"].shard.snapshot()[key] != "v" {
				t.Fatalf("the standby does not show write %d", i)
			}
		}
	})
}

// The role moves to the standby and back while writers write: no write fails
// but those that meet the closed door, and none is lost. Proves S12.
func TestPairSwitchover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, pairRules(ha.SemiSync), "a", "b")
		from := c.primary(0)
		told := make(chan ha.Failover, 10)
		c.nodes["b"].node.FailoverWatcher().OnFailover(func(f ha.Failover) { told <- f })
		for round := range 4 {
			to := "b"
			if from.name == "b" {
				to = "a"
			}
			c.state(from, to, "streaming")
			if err := from.put(t.Context(), fmt.Sprint(round), "v"); err != nil {
				t.Fatal(err)
			}
			term, began := from.node.Term(), time.Now()
			if err := from.node.Switchover(t.Context(), to); err != nil {
				t.Fatal(err)
			}
			from = c.primary(term)
			if took := time.Since(began); from.name != to || took > time.Second {
				t.Errorf("round %d: %s serves after %v", round, from.name, took)
			}
			if got := len(from.shard.snapshot()); got != round+1 {
				t.Errorf("round %d: %d rows", round, got)
			}
		}
		synctest.Wait()
		var events []ha.Failover
		for range len(told) {
			events = append(events, <-told)
		}
		if len(events) != 4 || events[0].Old != "a" || events[0].New != "b" || !events[0].Planned || events[0].LSN == 0 {
			t.Errorf("failovers seen: %+v", events)
		}
		if err := from.node.Switchover(t.Context(), "nobody"); err == nil {
			t.Error("a switchover to nobody succeeded")
		}
		if err := from.node.Switchover(t.Context(), from.name); err == nil || err.Error() != "ha: "+from.name+" is the primary already" {
			t.Errorf("a switchover to the primary: %v", err)
		}
	})
}

// An order that comes while a switchover is under way leaves that alone: it is refused, or has the
// same outcome if it is the same order.
func TestPairSecondOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, pairRules(ha.SemiSync), "a", "b", "c")
		a := c.primary(0)
		c.state(a, "b", "streaming")
		c.state(a, "c", "streaming")
		a.shard.busy.Add(1)
		first, same := make(chan error, 1), make(chan error, 1)
		go func() { first <- a.node.Switchover(t.Context(), "b") }()
		synctest.Wait()
		time.Sleep(time.Second)
		go func() { same <- a.node.Switchover(t.Context(), "b") }()
		synctest.Wait()
		for name, err := range map[string]error{
			"a switchover to another node": a.node.Switchover(t.Context(), "c"),
			"a promotion":                  a.node.Promote(t.Context(), false),
		} {
			if refused := (*ha.Refusal)(nil); !errors.As(err, &refused) {
				t.Errorf("%s: %v, want a refusal", name, err)
			}
		}
		a.shard.busy.Done()
		if err := <-first; err != nil {
			t.Errorf("the first order: %v", err)
		}
		if err := <-same; err != nil {
			t.Errorf("the same order again: %v", err)
		}
		if now := c.primary(a.node.Term() - 1); now.name != "b" {
			t.Errorf("%s is primary", now.name)
		}
	})
}

// A standby that was away until the log was given up copies the primary, and so
// does one whose rows must be undone.
func TestPairBaseCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, pairRules(ha.SemiSync), "a", "b")
		a := c.primary(0)
		c.state(a, "b", "streaming")
		c.crash("b")
		releaseLog(t, a)
		c.start("b")
		c.state(a, "b", "streaming")
		time.Sleep(time.Second)
		if got, want := c.nodes["b"].shard.snapshot(), a.shard.snapshot(); !maps.Equal(got, want) {
			t.Errorf("got %d rows, want %d", len(got), len(want))
		}
		if !strings.Contains(c.nodes["b"].out.String(), "taking a base backup") {
			t.Error("no base copy was made")
		}
		// b restarts on its copy.
		c.crash("b")
		c.start("b")
		c.state(a, "b", "streaming")
	})
}

// An order with allow-loss promotes a standby that lacks answered writes; the
// old primary gives them up and copies.
func TestPairAllowLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, pairRules(ha.SemiSync), "a", "b")
		a := c.primary(0)
		c.state(a, "b", "streaming")
		c.crash("b")
		if err := a.put(t.Context(), "lost", "v"); err != nil {
			t.Fatal(err)
		}
		term := a.node.Term()
		c.crash("a")
		c.start("b")
		b := c.nodes["b"]
		time.Sleep(20 * time.Second)
		if err := b.node.Promote(t.Context(), false); err == nil {
			t.Fatal("promoted without its answered writes")
		}
		if err := b.node.Promote(t.Context(), true); err != nil {
			t.Fatal(err)
		}
		c.primary(term)
		b.shard.mu.Lock()
		if !b.shard.mu.lossy {
			t.Error("the term's record does not say that writes may be missing")
		}
		b.shard.mu.Unlock()
		c.start("a")
		c.state(b, "a", "streaming")
		time.Sleep(time.Second)
		if got := c.nodes["a"].shard.snapshot()["lost"]; got != "" {
			t.Errorf("the old primary still has %q", got)
		}
		if got := c.nodes["a"].shard.mu.lost; !slices.Equal(got, []string{"lost=v"}) {
			t.Errorf("put aside was %q, want what the failover took back", got)
		}
	})
}

// TestCutWhileApplying: a primary that comes back applies what it had noted as committed, and its
// successor tells it to cut some of that. It applies none of what was cut, and nothing that takes
// its place before that is committed.
func TestCutWhileApplying(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, pairRules(ha.SemiSync), "a", "b")
		a := c.primary(0)
		c.state(a, "b", "streaming")
		for i := range 100 {
			if err := a.put(t.Context(), fmt.Sprint("kept", i), "v"); err != nil {
				t.Fatal(err)
			}
		}
		c.crash("b")
		for i := range 1000 {
			if err := a.put(t.Context(), fmt.Sprint("lost", i), "v"); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Second) // until it has noted that
		term := a.node.Term()
		c.crash("a")
		c.start("b")
		time.Sleep(20 * time.Second)
		b := c.nodes["b"]
		if err := b.node.Promote(t.Context(), true); err != nil {
			t.Fatal(err)
		}
		c.primary(term)
		a.pace = 20 * time.Millisecond
		c.rules.Mode, c.rules.Decrees = ha.Sync, true // so that a alone commits nothing
		c.start("a")
		c.state(b, "a", "streaming")
		time.Sleep(10 * time.Second)
		c.crash("b")
		time.Sleep(time.Minute)
		if applied, committed := a.shard.Applied(), a.node.LSNManager().Committed(); a.node.Term() <= term+1 || applied > committed {
			t.Errorf("in term %d it applied up to %v, committed up to %v", a.node.Term(), applied, committed)
		}
		c.start("b")
		c.state(a, "b", "streaming")
		time.Sleep(time.Second)
		if got, want := a.shard.snapshot(), b.shard.snapshot(); !maps.Equal(got, want) {
			t.Errorf("the old primary has %d rows, the new one %d", len(got), len(want))
		}
	})
}

// The store is gone: the primary goes on as long as its standby confirms it,
// then stops before its last confirmation runs out, and is back with the store. Proves S93.
func TestPairStoreGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, pairRules(ha.SemiSync), "a", "b")
		a := c.primary(0)
		c.state(a, "b", "streaming")
		c.store.Cut("a", consensus.CutOff)
		c.store.Cut("b", consensus.CutOff)
		time.Sleep(time.Minute)
		if err := a.put(t.Context(), "confirmed", "v"); err != nil {
			t.Errorf("confirmed by its standby: %v", err)
		}
		if term := a.node.Term(); term != 1 {
			t.Errorf("got term %d, want 1", term)
		}
		c.crash("b")
		time.Sleep(8 * time.Second)
		if a.node.LeaseValid() || a.node.SplitBrainProtector().Check() == nil {
			t.Error("serves without a lease")
		}
		if err := a.put(t.Context(), "k", "v"); err == nil {
			t.Error("a write was answered without a lease")
		}
		c.store.Cut("a", consensus.Connected)
		c.store.Cut("b", consensus.Connected)
		if m := c.primary(1); m.put(t.Context(), "k", "v") != nil {
			t.Error("no write after the store came back")
		}
	})
}

// A node of another cluster or shard is refused. Proves F26.
func TestCrossWired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, pairRules(ha.SemiSync), "a")
		c.primary(0)
		conn := c.client("a")
		defer conn.Close()
		checkRefused(t, conn)
	})
}

// client is a connection to a node from outside.
func (c *cluster) client(to string) *grpc.ClientConn {
	c.t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+to+":5433", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, to string) (net.Conn, error) { return c.dial(ctx, "x", to) }))
	if err != nil {
		c.t.Fatal(err)
	}
	return conn
}

func TestLeaseDocument(t *testing.T) {
	// What routers read of a lease must stay where they look for it.
	doc, err := json.Marshal(ha.Lease{Term: 3, Holder: "a"})
	if err != nil {
		t.Fatal(err)
	}
	var holder consensus.Holder
	if err := json.Unmarshal(doc, &holder); err != nil || holder != (consensus.Holder{Term: 3, Node: "a"}) {
		t.Errorf("got %+v, %v", holder, err)
	}
}

// TestRestartedAlone: a standby that lost what it had applied, but not its log, shows it again
// after its start, though its primary is gone and no commit ever waited for a standby.
func TestRestartedAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rules := pairRules(ha.Async)
		rules.Auto = false
		c := newCluster(t, rules, "a", "b")
		a := c.primary(0)
		c.state(a, "b", "streaming")
		if err := a.put(t.Context(), "k", "v"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(rules.Profile.TTL)
		c.crash("a")
		c.crash("b")
		b := c.nodes["b"]
		b.disk = saved{rows: map[string]string{}}
		c.start("b")
		time.Sleep(time.Second)
		if got := b.shard.snapshot()["k"]; got != "v" {
			t.Errorf("the standby shows %q, want what its primary had told it was committed", got)
		}
		time.Sleep(2 * rules.Profile.TTL)
		var refused *ha.Refusal
		if err := b.node.Promote(t.Context(), false); !errors.As(err, &refused) || refused.Reason != ha.MayLoseWrites {
			t.Errorf("promote: %v, want that writes may be lost", err)
		}
		if err := b.node.Promote(t.Context(), true); err != nil {
			t.Errorf("promote and allow it: %v", err)
		}
	})
}

// TestCopyFromHungPrimary: a standby copies a primary that sends no more. It copies its successor
// when there is one, and else tries again after a while.
func TestCopyFromHungPrimary(t *testing.T) {
	for _, replaced := range []bool{true, false} {
		t.Run(fmt.Sprintf("replaced=%v", replaced), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, pairRules(ha.SemiSync), "a", "b", "c")
				a := c.primary(0)
				c.state(a, "b", "streaming")
				c.state(a, "c", "streaming")
				c.crash("c")
				releaseLog(t, a)
				a.shard.hung.Store(true)
				c.start("c")
				time.Sleep(5 * time.Second)
				if got := a.node.BaseCopies(); len(got) != 1 || got[0].State != "copying" {
					t.Fatalf("copies: %+v", got)
				}
				c.state(a, "c", "copying")
				from := a
				if replaced {
					if err := a.node.Switchover(t.Context(), "b"); err != nil {
						t.Fatal(err)
					}
					from = c.primary(1)
				} else {
					a.shard.hung.Store(false)
				}
				c.state(from, "c", "streaming")
			})
		})
	}
}

// TestCopyHalfway: something fails when a base copy is on disk already. The node stops, and goes on
// with the copy after its next start.
func TestCopyHalfway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, pairRules(ha.SemiSync), "a", "b")
		a := c.primary(0)
		c.state(a, "b", "streaming")
		c.crash("b")
		releaseLog(t, a)
		b := c.nodes["b"]
		b.torn = true
		c.start("b")
		time.Sleep(10 * time.Second)
		c.crash("b")
		if !errors.Is(b.ran, ha.ErrHalfway) {
			t.Fatalf("it ended with %v", b.ran)
		}
		b.torn = false
		c.start("b")
		c.state(a, "b", "streaming")
		time.Sleep(time.Second)
		if got, want := b.shard.snapshot(), a.shard.snapshot(); !maps.Equal(got, want) {
			t.Errorf("got %d rows, want %d", len(got), len(want))
		}
	})
}

// releaseLog writes so much at a primary that it can give up the beginning of its log, and does.
func releaseLog(t *testing.T, m *member) {
	t.Helper()
	for i := range 3000 {
		if err := m.put(t.Context(), fmt.Sprint(i), strings.Repeat("v", 50)); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(time.Second) // until all is applied
	if err := m.log.Release(m.shard.Applied()); err != nil {
		t.Fatal(err)
	}
	if m.log.Start() == 0 {
		t.Fatal("nothing was released")
	}
}
