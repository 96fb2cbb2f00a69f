package ha

import (
	"slices"
	"testing"
	"time"

	"github.com/heliosdb/helios/wal"
)

// restarted returns the core of a node p that held a shard's lease when it ended, at time 0.
func restarted(lease Lease) *Core {
	return NewCore(Rules{Node: "p", Incarnation: 1, Mode: lease.Mode, Class: SemiSync, Auto: true, Profile: FastProfile},
		Boot{Founder: 1, Promise: Promise{Term: lease.Term}, Terms: []wal.TermStart{{Term: lease.Term}}, Flushed: 8, Applied: 8, Commit: 8}, 0)
}

// claimed returns the claim among effects, if there is one.
func claimed(effects []Effect) *Lease {
	for _, e := range effects {
		if swap, ok := e.(swapLease); ok {
			return &swap.lease
		}
	}
	return nil
}

// stand lets p look at the lease and ask the others, and returns what it claims at once.
func stand(c *Core, at time.Duration, lease Lease) *Lease {
	early := claimed(c.Step(at, leaseSeen{lease, 1}))
	if early == nil {
		early = claimed(c.Step(at, tick{}))
	}
	if early == nil {
		early = claimed(c.Step(at, leaseLoaded{lease, 1, nil}))
	}
	return early
}

// TestStoreOfItsOwn: a primary that keeps its control store comes back after an operator has given
// the shard another store, by which its standby leads a much later term. It claims nothing before it
// has asked that one, and nothing once it knows.
func TestStoreOfItsOwn(t *testing.T) {
	lease, rev := Lease{Term: 5, Holder: "p", Incarnation: 1, Founder: 1, Mode: SemiSync}, int64(1)
	peers := topology{[]Peer{{Node: "p"}, {Node: "s"}}}
	quiet := func(c *Core, from time.Duration) {
		t.Helper()
		for at := from; at < from+time.Minute; at += 100 * time.Millisecond {
			claim := claimed(c.Step(at, tick{}))
			if claim == nil {
				claim = claimed(c.Step(at, leaseLoaded{lease, rev, nil}))
			}
			if claim != nil || c.role == Primary {
				t.Fatalf("%v later it claims a term, as %s: %v", at-from, c.role, claim)
			}
		}
		if c.promise.Term >= 1006 {
			t.Errorf("it has promised term %d: after a restart its own would be above the other primary's", c.promise.Term)
		}
	}

	c := restarted(lease)
	c.Step(0, peers)
	if claim := stand(c, 0, lease); claim != nil {
		t.Fatalf("it claims term %d and has asked nobody", claim.Term)
	}
	c.Step(0, promiseReplied{elector{Member{"s", 2, SemiSync}, Position{1006, 16}}, 1006, true, 0})
	quiet(c, 0) // s answers no more

	c = restarted(lease)
	c.Step(0, peers)
	stand(c, 0, lease)
	claim := claimed(c.Step(0, promiseFailed{"s", c.candidate.term}))
	if claim == nil {
		t.Fatal("nobody can be asked, and it claims nothing")
	}
	c.Step(0, leaseSwapped{2, true, nil})
	if c.role != Primary {
		t.Fatalf("it is %s", c.role)
	}
	lease, rev = *claim, 2
	c.Step(time.Millisecond, probed{"s", Primary, 1006, 16})
	if c.role == Primary {
		t.Fatal("it goes on beside another primary")
	}
	quiet(c, time.Millisecond)
}

// TestQuorumBeforeMap: a primary of a quorum is started again, and hears of its lease before it hears
// who else belongs to the shard. It never serves by a rule that waits for fewer copies.
func TestQuorumBeforeMap(t *testing.T) {
	members := []Member{{"b", 2, SemiSync}, {"c", 3, SemiSync}}
	lease := Lease{Term: 5, Holder: "p", Incarnation: 1, Founder: 1, Mode: Quorum, Acks: 1, Members: members}
	c := restarted(lease)
	c.Step(0, topology{})
	if claim := stand(c, 0, lease); claim != nil || c.role != Standby {
		t.Fatalf("it is %s before it knows who there is", c.role)
	}
	c.Step(0, topology{[]Peer{{Node: "p"}, {Node: "b"}, {Node: "c"}}})
	c.Step(0, leaseLoaded{lease, 1, nil})
	var effects []Effect
	for _, m := range members {
		effects = slices.Concat(effects, c.Step(0, promiseFailed{m.Node, c.candidate.term}))
	}
	if claim := claimed(effects); claim == nil || claim.Acks != 1 {
		t.Errorf("with its map it claims %v, want commits to wait for 1", claim)
	}

	lease.Members = nil // as it was after a start alone
	c = restarted(lease)
	at := FastProfile.TTL // there is no map that has the shard
	if claim := stand(c, at, lease); claim == nil || claim.Acks != 1 {
		t.Errorf("without a map it claims %v, want commits to wait for 1", claim)
	}
}
