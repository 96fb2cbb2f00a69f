package protocol

import (
	"errors"
	"testing"
	"time"
)

// TestAnnounce follows a cluster through two upgrades.
func TestAnnounce(t *testing.T) {
	const refused = 0
	var c Cluster
	now, nodes := time.Unix(0, 0), []string{"a", "b", "lost"}
	step := func(why, name string, kind Kind, supported, want Version) {
		t.Helper()
		next, err := c.Announce(name, Process{Kind: kind, Protocol: supported}, nodes, now)
		_, tooOld := errors.AsType[*TooOldError](err)
		switch {
		case want == refused && (!tooOld || !next.Equal(c)):
			t.Fatalf("%s: got %+v, %v; want a refusal", why, next, err)
		case want != refused && (err != nil || next.Version != want):
			t.Fatalf("%s: got version %d, %v; want %d", why, next.Version, err, want)
		}
		c = next
	}
	step("nodes that announce nothing hold the version", "a", Node, Oldest+1, Oldest)
	step("a node that is down holds it too", "b", Node, Oldest+1, Oldest)
	nodes = nodes[:2]
	step("until it is removed", "b", Node, Oldest+1, Oldest+1)
	step("a router joins", "r1", Router, Oldest+1, Oldest+1)
	step("first node upgraded", "a", Node, Oldest+2, Oldest+1)
	step("and taken back", "a", Node, Oldest+1, Oldest+1)
	step("and upgraded again", "a", Node, Oldest+2, Oldest+1)
	step("the old router holds the version", "b", Node, Oldest+2, Oldest+1)
	now = now.Add(RouterExpiry - time.Second)
	step("also while it is silent for a short time", "r2", Router, Oldest+2, Oldest+1)
	now = now.Add(time.Second)
	step("but not once it has expired", "r2", Router, Oldest+2, Oldest+2)
	step("it cannot return", "r1", Router, Oldest+1, refused)
	step("nor can an old node", "a", Node, Oldest+1, refused)
	nodes = append(nodes, "new")
	step("a node that has only registered does not lower the version", "a", Node, Oldest+3, Oldest+2)
}
