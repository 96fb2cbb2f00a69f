package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/net/auth"
)

// TestCancelAtAnotherRouter: a cancel request that a balancer takes to another router than its
// session's ends the query all the same.
func TestCancelAtAnotherRouter(t *testing.T) {
	t.Run("loopback", func(t *testing.T) { cancelElsewhere(t, newPair(t)) })
	t.Run("network", func(t *testing.T) {
		p := newPair(t)
		var err error
		if p.options.world.Trust, err = auth.NewTrust(p.options.secret, auth.RouterRole, "test", time.Now()); err != nil {
			t.Fatal(err)
		}
		cancelElsewhere(t, p)
	})
}

func cancelElsewhere(t *testing.T, p *pair) {
	p.start("a", first)
	c := p.route().PgConn()
	other, err := startFront(t.Context(), frontOptions{
		world: p.options.world, id: "other", listen: "127.0.0.1:0", store: p.store.Client("other"),
		secret: p.options.secret, limits: cluster.DefaultLimits,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer other.stop()
	expectSelected(t, p.connect(other.addr), fmt.Sprintf("SELECT state FROM pg_stat_activity WHERE pid = %d", c.PID()), "idle")
	started := time.Now()
	ended := make(chan error, 1)
	go func() {
		_, err := c.Exec(t.Context(), "SELECT pg_sleep(10)").ReadAll()
		ended <- err
	}()
	for {
		cancel(t, other.addr, &pgproto3.CancelRequest{ProcessID: c.PID(), SecretKey: c.SecretKey()})
		select {
		case err := <-ended:
			var e *pgconn.PgError
			if !errors.As(err, &e) || e.Code != "57014" {
				t.Errorf("after %s the query ends with %v", time.Since(started), err)
			}
			return
		case <-time.After(50 * time.Millisecond): // it may not have begun yet
		}
	}
}

func cancel(t *testing.T, addr string, request *pgproto3.CancelRequest) {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	message, err := request.Encode(nil)
	if err == nil {
		_, err = conn.Write(message)
	}
	if err == nil {
		_, err = conn.Read(make([]byte, 1))
	}
	if err != io.EOF {
		t.Fatal(err)
	}
}

// countingStore counts what is read.
type countingStore struct {
	consensus.Store
	reads int
}

func (s *countingStore) Get(ctx context.Context, key string) (consensus.Item, error) {
	s.reads++
	return s.Store.Get(ctx, key)
}

// TestCancelForNobody: who sends cancel requests for routers that are not there has neither the
// control store read nor the network used each time.
func TestCancelForNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, dials := &countingStore{Store: consensus.NewFake().Client("router")}, 0
		f := &front{log: slog.New(slog.DiscardHandler), o: frontOptions{store: store}}
		f.o.world.Dial = func(context.Context, string) (net.Conn, error) { dials++; return nil, io.EOF }
		_, err := consensus.RouterAddress(store, 8).Update(t.Context(), func(addr *string) error { *addr = "gone:5432"; return nil })
		if err != nil {
			t.Fatal(err)
		}
		for round := range 2 {
			store.reads, dials = 0, 0
			for range 100 {
				if f.forwardCancel(t.Context(), 7, 1, 1) || f.forwardCancel(t.Context(), 8, 1, 1) {
					t.Fatal("somebody was reached")
				}
			}
			if store.reads != 2 || dials != 1 {
				t.Errorf("round %d: %d reads and %d dials, want 2 and 1", round, store.reads, dials)
			}
			time.Sleep(routersKnown)
		}
	})
}

func TestRouterAddressIsRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := consensus.NewFake().Client("router")
		f := &front{ctx: t.Context(), number: 7, addr: "127.0.0.1:5432", log: slog.New(slog.DiscardHandler), o: frontOptions{store: store}}
		go f.keepNumber()
		time.Sleep(announceEvery + time.Second)
		if got, _, err := consensus.RouterAddress(store, 7).Load(t.Context()); got != f.addr || err != nil {
			t.Errorf("the address is %q, %v", got, err)
		}
	})
}
