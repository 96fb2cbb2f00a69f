package simtest

import (
	"fmt"
	"math/rand/v2"
	"sync"

	"github.com/heliosdb/helios/consensus"
)

// controlStore is the control store, which may be down, and the links of processes to it. It
// keeps its data through an outage.
type controlStore struct {
	fake *consensus.Fake
	mu   struct {
		sync.Mutex
		down    bool
		lives   int
		clients map[string]string        // by process: the client of its present life
		links   map[string]consensus.Cut // by process
	}
}

func newControlStore() *controlStore {
	c := &controlStore{fake: consensus.NewFake()}
	c.mu.clients, c.mu.links = map[string]string{}, map[string]consensus.Cut{}
	return c
}

// observer is the simulation's own client, which no fault reaches.
func (c *controlStore) observer() consensus.Store { return c.fake.Client("observer") }

// connect returns the client for a new life of a process.
func (c *controlStore) connect(process string) consensus.Store {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.lives++
	c.mu.clients[process] = fmt.Sprintf("%s.%d", process, c.mu.lives)
	c.applyLocked(process)
	return c.fake.Client(c.mu.clients[process])
}

// disconnect cuts off the present life of a process for good.
func (c *controlStore) disconnect(process string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fake.Cut(c.mu.clients[process], consensus.CutOff)
	delete(c.mu.clients, process)
}

// cut breaks the link of a process, in this life and later ones, for requests or only for replies.
func (c *controlStore) cut(process string, rng *rand.Rand) (end func()) {
	set := func(how consensus.Cut) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.mu.links[process] = how
		c.applyLocked(process)
	}
	set(pick(rng, []consensus.Cut{consensus.CutOff, consensus.CutReplies}))
	return func() { set(consensus.Connected) }
}

// crash takes the store away from all processes.
func (c *controlStore) crash() (end func()) {
	set := func(down bool) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.mu.down = down
		for process := range c.mu.clients {
			c.applyLocked(process)
		}
	}
	set(true)
	return func() { set(false) }
}

func (c *controlStore) applyLocked(process string) {
	how := c.mu.links[process]
	if c.mu.down {
		how = consensus.CutOff
	}
	if client, ok := c.mu.clients[process]; ok {
		c.fake.Cut(client, how)
	}
}
