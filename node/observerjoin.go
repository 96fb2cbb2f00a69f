package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/base/retry"
)

// observerCheck is how long one observer may take to name the others.
const observerCheck = 2 * time.Second

// runningStore is a control store that has a leader, as one of its members describes it.
type runningStore struct {
	id    uint64
	via   string
	seats []consensus.Seat
}

// seat finds the member whose client address is addr.
func (s runningStore) seat(addr string) (consensus.Seat, bool) {
	i := slices.IndexFunc(s.seats, func(seat consensus.Seat) bool { return serves(seat.Member, addr) })
	if i < 0 {
		return consensus.Seat{}, false
	}
	return s.seats[i], true
}

// serves reports whether a member answers clients at an address. One that has not started yet is
// known by its peer address.
func serves(m consensus.Member, addr string) bool {
	peers, err := nextPort(addr)
	same := func(other string) bool { return sameHostPort(other, addr) }
	return slices.ContainsFunc(m.Clients, same) ||
		err == nil && slices.ContainsFunc(m.Peers, func(other string) bool { return sameHostPort(other, peers) })
}

func listens(ctx context.Context, w World, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, observerCheck)
	defer cancel()
	conn, err := w.withDefaults().Dial(ctx, addr)
	return err == nil && conn.Close() == nil
}

// findStores asks each address for its store, and returns the distinct ones. It skips observers that
// are down or have no leader.
func findStores(ctx context.Context, w World, addrs []string) (stores []runningStore) {
	ctx, cancel := context.WithTimeout(ctx, observerCheck)
	defer cancel()
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, addr := range addrs {
		asking.Go(func() {
			if !listens(ctx, w, addr) { // etcd's client would wait for a closed port to open
				return
			}
			m, err := w.storeCredentials().Membership([]string{addr})
			if err != nil {
				return
			}
			defer m.Close()
			id, seats, err := m.Seats(ctx)
			mu.Lock()
			defer mu.Unlock()
			if err == nil && !slices.ContainsFunc(stores, func(s runningStore) bool { return s.id == id }) {
				stores = append(stores, runningStore{id, addr, seats})
			}
		})
	}
	asking.Wait()
	return stores
}

// oneStore refuses addresses that belong to different stores, each of which would elect primaries.
// A list that merely differs from the members is usual while observers are replaced: it gets a warning.
func oneStore(ctx context.Context, w World, addrs []string) error {
	if len(addrs) < 2 {
		return nil
	}
	stores := findStores(ctx, w, addrs)
	switch {
	case len(stores) > 1:
		return fmt.Errorf("%s and %s belong to different control stores: stop the one that the cluster does not use, and empty its data directory",
			stores[0].via, stores[1].via)
	case len(stores) == 0:
		return nil
	}
	var members []string
	for _, seat := range stores[0].seats {
		members = append(members, seatAddress(seat))
	}
	if len(members) != len(addrs) || slices.ContainsFunc(addrs, func(addr string) bool { _, ok := stores[0].seat(addr); return !ok }) {
		w.withDefaults().Logger.Warn("the list of observers differs from the members of the control store; update it",
			"listed", strings.Join(addrs, ","), "members", strings.Join(members, ","))
	}
	return nil
}

// dialObservers connects to the control store. With follow, the client tracks changes of membership and
// refuses a store that has gone back. A store inside a primary is not followed: the documented recovery
// from the loss of that primary initializes a new one.
func dialObservers(ctx context.Context, w World, addrs []string, name string, follow bool) (consensus.Store, error) {
	if err := oneStore(ctx, w, addrs); err != nil {
		return nil, err
	}
	if !follow {
		return w.storeCredentials().Dial(addrs, name)
	}
	return w.storeCredentials().Follow(addrs, name, w.withDefaults().Logger)
}

// awaitSeat prepares the start of an observer without data. If the other observers run a store
// already, it waits until an operator has given this one a seat there, and sets the options for joining.
// An observer that lost its disk must not take its old seat: it has forgotten its votes.
func (o observerOptions) awaitSeat(ctx context.Context, w World, options *consensus.Options) error {
	self := w.reachedAt(o.listen)
	others := slices.DeleteFunc(slices.Clone(o.all), func(addr string) bool { return sameHostPort(addr, self) })
	for logged := ""; ; {
		stores := findStores(ctx, w, others)
		if len(stores) == 0 && logged == "" {
			return nil // this observer takes part in initializing the store
		}
		if len(stores) > 0 {
			seat, ok := stores[0].seat(self)
			peerPort, _ := nextPort(stores[0].via) // members has checked the address
			advice := "this observer is not a member of the running control store; waiting for helios observer add " + self
			switch {
			case ok && seat.Started():
				advice = "this observer's data directory is empty, but it has been a member before; waiting for helios observer replace " + self
			case ok && seat.Learner && !listens(ctx, w, peerPort): // a lone observer opens it for its first peer
				advice = "waiting for the peer port " + peerPort + " to open"
			case ok && seat.Learner:
				options.Join, options.Members = true, map[string]string{}
				for _, other := range stores[0].seats {
					if other.ID != seat.ID {
						options.Members[fmt.Sprint(other.ID)] = other.Peers[0]
					}
				}
				return nil
			case ok:
				return nil // a founding member that starts late
			}
			if advice != logged {
				w.Logger.Warn(advice)
				logged = advice
			}
		}
		if err := retry.Sleep(ctx, 250*time.Millisecond); err != nil {
			return err
		}
	}
}

// becomeVoter promotes this observer if it is a learner. The observer does that itself, so that
// joining survives the end of the router that began it.
func becomeVoter(ctx context.Context, w World, store consensus.Store, self string) error {
	voters, err := store.Members(ctx)
	if err != nil || slices.ContainsFunc(voters, func(m consensus.Member) bool { return serves(m, self) }) || len(voters) == 0 {
		return err
	}
	var addrs []string
	for _, m := range voters {
		addrs = append(addrs, m.Clients...)
	}
	m, err := w.storeCredentials().Membership(addrs)
	if err != nil {
		return err
	}
	defer m.Close()
	_, seats, err := m.Seats(ctx)
	if seat, ok := (runningStore{seats: seats}).seat(self); ok && seat.Learner {
		return m.Promote(ctx, seat.ID)
	}
	return err
}
