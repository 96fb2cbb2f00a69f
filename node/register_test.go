package node

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/heliosdb/helios/consensus"
)

// serveMember starts a node as "helios server" does, and waits until it is ready or has ended. The
// node stops with the test, or by stop.
func serveMember(t *testing.T, o ServerOptions) (s *served, stop func(), err error) {
	t.Helper()
	o.Listen, o.Cluster, o.Database, o.LogLevel = "127.0.0.1:0", "helios", "heliosdb", "error"
	ready := &readyWriter{lines: make(chan string, 10)}
	o.Out = ready
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- Server(ctx, o) }()
	stop = func() {
		cancel()
		ended <- <-ended
	}
	t.Cleanup(stop)
	s = &served{t: t, data: o.DataDir}
	for {
		select {
		case line := <-ready.lines:
			if m := regexp.MustCompile(`ready on (\S+)`).FindStringSubmatch(line); m != nil {
				_, s.port, err = net.SplitHostPort(m[1])
				return s, stop, err
			}
		case err := <-ended:
			ended <- err
			return nil, stop, err
		case <-time.After(2 * time.Minute):
			t.Fatal("the node does not become ready")
		}
	}
}

// TestStartWithoutStore: the primary, which keeps the control store itself, is stopped, and then its
// standby is started again. It answers reads from its disk, and follows the primary when that is back.
// Proves S53.
func TestStartWithoutStore(t *testing.T) {
	t.Setenv("HELIOS_PASSWORD", "tested")
	dir, at := t.TempDir(), freeBlock(t, 4)
	primary := ServerOptions{Mode: "primary", NodeID: "a", DataDir: filepath.Join(dir, "a"), Native: fmt.Sprint("127.0.0.1:", at)}
	standby := ServerOptions{Mode: "standby", NodeID: "b", DataDir: filepath.Join(dir, "b"), Native: fmt.Sprint("127.0.0.1:", at+3), Primary: primary.Native}
	standby.SecretFile = filepath.Join(primary.DataDir, "cluster-secret")
	start := func(o ServerOptions) (*served, func()) {
		t.Helper()
		s, stop, err := serveMember(t, o)
		if err != nil {
			t.Fatalf("%s: %v", o.NodeID, err)
		}
		return s, stop
	}
	a, stopA := start(primary)
	b, stopB := start(standby)
	if _, err := a.connect("", "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)"); err != nil {
		t.Fatal(err)
	}
	holds := func(s *served, want string) {
		t.Helper()
		eventually(t, "rows of the standby", func() error {
			if got, err := s.connect("", "SELECT count(*) FROM t"); err != nil || got != want {
				return fmt.Errorf("%q, %w, want %q", got, err, want)
			}
			return nil
		})
	}
	holds(b, "1\n")
	stopA()
	stopB()
	b, _ = start(standby)
	holds(b, "1\n")
	a, _ = start(primary)
	if _, err := a.connect("", "INSERT INTO t VALUES (2)"); err != nil {
		t.Error(err)
	}
	holds(b, "2\n")
}

// TestJoinsLater: a node whose control store is away when it starts stands in the cluster map, where
// it is now, as soon as the store answers, also if it is still reached at its former address. A new node
// needs the store.
func TestJoinsLater(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.start("s1a", first, alone)
		p.start("s1b", alone)
		p.published("s1a", "s1b")
		former := p.nodes["s1b"].nativeAddr
		p.kill("s1b")
		o := p.options
		o.id, o.data, o.store, o.alone = "s1b", p.dirs["s1b"], p.store.Client("s1b"), true // still cut off
		var present atomic.Value
		present.Store(former)
		o.world.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if addr == former {
				addr = present.Load().(string)
			}
			return dial(ctx, addr)
		}
		b, err := startMember(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		p.nodes["s1b"] = b
		present.Store(b.nativeAddr)
		p.store.Cut("s1b", consensus.Connected)
		p.published("s1a", "s1b")
		eventually(t, "its new address in the map", func() error {
			if n, ok := nodeOf(p.nodes["s1a"].current.Load(), "s1b"); !ok || n.SQL != b.sqlAddr {
				return fmt.Errorf("it has %+v, want %s", n, b.sqlAddr)
			}
			return nil
		})
		p.store.Cut("new", consensus.CutOff)
		o.id, o.data, o.store = "new", t.TempDir(), p.store.Client("new")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if m, err := startMember(ctx, o); err == nil {
			m.stop()
			t.Error("a new node starts without the control store")
		}
	})
}
