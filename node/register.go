package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/protocol"
)

// storeAnswer is how long a node whose directory knows the cluster waits for the control store
// before it starts without.
const storeAnswer = 3 * time.Second

// answers tells whether the control store can be read now.
func answers(ctx context.Context, store consensus.Store) bool {
	ctx, cancel := context.WithTimeout(ctx, storeAnswer)
	defer cancel()
	_, _, err := consensus.ClusterMap(store).Load(ctx)
	return err == nil || errors.Is(err, consensus.ErrNoMap)
}

// admitted holds what the control store, and the nodes that it names, have against this one.
func (m *member) admitted(ctx context.Context) error {
	if err := mayFollow(ctx, m.o); err != nil {
		return fmt.Errorf("--ha-upstream %s: %w", m.o.upstream, err)
	}
	return m.alone(ctx)
}

// alone holds that nodes of the cluster share its secret and protocol version, and none has its name.
func (m *member) alone(ctx context.Context) error {
	if err := m.o.world.versions.check(ctx, fullStop{m.o.world, m.o.store}); err != nil {
		return err
	}
	if err := sameSecret(ctx, m.o); err != nil {
		return err
	}
	if err := admitAfterRemoval(ctx, m.o, m.dir.id.Slots > 0); err != nil {
		return err
	}
	return m.onlyOne(ctx)
}

// arrive enters the node in the control store. One that is known there serves what it has while the
// store is away, and joins when that is back.
func (m *member) arrive(ctx context.Context, known, away bool) error {
	if !away {
		err := m.join(ctx)
		if err == nil || !known || answers(ctx, m.o.store) {
			return err
		}
	}
	m.log.Warn("the control store is unreachable: this node serves its local data, and joins the cluster when the store responds")
	m.threads.Go(m.joinLater)
	return nil
}

// joinLater tries again and again. What speaks against this node ends it, as it would have at its start;
// but for its upstream: a relay that leads nowhere is left by a detour.
func (m *member) joinLater() {
	for retry.Sleep(m.ctx, time.Second) == nil {
		if !answers(m.ctx, m.o.store) {
			continue
		}
		if err := m.alone(m.ctx); err != nil {
			m.fail(err)
			return
		}
		ctx, cancel := context.WithTimeout(m.ctx, patience)
		err := m.join(ctx)
		cancel()
		if err == nil {
			m.log.Info("the control store is reachable: this node has joined the cluster")
			return
		}
		m.log.Warn("could not join the cluster yet", "err", err)
	}
}

// join registers the node, and has the cluster map say where it is.
func (m *member) join(ctx context.Context) error {
	if err := (fullStop{m.o.world, m.o.store}).raise(ctx); err != nil {
		return err
	}
	if err := m.register(ctx); err != nil {
		return err
	}
	if err := m.o.world.versions.announce(ctx, m.o.store, protocol.Node, m.o.id); err != nil {
		return err
	}
	if err := m.drawIncarnation(ctx); err != nil {
		return err
	}
	warnOfLostStore(ctx, m)
	if err := m.found(ctx); err != nil {
		return fmt.Errorf("cluster map: %w", err)
	}
	if err := consensus.ClusterMap(m.o.store).RecordNode(ctx, m.o.shard, m.node()); err != nil {
		return fmt.Errorf("cluster map: %w", err)
	}
	m.threads.Go(func() { m.o.world.versions.renew(m.ctx, m.o.store, protocol.Node, m.o.id, m.fail) })
	m.registered.Store(true)
	m.wake() // a map may have come meanwhile
	return nil
}

func (m *member) register(ctx context.Context) error {
	n := m.node()
	_, err := consensus.Register(ctx, m.o.store, consensus.Node{
		ID: n.ID, Shard: m.o.shard, SQL: n.SQL, Native: n.Native, HTTP: n.HTTP, Zone: m.o.zone, Weight: cmp.Or(m.o.weight, defaultWeight), Class: n.Class,
	})
	return err
}

// registeredAddress returns an ha.Options.Locate that reads the registrations in the control store. A node
// registers whether or not its shard is in the cluster map.
func registeredAddress(store consensus.Store) func(context.Context, string) string {
	return func(ctx context.Context, id string) string {
		ctx, cancel := context.WithTimeout(ctx, storeAnswer)
		defer cancel()
		n, _, _ := consensus.Nodes(store).At(id).Load(ctx) // an error leaves no address, and the follower asks again
		return n.Native
	}
}

// node is this node as the cluster map has it.
func (m *member) node() cluster.Node {
	n := cluster.Node{ID: m.o.id, SQL: m.sqlAddr, Native: m.nativeAddr, HTTP: m.web.addr, Class: string(m.o.class), Upstream: m.o.upstream}
	if networked(n.Native) && !networked(n.HTTP) { // every machine has that one
		n.HTTP = ""
	}
	return n
}

// found makes the cluster of a shard that is alone, unless somebody has; clusters of several
// shards are founded by their router.
func (m *member) found(ctx context.Context) error {
	if !m.o.alone || !m.o.first {
		return nil
	}
	first, err := firstMap(m.o.cluster, m.o.slots, []cluster.Shard{{ID: m.o.shard, Weight: cmp.Or(m.o.weight, defaultWeight), Zone: m.o.zone, Nodes: []cluster.Node{m.node()}}})
	if err == nil && m.dir.id.StandaloneTerm != 0 {
		first, err = withOwnUnits(first, m.o.shard, m.shard.Catalog())
	}
	if err != nil {
		return err
	}
	_, err = consensus.ClusterMap(m.o.store).Found(ctx, first)
	return err
}

// enlist has the map say where this node is: a map that was founded, or that got this shard,
// after the node had registered was made by somebody who may not have known. A process that
// took this node's name and registered later is left alone.
func (m *member) enlist(ctx context.Context, current *cluster.Map) error {
	s, ok := current.Shard(m.o.shard)
	if !ok || !m.registered.Load() {
		return nil
	}
	want := m.node()
	n, there := s.Node(m.o.id)
	if there && n.SQL == want.SQL && n.Native == want.Native && n.HTTP == want.HTTP && n.Class == want.Class && n.Upstream == want.Upstream {
		return nil
	}
	if other := takenBy(current, n, want); there && other != "" { // each would take it back for ever
		m.log.Warn("another node advertises an address of this node: give each node unique addresses (--advertise, --ha-bind, --listen)", "other", other)
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	r, rev, err := consensus.Nodes(m.o.store).At(m.o.id).Load(ctx)
	if err == nil && rev == 0 { // removed while nobody reached it
		r.SQL, r.Native, err = want.SQL, want.Native, m.register(ctx)
	}
	if err != nil {
		return err
	}
	if r.SQL != want.SQL || r.Native != want.Native {
		m.log.Warn("this node is registered with other addresses", "sql", r.SQL, "native", r.Native)
		return nil
	}
	return consensus.ClusterMap(m.o.store).RecordNode(ctx, m.o.shard, want)
}
