package ha

import (
	"context"
	"log/slog"
	"testing"
)

// TestEarlierClaimIsNotMine: a node claims a term, is put back to its state before, and claims the term again. That
// write has an unknown outcome, and the store holds the first claim, whose lease has been running for longer.
func TestEarlierClaimIsNotMine(t *testing.T) {
	lease := Lease{Term: 5, Holder: "p", Incarnation: 1, Founder: 1, Mode: SemiSync, Renewal: 1}
	campaign := func(nonce uint32) (*Core, Lease) {
		c := restarted(lease)
		c.claimNonce = nonce
		c.Step(0, topology{[]Peer{{Node: "p"}}})
		c.Step(0, leaseSeen{lease, 1})
		claim := claimed(c.Step(0, leaseLoaded{lease: lease, rev: 1}))
		if claim == nil {
			t.Fatal("the holder makes no claim")
		}
		c.Step(0, leaseSwapped{err: context.DeadlineExceeded})
		return c, *claim
	}
	first, earlier := campaign(3)
	second, _ := campaign(5)
	for c, want := range map[*Core]bool{first: true, second: false} {
		if c.Step(0, leaseLoaded{lease: earlier, rev: 2}); (c.role == Primary) != want {
			t.Errorf("the node is %s; the claim is its own: %v", c.role, want)
		}
	}
}

// TestFollowerForgetsFormerPrimary: the next primary's log may be shorter.
func TestFollowerForgetsFormerPrimary(t *testing.T) {
	n := &Node{ctx: t.Context(), log: slog.New(slog.DiscardHandler)}
	n.mu.follower = followerState{peer: Peer{Node: "a"}, end: 100}
	if n.followOnce("a", 1); n.mu.follower.end != 100 {
		t.Error("a failed attempt forgets the end of the same primary's log")
	}
	if n.followOnce("b", 1); n.mu.follower.end != 0 {
		t.Errorf("the new primary's log is said to end at %v", n.mu.follower.end)
	}
}
