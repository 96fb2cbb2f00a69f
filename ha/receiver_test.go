package ha_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/ha"
)

// pauses checks how long a node waited between its attempts to reach its primary.
func pauses(t *testing.T, m *member, want ...time.Duration) {
	t.Helper()
	at := attempts(t, m.out.String())
	if len(at) <= len(want) {
		t.Fatalf("%d attempts, want more than %d\n%s", len(at), len(want), m.out)
	}
	for i, want := range want {
		if gap := at[i+1].Sub(at[i]); gap < want*9/10 || gap > want*11/10+100*time.Millisecond {
			t.Errorf("attempt %d after %v, want %v ± 10 %%", i+2, gap, want)
		}
	}
}

func attempts(t *testing.T, out string) (at []time.Time) {
	for line := range strings.Lines(out) {
		if strings.Contains(line, "Attempting reconnection") {
			when, err := time.Parse("time="+time.RFC3339Nano, strings.Fields(line)[0])
			if err != nil {
				t.Fatal(err)
			}
			at = append(at, when)
		}
	}
	return at
}

// A standby whose primary is gone tries again after 5, 10, 20, 40, 60 seconds,
// and says so in the words that operators look for. Proves S78, S79.
func TestReconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rules := pairRules(ha.SemiSync)
		rules.Auto = false
		c := newCluster(t, rules, "a", "b")
		a := c.primary(0)
		c.state(a, "b", "streaming")
		time.Sleep(5 * time.Second)
		b := c.nodes["b"]
		for _, line := range []string{
			"Attempting reconnection to primary (attempt 1)...", "Connected to primary, starting streaming...", "Streaming replication established",
		} {
			if !strings.Contains(b.out.String(), line) {
				t.Errorf("no line %q in\n%s", line, b.out)
			}
		}
		b.out.reset()
		c.crash("a")
		time.Sleep(4 * time.Minute)
		pauses(t, b, 5*time.Second, 10*time.Second, 20*time.Second, 40*time.Second, 60*time.Second, 60*time.Second)
		if row, ok := b.node.Primary(); !ok || row.State != "disconnected" || row.NodeID != "a" {
			t.Errorf("got %+v, %v", row, ok)
		}
		began := time.Now()
		c.start("a") // its new term wakes the standby at once
		c.state(c.primary(1), "b", "streaming")
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("streaming after %v", took)
		}
	})
}

// TestReconnectAfterStop: a standby that waits for an operator's word tries to reach a primary that
// was stopped as it does one that was killed.
func TestReconnectAfterStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rules := pairRules(ha.SemiSync)
		rules.Auto = false
		c := newCluster(t, rules, "a", "b")
		a, b := c.primary(0), c.nodes["b"]
		c.state(a, "b", "streaming")
		time.Sleep(5 * time.Second)
		b.out.reset()
		if err := a.node.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.crash("a")
		time.Sleep(2 * time.Minute)
		pauses(t, b, 5*time.Second, 10*time.Second, 20*time.Second, 40*time.Second)
		c.start("a")
		c.state(c.primary(1), "b", "streaming")
	})
}

// TestReconnectOfARelay: a standby that said hello long ago ends no pause.
func TestReconnectOfARelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rules := pairRules(ha.SemiSync)
		rules.Auto = false
		c := newCluster(t, rules, "a", "b", "c<b")
		a, b := c.primary(0), c.nodes["b"]
		c.state(a, "b", "streaming")
		c.state(b, "c", "streaming")
		time.Sleep(5 * time.Second)
		b.out.reset()
		c.crash("c")
		c.crash("a")
		time.Sleep(time.Minute)
		pauses(t, b, 5*time.Second, 10*time.Second, 20*time.Second)
	})
}
