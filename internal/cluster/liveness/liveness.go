// Package liveness lets routers and shards notice that the other side has gone silent.
//
// A frozen process keeps its TCP connections, so the transactions of a frozen router would keep their
// locks for ever. Each router therefore sends every primary a heartbeat, and a primary ends the sessions
// of a router whose heartbeats have stopped. The same heartbeats tell the router which shards to avoid
// when any shard could answer.
//
// Commit leases (commitlease.go) bound how late a request that a router has given up can still commit.
package liveness

import (
	"context"
	"sync"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/retry"
)

const (
	// Setting is the startup parameter in which a router names itself, if it sends heartbeats.
	Setting = "helios_router.name"
	// Query is the heartbeat. Its parameter is the router's name.
	Query = "SELECT helios.router_alive($1)"

	// Every is the interval of heartbeats, and Limit the silence after which a router counts as dead.
	Every = 5 * time.Second
	Limit = time.Minute

	answerWait = 2 * time.Second
)

// Routers is a node's register of the routers' sessions. The zero value is ready for use.
type Routers struct {
	mu struct {
		sync.Mutex
		byName map[string]*router
	}
}

type router struct {
	missed   int // intervals since its last heartbeat
	sessions map[*func()]struct{}
}

// Join registers a session with the function that ends it, until leave is called.
func (r *Routers) Join(name string, end func()) (leave func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.byName == nil {
		r.mu.byName = map[string]*router{}
	}
	x := r.mu.byName[name]
	if x == nil {
		x = &router{sessions: map[*func()]struct{}{}}
		r.mu.byName[name] = x
	}
	x.missed, x.sessions[&end] = 0, struct{}{}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if delete(x.sessions, &end); len(x.sessions) == 0 && r.mu.byName[name] == x {
			delete(r.mu.byName, name)
		}
	}
}

// Heard notes a heartbeat.
func (r *Routers) Heard(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if x := r.mu.byName[name]; x != nil {
		x.missed = 0
	}
}

// Tick counts one interval, ends the sessions of the routers that have now been silent for Limit, and
// returns their names. It counts intervals and not time, so that a node that was itself frozen blames
// nobody. A node that is not the primary gets no heartbeats, and passes expected as false.
func (r *Routers) Tick(expected bool) (dead []string) {
	var ends []func()
	r.mu.Lock()
	for name, x := range r.mu.byName {
		if x.missed++; !expected {
			x.missed = 0
		}
		if time.Duration(x.missed)*Every > Limit {
			for end := range x.sessions {
				ends = append(ends, *end)
			}
			dead = append(dead, name)
			delete(r.mu.byName, name)
		}
	}
	r.mu.Unlock()
	for _, end := range ends {
		end()
	}
	return dead
}

// Heartbeats is a router's side. The zero value is ready for use, and a nil one knows of no silent shard.
type Heartbeats struct {
	silent sync.Map // of cluster.ShardID
}

// Run calls beat for each shard that shards lists, at every interval, until ctx ends. beat reports
// whether the primary has answered.
func (h *Heartbeats) Run(ctx context.Context, shards func() []cluster.ShardID, beat func(context.Context, cluster.ShardID) bool) {
	var beats sync.WaitGroup
	defer beats.Wait()
	for retry.Sleep(ctx, Every) == nil {
		for _, id := range shards() {
			beats.Go(func() {
				// A late heartbeat still counts on the shard, so it is not withdrawn when it is overdue.
				overdue := time.AfterFunc(answerWait, func() { h.silent.Store(id, true) })
				ctx, cancel := context.WithTimeout(ctx, 3*Every)
				defer cancel()
				if answered := beat(ctx, id); answered {
					overdue.Stop()
					h.silent.Delete(id)
				}
			})
		}
	}
}

// Silent reports whether a shard's primary has yet to answer an overdue heartbeat.
func (h *Heartbeats) Silent(id cluster.ShardID) bool {
	if h == nil {
		return false
	}
	_, silent := h.silent.Load(id)
	return silent
}
