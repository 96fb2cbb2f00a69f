package node

import (
	"context"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/rebuild"
	"github.com/heliosdb/helios/types"
)

// observerAdmin implements the operator's procedures on the members of the control store. It keeps
// no state: an operation that was interrupted is completed by running it again.
type observerAdmin struct {
	world      World
	store      consensus.Store
	configured []string // the observers that this process was started with
	current    func() *cluster.Map
}

// newObserverAdmin returns nil for a process that was started without observers.
func newObserverAdmin(w World, store consensus.Store, configured []string, current func() *cluster.Map) admin.Observers {
	if len(configured) == 0 {
		return nil
	}
	return observerAdmin{w, store, configured, current}
}

// Rebuild implements admin.Observers.
func (a observerAdmin) Rebuild(ctx context.Context, o admin.RebuildOptions, notice func(string)) error {
	known := a.current()
	if known == nil {
		return types.Errorf("55000", "this process has no cluster map, so it does not know the nodes").
			WithHint("Run helios observer rebuild --config with the cluster file.")
	}
	return rebuildStore(ctx, a.world, a.configured, rebuild.Input{Cluster: known.ClusterID, Known: known}, o, notice)
}

const (
	// changeLimit bounds one change of membership, joinLimit the wait for a new observer to start.
	changeLimit = 20 * time.Second
	joinLimit   = 20 * time.Second
)

// seatAddress returns a member's client address: the port before its peer port.
func seatAddress(seat consensus.Seat) string {
	if seat.Started() {
		return seat.Clients[0]
	}
	host, port, _ := net.SplitHostPort(seat.Peers[0])
	n, _ := strconv.Atoi(port) // etcd has validated the address
	return net.JoinHostPort(host, strconv.Itoa(n-1))
}

// with calls f with the store's present members, and a connection to those other than except.
func (a observerAdmin) with(ctx context.Context, except string, f func(*consensus.Membership, runningStore) error) error {
	limited, cancel := context.WithTimeout(ctx, storeAnswer)
	defer cancel()
	_, err := a.store.Get(limited, "bootstrap") // fails for a stale store, too
	var voters []consensus.Member
	if err == nil {
		voters, err = a.store.Members(limited)
	}
	if err != nil { // not 57P03, which a router would retry for as long as it waits for a primary
		return types.Errorf("55000", "the control store is unavailable: %w", err).
			WithHint("A majority of the observers must be up. If they are lost for good, start new ones and run helios observer rebuild.")
	}
	var addrs []string
	for _, m := range voters {
		if except == "" || !serves(m, except) {
			addrs = append(addrs, m.Clients...)
		}
	}
	m, err := a.world.storeCredentials().Membership(addrs)
	if err != nil {
		return err
	}
	defer m.Close()
	_, seats, err := m.Seats(limited)
	if err != nil {
		return types.Errorf("55000", "the control store is unavailable: %w", err)
	}
	return f(m, runningStore{seats: seats})
}

// List implements admin.Observers.
func (a observerAdmin) List(ctx context.Context) (list []admin.Observer, err error) {
	err = a.with(ctx, "", func(_ *consensus.Membership, s runningStore) error {
		nodes, err := registered(ctx, a.store)
		list = make([]admin.Observer, len(s.seats))
		var probes sync.WaitGroup
		for i, seat := range s.seats {
			list[i] = admin.Observer{Address: seatAddress(seat), Voter: !seat.Learner}
			for _, n := range nodes {
				if n.Shard == cluster.None && serves(seat.Member, n.Native) {
					list[i].NodeID = n.ID
				}
			}
			probes.Go(func() { list[i].Up = seat.Started() && a.up(ctx, seatAddress(seat)) })
		}
		probes.Wait()
		return err
	})
	slices.SortFunc(list, func(a, b admin.Observer) int { return strings.Compare(a.Address, b.Address) })
	return list, err
}

func (a observerAdmin) up(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return a.world.storeCredentials().Alive(ctx, addr) == nil
}

// checkAddress returns the peer address of a new observer.
func (a observerAdmin) checkAddress(addr string) (peers string, err error) {
	host, _, _ := net.SplitHostPort(addr)
	if peers, err = nextPort(addr); err != nil || everywhere(host) || strings.HasSuffix(peers, ":0") || strings.HasSuffix(peers, ":65536") {
		return "", types.Errorf("22023", "invalid observer address %q", addr).
			WithHint("Give the host:port at which other processes reach its --ha-bind. It also uses the next port.")
	}
	if networked(addr) && a.world.Trust == nil {
		return "", types.Errorf("22023", "the cluster runs on loopback addresses, and cannot have an observer at %s", addr)
	}
	return peers, nil
}

// Add implements admin.Observers.
func (a observerAdmin) Add(ctx context.Context, addr string) (joined bool, err error) {
	peers, err := a.checkAddress(addr)
	if err != nil {
		return false, err
	}
	err = a.with(ctx, "", func(m *consensus.Membership, s runningStore) error {
		for _, seat := range s.seats {
			other := seatAddress(seat)
			switch {
			case serves(seat.Member, addr) && !seat.Learner:
				return types.Errorf("42710", "%s is an observer already", addr).WithHint("If it has lost its data, run helios observer replace %s.", addr)
			case sameHostPort(other, peers) || sameHostPort(seat.Peers[0], addr):
				return types.Errorf("22023", "%s overlaps with the observer at %s: each uses two consecutive ports", addr, other)
			}
		}
		limited, cancel := context.WithTimeout(ctx, changeLimit)
		defer cancel()
		if _, pending := s.seat(addr); !pending {
			if err := m.Add(limited, peers); err != nil {
				return types.Errorf("55000", "cannot add observer %s: %w", addr, err).WithHint("All observers must be up. Remove or replace those that are not.")
			}
		}
		joined = awaitVoter(ctx, m, addr)
		return ctx.Err()
	})
	return joined, err
}

// awaitVoter reports whether the observer at addr becomes a voter within joinLimit.
func awaitVoter(ctx context.Context, m *consensus.Membership, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, joinLimit)
	defer cancel()
	for retry.Sleep(ctx, 100*time.Millisecond) == nil {
		_, seats, _ := m.Seats(ctx) // it is asked again
		if seat, ok := (runningStore{seats: seats}).seat(addr); ok && !seat.Learner {
			return true
		}
	}
	return false
}

// resolve returns the address of an observer that is given by address or node ID.
func (a observerAdmin) resolve(ctx context.Context, name string) (admin.Observer, []admin.Observer, error) {
	list, err := a.List(ctx)
	if err != nil {
		return admin.Observer{}, nil, err
	}
	i := slices.IndexFunc(list, func(o admin.Observer) bool { return name != "" && o.NodeID == name || sameHostPort(o.Address, name) })
	if i < 0 {
		return admin.Observer{}, nil, types.Errorf("42704", "observer %q does not exist", name).
			WithHint("helios observer list shows the observers; helios observer add adds one.")
	}
	found := list[i]
	return found, slices.Delete(list, i, i+1), nil
}

// Remove implements admin.Observers.
func (a observerAdmin) Remove(ctx context.Context, name string) error {
	old, rest, err := a.resolve(ctx, name)
	if err != nil {
		return err
	}
	voters, up := 0, 0
	for _, o := range rest {
		if o.Voter {
			if voters++; o.Up {
				up++
			}
		}
	}
	if up <= voters/2 {
		return types.Errorf("55000", "cannot remove observer %s: %d of the %d other observers are up, which is no majority", name, up, voters).
			WithHint("Add another observer first, or remove those that are down.")
	}
	if old.Up { // running processes first learn the addresses of observers that were just added
		if err := retry.Sleep(ctx, 3*consensus.MemberRefresh); err != nil {
			return err
		}
	}
	// The request goes to the others: an observer that removes itself may stop before it answers.
	return a.with(ctx, old.Address, func(m *consensus.Membership, s runningStore) error {
		ctx, cancel := context.WithTimeout(ctx, changeLimit)
		defer cancel()
		if err := a.unregister(ctx, old); err != nil { // first: the store may be electing a leader afterwards
			return err
		}
		seat, ok := s.seat(old.Address)
		if !ok {
			return nil
		}
		if err := m.Remove(ctx, seat.ID); err != nil {
			return types.Errorf("55000", "cannot remove observer %s: %w", name, err)
		}
		for { // until the remaining members have a leader
			if _, _, err := m.Seats(ctx); err == nil || retry.Sleep(ctx, 100*time.Millisecond) != nil {
				return nil //nolint:nilerr // the observer is removed either way
			}
		}
	})
}

func (a observerAdmin) unregister(ctx context.Context, old admin.Observer) error {
	if old.NodeID == "" {
		return nil
	}
	doc := consensus.Nodes(a.store).At(old.NodeID)
	_, rev, err := doc.Load(ctx)
	if err == nil {
		_, err = doc.Remove(ctx, rev)
	}
	return err
}

// Replace implements admin.Observers. A running observer is removed only after its successor has joined,
// so that the store never has fewer live members than before. One that is down is removed first,
// because it counts against the majority.
func (a observerAdmin) Replace(ctx context.Context, name, addr string) (joined bool, err error) {
	old, rest, err := a.resolve(ctx, name)
	if err != nil {
		return false, err
	}
	if addr == "" {
		addr = old.Address
	}
	if _, err := a.checkAddress(addr); err != nil {
		return false, err
	}
	inPlace := sameHostPort(addr, old.Address)
	if slices.ContainsFunc(rest, func(o admin.Observer) bool { return o.Voter && sameHostPort(o.Address, addr) }) {
		return false, types.Errorf("42710", "%s is an observer already", addr).WithHint("To complete a replacement, run helios observer remove %s.", name)
	}
	switch {
	case old.Up && inPlace:
		return false, types.Errorf("55000", "observer %s is running", name).WithHint("Give another address, or stop it and empty its data directory.")
	case !old.Up:
		if err := a.Remove(ctx, name); err != nil {
			return false, err
		}
		return a.Add(ctx, addr)
	}
	if joined, err = a.Add(ctx, addr); err != nil {
		return false, err
	}
	if !joined {
		return false, types.Errorf("55000", "observer %s has not started, so %s was not removed", addr, name).
			WithHint("Start it with an empty data directory, then run helios observer remove %s.", name)
	}
	return true, a.Remove(ctx, name)
}
