package node

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// TestPausedNode: the process of a standby stands still, right after it was asked how it is. Two
// checks later no read of the proxy goes there, and one that waits for it is cut off. Proves S88.
func TestPausedNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		asked := map[string]int{} // reads, by address
		f := &front{ctx: ctx, log: slog.New(slog.DiscardHandler), o: frontOptions{hold: time.Minute, secret: "secret"}}
		f.o.world.Dial = func(_ context.Context, addr string) (net.Conn, error) {
			asked[addr]++
			conn, _ := net.Pipe() // nobody answers
			return conn, nil
		}
		f.current.take(trioMap(t))
		v, err := newFleet(f, remote.Options{})
		if err != nil {
			t.Fatal(err)
		}
		var paused atomic.Bool
		v.ask = func(ctx context.Context, n cluster.Node) error {
			if n.ID == "s1b" && paused.Load() {
				<-ctx.Done()
			}
			return ctx.Err()
		}
		f.threads.Go(v.run)
		read := func() (atPaused int) {
			before := asked["s1b:5432"]
			for range 12 {
				brief, cancel := context.WithTimeout(ctx, time.Millisecond)
				if _, err := v.reads.shards.Get(brief, 1, remote.Any); err == nil {
					t.Error("a node answered")
				}
				cancel()
			}
			return asked["s1b:5432"] - before
		}
		synctest.Wait()
		if n := read(); n != 4 {
			t.Errorf("%d of 12 reads go to one of three nodes, want 4", n)
		}
		waiting, err := v.wires.connect(ctx, "s1b:5432")
		if err != nil {
			t.Fatal(err)
		}
		paused.Store(true)
		time.Sleep(2 * (checkEvery + checkLimit))
		if n := read(); n != 0 {
			t.Errorf("after two checks %d of 12 reads go to the paused node", n)
		}
		if _, err := waiting.Read(make([]byte, 1)); err == nil {
			t.Error("the paused node answered")
		}
		paused.Store(false)
		time.Sleep(2 * (checkEvery + checkLimit))
		if n := read(); n != 4 {
			t.Errorf("when it goes on it gets %d of 12 reads, want 4", n)
		}
		stop()
		f.threads.Wait()
		v.reads.close()
	})
}

// TestBusyNode: a standby that falls behind, or misses one check, gives the rest of the rows that
// somebody reads there. When it misses more, those go on who hear from it, and only as long as they do.
func TestBusyNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		f := &front{ctx: ctx, log: slog.New(slog.DiscardHandler), o: frontOptions{hold: time.Minute, secret: "secret"}}
		nodeEnds := make(chan net.Conn, 3)
		f.o.world.Dial = func(context.Context, string) (net.Conn, error) {
			conn, end := net.Pipe()
			nodeEnds <- end
			return conn, nil
		}
		f.current.take(trioMap(t))
		v, err := newFleet(f, remote.Options{})
		if err != nil {
			t.Fatal(err)
		}
		var behind, silent atomic.Bool
		v.ask = func(ctx context.Context, n cluster.Node) error {
			switch {
			case n.ID != "s1b":
			case silent.Load():
				<-ctx.Done()
				return ctx.Err()
			case behind.Load():
				return unfit{admin.Behind, "it is 11s behind"}
			}
			return nil
		}
		f.threads.Go(v.run)
		read := func() (end net.Conn, over *atomic.Bool) {
			conn, err := v.wires.connect(ctx, "s1b:5432")
			if err != nil {
				t.Fatal(err)
			}
			return <-nodeEnds, f.drains(conn)
		}
		talking, talkOver := read()
		quiet, quietOver := read()
		late, lateOver := read()
		time.Sleep(50 * time.Millisecond) // nothing changes at the very moment of a check
		for _, x := range []struct {
			what           string
			behind, silent bool
			wait           time.Duration
			over           bool
		}{
			{"behind", true, false, time.Minute, false},
			{"silent for one check", false, true, checkEvery + checkLimit, false},
			{"up", false, false, time.Minute, false},
			{"silent", false, true, 4 * (checkEvery + checkLimit), true},
		} {
			behind.Store(x.behind)
			silent.Store(x.silent)
			for i := range x.wait / (100 * time.Millisecond) {
				time.Sleep(100 * time.Millisecond)
				if x.over && i == 10 { // the first check is missed already
					late.Write([]byte("its last row")) //nolint:errcheck // seen below
				}
				if _, err := talking.Write([]byte("row")); err != nil {
					t.Fatalf("%s: a read that gets rows is cut off", x.what)
				}
			}
			if talkOver.Load() || quietOver.Load() != x.over {
				t.Errorf("%s: the read that waits is over: %v, want %v", x.what, quietOver.Load(), x.over)
			}
			if lateOver.Load() != x.over {
				t.Errorf("%s: the read that got a row late is over: %v, want %v", x.what, lateOver.Load(), x.over)
			}
			if x.silent && v.up("s1b") {
				t.Errorf("%s: new reads go there", x.what)
			}
		}
		talking.Close()
		quiet.Close()
		late.Close()
		stop()
		f.threads.Wait()
		v.reads.close()
	})
}

// drains reads from a connection until it ends.
func (f *front) drains(conn net.Conn) (over *atomic.Bool) {
	over = new(atomic.Bool)
	f.threads.Go(func() {
		io.Copy(io.Discard, conn) //nolint:errcheck // it ends with the connection
		over.Store(true)
	})
	return over
}

// TestPausedPrimary: a write that went to a primary whose process then stands still waits no longer
// than for one that is gone. One that refuses to answer is there.
func TestPausedPrimary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		var w wires
		w.dialer.Connect = func(context.Context, string) (net.Conn, error) {
			conn, _ := net.Pipe() // nobody answers
			return conn, nil
		}
		const hold = time.Minute
		var paused atomic.Bool
		var all sync.WaitGroup
		all.Go(func() {
			w.guard(ctx, func(ctx context.Context, _ string) error {
				if !paused.Load() {
					return types.Errorf("53300", "sorry: %w", &pgconn.PgError{Code: "53300"})
				}
				<-ctx.Done()
				return ctx.Err()
			}, hold)
		})
		write, err := w.connect(ctx, "s1a:5432")
		if err != nil {
			t.Fatal(err)
		}
		var over atomic.Bool
		all.Go(func() {
			write.Read(make([]byte, 1)) //nolint:errcheck // nothing comes but its end
			over.Store(true)
		})
		for _, x := range []struct {
			paused bool
			wait   time.Duration
			over   bool
		}{{false, time.Hour, false}, {true, hold / 2, false}, {false, hold, false}, {true, hold - time.Second, false}, {true, 10 * time.Second, true}} {
			paused.Store(x.paused)
			time.Sleep(x.wait)
			if over.Load() != x.over {
				t.Errorf("paused %v for %v: the write is over: %v", x.paused, x.wait, !x.over)
			}
		}
		write.Close()
		stop()
		all.Wait()
	})
}

// trioMap is a shard of three nodes, s1a its primary.
func trioMap(t *testing.T) *cluster.Map {
	t.Helper()
	s := cluster.Shard{ID: 1, Weight: 100, Primary: "s1a", Term: 1}
	for _, id := range []string{"s1a", "s1b", "s1c"} {
		s.Nodes = append(s.Nodes, cluster.Node{ID: id, Role: cluster.Standby, SQL: id + ":5432"})
	}
	s.Nodes[0].Role = cluster.Primary
	m, err := cluster.New("test", []cluster.Shard{s}, []cluster.ShardID{1})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// TestProxyHealth: a standby behind a standby is up, though reads do not go there; without any node
// that answers a proxy is not ready. Proves S91.
func TestProxyHealth(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.auto = false
		p.start("s1a", first, alone)
		p.start("s1b", alone)
		p.start("s1c", alone, func(o *memberOptions) { o.upstream, o.class = "s1b", ha.Async })
		p.proxied(time.Second)
		client := http.Client{Transport: &http.Transport{DialContext: dialNetwork, DisableKeepAlives: true}}
		says := func(path string, wants ...string) {
			t.Helper()
			eventually(t, path, func() error {
				answer, err := client.Get("http://" + p.front.web.addr + path)
				if err != nil {
					return err
				}
				defer answer.Body.Close()
				body, err := io.ReadAll(answer.Body)
				for _, want := range append(wants, "") {
					if text := answer.Status + " " + string(body); err != nil || !strings.Contains(text, want) {
						return fmt.Errorf("want %q, %v: %s", want, err, text)
					}
				}
				return nil
			})
		}
		says("/health", `"status": "healthy"`)
		says("/metrics", `helios_node_up{node="s1c"} 1`)
		says("/ready", "200 OK")
		if p.front.fleet.up("s1c") {
			t.Error("reads go to a standby that does not know how far the primary is")
		}
		p.kill("s1a")
		says("/health", `"status": "no_primary"`)
		says("/ready", "200 OK")
		says("/ready?role=primary", "503", "s1a")
		p.kill("s1b")
		p.kill("s1c")
		says("/ready", "503", "no node of shard 1")
	})
}
