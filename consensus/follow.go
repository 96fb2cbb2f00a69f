package consensus

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/heliosdb/helios/internal/base/retry"
)

// MemberRefresh is how often a client made by Follow reads the list of members.
const MemberRefresh = time.Second

// Follow returns the client for a long-running process. It differs from Dial in two ways.
//
// It learns the addresses of members that are added to the store, so endpoints need name only one
// member that is up when the process starts.
//
// It treats a store that has gone back, as after the loss of the observers' disks, like one that is
// down: calls return ErrStale and watches deliver nothing, until Map.Replace has stored a map that is
// at least as new as any that the client has seen. It logs each such member once.
func (c Credentials) Follow(endpoints []string, cluster string, log *slog.Logger) (Store, error) {
	m, err := connectMembers(c, endpoints, cluster, new(highWater))
	if err != nil {
		return nil, err
	}
	m.log = log
	ctx := m.start()
	m.threads.Go(func() {
		_ = m.Watch(ctx, serialKey, func(items []Item) { // it returns only when ctx ends
			for _, item := range items {
				m.seen.raise(item.Value)
			}
		})
	})
	m.threads.Go(func() { m.learn(ctx, c, endpoints, cluster) })
	return m, nil
}

// learn adds the members that join the store, until ctx ends.
func (m *members) learn(ctx context.Context, c Credentials, endpoints []string, cluster string) {
	known := slices.Clone(endpoints)
	for retry.Tick(ctx, MemberRefresh) == nil {
		for _, endpoint := range m.newEndpoints(ctx, known) {
			if one, err := c.dialOne([]string{endpoint}, cluster); err == nil {
				known = append(known, endpoint)
				m.add(one)
				m.threads.Go(func() { m.touch(ctx, one) })
			}
		}
	}
}

// newEndpoints returns those of the endpoints that are not known. It first reads the current member's own list, which
// takes one call and no quorum, and usually shows that there are none.
func (m *members) newEndpoints(ctx context.Context, known []string) []string {
	ctx, cancel := context.WithTimeout(ctx, touchEvery)
	defer cancel()
	isKnown := func(endpoint string) bool { return slices.Contains(known, endpoint) }
	current, _ := m.current() // hedging would prefer a member that answers, even if it is stale
	list, err := m.all()[current].voters(ctx, clientv3.WithSerializable())
	if err != nil || len(slices.DeleteFunc(clientAddresses(list), isKnown)) == 0 {
		return nil
	}
	return slices.DeleteFunc(m.endpoints(ctx), isKnown)
}

// endpoints returns the clientAddresses of a store that is not stale.
func (m *members) endpoints(ctx context.Context) []string {
	s, err := m.responsive(ctx)
	if err != nil {
		return nil
	}
	list, err := s.Members(ctx)
	if err != nil {
		return nil
	}
	return clientAddresses(list)
}

// clientAddresses returns none for a single member, which may be configured under another address than it advertises.
func clientAddresses(list []Member) (endpoints []string) {
	if len(list) < 2 {
		return nil
	}
	for _, member := range list {
		endpoints = append(endpoints, member.Clients...)
	}
	return endpoints
}

// touch keeps the connection to one member ready until ctx ends, and logs when the member turns
// out to be stale or is current again.
func (m *members) touch(ctx context.Context, one *etcdStore) {
	stale, name := false, strings.Join(one.client.Endpoints(), ",")
	m.keepProbing(ctx, touchEvery, func(ctx context.Context) error {
		_, err := one.probe(ctx)
		if errors.Is(err, ErrStale) && !stale {
			_, err = one.Get(ctx, serialKey) // a follower may just lag
		}
		switch {
		case errors.Is(err, ErrStale) && !stale:
			stale = true
			m.log.Error("refusing an observer whose control store is empty or older than the running cluster; "+
				"there is no failover until you run helios observer rebuild", "observer", name)
		case err == nil && stale:
			stale = false
			m.log.Info("the control store is current again", "observer", name)
		}
		return err
	})
}
