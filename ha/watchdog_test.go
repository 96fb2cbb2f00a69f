package ha_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/ha"
)

// TestHungBeforeServing: the standby that takes over has a disk that hangs. It never comes to serve,
// and gives its lease up for the one that can.
func TestHungBeforeServing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, pairRules(ha.SemiSync), "a", "b", "c")
		a := c.primary(0)
		c.state(a, "b", "streaming")
		c.state(a, "c", "streaming")
		heir := a.node.Lease().Members[0].Node
		hang := make(chan struct{})
		c.nodes[heir].hang.Store(&hang)
		defer close(hang)
		term := a.node.Term()
		c.crash("a")
		if next := c.primary(term); next.name == heir || next.node.Term() != term+2 {
			t.Errorf("%s serves in term %d, want the other one after a term of %s", next.name, next.node.Term(), heir)
		}
	})
}

// TestSlowDiskKeepsRole: a primary whose syncs take seconds stays primary. It gives up its role when
// they no longer return.
func TestSlowDiskKeepsRole(t *testing.T) {
	for name, test := range map[string]struct {
		profile ha.Profile
		delay   time.Duration
	}{"default": {ha.DefaultProfile, 8 * time.Second}, "fast": {ha.FastProfile, 4 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rules := pairRules(ha.SemiSync)
				rules.Profile = test.profile
				c := newCluster(t, rules, "a", "b")
				a := c.primary(0)
				c.state(a, "b", "streaming")
				term := a.node.Term()
				hang := make(chan struct{})
				defer close(hang)

				slowFor(a, test.delay, time.Minute)
				if !a.node.LeaseValid() || a.node.Term() != term || strings.Contains(a.out.String(), "hangs") {
					t.Fatalf("a slow disk cost the primary its role:\n%s", a.out)
				}
				a.hang.Store(&hang)
				if next := c.primary(term); next.name != "b" {
					t.Errorf("%s serves after the disk of a hung, want b", next.name)
				}
			})
		})
	}
}

// slowFor delays each sync of a member's log for a while, and returns when the last delay is over.
func slowFor(m *member, delay, while time.Duration) {
	m.delay.Store(int64(delay))
	time.Sleep(while)
	m.delay.Store(0)
	time.Sleep(delay)
}
