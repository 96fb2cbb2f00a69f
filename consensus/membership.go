package consensus

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Membership lists and changes the members of a store. Each call goes to a member that has a leader.
type Membership struct {
	members *members
	scheme  string
}

// Seat is a place in the store's membership, whether or not a process has taken it yet.
type Seat struct {
	Member
	ID      uint64
	Learner bool // it receives the log, and does not vote yet
}

// Started reports whether the member has run before. Its data directory is then part of the store's
// state, and it cannot come back without it.
func (s Seat) Started() bool { return len(s.Clients) > 0 }

// Membership connects to the members at endpoints. The caller closes it.
func (c Credentials) Membership(endpoints []string) (*Membership, error) {
	m, err := connectMembers(c, endpoints, "", nil)
	if err != nil {
		return nil, err
	}
	if c.TLS != nil {
		return &Membership{m, "https://"}, nil
	}
	return &Membership{m, "http://"}, nil
}

// Close ends the connections.
func (m *Membership) Close() error { return m.members.Close() }

// Seats returns the store's identity, which is fixed when it is initialized, and all its members.
func (m *Membership) Seats(ctx context.Context) (store uint64, seats []Seat, err error) {
	resp, err := hedged(ctx, m.members, func(s *etcdStore, ctx context.Context) (*clientv3.MemberListResponse, error) {
		return s.client.MemberList(clientv3.WithRequireLeader(ctx))
	})
	if err != nil {
		return 0, nil, fmt.Errorf("consensus: members: %w", err)
	}
	for _, x := range resp.Members {
		seats = append(seats, Seat{Member{Name: x.Name, Peers: hosts(x.PeerURLs), Clients: hosts(x.ClientURLs)}, x.ID, x.IsLearner})
	}
	return resp.Header.ClusterId, seats, nil
}

// Add reserves a seat for a learner whose peer port is at addr. A learner does not count for the
// quorum, so one that never starts does no harm.
func (m *Membership) Add(ctx context.Context, addr string) error {
	return m.change(ctx, rpctypes.ErrPeerURLExist, func(ctx context.Context, c *clientv3.Client) error {
		_, err := c.MemberAddAsLearner(ctx, []string{m.scheme + addr})
		return err
	})
}

// Promote makes a learner a voter, once it has caught up.
func (m *Membership) Promote(ctx context.Context, id uint64) error {
	return m.change(ctx, rpctypes.ErrMemberNotLearner, func(ctx context.Context, c *clientv3.Client) error {
		_, err := c.MemberPromote(ctx, id)
		return err
	})
}

// Remove deletes a seat. etcd refuses while the remaining members that are up would be no majority.
func (m *Membership) Remove(ctx context.Context, id uint64) error {
	return m.change(ctx, rpctypes.ErrMemberNotFound, func(ctx context.Context, c *clientv3.Client) error {
		_, err := c.MemberRemove(ctx, id)
		return err
	})
}

// change repeats call until it succeeds, fails with done, which means that an earlier attempt took
// effect, or ctx ends. etcd refuses changes for 5 s after a member has connected.
func (m *Membership) change(ctx context.Context, done error, call func(context.Context, *clientv3.Client) error) error {
	var last error
	for {
		attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
		s, err := m.members.responsive(attempt)
		if err == nil {
			err = call(attempt, s.client)
		}
		cancel()
		if err == nil || errors.Is(err, done) {
			return nil
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("consensus: change members: %w", last)
		case <-time.After(watchRetry):
		}
	}
}
