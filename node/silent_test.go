package node

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// silence has connections say nothing from some moment on, as those to a machine that is gone:
// no answer comes, nor does an end.
type silence struct {
	since chan struct{} // closed when it begins
}

type silentConn struct {
	net.Conn
	s      *silence
	closed chan struct{}
	once   sync.Once
}

func (s *silence) dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	select {
	case <-s.since:
		return conn, nil // to those that are there
	default:
		return &silentConn{Conn: conn, s: s, closed: make(chan struct{})}, nil
	}
}

func (c *silentConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	select {
	case <-c.s.since:
		<-c.closed
		return 0, net.ErrClosed
	default:
		return n, err
	}
}

func (c *silentConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// TestSilentPrimary: a write that went to a primary whose machine then vanished does not wait
// for it for ever, but hears from the next one what became of it.
func TestSilentPrimary(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.start("s1a", first)
		p.start("s1b")
		s := &silence{since: make(chan struct{})}
		p.dial = s.dial
		conn := p.route()
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
		eventually(t, "a published standby", func() error {
			if len(p.nodes["s1a"].ha.Lease().Members) == 0 {
				return errBehind
			}
			return nil
		})
		mustExec(t, conn, "INSERT INTO t VALUES (1)")
		close(s.since)
		written := make(chan error, 1)
		go func() {
			_, err := conn.Exec(context.Background(), "INSERT INTO t VALUES (2)")
			written <- err
		}()
		time.Sleep(100 * time.Millisecond) // on its way
		p.kill("s1a")
		select {
		case err := <-written:
			if err != nil {
				t.Error(err)
			}
		case <-time.After(30 * time.Second):
			t.Error("the write still waits for the old primary")
			p.front.wires.cut(p.front.current.Load().Shards[0].Nodes[0].SQL)
			<-written
		}
		if n := count(t, conn, "SELECT count(*) FROM t"); n != 2 {
			t.Errorf("%d rows, want 2", n)
		}
	})
}

// expiringConn gives a silentConn the deadlines by which a canceled call ends.
type expiringConn struct{ net.Conn }

func (c expiringConn) SetReadDeadline(at time.Time) error { return c.SetDeadline(at) }

func (c expiringConn) SetDeadline(at time.Time) error {
	if !at.IsZero() {
		time.AfterFunc(time.Until(at), func() { c.Close() })
	}
	return nil
}

// TestSilentPeer: a shard that asks a primary whose machine has vanished gets the next one's answer.
func TestSilentPeer(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.start("s1a", first, alone)
		b := p.start("s1b", alone)
		p.published("s1a", "s1b")
		s := &silence{since: make(chan struct{})}
		peers, err := newPeers(World{Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := s.dial(ctx, addr)
			if err != nil {
				return nil, err
			}
			return expiringConn{conn}, nil
		}}, p.options.secret, &b.current)
		if err != nil {
			t.Fatal(err)
		}
		defer peers.close()
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		if _, err := peers.PushClock(ctx, 1, 0); err != nil {
			t.Fatal(err)
		}
		close(s.since)
		answered := make(chan error, 1)
		go func() {
			_, err := peers.PushClock(ctx, 1, 0)
			answered <- err
		}()
		time.Sleep(100 * time.Millisecond) // on its way
		p.kill("s1a")
		if err := <-answered; err != nil {
			t.Error(err)
		}
	})
}

// pause has connections carry nothing while a process stands still that has others in its port's
// queue.
type pause struct{ on atomic.Bool }

func (z *pause) dial(ctx context.Context, addr string) (net.Conn, error) {
	far, err := dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	near, mid := net.Pipe()
	carry := func(to, from net.Conn) {
		defer to.Close()
		defer from.Close()
		for b := make([]byte, 1<<16); ; {
			n, err := from.Read(b)
			for err == nil && z.on.Load() {
				time.Sleep(10 * time.Millisecond)
			}
			if err == nil {
				_, err = to.Write(b[:n])
			}
			if err != nil {
				return
			}
		}
	}
	go carry(far, mid)
	go carry(mid, far)
	return near, nil
}

// TestHungPrimary: a write that a primary has got, which then hangs while nobody takes over, ends
// through a router and through a standby, too, as soon as it has waited for a primary that is gone.
func TestHungPrimary(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.auto = false
		p.options.hold = 2 * time.Second
		a := p.start("s1a", first, alone)
		direct := p.connect(a.sqlAddr)
		mustExec(t, direct, "CREATE TABLE t (id int PRIMARY KEY, n int)")
		mustExec(t, direct, "INSERT INTO t VALUES (1, 0)")
		z := &pause{}
		p.options.world.Dial = z.dial
		b := p.start("s1b", alone)
		p.published("s1a", "s1b")
		router, _ := p.proxied(p.options.hold, func(o *frontOptions) { o.proxy = false })
		mustExec(t, direct, "BEGIN")
		mustExec(t, direct, "SELECT FROM t FOR UPDATE")
		var all sync.WaitGroup
		for name, conn := range map[string]*pgx.Conn{"router": router, "standby": p.connect(b.sqlAddr)} {
			all.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				defer cancel()
				if _, err := conn.Exec(ctx, "UPDATE t SET n = n + 1"); codeOf(err) != "40003" {
					t.Errorf("%s: %v, want 40003", name, err)
				}
			})
		}
		eventually(t, "two writes that wait", func() error {
			if n := count(t, direct, "SELECT count(*) FROM pg_locks WHERE NOT granted"); n != 2 {
				return fmt.Errorf("%d wait", n)
			}
			return nil
		})
		z.on.Store(true)
		all.Wait()
		z.on.Store(false)
	})
}
