package simtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/retry"
	"github.com/heliosdb/helios/node"
)

type cutKind = consensus.Cut

const (
	connected  = consensus.Connected
	cutReplies = consensus.CutReplies
	cutOff     = consensus.CutOff
)

const (
	routerAddr = "127.0.0.1:5400"
	database   = "heliosdb"
	slots      = 16

	// quiet is so long that after a load the log is released: a node without one needs a
	// base copy then.
	quiet = 95 * time.Second
)

// sim is one run: a shard, a router, clients, and the faults that a seed draws.
type sim struct {
	seed  uint64
	rng   *rand.Rand // of the schedule; used by run alone
	began time.Time
	net   *network
	store *consensus.Fake
	parts node.Parts
	mode  ha.Mode // the commit rule
	nodes []*machine
	front *router
	log   *slog.Logger

	mu struct {
		sync.Mutex
		out      bytes.Buffer
		failures []string
	}
}

// login is the password of user helios and its verifier, made once: deriving it is what
// would cost most of a run.
type login struct{ password, verifier, secret string }

func newSim(seed uint64, l login) *sim {
	s := &sim{seed: seed, rng: stream(seed, 0), began: time.Now(), net: newNetwork(stream(seed, 1)), store: consensus.NewFake()}
	s.log = slog.New(slog.NewTextHandler(logWriter{s}, &slog.HandlerOptions{Level: slog.LevelInfo, ReplaceAttr: s.relative}))
	s.parts = node.Parts{
		Cluster: "sim", Database: database, Verifier: l.verifier, Secret: l.secret, Slots: slots, Profile: ha.FastProfile,
	}
	rng := stream(seed, 5)
	modes := []ha.Mode{ha.Async, ha.SemiSync, ha.SemiSync, ha.Sync, ha.Quorum}
	for i, name := range []string{"a", "b", "c"}[:2+rng.IntN(2)] {
		s.nodes = append(s.nodes, s.machine(name, 5410+10*i, stream(seed, uint64(40+i))))
	}
	if len(s.nodes) == 2 { // where a majority is both
		modes = modes[:4]
	}
	s.mode = modes[rng.IntN(len(modes))]
	s.front = &router{sim: s, rng: stream(seed, 4)}
	s.trace("%d nodes, %s", len(s.nodes), s.mode)
	return s
}

// stream is one of a seed's independent sources of random numbers.
func stream(seed, n uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, n)) }

func (s *sim) relative(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey {
		return slog.String("t", s.now())
	}
	return a
}

func (s *sim) now() string { return fmt.Sprintf("%.4f", time.Since(s.began).Seconds()) }

type logWriter struct{ *sim }

func (w logWriter) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.out.Write(b)
}

func (s *sim) trace(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fmt.Fprintf(&s.mu.out, "%s ---- %s\n", s.now(), fmt.Sprintf(format, args...))
}

func (s *sim) fail(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	s.trace("FAILURE: %s", text)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.failures = append(s.mu.failures, text)
}

// report gives what went wrong, and the log.
func (s *sim) report() (failures []string, log string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.failures, s.mu.out.String()
}

// founding is the shard in the map that founds the cluster.
func (s *sim) founding() []cluster.Shard {
	shard := cluster.Shard{ID: 1, Weight: 100}
	for _, m := range s.nodes {
		shard.Nodes = append(shard.Nodes, cluster.Node{ID: m.name, Role: cluster.Candidate, SQL: m.sql, Native: m.native})
	}
	return []cluster.Shard{shard}
}

// run plays a whole run. Everything it started has ended when it returns.
func (s *sim) run() {
	for _, m := range s.nodes {
		m.powerOn()
	}
	s.front.start()
	w := newWorkload(s)
	if err := s.within(30*time.Second, "the first start", w.create); err == nil {
		if s.rng.IntN(8) == 0 {
			s.trace("a load, then quiet for %v", quiet)
			w.load()
			time.Sleep(quiet)
		}
		stop := w.start()
		s.inflict()
		s.heal()
		stop()
		if s.within(time.Minute, "writes after all faults are healed", w.probe) == nil {
			s.compare()
			w.check()
		}
	}
	s.front.stop()
	for _, m := range s.nodes {
		m.powerOff()
		m.lives.Wait()
	}
}

// within tries again and again, for a time at most.
func (s *sim) within(limit time.Duration, what string, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			s.fail("%s took longer than %v: %v", what, limit, err)
			s.describe()
			return err
		}
		_ = retry.Sleep(ctx, 50*time.Millisecond)
	}
}

// describe logs what the nodes think.
func (s *sim) describe() {
	lease, rev, err := consensus.Lease[ha.Lease](s.store.Client("observer"), 1).Load(context.Background())
	s.trace("lease at revision %d: %+v %v", rev, lease, err)
	for _, m := range s.nodes {
		m.inspect(func(n *node.Member) {
			s.trace("%s: %+v, log ends at %v, terms %v", m.name, n.HA().Status(), n.Shard().Log().End(), n.Shard().Log().Terms())
		})
	}
}

// stacks logs where everybody is; only one bubble must run.
func (s *sim) stacks() {
	b := make([]byte, 4<<20)
	s.trace("%s", b[:runtime.Stack(b, true)])
}

// heal ends all faults.
func (s *sim) heal() {
	s.trace("heal")
	for _, m := range s.nodes {
		m.powerOffWithin(0)
		m.holdStore(false)
		m.powerOn()
	}
	s.store.Cut("router", connected)
	s.net.heal()
	s.front.start()
}

// primary is the machine that holds the lease.
func (s *sim) primary() *machine {
	lease, _, err := consensus.Lease[ha.Lease](s.store.Client("observer"), 1).Load(context.Background())
	if i := slices.IndexFunc(s.nodes, func(m *machine) bool { return m.name == lease.Holder }); err == nil && i >= 0 {
		return s.nodes[i]
	}
	return s.nodes[0]
}

// standby is one of the others.
func (s *sim) standby(rng *rand.Rand) *machine {
	p := s.primary()
	others := slices.DeleteFunc(slices.Clone(s.nodes), func(m *machine) bool { return m == p })
	return others[rng.IntN(len(others))]
}

// router is the process in front of the pair; it has no disk.
type router struct {
	sim   *sim
	rng   *rand.Rand
	lives sync.WaitGroup
	mu    struct {
		sync.Mutex
		host *host
		end  context.CancelFunc
	}
}

func (r *router) start() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.end != nil {
		return
	}
	var ctx context.Context
	ctx, r.mu.end = context.WithCancel(context.Background())
	h := r.sim.net.host("router")
	r.mu.host = h
	r.lives.Go(func() {
		f, err := node.StartFront(ctx, node.FrontConfig{
			Parts: r.sim.parts, ID: "router", Listen: routerAddr, Store: r.sim.store.Client("router"), First: r.sim.founding(),
			World: node.World{Quiet: true, Listen: h.listen, Dial: h.dial, Logger: r.sim.log},
		})
		if err != nil {
			if ctx.Err() == nil {
				r.sim.fail("the router does not start: %v", err)
			}
			return
		}
		select {
		case <-ctx.Done():
		case err := <-f.Failed():
			if ctx.Err() == nil {
				r.sim.fail("the router stopped: %v", err)
			}
		}
		f.Stop()
	})
}

// stop kills the process: its connections break.
func (r *router) stop() {
	r.mu.Lock()
	if r.mu.end != nil {
		r.mu.end()
		r.mu.host.off(0)
		r.mu.end = nil
	}
	r.mu.Unlock()
	r.lives.Wait()
}

// compare waits until all nodes hold the same state at the same LSN, byte by byte.
func (s *sim) compare() {
	errDiffer := errors.New("they differ")
	_ = s.within(time.Minute, "the nodes to become equal", func(ctx context.Context) error {
		states := make([]*state, len(s.nodes))
		for i, m := range s.nodes {
			err := errors.New("a node is not there")
			m.inspect(func(n *node.Member) {
				states[i], err = exportState(ctx, n.Shard(), time.Since(s.began) > 20*time.Second)
			})
			if err != nil {
				return err
			}
		}
		for i, other := range states[1:] {
			if states[0].at != other.at {
				return fmt.Errorf("%w: a is at %v, %s at %v", errDiffer, states[0].at, s.nodes[i+1].name, other.at)
			}
		}
		for i, other := range states[1:] {
			if diff := states[0].diff(other); diff != "" {
				s.fail("a and %s differ at %v: %s", s.nodes[i+1].name, other.at, diff)
			}
		}
		return nil
	})
}
