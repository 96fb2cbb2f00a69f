package consensus

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"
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
	m.threads.Go(func() {
		known := slices.Clone(endpoints)
		every(ctx, MemberRefresh, func(call context.Context) {
			for _, endpoint := range m.endpoints(call) {
				if slices.Contains(known, endpoint) {
					continue
				}
				if one, err := c.dialOne([]string{endpoint}, cluster); err == nil {
					known = append(known, endpoint)
					m.add(one)
					m.threads.Go(func() { m.touch(ctx, one) })
				}
			}
		})
	})
	return m, nil
}

// endpoints returns the client addresses of the members of a store that is not stale. It returns
// none for a single member, which may be configured under another address than it advertises.
func (m *members) endpoints(ctx context.Context) (endpoints []string) {
	s, err := m.responsive(ctx)
	if err != nil {
		return nil
	}
	list, err := s.Members(ctx)
	if err != nil || len(list) < 2 {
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
	every(ctx, touchEvery, func(ctx context.Context) {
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
	})
}
