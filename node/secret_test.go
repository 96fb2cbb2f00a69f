package node

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/net/auth"
)

// ownSecret gives a node a cluster secret of its own.
func ownSecret(o *memberOptions) { o.secret = auth.NewPassword() }

// refused starts a node that must not start, and gives the reason.
func (p *pair) refused(id string, change ...func(*memberOptions)) error {
	p.t.Helper()
	o := p.options
	o.id, o.data, o.store = id, p.t.TempDir(), p.store.Client(id)
	for _, f := range change {
		f(&o)
	}
	ctx, cancel := context.WithTimeout(p.t.Context(), 30*time.Second)
	defer cancel()
	m, err := startMember(ctx, o)
	if err == nil {
		m.stop()
		p.t.Errorf("%s was not refused", id)
	}
	return err
}

// TestOtherSecret: processes with another cluster secret than the cluster's are refused when they
// start. All nodes can get another one while none of them runs.
func TestOtherSecret(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.start("s1a", first)
		p.start("s1b")
		mustExec(t, p.route(), "CREATE TABLE t (id int PRIMARY KEY)")
		p.published("s1a", "s1b")
		refused := func() {
			t.Helper()
			err := p.refused("s1c", ownSecret)
			for id, m := range p.nodes {
				if err != nil && strings.Contains(err.Error(), "not the cluster secret of node "+id+" at "+m.nativeAddr) {
					err = nil
				}
			}
			if err != nil {
				t.Errorf("it does not say who has another secret: %v", err)
			}
			if _, rev, err := consensus.Nodes(p.store.Client("test")).At("s1c").Load(t.Context()); rev != 0 || err != nil {
				t.Errorf("s1c is registered at %d, %v", rev, err)
			}
		}
		refused()
		p.kill("s1a")
		eventually(t, "the failover", func() error { return p.led("s1b") })
		refused()
		for _, proxy := range []bool{false, true} {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			f, err := startFront(ctx, frontOptions{
				world: p.options.world, id: "router", listen: "127.0.0.1:0", store: p.store.Client("router2"),
				secret: auth.NewPassword(), limits: cluster.DefaultLimits, proxy: proxy,
			})
			cancel()
			if err == nil {
				f.stop()
			}
			if err == nil || !strings.Contains(err.Error(), "cluster secret") || !strings.Contains(err.Error(), p.nodes["s1b"].sqlAddr) {
				t.Errorf("a router, proxy %v: %v", proxy, err)
			}
		}
		p.kill("s1b")
		p.front.stop()
		p.options.secret = auth.NewPassword()
		p.start("s1b")
		p.start("s1a")
		p.published("s1b", "s1a")
		mustExec(t, p.route(), "INSERT INTO t VALUES (1)")
	})
}

// TestOtherSecretUnheard: a standby with another secret, which starts while nobody is there to refuse
// it, gets no log, and says why once. The primary starts beside it.
func TestOtherSecretUnheard(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.auto, p.options.backoff = false, []time.Duration{10 * time.Millisecond}
		p.connect(p.start("s1a", first, alone).sqlAddr)
		p.kill("s1a")
		said := new(logText)
		b := p.start("s1b", ownSecret, func(o *memberOptions) {
			o.world.Logger = slog.New(slog.NewTextHandler(io.MultiWriter(said, testLog{t}), nil))
		})
		p.start("s1a", alone)
		const text = `why="the cluster secret does not match that of node s1a`
		eventually(t, "the word of the standby", func() error {
			if !strings.Contains(said.String(), text) {
				return errors.New(said.String())
			}
			return nil
		})
		time.Sleep(100 * time.Millisecond)
		if n := strings.Count(said.String(), text); n != 1 {
			t.Errorf("it says so %d times", n)
		}
		if b.shard.Catalog() != nil {
			t.Error("the standby has data")
		}
	})
}
