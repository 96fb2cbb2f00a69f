//go:build e2e

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// stranger is a node of another cluster.
const stranger = "x"

// meetStranger has a node with rows of another cluster come to this one by mistake: as it is,
// then with this cluster's name and secret. It is turned away, and keeps its rows.
func (c *trio) meetStranger() {
	c.t.Helper()
	c.file("secret-"+stranger, strings.Repeat("fedcba9876543210", 2))
	addr := c.net.hosts[stranger]
	node := func(args ...string) {
		c.t.Helper()
		c.launch(stranger, append([]string{
			"server", "--node-id", stranger, "--listen", addr + ":5432", "--ha-bind", addr + ":5433", "--data", filepath.Join(c.dir, "data-"+stranger),
		}, args...)...)
	}
	theirs := []string{"--cluster", "theirs", "--cluster-secret-file", filepath.Join(c.dir, "secret-"+stranger)}
	ours := []string{"--cluster", "helios", "--cluster-secret-file", filepath.Join(c.dir, "secret")}
	own := append([]string{"--ha-mode", "primary"}, theirs...)
	node(own...)
	c.asked(stranger, "SELECT true")
	mustExec(c.t, connect(c.t, c.url(stranger)), "CREATE TABLE IF NOT EXISTS theirs AS SELECT 1 AS n")
	c.stop(syscall.SIGTERM, stranger)
	for refusal, says := range map[string][]string{"not the cluster secret of the observer": theirs, "belongs to node x of cluster theirs": ours} {
		node(append([]string{"--ha-mode", "standby", "--observers", c.observers(), "--ha-primary", c.net.hosts[c.primary()] + ":5433"}, says...)...)
		eventually(c.t, time.Minute, refusal, func() (bool, string) {
			log, err := os.ReadFile(filepath.Join(c.dir, stranger+".log"))
			return strings.Contains(string(log), refusal), errorText(err)
		})
		c.running[stranger].cmd.Process.Kill() //nolint:errcheck // it may have ended by itself
		<-c.running[stranger].ended
	}
	states, err := c.states()
	if _, there := states[stranger]; there || err != nil {
		c.t.Errorf("the cluster has %v, %v", states, err)
	}
	node(own...)
	c.asked(stranger, "SELECT n = 1 FROM theirs")
	c.stop(syscall.SIGTERM, stranger)
}
