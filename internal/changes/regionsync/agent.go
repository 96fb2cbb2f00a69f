// Package regionsync keeps the first databases of several clusters equal while all of them take writes.
// Each region queues its own commits; one, the trunk, merges them into a log that the others apply.
// docs/internals/regions.md has the design.
package regionsync

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// Agent is one process's part in its region. It is safe for concurrent use.
//
// Goroutines: the owner calls Serve and Watch in every process of the region, and Run in one.
type Agent struct {
	o       Options
	peers   *peers
	applier applier
	problem atomic.Pointer[string] // why the last step failed
}

// Options describe a region.
type Options struct {
	Name, Cluster string
	ID            string   // tells this region from another of the same name, until its state is stored
	Endpoint      string   // at which other regions reach this process
	Peers         []string // addresses to start from
	Stride        int      // of a group that this region founds, as is Strategy; both have defaults
	Strategy      conflict.Strategy
	Functions     map[string]conflict.Func
	Silence       time.Duration // after which the other regions replace the trunk

	Trust  *auth.Trust
	Dial   func(ctx context.Context, address string) (net.Conn, error)
	Host   *session.Host
	Pins   *feed.Pins
	Logger *slog.Logger
}

const defaultStride = 8

const (
	stepEvery   = 100 * time.Millisecond
	pollEvery   = 500 * time.Millisecond
	upkeepEvery = 2 * time.Second
)

// New returns an agent that does nothing yet. It refuses data that belongs to another region.
func New(ctx context.Context, o Options) (*Agent, error) {
	a := &Agent{o: o, peers: newPeers(&o), applier: applier{turn: make(chan struct{}, 1)}}
	a.problem.Store(new(""))
	self, err := a.status(ctx)
	switch {
	case err != nil:
		return nil, err
	case self.Self.Name != o.Name:
		return nil, fmt.Errorf("--ha-region %s: the data belongs to region %q", o.Name, self.Self.Name)
	}
	return a, nil
}

// Close ends the agent's session and connections, once its goroutines have returned.
func (a *Agent) Close() {
	a.applier.turn <- struct{}{}
	a.applier.close()
	a.peers.client.CloseIdleConnections()
}

func (a *Agent) status(ctx context.Context) (status, error) {
	r, err := a.handle(ctx, request{Op: opStatus}, nil)
	return r.Status, err
}

func (a *Agent) statusOf(st state, cat *catalog.Catalog) status {
	s := status{
		Cluster: a.o.Cluster, Self: member{ID: cmp.Or(st.ID, a.o.ID), Name: cmp.Or(st.Name, a.o.Name), Endpoints: []string{a.o.Endpoint}},
		Group: st.Group, Sent: st.Sent, Floor: st.Floor, Pruned: st.Pruned, Stale: st.Stale, Error: *a.problem.Load(),
		Empty: len(st.Group.active()) <= 1 && !st.Stale && isEmpty(cat), Eligible: !st.Stale && st.Group.Merged[st.ID] >= st.Settled,
	}
	_, silence := a.peers.lastHeard(st.Group.term().Trunk)
	s.TrunkSilent = !s.trunk() && silence > a.o.Silence
	return s
}

// Watch polls the other regions until ctx ends. A slow address does not delay the others.
func (a *Agent) Watch(ctx context.Context) {
	var polls sync.WaitGroup
	defer polls.Wait()
	for ctx.Err() == nil {
		polls.Go(func() { a.Poll(ctx) }) // at most pollTimeout / pollEvery run at once
		_ = retry.Sleep(ctx, pollEvery)  // the loop checks ctx
	}
}

// Poll asks every known address for its status. It also tells the trunk of this process's endpoint.
func (a *Agent) Poll(ctx context.Context) {
	limited, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	self, err := a.status(limited)
	if err != nil {
		return
	}
	addresses := slices.Clone(a.o.Peers)
	for _, s := range append(a.peers.responding(self.Self.ID), self) {
		for _, m := range s.Group.active() {
			if m.ID != self.Self.ID && (s.Group.ID == self.Group.ID || self.Empty) {
				addresses = append(addresses, m.Endpoints...)
			}
		}
	}
	a.peers.keep(addresses)
	for _, p := range a.peers.all() {
		addresses = append(addresses, p.address)
	}
	var polls sync.WaitGroup
	for _, address := range slices.Compact(slices.Sorted(slices.Values(addresses))) {
		polls.Go(func() { _, _ = a.peers.poll(ctx, address, a.o.Cluster) }) // peers keeps the result
	}
	polls.Wait()
	if m := self.Group.member(self.Self.ID); m.ID != "" && !slices.Contains(m.Endpoints, a.o.Endpoint) {
		_, _ = a.askTrunk(limited, request{Op: opAdmit, Member: self.Self}) // the next poll tries again
	}
}

// Run takes steps until ctx ends.
func (a *Agent) Run(ctx context.Context) {
	var kept time.Time
	for ctx.Err() == nil {
		began := time.Now()
		err := a.Step(ctx)
		if time.Since(kept) > upkeepEvery {
			kept, err = time.Now(), cmp.Or(err, a.Upkeep(ctx))
		}
		problem, rest := "", stepEvery
		if err != nil {
			problem, rest = describe(err), pollEvery
		}
		if last := a.problem.Swap(&problem); err != nil && *last != problem && ctx.Err() == nil {
			a.o.Logger.Warn("region", "name", a.o.Name, "err", problem)
		}
		_ = retry.Sleep(ctx, rest-time.Since(began)) // the loop checks ctx
	}
}

func describe(err error) string {
	e := types.AsError(err)
	return strings.TrimSuffix(e.Message+". "+e.Hint, ". ")
}

// Step does what the last polls call for.
func (a *Agent) Step(ctx context.Context) error {
	self, err := a.status(ctx)
	if err != nil {
		return err
	}
	complete, refusal := a.configuredPeers(self)
	next, peer, err := decide(self, a.relevantPeers(self), complete)
	switch next {
	case actWait:
		err = cmp.Or(err, a.capture(ctx))
	case actFound:
		err = a.found(ctx, self)
	case actJoin:
		err = a.join(ctx, peer)
	case actFollow:
		a.o.Logger.Info("following a new trunk", "trunk", peer.Group.member(peer.Group.term().Trunk).Name)
		err = a.unlessChanged(ctx, self, func(t *txn) error { return t.follow(ctx, peer.Group) })
	case actPromote:
		a.o.Logger.Warn("the trunk is silent: this region replaces it", "name", a.o.Name)
		err = a.unlessChanged(ctx, self, func(t *txn) error { return t.promote(ctx) })
	case actMerge:
		err = a.mergeRegions(ctx, self)
	case actApply:
		err = a.applyLog(ctx, self, peer)
	}
	return cmp.Or(a.repair(ctx, err), refusal)
}

// relevantPeers returns the responding regions that decide may act on. An empty region leaves its group
// only for one that Options.Peers lead to or that has admitted it, so it never joins a region that it is adding.
func (a *Agent) relevantPeers(self status) []status {
	groups := []string{self.Group.ID}
	for _, p := range a.peers.all() {
		if slices.Contains(a.o.Peers, p.address) {
			groups = append(groups, p.status.Group.ID)
		}
	}
	return slices.DeleteFunc(a.peers.responding(self.Self.ID), func(p status) bool {
		return self.Group.ID != "" && !slices.Contains(groups, p.Group.ID) && p.Group.member(self.Self.ID).ID == ""
	})
}

// configuredPeers reports whether all of Options.Peers respond, and why one cannot be a peer.
func (a *Agent) configuredPeers(self status) (complete bool, refusal error) {
	missing := slices.Clone(a.o.Peers)
	for _, p := range a.peers.all() {
		g := p.status.Group
		switch {
		case !slices.Contains(a.o.Peers, p.address):
		case p.err == nil:
			missing = slices.DeleteFunc(missing, func(address string) bool { return address == p.address })
			if g.ID != "" && self.Group.ID != "" && g.ID != self.Group.ID && !self.Empty && !p.status.Empty && !self.Group.member(p.status.Self.ID).Removed {
				refusal = types.Errorf("55000", "region %q at %s belongs to another group of regions", p.status.Self.Name, p.address)
			}
		case self.Group.ID == "" || types.CodeOf(p.err) != "08006":
			refusal = p.err
		}
	}
	return len(missing) == 0, refusal
}
