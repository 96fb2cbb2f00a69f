package simtest

import (
	"context"
	"fmt"
	"sync"

	"github.com/heliosdb/helios/internal/test/simworld"
	"github.com/heliosdb/helios/node"
)

// router is a process in front of the shards; it has no disk.
type router struct {
	sim        *sim
	name, addr string
	proxy      bool
	lives      sync.WaitGroup
	mu         struct {
		sync.Mutex
		host   *simworld.Host
		scarce scarcity
		end    context.CancelFunc // nil: it does not run
	}
}

func newRouter(s *sim, i int) *router {
	return &router{sim: s, name: fmt.Sprintf("r%d", i+1), addr: fmt.Sprintf("127.0.0.1:%d", 5400+i), proxy: i == s.shape.routers}
}

// start starts the process, unless it runs.
func (r *router) start() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.end != nil {
		return
	}
	s, h := r.sim, r.sim.net.Host(r.name)
	r.mu.scarce = s.newScarcity()
	config := node.FrontConfig{
		Parts: s.parts, ID: r.name, Listen: r.addr, Store: s.store.connect(r.name), First: s.founding(), Proxy: r.proxy,
		World: node.World{
			Quiet: !s.tends() && !s.shape.upkeep, NoDetours: s.shape.direct, Listen: h.Listen, Dial: h.Dial, Logger: s.log,
			Admission: r.mu.scarce.gate,
		},
	}
	ctx, end := context.WithCancel(context.Background())
	r.mu.host, r.mu.end = h, end
	s.trace("%s: start", r.name)
	r.lives.Go(func() { r.live(ctx, config) })
}

func (r *router) live(ctx context.Context, config node.FrontConfig) {
	f, err := node.StartFront(ctx, config)
	if err != nil {
		if ctx.Err() == nil {
			r.sim.fail("%s does not start: %v", r.name, err)
		}
		return
	}
	select {
	case <-ctx.Done():
	case err := <-f.Failed():
		if ctx.Err() == nil {
			r.sim.fail("%s stopped: %v", r.name, err)
		}
	}
	f.Stop()
}

// kill ends the process: its connections break, and nothing that it still does has an effect.
func (r *router) kill() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.end == nil {
		return
	}
	r.sim.trace("%s: killed", r.name)
	r.mu.end()
	r.mu.host.Off(0)
	r.sim.store.disconnect(r.name)
	r.mu.end = nil
}

// crash kills the process; end starts it again.
func (r *router) crash() (end func()) {
	r.kill()
	return r.start
}

// holdsNothing returns an error if statements hold memory of the router.
func (r *router) holdsNothing(context.Context) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.scarce.free(r.name)
}
